"""The tests of raftdriver: python3 -m unittest, in the folder above."""
