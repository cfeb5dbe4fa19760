"""Files in memory."""

import contextlib
import io
import os
import random
import tempfile
from collections.abc import Callable
from typing import IO, Any

from .bench import Bench, isolated

library = isolated("import os")
MODES = ["rb", "wb", "ab", "xb", "r+b", "w+b", "a+b"]


def exercise(seed: int, folder: str, open_file: Callable[..., IO[bytes]], system: Any) -> list[object]:
    """Takes random steps with two names and several open files. Returns all that they show."""
    rng, paths = random.Random(seed), [os.path.join(folder, f"{seed}{name}") for name in "ab"]
    files: list[IO[bytes]] = []
    steps: list[Callable[[], object]] = [
        lambda: files.append(open_file(rng.choice(paths), rng.choice(MODES), rng.choice([-1, 0]))),
        lambda: system.replace(rng.choice(paths), rng.choice(paths)),
        lambda: system.remove(rng.choice(paths)),
        lambda: system.truncate(rng.choice(paths), rng.randrange(6)),
        lambda: system.path.getsize(rng.choice(paths)),
        lambda: rng.choice(files).write(bytes(rng.choices(b"abc\n", k=3))),
        lambda: rng.choice(files).seek(rng.randrange(6), rng.randrange(3)),
        lambda: rng.choice(files).read(rng.choice([-1, 2])),
        lambda: rng.choice(files).readline(rng.choice([-1, 2])),
        lambda: rng.choice(files).truncate(rng.randrange(6)),
        lambda: rng.choice(files).flush(),
    ]
    seen: list[object] = []
    for step in rng.choices(steps, [4, 1, 1, 1, 2, 5, 2, 3, 3, 1, 3], k=60):
        try:
            seen.append(step())
        except (OSError, IndexError) as error:
            seen.append(type(error))
    for file in files:
        file.close()
    for path in paths:
        with contextlib.suppress(FileNotFoundError), open_file(path, "rb") as file:
            seen.append(file.read())
    return seen


class Files(Bench):
    def test_random_steps_do_the_same_as_on_real_files(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            for seed in range(200):
                in_memory = exercise(seed, folder, library.open, library.os)
                self.assertEqual(in_memory, exercise(seed, folder, open, os), f"seed {seed}")

    def test_a_crash_loses_what_was_not_flushed(self) -> None:
        file = library.open("log", "w")
        self.hold(file)
        file.write("a")
        file.flush()
        file.write("b")
        del file
        self.give("restart")
        self.assertEqual(self.host.disk.load("log"), b"a")

    def test_a_file_that_is_dropped_is_flushed(self) -> None:
        self.do(lambda: library.open("term", "w").write("1"))
        self.assertEqual(self.host.disk.load("term"), b"1")

    def test_a_crash_can_leave_a_rewritten_file_empty(self) -> None:
        self.host.disk.store("term", b"1")
        self.do(lambda: library.open("term", "w").write("2"))
        self.give("restart", writes=1)
        self.assertEqual(self.host.disk.load("term"), b"")

    def test_a_replaced_file_is_old_or_new_after_any_crash(self) -> None:
        def replace() -> None:
            with library.open("new", "w") as file:
                file.write("2")
                library.os.fsync(file.fileno())
            library.os.replace("new", "term")

        for writes in (0, 1, 2, None):
            self.start()
            self.host.disk.store("term", b"1")
            self.assertEqual(self.do(replace)["writes"], 3)
            self.give("restart", writes=writes)
            self.seen.append(self.host.disk.load("term"))
        self.assertEqual(self.seen, [b"1", b"1", b"1", b"2"])

    def test_text_has_its_encoding_and_its_line_buffer(self) -> None:
        with library.open("log", "w", 1, "latin-1", "replace") as file:
            file.write("ä€\n")
            self.assertEqual(self.host.disk.load("log"), b"\xe4?\n")

    def test_a_file_for_reading_takes_no_write(self) -> None:
        self.host.disk.store("log", b"")
        with library.open("log") as file:
            self.assertRaises(io.UnsupportedOperation, file.write, "a")

    def test_an_unknown_mode_is_refused(self) -> None:
        self.assertRaises(ValueError, library.open, "log", "rw")
