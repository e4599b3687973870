# Builds and tries the image that takes the place of etcd's. A published release also pushes it.
name: Image

on:
  release:
    types: [published]
  pull_request:
    paths: [deploy/Containerfile, deploy/image-files, .github/workflows/image.yml]
  workflow_dispatch:

permissions:
  contents: read
  packages: write

env:
  REGISTRY_TOKEN: ${{ github.token }}

jobs:
  build:
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, architecture: amd64 }
          - { runner: ubuntu-24.04-arm, architecture: arm64 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Build
        run: docker build -f deploy/Containerfile --target etcd -t etcd .
      - name: Serve from a directory that only root may open
        run: |
          sudo install -d -m 700 /var/lib/etcd
          docker run -d --name etcd -p 127.0.0.1:2379:2379 -v /var/lib/etcd:/var/lib/etcd etcd \
            etcd --data-dir /var/lib/etcd --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://localhost:2379
          docker exec etcd etcdctl --dial-timeout 60s --command-timeout 60s put key value
          curl --fail http://127.0.0.1:2379/readyz
          docker stop etcd
          test "$(docker wait etcd)" = 0
      - name: Push
        if: github.event_name == 'release'
        run: |
          name=ghcr.io/${GITHUB_REPOSITORY,,}/etcd:${GITHUB_REF_NAME#v}-${{ matrix.architecture }}
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$REGISTRY_TOKEN"
          docker tag etcd "$name"
          docker push "$name"

  manifest:
    if: github.event_name == 'release'
    needs: build
    runs-on: ubuntu-24.04
    steps:
      - name: Give both architectures one name
        run: |
          name=ghcr.io/${GITHUB_REPOSITORY,,}/etcd:${GITHUB_REF_NAME#v}
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$REGISTRY_TOKEN"
          docker buildx imagetools create --tag "$name" "$name-amd64" "$name-arm64"
