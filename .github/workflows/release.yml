# Every week, and for each tag: the programs can be packaged and installed, and keep what the releases had. A tag such as
# v0.2.0 also makes a draft of a release, with the wheels and archives.
name: release

on:
  schedule:
    - cron: "47 2 * * 6"
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  checks:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        step: [crates, install, mpi, packages, upgrade, wheel]
    env:
      STEP: ${{ matrix.step }}
      # A later Rust has new warnings, which are errors here, and another format of rustdoc's JSON.
      RUSTUP_TOOLCHAIN: 1.100.1
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy
      - if: ${{ matrix.step == 'packages' }}
        run: sudo apt-get update && sudo apt-get install --yes debootstrap systemd-container
      - if: ${{ matrix.step == 'mpi' }}
        run: sudo apt-get update && sudo apt-get install --yes libopenmpi-dev libclang-dev
      - run: .ci/release "$STEP"
      - uses: actions/upload-artifact@v7
        if: ${{ matrix.step == 'packages' }}
        with:
          name: packages
          path: target/packages

  wheels:
    runs-on: ${{ matrix.system }}
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        include:
          - { system: ubuntu-latest, target: x86_64-unknown-linux-gnu }
          - { system: ubuntu-24.04-arm, target: aarch64-unknown-linux-gnu }
          - { system: macos-15-intel, target: x86_64-apple-darwin }
          - { system: macos-latest, target: aarch64-apple-darwin }
          - { system: windows-latest, target: x86_64-pc-windows-msvc }
    env:
      TARGET: ${{ matrix.target }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      # For Linux it builds in a container with an old glibc.
      - uses: PyO3/maturin-action@v1
        with:
          target: ${{ matrix.target }}
          manylinux: "2_28"
          args: --profile dist --out dist
      - name: Try the wheel, and make the archive
        shell: bash
        run: |
          python -m pip install dist/*.whl
          raftcheck check election-3
          python release/archive.py dist/*.whl "$TARGET"
      - uses: actions/upload-artifact@v7
        with:
          name: wheel-${{ matrix.target }}
          path: dist

  draft:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    needs: [checks, wheels]
    if: ${{ github.ref_type == 'tag' }}
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: wheel-*
          merge-multiple: true
          path: dist
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --verify-tag dist/*
        env:
          GH_TOKEN: ${{ github.token }}
