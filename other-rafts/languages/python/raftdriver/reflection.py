"""Any value as JSON that is the same for the same content, in every process."""

import enum
import functools
import io
import json
import os
import types
from collections import OrderedDict, deque
from collections.abc import Collection, Mapping
from typing import Any

_PLAIN = (str, bool, type(None))
_EXACT = range(-(2**63), 2**64)  # The checker would round other numbers.
_NAMED = (type, types.FunctionType, types.MethodType, types.BuiltinFunctionType)
_HIDDEN = (types.ModuleType, types.GeneratorType, types.CoroutineType, io.IOBase, functools.partial)
# What belongs to these packages is no state of a Raft.
_SURROUNDINGS = frozenset(["_asyncio", "_thread", "asyncio", "logging", "raftdriver", "random", "socket", "threading"])
# Except for these attributes of queues, events, semaphores and locks.
_ASYNCIO_STATE = {"asyncio.queues": ["_queue"], "asyncio.locks": ["_value", "_locked"]}


def fields(value: object, *, without: Collection[str] = ()) -> dict[str, Any]:
    """Returns the attributes of an object, private ones too, for the field `more` of a view.

    It leaves out the attributes with the names in `without`, at any depth, and also loggers, files, tasks, timers, the
    locks of threads, and the host. Classes and functions show as their names. Times stay: name them in `without`.
    """
    return _Walk(without, [id(value)]).fields(value)


def show(value: object, *, without: Collection[str] = ()) -> Any:
    """Returns a value as JSON, with the objects in it as `fields` has them. Sets are sorted."""
    return _Walk(without, []).show(value)


class _Walk:
    def __init__(self, without: Collection[str], path: list[int]) -> None:
        self.without, self.path = without, path

    def show(self, value: Any) -> Any:
        if type(value) in _PLAIN or (type(value) is int and value in _EXACT):
            return value
        if type(value) is bytes:
            return repr(value)
        if id(value) in self.path:
            return f"(cycle of {len(self.path) - self.path.index(id(value))})"
        self.path.append(id(value))
        shown = self.content(value)
        self.path.pop()
        return shown

    def content(self, value: Any) -> Any:
        if isinstance(value, (list, tuple, deque)):
            return [self.show(item) for item in value]
        if isinstance(value, OrderedDict):
            return [self.show(item) for item in value.items()]
        if isinstance(value, Mapping):
            if all(type(key) is str for key in value):
                return {key: self.show(item) for key, item in value.items()}
            return {self.text(key): self.show(item) for key, item in value.items()}
        if isinstance(value, (set, frozenset)):
            return sorted(self.text(item) for item in value)
        if isinstance(value, enum.Enum):
            return value.name or self.show(value.value)  # Flags that are combined may have no name.
        if isinstance(value, (str, int, float, bytes, bytearray, BaseException)):
            return repr(value)  # JSON has no bytes, and no infinity.
        if isinstance(value, os.PathLike):
            return os.fsdecode(value)  # A path keeps its hash, which differs between processes.
        if isinstance(value, _NAMED):
            return value.__qualname__  # A role may be a class or a method.
        if names := _ASYNCIO_STATE.get(type(value).__module__):
            return {type(value).__name__: [self.show(getattr(value, name)) for name in names if hasattr(value, name)]}
        if _is_hidden(value):
            return type(value).__name__
        if hasattr(value, "__dict__") or hasattr(value, "__slots__"):
            return {type(value).__name__: self.fields(value)}
        # The default text of an object has its address.
        return type(value).__name__ if " at 0x" in repr(value) else repr(value)

    def text(self, value: object) -> str:
        return json.dumps(self.show(value), sort_keys=True)

    def fields(self, value: object) -> dict[str, Any]:
        kinds = type(value).__mro__
        slots = [name for kind in kinds for name, it in vars(kind).items() if type(it) is types.MemberDescriptorType]
        attributes = {name: getattr(value, name) for name in slots if name != "__dict__" and hasattr(value, name)}
        attributes.update(getattr(value, "__dict__", {}))
        wanted = ((name, it) for name, it in attributes.items() if name not in self.without)
        return {name: self.show(it) for name, it in wanted if not _is_hidden(it)}


def _is_hidden(value: object) -> bool:
    module = type(value).__module__
    return isinstance(value, _HIDDEN) or (module.partition(".")[0] in _SURROUNDINGS and module not in _ASYNCIO_STATE)
