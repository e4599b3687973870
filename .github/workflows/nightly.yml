name: Nightly

# The long searches, with seeds that no earlier run has used.
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

env:
  CARGO_INCREMENTAL: 0

jobs:
  searches:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install the toolchain of rust-toolchain.toml
        run: rustup toolchain install
      - name: Choose the seeds
        run: |
          first=$((GITHUB_RUN_NUMBER * 1000000))
          {
            echo "FIRST_SEED=$first"
            echo "QUORATE_SEEDS=$first..$((first + 500))"
            echo "QUORATE_DISK_SEEDS=$first..$((first + 100))"
            echo "QUORATE_MANGLE_SEED=$first"
          } | tee -a "$GITHUB_ENV"
      - name: Simulate clusters for an hour
        run: cargo run --locked --release --package quorate-sim -- --first-seed "$FIRST_SEED" --seeds 1000000 --time 3600
      - name: Run the tests and the long searches
        run: cargo test --locked --no-fail-fast --tests -- --include-ignored

  fuzz:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install the toolchain of rust-toolchain.toml
        run: rustup toolchain install
      - name: Search for ten minutes on each target
        run: fuzz/run all 600

  threads-and-memory:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install the toolchain of rust-toolchain.toml, and a nightly one
        run: rustup toolchain install && rustup toolchain install nightly --profile minimal
      - name: Run threads in many orders
        run: .ci/interleavings
      - name: Run the disk tests and the fuzz targets with AddressSanitizer
        run: .ci/sanitize 120
