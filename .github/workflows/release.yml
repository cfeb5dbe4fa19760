# Every night: the programs can be packaged and installed, and keep what the releases had.
name: release

on:
  schedule:
    - cron: "47 2 * * *"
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
        step: [api, crates, install, packages, upgrade]
    env:
      STEP: ${{ matrix.step }}
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - if: ${{ matrix.step == 'packages' }}
        run: sudo apt-get update && sudo apt-get install --yes debootstrap systemd-container
      - run: .ci/release "$STEP"
      - uses: actions/upload-artifact@v7
        if: ${{ matrix.step == 'packages' }}
        with:
          name: packages
          path: target/packages
