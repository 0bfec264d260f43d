# The tests on real Linux, Windows and macOS. docs/reference/platforms.md records where they have run.
name: Platforms

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

env:
  CARGO_INCREMENTAL: 0
  RUSTUP_TOOLCHAIN: "1.95"

defaults:
  run:
    shell: bash

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        system: [ubuntu-latest, windows-latest, macos-latest]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --no-self-update
      - name: Run the README's example
        run: cargo run --locked --bin earthquakes | sed 1d | diff examples/earthquakes/expected.txt -
      - name: Test the library, server, clients, command line and cluster
        run: |
          if [ "$RUNNER_OS" = macOS ]; then ulimit -n 10240; fi
          packages=(--package=bonsaidb{,-pot,-core,-store,-engine,-local,-maintenance,-transfer,-files,-wire,-client,-server,-http,-cli,-cluster})
          cargo test --locked --no-fail-fast "${packages[@]}" --tests
          cargo test --locked "${packages[@]}" --test maintenance-tests -- --ignored python_reader

  mobile:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    strategy:
      matrix:
        target: [aarch64-apple-ios, aarch64-linux-android]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --no-self-update --target ${{ matrix.target }}
      - run: cargo check --locked --target ${{ matrix.target }} --package bonsaidb --features local-full,files
