# All checks are in .ci/run, so that they run the same way on any machine. This workflow only provides what that script
# expects to find.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    # The differential tests compare replies with Redis 7.0, which is the version in Ubuntu 24.04.
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
        with:
          # The compatibility tests build earlier commits, so they need the full history.
          fetch-depth: 0
          persist-credentials: false

      - uses: actions/setup-node@v4
        with:
          node-version: 20

      # .ci/run installs Valkey from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none

      # The partition tests create network namespaces, which requires root. sudo resets the PATH, so it is passed on.
      - name: Run the tests and linters
        run: sudo env "PATH=$PATH" .ci/run
