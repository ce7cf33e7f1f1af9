# Runs the tests of deploy/e2e on the runner's Docker and on kind, because their own sandbox needs
# cgroup v1. Only actionlint has checked this file.
name: kind

on:
  workflow_call:
    inputs:
      flags:
        description: a flag of go test that selects the tests
        type: string
        required: true

permissions:
  contents: read

jobs:
  kind:
    runs-on: ubuntu-latest
    timeout-minutes: 110
    env:
      TICKETING_TEST_DOCKER_HOST: unix:///var/run/docker.sock
      TICKETING_TEST_KUBECONFIG: /tmp/kind.kubeconfig
      TICKETING_TEST_LOAD_IMAGE: kind load image-archive
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # one scenario upgrades from an earlier release
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Create a cluster with three workers
        run: |
          kind create cluster --kubeconfig "$TICKETING_TEST_KUBECONFIG" --wait 5m --config - <<END
          apiVersion: kind.x-k8s.io/v1alpha4
          kind: Cluster
          nodes: [{role: control-plane}, {role: worker}, {role: worker}, {role: worker}]
          END
      - run: deploy/e2e/run "$FLAGS"
        env:
          FLAGS: ${{ inputs.flags }}
