# `.ci/run` on Linux, and the tests on real Windows and macOS. docs/reference/platforms.md records where they have run.
name: CI

on:
  push:
  pull_request:
  # A new release of a dependency can break users without any change here.
  schedule:
    - cron: "17 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

env:
  CARGO_INCREMENTAL: 0
  RUSTUP_TOOLCHAIN: "1.95"

defaults:
  run:
    shell: bash

jobs:
  linux:
    runs-on: ubuntu-latest
    # `.ci/install` takes Debian's packages.
    container:
      image: rust:1.95-bookworm
      options: --init --shm-size 2g
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$PWD"
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile default --no-self-update
      - run: .ci/run
      - if: github.event_name == 'schedule'
        run: .ci/extended slow minimal http

  test:
    strategy:
      fail-fast: false
      matrix:
        system: [windows-latest, macos-latest]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --no-self-update
      - name: Run the README's example
        run: cargo run --locked --bin earthquakes | sed 1d | diff examples/earthquakes/expected.txt -
      - name: Test all crates
        run: |
          if [ "$RUNNER_OS" = macOS ]; then ulimit -n 10240; fi
          packages=()
          for crate in crates/*; do packages+=(--package "$(sed -n '2s/^name = "\(.*\)"/\1/p' "$crate/Cargo.toml")"); done
          cargo test --locked --no-fail-fast "${packages[@]}" --tests
          cargo test --locked "${packages[@]}" --test maintenance-tests -- --include-ignored python_reader
          cargo test --locked --package bonsaidb-keystorage-s3 --lib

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
