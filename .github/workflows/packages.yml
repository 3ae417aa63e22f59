name: Packages

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

env:
  RUSTUP_TOOLCHAIN: 1.95.0

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install 1.95.0 --profile default
      - if: github.ref_type == 'tag'
        run: ./justw rotation --status
      - run: ./justw dist
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: target/packages
          if-no-files-found: error

  use-wheel:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        system: [ubuntu-24.04, ubuntu-24.04-arm, macos-15]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 15
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: packages
      - run: |
          python3 -m venv venv
          venv/bin/pip install --no-index --find-links . manes-cli
          PATH="$PWD/venv/bin:$PATH"
          manes new letters --pattern review
          cd letters
          manes run write "The sea"
          manes verify
