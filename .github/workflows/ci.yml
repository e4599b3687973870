name: CI

on:
  push:
    branches: [main]
  pull_request:
  # The release workflow runs these checks first.
  workflow_call:

permissions:
  contents: read

env:
  # The runners have small disks, and build only once.
  CARGO_INCREMENTAL: 0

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
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - uses: actions/setup-python@v5
        with:
          python-version-file: .python-version
      # In a user namespace, root has no special rights to the files of the runner's user.
      - name: Let the tests in namespaces reach the checkout
        run: chmod o+x "$HOME"
      # The script installs all other programs. That and the tests of networks need root.
      - name: Run all checks
        run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" QUORATE_CI_ADVISORIES=1 .ci/run

  arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install the toolchain of rust-toolchain.toml
        run: rustup toolchain install
      - name: Run the tests and the long searches
        run: |
          cargo test --locked --no-fail-fast
          cargo test --locked --no-fail-fast --tests -- --ignored

  macos:
    runs-on: macos-15
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install the toolchain of rust-toolchain.toml
        run: rustup toolchain install
      # The build must work with a current protoc on the machine.
      - name: Install protoc, and the GNU tools that the tests call
        run: |
          brew install protobuf bash coreutils findutils gnu-sed grep
          for name in coreutils findutils gnu-sed grep; do
            echo "$(brew --prefix "$name")/libexec/gnubin" >>"$GITHUB_PATH"
          done
      - name: Add the second loopback address, and allow bursts of connections
        run: |
          sudo ifconfig lo0 alias 127.0.0.2 up
          sudo sysctl kern.ipc.somaxconn=4096
      - name: Run the tests
        env:
          PROTOC: protoc
          # The default is behind a symbolic link, and too long for the paths of sockets.
          TMPDIR: /private/tmp
        run: |
          ulimit -Sn 10240
          cargo test --locked --no-fail-fast

  fuzz:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install the toolchain of rust-toolchain.toml
        run: rustup toolchain install
      - name: Search for a minute on each target
        run: fuzz/run all 60
