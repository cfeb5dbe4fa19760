#!/usr/bin/env python3
"""Follows a tutorial that edits raft-core, in a copy of the clone, and checks what its commands print.

    .ci/tutorial.py PAGE DIR        DIR gets the copy, and keeps its build for the next run

A block `diff` is an edit, and a block `toml` or `rust` the file that the text before it names. In a block `console`, each line
below a command must be a part of its output.
"""

import pathlib
import re
import shutil
import subprocess
import sys


def copy_clone(copy: pathlib.Path) -> None:
    """Copies the tracked files, and commits them, because a page may ask git to restore them."""
    copy.mkdir(parents=True, exist_ok=True)
    for old in copy.iterdir():
        if old.name != "target":
            shutil.rmtree(old) if old.is_dir() else old.unlink()
    for name in subprocess.check_output(["git", "ls-files", "-z"], text=True).split("\0")[:-1]:
        (copy / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(name, copy / name, follow_symlinks=False)
    commit = "git init -q && git add -A && git -c user.name=test -c user.email=test@example.org commit -qm copy"
    subprocess.run(commit, shell=True, cwd=copy, check=True)


def edit(copy: pathlib.Path, block: str) -> None:
    header, *lines = block.splitlines(keepends=True)
    path = copy / header.removeprefix("--- ").strip()
    before, after = ("".join(line[1:] for line in lines if line[0] != other) for other in "+-")
    text = path.read_text()
    if text.count(before) != 1:
        sys.exit(f"{path} does not have these lines exactly once:\n{before}")
    path.write_text(text.replace(before, after))


def run(copy: pathlib.Path, block: str) -> None:
    for part in re.split(r"^\$ ", block, flags=re.MULTILINE)[1:]:
        command, *shown = part.splitlines()
        print(f"$ {command}", flush=True)
        isolated = f"export CARGO_TARGET_DIR=target; {command}"
        done = subprocess.run(isolated, shell=True, cwd=copy, text=True, capture_output=True, check=False)
        output = " ".join((done.stdout + done.stderr).split())
        missing = [line for line in shown if " ".join(line.split()) not in output]
        failure = 101 if "cargo test" in command else 1
        expected = failure if any("VIOLATED" in line or line.startswith("X ") for line in shown) else 0
        if missing or done.returncode != expected:
            sys.exit(f"{done.stderr}{done.stdout}\nIt exits with {done.returncode}, and does not print {missing}.")


def main() -> None:
    page, copy = pathlib.Path(sys.argv[1]).read_text(), pathlib.Path(sys.argv[2])
    copy_clone(copy)
    for found in re.finditer(r"^```(\w+)\n(.*?)^```$", page, flags=re.MULTILINE | re.DOTALL):
        kind, block = found.groups()
        if kind == "diff":
            edit(copy, block)
        elif kind in ("toml", "rust"):
            (copy / re.findall(r"`([\w/-]+\.(?:toml|rs))`", page[: found.start()])[-1]).write_text(block)
        elif kind == "console":
            run(copy, block)
    left = subprocess.check_output(["git", "status", "--porcelain"], cwd=copy, text=True)
    if left:
        sys.exit(f"The page leaves these changes behind:\n{left}")


if __name__ == "__main__":
    main()
