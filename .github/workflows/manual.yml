# Builds the manual, and tests it in a browser. With the repository variable PUBLISH_MANUAL, main goes to GitHub Pages.
name: manual

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - uses: actions-rust-lang/setup-rust-toolchain@v2
        with:
          toolchain: 1.100.1
          cache: false
          build-warnings: ""
      - run: docs/site/build.py
      - run: pip install playwright pytest && pytest docs/site
      - uses: actions/upload-pages-artifact@v5
        with:
          path: target/manual

  publish:
    if: ${{ github.event_name == 'push' && vars.PUBLISH_MANUAL }}
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 10
    concurrency: manual
    environment: github-pages
    permissions:
      pages: write
      id-token: write
    steps:
      - uses: actions/deploy-pages@v5
