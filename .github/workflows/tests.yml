name: Tests

on:
  push:
    branches: [main]
  pull_request:

concurrency:
  group: tests-${{ github.ref }}
  cancel-in-progress: true

permissions:
  contents: read

env:
  RUSTUP_TOOLCHAIN: 1.95.0

jobs:
  linux:
    runs-on: ubuntu-24.04
    # `.ci/run` installs Debian's packages as root. The init process collects the programs that tests kill.
    # The tests also create namespaces, and add a swap file, which needs a real disk.
    container:
      image: rust:1.95.0-bookworm
      options: --init --privileged --volume /var/tmp:/var/tmp
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-node@v5
        with:
          node-version: 20
      - uses: actions/cache@v4
        with:
          path: ~/.cache/manes-ci
          key: linux-${{ github.sha }}
          restore-keys: linux-
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: apt-get update && apt-get install --yes python3-pip python3-venv
      - run: rustup component add clippy rustfmt
      - run: .ci/run

  macos:
    runs-on: macos-15
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install 1.95.0 --profile default
      - run: cargo install cargo-nextest --version 0.9.143 --locked --debug
      - run: brew install nats-server
      - run: ./justw demo
      - run: ./justw test
