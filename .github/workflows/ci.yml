name: CI

on:
  push:
    branches: [main]
  pull_request:
  # The release workflow runs these checks first.
  workflow_call:

permissions:
  contents: read

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install the toolchain of rust-toolchain.toml
        run: rustup toolchain install
      - name: Install cargo-deny
        run: cargo install --locked --debug cargo-deny
      # The tests of networks need root.
      - name: Run all checks
        run: sudo --preserve-env env "PATH=$PATH" .ci/run

  # The fuzz targets are a separate workspace, which `.ci/run` does not build.
  fuzz:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install the toolchain of rust-toolchain.toml
        run: rustup toolchain install
      - name: Check the formatting
        run: cargo fmt --manifest-path fuzz/Cargo.toml --check
      # There is no search here: the log of a failure would publish the input.
      - name: Run each target on its seeds
        run: |
          for file in fuzz/fuzz_targets/*.rs; do
            fuzz/run "$(basename "$file" .rs)" 60 -runs=0
          done
