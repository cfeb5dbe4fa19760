"""Stand-ins for the modules by which code reaches the time and files."""

from __future__ import annotations

import functools
import os
import time
from types import ModuleType
from typing import IO, Any

from .files import DESCRIPTOR
from .host import Host


def isolate(*modules: ModuleType) -> None:
    """Lets these modules use the clock and the disk of the present host, without a change of their source.

    It replaces `open`, the modules `time`, `os` and `os.path`, and the functions that were imported from those. The
    stand-ins know the times, `sleep`, `replace`, `rename`, `remove`, `truncate`, `fsync` (also of a folder), `mkdir`,
    `makedirs`, `listdir`, `exists`, `isfile`, `isdir` and `getsize`. Everything else stays real, and so do `pathlib`,
    `shutil`, `tempfile`, `mmap` and `sqlite3`. The modules of a package have to be named one by one.
    """
    for module in modules:
        names = vars(module)
        names.update({name: _STAND_INS[id(value)] for name, value in names.items() if id(value) in _STAND_INS})
        names.setdefault("open", _open)


def _open(
    file: Any,
    mode: str = "r",
    buffering: int = -1,
    encoding: str | None = None,
    errors: str | None = None,
    newline: str | None = None,
) -> IO[Any]:
    return Host.present._files.open(_name(file), mode, buffering, encoding, errors, newline)


def _open_folder(path: Any, flags: int, mode: int = 0) -> int:
    if flags & (os.O_WRONLY | os.O_RDWR | os.O_CREAT):
        raise NotImplementedError(f"os.open({path!r}): only `open` writes files in memory; replace the code that calls")
    return DESCRIPTOR


def _close(descriptor: int) -> None:
    if descriptor != DESCRIPTOR:
        os.close(descriptor)


@functools.lru_cache(maxsize=1024)
def _name(path: Any) -> str:
    return os.path.normpath(os.fsdecode(path))


def _is_file(path: Any) -> bool:
    return _name(path) in Host.present.disk


def _list(path: Any = os.curdir) -> list[str]:
    return Host.present._files.within(_name(path))


def _sleep(seconds: float) -> None:
    clock = Host.present.clock
    clock.now = clock.after(seconds)


def _nothing(*_arguments: object, **_options: object) -> None:
    pass


# By the identity of what they replace.
_STAND_INS: dict[int, object] = {id(open): _open}


def _stand_in(real: ModuleType, replaced: dict[str, object]) -> ModuleType:
    replaced = {name: it for name, it in replaced.items() if hasattr(real, name)}  # macOS has no `fdatasync`.
    module = ModuleType(real.__name__)
    vars(module).update(vars(real), **replaced)
    _STAND_INS[id(real)] = module
    _STAND_INS.update({id(getattr(real, name)): it for name, it in replaced.items()})
    return module


_CLOCKS = ("time", "monotonic", "perf_counter")
_TIME: dict[str, object] = {
    **dict.fromkeys(_CLOCKS, lambda: Host.present.clock.now),
    **{f"{name}_ns": lambda: round(Host.present.clock.now * 1e9) for name in _CLOCKS},
    "sleep": _sleep,
}
_PATH: dict[str, object] = {
    "exists": lambda path: _is_file(path) or bool(_list(path)),
    "isfile": _is_file,
    "isdir": lambda path: bool(_list(path)),
    "getsize": lambda path: Host.present._files.size(_name(path)),
}
_OS: dict[str, object] = {
    **dict.fromkeys(("replace", "rename"), lambda src, dst: Host.present._files.rename(_name(src), _name(dst))),
    **dict.fromkeys(("remove", "unlink"), lambda path: Host.present._files.remove(_name(path))),
    **dict.fromkeys(("fsync", "fdatasync", "mkdir", "makedirs"), _nothing),
    "truncate": lambda path, length: Host.present._files.truncate(_name(path), length),
    "open": _open_folder,
    "close": _close,
    "listdir": _list,
    "path": _stand_in(os.path, _PATH),
}
_stand_in(time, _TIME)
_stand_in(os, _OS)
