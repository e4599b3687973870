# Makes the files for a tag and attaches them to a draft release. See docs/releasing.md.
name: Release

on:
  push:
    tags: ["v[0-9]*"]
  # On a branch, this makes and tries the files without a draft.
  workflow_dispatch:

permissions:
  contents: read

jobs:
  checks:
    uses: ./.github/workflows/ci.yml

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
      - name: Install the toolchain, Debian's keys and the programs of the check
        run: |
          rustup toolchain install
          sudo apt-get update
          sudo apt-get install --yes --no-install-recommends debian-archive-keyring \
            jq libc6-arm64-cross lintian mmdebstrap qemu-user rpm skopeo umoci
      - name: Check that the tag names the version in Cargo.toml
        if: github.ref_type == 'tag'
        run: test "v$(cargo pkgid --locked quorate | sed 's/.*[#@]//')" = "$GITHUB_REF_NAME"
      - name: Make the files
        run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" cargo xtask release
      - name: Try the files
        run: sudo xtask/release/check target/artifacts
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: target/artifacts/
          if-no-files-found: error

  draft:
    if: github.ref_type == 'tag'
    needs: [checks, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: release
      - name: Create the draft
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Quorate ${GITHUB_REF_NAME#v}" \
            --notes "See CHANGELOG.md." ./*
