# Copies the images of a published release to GitHub's registry. release.yml has built and tried them.
name: Image

on:
  release:
    types: [published]

permissions:
  contents: read
  packages: write

jobs:
  push:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - name: Install skopeo
        run: sudo apt-get update && sudo apt-get install --yes skopeo
      - name: Download the images
        run: |
          gh release download "$GITHUB_REF_NAME" --pattern '*.oci.tar' --pattern SHA256SUMS
          sha256sum --check --ignore-missing SHA256SUMS
      - name: Push
        run: |
          repository=docker://ghcr.io/${GITHUB_REPOSITORY,,}
          version=${GITHUB_REF_NAME#v}
          etcd=$(basename etcd-*.oci.tar .oci.tar)
          skopeo login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          skopeo copy --all "oci-archive:quorate-$version.oci.tar" "$repository:$version"
          skopeo copy --all "oci-archive:$etcd.oci.tar" "$repository/etcd:${etcd#etcd-}"
