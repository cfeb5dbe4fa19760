# The gate before a merge: the checks of the merge tier, built once and run in shards, and one report. Every night,
# those of the nightly tier, and on Sundays those of the deep tier, which includes them.
#
# `.ci/run` runs the commands of the jobs `build`, `checks` and `report` as they stand here. What they need from GitHub
# comes in variables: an expression within a command would be pasted into it, whatever it contains.
name: gate

on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "17 2 * * 1-6"
    - cron: "17 2 * * 0"

permissions:
  contents: read

# A new commit of a pull request ends the run of the one before it. Nothing ends other runs.
concurrency:
  group: gate-${{ github.event.pull_request.number || github.run_id }}
  cancel-in-progress: true

env:
  TIER: ${{ github.event.schedule == '17 2 * * 0' && 'deep' || github.event.schedule && 'nightly' || 'merge' }}
  SINCE: ${{ github.event.pull_request.base.sha }}
  PROGRAMS: target/debug
  # The oldest supported Rust. The job `stable` has the newest.
  RUST: 1.100.1

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/cache@v6
        with:
          path: |
            ~/.cargo/registry
            target
          key: build-${{ hashFiles('Cargo.toml', 'Cargo.lock') }}
          restore-keys: build-
      - uses: actions-rust-lang/setup-rust-toolchain@v2
        with:
          toolchain: ${{ env.RUST }}
          cache: false
          build-warnings: ""
      - run: .ci/build
      # The archive includes the sources with their exact modification times. After a new checkout, Cargo would
      # consider the build out of date.
      - name: Pack the built tree
        run: tar --create --format posix --file "$RUNNER_TEMP/tree.tar" .
      - uses: actions/upload-artifact@v7
        with:
          name: tree
          path: ${{ runner.temp }}/tree.tar
          compression-level: 1
          retention-days: 1
      - name: The program, for the report
        uses: actions/upload-artifact@v7
        with:
          name: gate-program
          path: target/debug/raftgate

  checks:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: ${{ github.event.schedule && 350 || 110 }}
    strategy:
      fail-fast: false
      matrix:
        shard: ${{ fromJSON(github.event.schedule == '17 2 * * 0' && '[1, 2, 3, 4, 5, 6, 7, 8]' || '[1, 2, 3]') }}
    env:
      SHARD: ${{ matrix.shard }}/${{ strategy.job-total }}
      REPORT: report/shard-${{ matrix.shard }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: tree
          path: ${{ runner.temp }}
      - name: Unpack the built tree
        run: tar --extract --file "$RUNNER_TEMP/tree.tar"
      # Tools, and the results of checks that passed. A check runs again if one of its inputs has changed.
      - uses: actions/cache@v6
        with:
          path: |
            ~/.cargo/registry
            target/*
            !target/compilers
            !target/debug
            !target/lean
          key: gate-${{ env.TIER }}-${{ matrix.shard }}-${{ github.sha }}
          restore-keys: gate-${{ env.TIER }}-${{ matrix.shard }}-
      - uses: actions-rust-lang/setup-rust-toolchain@v2
        with:
          toolchain: ${{ env.RUST }}
          components: clippy, rustfmt
          target: x86_64-pc-windows-msvc
          cache: false
          build-warnings: ""
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - name: Let `raftgate chaos` mount small disks in a user namespace
        run: test -z "${RUNNER_ENVIRONMENT-}" || sudo sysctl --ignore kernel.apparmor_restrict_unprivileged_userns=0
      # These two steps are `.ci/run`, for one shard.
      - name: Tools
        run: .ci/prepare
      - name: Checks
        run: >
          source .ci/env && "$PROGRAMS/raftgate" run --tier "$TIER" --shard "$SHARD" --programs "$PROGRAMS"
          --report "$REPORT" ${SINCE:+--since "$SINCE"}
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: gate-${{ matrix.shard }}
          path: report

  report:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    needs: checks
    if: ${{ !cancelled() }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: gate-*
          merge-multiple: true
      # Without the results of a shard there is no report. Then the summary says what is missing.
      - name: Report
        run: |
          code=0
          { chmod +x raftgate && ./raftgate merge shard-*/results.json --report report; } 2> problem || code=$?
          cat problem >&2
          if [ -e report/summary.md ]; then cat report/summary.md; else cat problem; fi >> "$GITHUB_STEP_SUMMARY"
          exit "$code"
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: report
          path: report

  # The README's commands on the Rust that a newcomer installs today, with Cargo's directories elsewhere.
  stable:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    env:
      CARGO_TARGET_DIR: /tmp/other target
      CARGO_BUILD_BUILD_DIR: /tmp/other build
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions-rust-lang/setup-rust-toolchain@v2
        with:
          toolchain: stable
          components: clippy
          cache: false
          build-warnings: ""
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - run: cargo verify figure-3
      - run: cargo suite
      - run: cargo test --locked --no-fail-fast
      - run: cargo clippy --locked --all-targets -- --deny warnings

  # The README's commands on a Mac, with its limit on open files. This job has not run yet.
  macos:
    runs-on: macos-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions-rust-lang/setup-rust-toolchain@v2
        with:
          toolchain: ${{ env.RUST }}
          build-warnings: ""
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - run: cargo verify
      - run: ulimit -S -n 256 && cargo test --locked --no-fail-fast

  # All tests of `raftcheck lab`, with every mistake that is planted in its subjects.
  solutions:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    if: ${{ github.event_name == 'schedule' }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions-rust-lang/setup-rust-toolchain@v2
        with:
          toolchain: ${{ env.RUST }}
          cache: false
          build-warnings: ""
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - run: cargo test --locked --test solutions -- --include-ignored

  # The hunt on published bugs, in shards.
  benchmark:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    if: ${{ github.event_name == 'schedule' }}
    container: python:3.15-bookworm
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3]
    env:
      SHARD: ${{ matrix.shard }}
      SHARDS: ${{ strategy.job-total }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions-rust-lang/setup-rust-toolchain@v2
        with:
          toolchain: ${{ env.RUST }}
          cache: false
          build-warnings: ""
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - name: Benchmark
        run: other-rafts/adapters/benchmark/run --shard "$SHARD/$SHARDS" --json "$PWD/shard-$SHARD.json"
      - uses: actions/upload-artifact@v7
        with:
          name: benchmark-${{ matrix.shard }}
          path: shard-*.json

  # It fails if the hunt falls below one of its floors.
  benchmark-page:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    needs: benchmark
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          pattern: benchmark-*
          merge-multiple: true
      - uses: actions-rust-lang/setup-rust-toolchain@v2
        with:
          toolchain: ${{ env.RUST }}
          cache: false
          build-warnings: ""
      - name: Page
        working-directory: other-rafts/adapters
        run: cargo run --locked --bin bug-benchmark -- --merge ../../shard-*.json
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: bug-benchmark
          path: other-rafts/results/bug-benchmark.md

  # Ten minutes in each library. A finding that its page lacks fails the job.
  hunts:
    runs-on: ubuntu-latest
    timeout-minutes: 40
    if: ${{ github.event_name == 'schedule' }}
    container: python:3.15-bookworm
    strategy:
      fail-fast: false
      matrix:
        library:
          [canonical, etcd, etcd-host, hashicorp, hashicorp-host, kraft, microraft, openraft, pysyncobj, raft-rs, sofa-jraft]
    env:
      LIBRARY: ${{ matrix.library }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions-rust-lang/setup-rust-toolchain@v2
        with:
          toolchain: ${{ env.RUST }}
          cache: false
          build-warnings: ""
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: "25"
      - name: Packages
        run: apt-get update && apt-get install --yes libraft-dev maven
      - name: Build
        run: cargo build --locked --release -p raftcheck
      - name: Hunt
        run: other-rafts/adapters/hunt target/release/raftcheck target "$LIBRARY" -- --time 10m --junit hunt.xml
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: hunt-${{ matrix.library }}
          path: |
            hunt.xml
            raftcheck-traces

  # The pages, in the Chrome of the runner.
  pages:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 40
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: tree
          path: ${{ runner.temp }}
      - name: Unpack the built tree
        run: tar --extract --file "$RUNNER_TEMP/tree.tar"
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - name: Playwright
        run: |
          python3 -m venv "$RUNNER_TEMP/python"
          "$RUNNER_TEMP/python/bin/pip" install playwright
      - name: Pages
        run: >
          "$RUNNER_TEMP/python/bin/python" programs/browser/pages.py --programs "$PROGRAMS"
          --screenshots shots
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: pages
          path: shots
