# Looks for new bugs: the random checks of the nightly tier, with a new seed. A failure says that a bug was found, and not
# that the last commit has added it. The artifact `findings` is a patch that stores each one as a nightly check.
name: explore

on:
  workflow_dispatch:
  schedule:
    - cron: "17 3 * * *"

permissions:
  contents: read

jobs:
  explore:
    runs-on: ubuntu-latest
    timeout-minutes: 350
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions-rust-lang/setup-rust-toolchain@v2
        with:
          toolchain: 1.100.1
          cache: false
          build-warnings: ""
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - name: Let `raftgate chaos` mount small disks in a user namespace
        run: sudo sysctl --ignore kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run --tier explore
      - if: ${{ failure() }}
        run: git diff specs/gate.toml >findings.patch
      - uses: actions/upload-artifact@v7
        if: ${{ failure() }}
        with:
          name: findings
          path: |
            findings.patch
            target/raftgate/report
            target/raftgate/out
