#!/usr/bin/env python3
"""Writes to a cluster until standard input ends. Unlike `raftctl bench`, it counts a write with all of its retries.

    impl/kv/benchmark/writers.py URL,URL,.. CLIENTS VALUE-SIZE

It prints a line when it has begun. For each line of input, it prints the number of writes since the last line, and the
longest of them. A write that is still waiting counts too.
"""

import http.client
import random
import sys
import threading
import time
from urllib.parse import urlsplit

KEYS = 100_000
PAUSE = 0.01


class Writer(threading.Thread):
    """Has one write under way at any time. Follows redirections, and tries another server after any other failure."""

    def __init__(self, servers, value, seed):
        super().__init__(daemon=True)
        self.servers, self.value, self.random = servers, value, random.Random(seed)
        self.connection = http.client.HTTPConnection(servers[0], timeout=10)
        self.began, self.times = time.monotonic(), []

    def run(self):
        while True:
            path = f"/v1/kv/bench-{self.random.randrange(KEYS):010}"
            while server := self.attempt(path):
                self.connection.close()
                self.connection = http.client.HTTPConnection(server, timeout=10)
            began, self.began = self.began, time.monotonic()
            self.times.append(self.began - began)

    def attempt(self, path):
        """Returns the server to ask next, or None after success."""
        try:
            self.connection.request("PUT", path, self.value)
            answer = self.connection.getresponse()
            answer.read()
            if answer.status == 200:
                return None
            if answer.status == 307:
                return urlsplit(answer.headers["Location"]).netloc
        except (OSError, http.client.HTTPException):
            pass
        time.sleep(PAUSE)
        return self.random.choice(self.servers)


def report(writers):
    count, longest = 0, 0
    for writer in writers:
        times, writer.times = writer.times, []
        count += len(times)
        longest = max(longest, time.monotonic() - writer.began, *times)
    return f"{count} writes, the longest {longest * 1000:.0f} ms"


def main(urls, clients, value_size):
    servers = [urlsplit(url).netloc for url in urls.split(",")]
    writers = [Writer(servers, bytes(value_size), seed) for seed in range(clients)]
    for writer in writers:
        writer.start()
    print(f"{clients} clients write", flush=True)
    for _ in sys.stdin:
        print(report(writers), flush=True)


if __name__ == "__main__":
    match sys.argv[1:]:
        case [urls, clients, value_size] if clients.isdecimal() and value_size.isdecimal():
            main(urls, int(clients), int(value_size))
        case _:
            sys.exit(__doc__)
