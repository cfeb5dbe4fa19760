"""The stand-ins for `time`, `os` and `open`."""

import os
import pathlib
import tempfile
import time

from .bench import Bench, isolated


class Isolate(Bench):
    def test_the_time_is_that_of_the_host(self) -> None:
        library = isolated("import time\nfrom time import monotonic as now")
        self.wait(1.5)
        self.assertEqual((library.time.time(), library.now(), library.time.monotonic_ns()), (1.5, 1.5, 1_500_000_000))

    def test_a_sleep_moves_the_clock(self) -> None:
        isolated("from time import sleep").sleep(2)
        self.assertEqual(self.host.clock.now, 2)

    def test_other_modules_keep_the_real_time(self) -> None:
        isolated("import time")
        self.assertGreater(time.time(), 10**9)

    def test_other_functions_stay_real(self) -> None:
        self.assertEqual(isolated("import os").os.getpid(), os.getpid())

    def test_a_module_keeps_its_own_open(self) -> None:
        self.assertEqual(isolated("def open(): return 7").open(), 7)

    def test_nothing_reaches_the_real_disk(self) -> None:
        library = isolated("import os\nfrom io import open as create")
        with tempfile.TemporaryDirectory() as folder:
            library.os.makedirs(os.path.join(folder, "data"))
            library.open(os.path.join(folder, "log"), "w").close()
            library.create(os.path.join(folder, "term"), "w").close()
            self.assertEqual((os.listdir(folder), library.os.listdir(folder)), ([], ["log", "term"]))

    def test_each_server_has_its_own_files(self) -> None:
        library = isolated("from os.path import exists")
        library.open("log", "w").close()
        self.assertTrue(library.exists("log"))
        self.start()
        self.assertFalse(library.exists("log"))

    def test_all_spellings_of_a_path_are_one_file(self) -> None:
        library = isolated("from os import path")
        library.open(pathlib.Path("data/log"), "w").close()
        self.assertTrue(library.path.isfile(b"./data//log"))

    def test_a_folder_exists_by_its_files(self) -> None:
        library = isolated("import os")
        library.open("data/1/log", "w").close()
        path = library.os.path
        self.assertEqual((library.os.listdir(), library.os.listdir("data")), (["data"], ["1"]))
        found = [path.exists("data"), path.isdir("data"), path.isfile("data"), path.exists("dat")]
        self.assertEqual(found, [True, True, False, False])

    def test_a_folder_can_be_synced(self) -> None:
        system = isolated("import os").os
        descriptor = system.open("data", os.O_RDONLY)
        system.fsync(descriptor)
        system.close(descriptor)
        self.assertEqual(self.host.disk.writes, 0)

    def test_writing_by_a_descriptor_is_refused(self) -> None:
        with tempfile.TemporaryDirectory() as folder, self.assertRaisesRegex(NotImplementedError, "only `open`"):
            isolated("import os").os.open(os.path.join(folder, "log"), os.O_WRONLY | os.O_CREAT)
