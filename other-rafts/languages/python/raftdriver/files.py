"""Files on a disk in memory. The buffers above them are Python's own, so data is stored when it really would be."""

from __future__ import annotations

import errno
import io
import os
from typing import IO, Any, cast

from .disk import Disk

DESCRIPTOR = 2**31 - 1
"""What `fileno` returns. It is good for the stand-in of `os.fsync`, and no real file has it."""


class Files:
    """The files of one server, as bytes under their paths. A folder exists if it has a file."""

    def __init__(self, disk: Disk) -> None:
        self._disk = disk
        self._inodes: dict[str, _Inode] = {}

    def open(
        self, name: str, mode: str, buffering: int, encoding: str | None, errors: str | None, newline: str | None
    ) -> IO[Any]:
        """Opens a file as the function `open` does. To create or to empty it is a write."""
        kind = mode.strip("bt+")
        if kind == "r":
            self._require(name)
        elif kind not in ("w", "a", "x"):
            raise ValueError(f"invalid mode: {mode!r}")
        elif kind == "x" and name in self._disk:
            raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), name)
        elif kind == "w" or name not in self._disk:
            self._disk.store(name, b"")
        if name not in self._inodes:
            self._inodes[name] = _Inode(self._disk, name)
        raw = _RawFile(self._inodes[name], name, kind, "+" in mode)
        if buffering == 0:
            return cast("IO[bytes]", raw)
        file = (io.BufferedRandom if "+" in mode else io.BufferedReader if kind == "r" else io.BufferedWriter)(raw)
        return file if "b" in mode else io.TextIOWrapper(file, encoding or "utf-8", errors, newline, buffering == 1)

    def size(self, name: str) -> int:
        """Returns the number of bytes that a file has on the disk."""
        self._require(name)
        return len(self._disk.load(name))

    def truncate(self, name: str, size: int) -> None:
        """Cuts a file, or fills it with zeros."""
        self._require(name)
        self._disk.store(name, self._disk.load(name)[:size].ljust(size, b"\0"))

    def rename(self, name: str, new: str) -> None:
        """Moves a file in one write. Who has it open goes on writing to it."""
        self._require(name)
        if name != new:
            self._unlink(new)
            self._disk.rename(name, new)
            if inode := self._inodes.pop(name, None):
                inode.name, self._inodes[new] = new, inode

    def remove(self, name: str) -> None:
        """Removes a file. Who has it open keeps its content."""
        self._require(name)
        self._unlink(name)
        self._disk.remove(name)

    def within(self, folder: str) -> list[str]:
        """Returns the names of the files and folders in a folder, sorted."""
        prefix = "" if folder == os.curdir else os.path.join(folder, "")
        paths = self._disk.keys()
        return sorted({path.removeprefix(prefix).split(os.sep)[0] for path in paths if path.startswith(prefix)} - {""})

    def _require(self, name: str) -> None:
        if name not in self._disk:
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), name)

    def _unlink(self, name: str) -> None:
        if inode := self._inodes.pop(name, None):
            inode.disk = Disk()
            inode.disk.store(name, self._disk.load(name))


class _Inode:
    """Where the content of an open file is: it follows a rename, and gets a disk of its own when its name is gone."""

    def __init__(self, disk: Disk, name: str) -> None:
        self.disk, self.name = disk, name


class _RawFile(io.RawIOBase):
    """A file without a buffer. Each `write` and `truncate` is one write to the disk."""

    def __init__(self, inode: _Inode, name: str, kind: str, updates: bool) -> None:
        self.name, self._inode, self._kind, self._updates = name, inode, kind, updates
        self._position = len(self._content()) if kind == "a" else 0

    def _content(self) -> bytes:
        content: bytes = self._inode.disk.load(self._inode.name)
        return content

    def readable(self) -> bool:
        return self._updates or self._kind == "r"

    def writable(self) -> bool:
        return self._updates or self._kind != "r"

    def seekable(self) -> bool:
        return True

    def fileno(self) -> int:
        return DESCRIPTOR

    def tell(self) -> int:
        return self._position

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        if whence != io.SEEK_SET:
            offset += self._position if whence == io.SEEK_CUR else len(self._content())
        if offset < 0:
            raise OSError(errno.EINVAL, os.strerror(errno.EINVAL))
        self._position = offset
        return offset

    def readall(self) -> bytes:
        return self._take(None)

    def readline(self, size: int | None = -1) -> bytes:
        if size is not None and size >= 0:
            return super().readline(size)  # Byte by byte.
        return self._take(self._content().find(b"\n", self._position) + 1 or None)

    def readinto(self, buffer: Any) -> int:
        data = self._take(self._position + len(buffer))
        buffer[: len(data)] = data
        return len(data)

    def write(self, buffer: Any) -> int:
        content, data = self._content(), bytes(buffer)
        start = len(content) if self._kind == "a" else self._position
        self._store(content[:start].ljust(start, b"\0") + data + content[start + len(data) :])
        self._position = start + len(data)
        return len(data)

    def truncate(self, size: int | None = None) -> int:
        size = self._position if size is None else size
        self._store(self._content()[:size].ljust(size, b"\0"))
        return size

    def _take(self, end: int | None) -> bytes:
        if not self.readable():
            raise io.UnsupportedOperation("File not open for reading")
        data = self._content()[self._position : end]
        self._position += len(data)
        return data

    def _store(self, content: bytes) -> None:
        if not self.writable():
            raise io.UnsupportedOperation("File not open for writing")
        self._inode.disk.store(self._inode.name, content)
