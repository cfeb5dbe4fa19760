"""`fields` and `show`."""

import asyncio
import collections
import dataclasses
import enum
import logging
import pathlib
import threading
import unittest
from types import SimpleNamespace

from raftdriver import fields, show


class Role(enum.IntEnum):
    LEADER = 2


@dataclasses.dataclass(slots=True)
class Entry:
    term: int


class Machine:
    def __init__(self) -> None:
        self.__applied = 3

    def __call__(self) -> None:
        pass


class Reflection(unittest.TestCase):
    def test_private_attributes_show(self) -> None:
        self.assertEqual(fields(Machine()), {"_Machine__applied": 3})

    def test_slots_show(self) -> None:
        self.assertEqual(show([Entry(2)]), [{"Entry": {"term": 2}}])

    def test_an_object_that_can_be_called_shows_its_state(self) -> None:
        self.assertEqual(fields(SimpleNamespace(it=Machine())), {"it": {"Machine": {"_Machine__applied": 3}}})

    def test_a_role_shows_as_its_name_in_any_form(self) -> None:
        self.assertEqual(show([Role.LEADER, Machine, Machine().__call__]), ["LEADER", "Machine", "Machine.__call__"])

    def test_a_name_is_left_out_at_any_depth(self) -> None:
        raft = SimpleNamespace(term=1, log=[Entry(1)], commit=0)
        self.assertEqual(fields(raft, without=["term"]), {"log": [{"Entry": {}}], "commit": 0})

    def test_the_surroundings_are_left_out(self) -> None:
        raft = SimpleNamespace(lock=threading.Lock(), logger=logging.getLogger(), module=enum, term=1)
        self.assertEqual(fields(raft), {"term": 1})

    def test_the_order_of_a_set_leaves_no_mark(self) -> None:
        one, other = {0, 8}, {8}
        other.add(0)
        self.assertNotEqual(list(one), list(other))
        self.assertEqual(show(one), show(other))

    def test_the_order_of_an_ordered_dict_shows(self) -> None:
        self.assertNotEqual(show(collections.OrderedDict(a=1, b=2)), show(collections.OrderedDict(b=2, a=1)))

    def test_keys_of_different_types_stay_apart(self) -> None:
        self.assertEqual(len(show({1: "a", "1": "b", (1,): "c"})), 3)

    def test_a_cycle_ends(self) -> None:
        raft = SimpleNamespace()
        raft.peers = [raft]
        self.assertEqual(fields(raft), {"peers": ["(cycle of 2)"]})

    def test_a_shared_value_shows_as_a_copy_would(self) -> None:
        log = [1]
        self.assertEqual(show([log, log]), [[1], [1]])

    def test_what_json_cannot_hold_exactly_is_text(self) -> None:
        self.assertEqual(show([b"\xff", float("inf"), 2**64]), ["b'\\xff'", "inf", str(2**64)])

    def test_no_address_shows(self) -> None:
        self.assertEqual(show(object()), "object")

    def test_the_hash_of_a_path_does_not_show(self) -> None:
        self.assertEqual(show({pathlib.PurePath("log")}), ['"log"'])

    def test_an_exception_shows_its_arguments(self) -> None:
        self.assertNotEqual(show(KeyError(1)), show(KeyError(2)))

    def test_a_queue_of_asyncio_shows_its_items(self) -> None:
        queue: asyncio.Queue[str] = asyncio.Queue()
        queue.put_nowait("a")
        self.assertEqual(fields(SimpleNamespace(inbox=queue)), {"inbox": {"Queue": [["a"]]}})

    def test_an_event_of_asyncio_shows_whether_it_is_set(self) -> None:
        event = asyncio.Event()
        event.set()
        self.assertNotEqual(show(event), show(asyncio.Event()))
