# The gate, which every change must pass. CONTRIBUTING.md describes it.
name: gate

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: true

jobs:
  gate:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: golang:1.27-bookworm
      # The tests make namespaces and mounts, and User-Mode Linux runs its memory from /dev/shm.
      options: --init --privileged --tmpfs /dev/shm:exec,size=8g --volume /lib/modules:/lib/modules:ro
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
          persist-credentials: false
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
