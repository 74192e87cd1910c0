# Runs `.ci/run` on the system for which it installs its programs. The other workflows call this one.
name: Run

on:
  workflow_call:
    inputs:
      arguments:
        description: The arguments of `.ci/run`
        type: string
        default: ""
      minutes:
        description: The time after which the run is stopped
        type: number
        required: true

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.minutes }}
    container:
      image: rust:1-bookworm
      # Some tests create namespaces and mounts. The init process reaps the servers that tests kill.
      options: --privileged --init
    defaults:
      run:
        shell: bash
    steps:
      - run: |
          apt-get update
          apt-get install --yes --no-install-recommends procps python3 python3-pip python3-venv
      - uses: actions/checkout@v4
        with:
          # The tests of upgrades build the last release from its commit.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 22
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Test
        env:
          ARGUMENTS: ${{ inputs.arguments }}
        run: |
          git config --global --add safe.directory '*'
          rustup toolchain install
          rustup component add clippy rustfmt
          read -ra arguments <<<"$ARGUMENTS"
          .ci/run "${arguments[@]}"
