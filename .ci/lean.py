#!/usr/bin/env python3
"""Installs the Lean of specs/proof into DIR/bin, and changes nothing elsewhere.

    PYTHONPATH=TOOLS/python .ci/lean.py DIR        TOOLS is the folder of tools.py
"""

import asyncio
import pathlib
import sys

import rattler

# Checking a proof needs Lean and its libraries. The package asks for a C compiler too, which is as large again.
NEEDED = {"lean4", "gmp", "libgcc", "libstdcxx", "libuv", "libzlib", "openssl"}


async def install(folder: pathlib.Path, version: str) -> None:
    cache = folder / "cache"
    gateway, system = rattler.Gateway(cache_dir=cache), rattler.VirtualPackage.detect()
    packages = await rattler.solve(["conda-forge"], [f"lean4={version}"], gateway, virtual_packages=system)
    needed = [package for package in packages if package.name.normalized in NEEDED]
    await rattler.install(needed, folder, cache_dir=cache, show_progress=False)


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    folder = pathlib.Path(sys.argv[1]).resolve()
    toolchain = pathlib.Path(__file__).resolve().parent.parent / "specs/proof/lean-toolchain"
    version = toolchain.read_text().strip().rpartition(":v")[2]
    installed = folder / "installed"
    if not installed.is_file() or installed.read_text() != version:
        asyncio.run(install(folder, version))
        installed.write_text(version)


if __name__ == "__main__":
    main()
