"""The disk, and what a crash leaves of it."""

import dataclasses
import unittest

from raftdriver.disk import Disk


@dataclasses.dataclass
class Entry:
    index: int
    term: int = dataclasses.field(compare=False)


def content(disk: Disk) -> dict[str, object]:
    keys = disk.keys()
    return {key: disk.load(key) for key in keys}


class Storing(unittest.TestCase):
    def setUp(self) -> None:
        self.disk = Disk()

    def test_a_stored_value_shares_nothing_with_the_server(self) -> None:
        log = [[1]]
        self.disk.store("log", log)
        log[0].append(2)
        self.disk.load("log")[0].append(3)
        self.assertEqual(self.disk.load("log"), [[1]])

    def test_a_stored_none_is_not_the_default(self) -> None:
        self.disk.store("vote", None)
        self.assertEqual((self.disk.load("vote", 7), self.disk.load("term", 7)), (None, 7))

    def test_what_changes_nothing_is_no_write(self) -> None:
        self.disk.store("term", 1)
        self.disk.store("state", {"a": 1, "b": 2})
        self.disk.store("term", 1)
        self.disk.store("state", {"b": 2, "a": 1})
        self.disk.rename("term", "term")
        self.disk.remove("nothing")
        self.assertEqual(self.disk.writes, 2)

    def test_a_change_that_equality_overlooks_is_stored(self) -> None:
        self.disk.store("last", Entry(1, term=1))
        self.disk.store("last", Entry(1, term=2))
        self.assertEqual(self.disk.load("last").term, 2)

    def test_a_rename_of_nothing_fails(self) -> None:
        self.assertRaises(KeyError, self.disk.rename, "a", "b")

    def test_a_crash_keeps_the_first_writes(self) -> None:
        self.disk.store("a", 1)
        self.disk._begin_input()
        self.disk.store("b", [2])
        self.disk.rename("b", "a")
        self.disk.store("a", 3)
        self.disk.remove("a")
        left = [content(self.disk._after_crash(writes)) for writes in (0, 1, 2, 3, None)]
        self.assertEqual(left, [{"a": 1}, {"a": 1, "b": [2]}, {"a": [2]}, {"a": 3}, {}])

    def test_a_write_after_the_crash_is_lost(self) -> None:
        left = self.disk._after_crash(None)
        self.disk.store("a", 1)
        self.assertNotIn("a", left)

    def test_a_disk_that_does_not_count_has_no_writes_after_a_crash_either(self) -> None:
        disk = Disk(count_writes=False)._after_crash(None)
        disk.store("a", 1)
        disk.store("b", 2)
        disk.rename("a", "c")
        disk.remove("b")
        self.assertEqual((disk.writes, content(disk)), (0, {"c": 1}))
