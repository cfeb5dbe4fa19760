"""Connects a Raft in Python to `raftcheck hunt` and `raftcheck check --driver`.

A driver is a program that calls `serve` with a subclass of `Server`. The server's `Host` is its network, its disk and
its clock. `isolate` gives these to code that reaches for `time`, `open` and `os` by itself.
"""

from .host import Host
from .offers import Offers, Timing
from .reflection import fields, show
from .server import Clocked, Json, Server
from .session import serve
from .surroundings import isolate

__all__ = ["Clocked", "Host", "Json", "Offers", "Server", "Timing", "fields", "isolate", "serve", "show"]
