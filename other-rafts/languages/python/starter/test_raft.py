"""Hunts for bugs in the Raft behind driver.py. A longer hunt goes further: RAFTCHECK_TIME=10m pytest."""

import os
import pathlib
import shlex
import subprocess
import sys


def test_a_hunt_finds_nothing():
    driver = shlex.join([sys.executable, "driver.py"])
    command = ["raftcheck", "hunt", driver, "--first", "--time", os.environ.get("RAFTCHECK_TIME", "30s")]
    exit_code = subprocess.run(command, cwd=pathlib.Path(__file__).parent, check=False).returncode
    assert exit_code == 0, "the report of the hunt follows"
