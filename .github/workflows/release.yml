# The release of the command line: a tag builds an archive for each system, and attaches them to a draft release.
name: Release

on:
  push:
    tags: ["v[0-9]*"]
  # A trial run, which builds the archives and creates no release.
  workflow_dispatch:

permissions:
  contents: read

env:
  CARGO_PROFILE_RELEASE_DEBUG: "false"
  CARGO_PROFILE_RELEASE_STRIP: debuginfo
  # So that users do not need the Visual C++ runtime.
  CARGO_TARGET_X86_64_PC_WINDOWS_MSVC_RUSTFLAGS: -C target-feature=+crt-static
  RUSTUP_TOOLCHAIN: "1.95"

defaults:
  run:
    shell: bash

jobs:
  build:
    strategy:
      fail-fast: false
      matrix:
        include:
          # The container sets the oldest glibc that runs the binary: 2.36.
          - { system: ubuntu-latest, target: x86_64-unknown-linux-gnu, container: "rust:1.95-bookworm" }
          - { system: windows-latest, target: x86_64-pc-windows-msvc, suffix: .exe }
          - { system: macos-latest, target: aarch64-apple-darwin }
    runs-on: ${{ matrix.system }}
    container: ${{ matrix.container }}
    timeout-minutes: 90
    env:
      TARGET: ${{ matrix.target }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --no-self-update
      - run: cargo build --locked --release --target "$TARGET" --package bonsaidb --bin bonsaidb --features full,keystorage-s3,sqlite
      - run: .ci/pack "target/$TARGET/release/bonsaidb${{ matrix.suffix }}" "$TARGET" target/archives
        env:
          TAG: ${{ github.ref_type == 'tag' && github.ref_name || '' }}
      - uses: actions/upload-artifact@v5
        with:
          name: ${{ matrix.target }}
          path: target/archives
          if-no-files-found: error

  draft:
    if: github.event_name == 'push'
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v6
        with:
          merge-multiple: true
      - run: sha256sum --check ./*.sha256
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "BonsaiDb ${GITHUB_REF_NAME#v}" --notes "See CHANGELOG.md." bonsaidb-*
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
