#!/usr/bin/env python3
"""Installs the Lean of specs/proof into DIR/bin, and changes nothing elsewhere.

    PYTHONPATH=TOOLS/python .ci/lean.py DIR        TOOLS is the folder of tools.py
"""

import pathlib
import subprocess
import sys

# Checking a proof needs Lean and its libraries. The package asks for a C compiler too, which is as large again.
NEEDED = {"lean4", "gmp", "libgcc", "libstdcxx", "libuv", "libzlib", "openssl"}


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    folder = pathlib.Path(sys.argv[1]).resolve()
    toolchain = pathlib.Path(__file__).resolve().parent.parent / "specs/proof/lean-toolchain"
    version = toolchain.read_text().strip().rpartition(":v")[2]
    installed = folder / "installed"
    if not installed.is_file() or installed.read_text() != version:
        installer = pathlib.Path(__file__).with_name("conda_forge.py")
        subprocess.run([sys.executable, installer, folder, f"lean4={version}", "--only", *NEEDED], check=True)
        installed.write_text(version)


if __name__ == "__main__":
    main()
