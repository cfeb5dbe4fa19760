#!/usr/bin/env python3
"""Follows the tutorials in a copy of the clone, and checks the output and the exit code of each command.

    .ci/tutorial.py DIR [PAGE..]        DIR/tutorial gets the copy, and keeps its build for the next run

A block `diff` is an edit. A block `toml` or `rust` is a file if the paragraph before it says to save it as `FILE`, or to
append it to `FILE`. In a block `console`, each line below a command must be a part of its output, where `...` stands for
any text, and times may differ. A command has to exit with 0, unless its comment says otherwise:

    # exits with N
    # the numbers vary
    # until Ctrl-C          it prints an address, and keeps running
"""

import contextlib
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

# Pages that edit raft-core come last, because each has the copy built again.
PAGES = [
    "docs/your-own-raft.md",
    "docs/your-own-invariant.md",
    "docs/your-lab-solution.md",
    "docs/verification.md",
    "docs/raftd.md",
    "impl/checked-raft/README.md",
    "docs/verifying-a-change.md",
    "docs/regression-tests.md",
    "docs/trying-a-variant.md",
    "docs/variants.md",
]


def copy_clone(copy: Path) -> None:
    """Copies the tracked files, and commits them, because a page may ask git to restore them."""
    copy.mkdir(parents=True, exist_ok=True)
    for old in [*copy.parent.iterdir(), *copy.iterdir()]:
        if old not in (copy, copy / "target"):
            shutil.rmtree(old) if old.is_dir() else old.unlink()
    for name in subprocess.check_output(["git", "ls-files", "-z"], text=True).split("\0")[:-1]:
        (copy / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(name, copy / name, follow_symlinks=False)
    commit = "git init -q && git add -A && git -c user.name=test -c user.email=test@example.org commit -qm copy"
    subprocess.run(commit, shell=True, cwd=copy, check=True)


@dataclass(frozen=True)
class Terminal:
    """One bash for a whole page, which keeps its directory, variables and jobs from command to command."""

    bash: subprocess.Popen[str]
    output: Path

    def ask(self, line: str) -> str:
        assert self.bash.stdin and self.bash.stdout
        print(line, file=self.bash.stdin, flush=True)
        return self.bash.stdout.readline().strip() or sys.exit(f"The shell has ended at: {line}")

    def run(self, command: str) -> tuple[int, str]:
        # Jobs in the background keep writing to the former file.
        self.output.unlink(missing_ok=True)
        output = shlex.quote(str(self.output))
        line = f"{{ {command}\n}} </dev/null >{output} 2>&1"
        if "# until Ctrl-C" in command:
            self.ask(f"set -m; {line} & set +m; echo $!")
            while self.ask(f"kill -0 $! && ! grep -qs http:// {output}; echo $?") == "0":
                time.sleep(0.2)
            line = "kill -INT -- -$! && { wait $!; true; }"
        return int(self.ask(f"{line}; echo $?")), self.output.read_text(errors="replace")


def is_printed(line: str, output: str, numbers_vary: bool) -> bool:
    def plain(text: str) -> str:
        return re.sub(r"\d[\d,.]*" if numbers_vary else r"\d[\d.]* s\b", "#", " ".join(text.split()))

    return all(plain(part) in plain(output) for part in line.split("..."))


def run(terminal: Terminal, block: str) -> None:
    for part in re.split(r"^\$ ", block, flags=re.MULTILINE)[1:]:
        command, *shown = part.splitlines()
        print(f"$ {command}", flush=True)
        code, output = terminal.run(command)
        missing = [line for line in shown if not is_printed(line, output, "the numbers vary" in command)]
        stated = re.search(r"# exits with (\d+)", command)
        if missing or code != (int(stated[1]) if stated else 0):
            sys.exit(f"{output}\nIt exits with {code}, and does not print {missing}.")


def edit(copy: Path, block: str) -> None:
    header, *lines = block.splitlines(keepends=True)
    path = copy / header.removeprefix("--- ").strip()
    before, after = ("".join(line[1:] for line in lines if line[0] != other) for other in "+-")
    text = path.read_text()
    if text.count(before) != 1:
        sys.exit(f"{path} does not have these lines exactly once:\n{before}")
    path.write_text(text.replace(before, after))


def save(folder: Path, paragraph: str, block: str) -> None:
    if order := re.search(r"(?is)\b(save|append)\b.*\b(?:as|to)\s`([\w/-]+\.(?:toml|rs))`", paragraph):
        with (folder / order[2]).open("w" if order[1].lower() == "save" else "a") as file:
            file.write(block)


def follow(page: str, copy: Path, terminal: Terminal) -> None:
    # The smallest service is no step of its tutorial, and .ci/readme builds it.
    page = page.partition("\n## The smallest service\n")[0]
    for found in re.finditer(r"^```(\w+)\n(.*?)^```$", page, flags=re.MULTILINE | re.DOTALL):
        kind, block = found.groups()
        if kind == "diff":
            edit(copy, block)
        elif kind in ("toml", "rust"):
            save(Path(terminal.ask("pwd")), page[: found.start()].rstrip().rpartition("\n\n")[2], block)
        elif kind == "console":
            run(terminal, block)
    left = subprocess.check_output(["git", "status", "--porcelain"], cwd=copy, text=True)
    if left and re.search(r"^\$ .*\brm ", page, flags=re.MULTILINE):
        sys.exit(f"The page cleans up, but leaves these changes behind:\n{left}")
    subprocess.run("git reset -q --hard && git clean -qfd", shell=True, cwd=copy, check=True)


def main() -> None:
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    listed = re.findall(r"\[Tutorial.*\]\((.*)\)", Path("docs/SUMMARY.md").read_text())
    if unknown := {os.path.normpath(f"docs/{link}") for link in listed} - set(PAGES):
        sys.exit(f"Add these tutorials to PAGES in {__file__}: {unknown}")
    copy, pages = Path(sys.argv[1]).resolve() / "tutorial/clone", sys.argv[2:] or PAGES
    copy_clone(copy)
    environment = {name: value for name, value in os.environ.items() if name != "CARGO_TARGET_DIR"}
    # For a page that expects an installed raftcheck.
    environment["PATH"] += f":{copy}/target/debug"
    for page in pages:
        print(f"== {page}", flush=True)
        pipe = subprocess.PIPE
        bash = subprocess.Popen("bash", stdin=pipe, stdout=pipe, text=True, cwd=copy, env=environment, process_group=0)
        try:
            follow(Path(page).read_text(), copy, Terminal(bash, copy.parent / "output"))
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(bash.pid, signal.SIGKILL)
    print(f"{len(pages)} passed, 0 failed")


if __name__ == "__main__":
    main()
