# Builds the binaries for a tag and attaches them to a draft release. See docs/releasing.md.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  checks:
    uses: ./.github/workflows/ci.yml

  build:
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, platform: x86_64-linux }
          - { runner: ubuntu-24.04-arm, platform: aarch64-linux }
    runs-on: ${{ matrix.runner }}
    # The same image as in deploy/Containerfile. Its glibc is the oldest that the binaries support.
    container: rust:1.95-bookworm
    timeout-minutes: 90
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Check that the tag names the version in Cargo.toml
        run: test "v$(cargo pkgid --locked quorate | sed 's/.*[#@]//')" = "$GITHUB_REF_NAME"
      - name: Build
        run: rustup component add llvm-tools && cargo xtask dist
      - name: Check that the binary starts
        run: target/dist/quorate version
      - name: Pack
        env:
          NAME: quorate-${{ github.ref_name }}-${{ matrix.platform }}
        run: |
          mkdir "$NAME"
          cp -r target/dist/quorate LICENSE README.md CHANGELOG.md completions deploy docs man "$NAME"
          tar --create --gzip --file "$NAME.tar.gz" "$NAME"
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.platform }}
          path: quorate-*.tar.gz
          if-no-files-found: error

  draft:
    needs: [checks, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          merge-multiple: true
      - name: Create the draft with checksums
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum quorate-*.tar.gz > SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Quorate ${GITHUB_REF_NAME#v}" \
            --notes "See CHANGELOG.md." quorate-*.tar.gz SHA256SUMS
