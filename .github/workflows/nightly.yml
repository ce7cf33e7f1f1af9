name: Nightly

on:
  schedule:
    - cron: "41 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  kubernetes:
    uses: ./.github/workflows/kind.yml
    with:
      flags: -run=Scenario

  soaks:
    runs-on: ubuntu-latest
    timeout-minutes: 300
    container:
      # The tests install Debian packages, and create network and mount namespaces as root.
      image: golang:1.27.5-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # some tests use the files of earlier releases
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v6
        with:
          node-version: "26"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Create loop devices, because a container sees only those that existed at its start
        run: for i in $(seq 0 63); do [ -e "/dev/loop$i" ] || mknod "/dev/loop$i" b 7 "$i"; done
      - run: .ci/run --install
      - run: scripts/nightly --soaks
