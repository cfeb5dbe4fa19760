"""Installs packages of conda-forge into a folder. Run it as a process of its own, with py-rattler on PYTHONPATH."""

import argparse
import asyncio
import os
import pathlib

import rattler


async def install(folder: pathlib.Path, specs: list[str], only: list[str] | None) -> None:
    cache = folder / "cache"
    gateway, system = rattler.Gateway(cache_dir=cache), rattler.VirtualPackage.detect()
    packages = await rattler.solve(["conda-forge"], specs, gateway, virtual_packages=system)
    needed = [package for package in packages if only is None or package.name.normalized in only]
    await rattler.install(needed, folder, cache_dir=cache, show_progress=False)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=pathlib.Path)
    parser.add_argument("specs", nargs="+", metavar="NAME=VERSION")
    parser.add_argument("--only", nargs="+", metavar="NAME", help="leave out all other packages and dependencies")
    args = parser.parse_args()
    asyncio.run(install(args.folder, args.specs, args.only))
    # A normal exit can segfault on a busy machine: rattler's threads cannot be joined, and one may still be inside
    # Python while the interpreter shuts down. See https://github.com/PyO3/pyo3-async-runtimes/issues/40.
    os._exit(0)


if __name__ == "__main__":
    main()
