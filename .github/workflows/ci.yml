# All checks are in .ci/run, so that they run the same way on any machine. This workflow only provides what that script
# expects to find. Changes get the usual run, and the full run takes place every night.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:
    inputs:
      all:
        description: Run .ci/run --all
        type: boolean
        default: false

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-latest
    # .ci/run stops itself 5 minutes before this limit, and 10 minutes before it with --all.
    timeout-minutes: ${{ (github.event_name == 'schedule' || inputs.all) && 180 || 90 }}
    container:
      # .ci/run installs the packages of Debian 12. It has Redis 7.0, with which the differential tests compare replies,
      # and a Chromium that is not a snap.
      image: node:20-bookworm
      # The partition tests create network namespaces, and tests that kill a parent need an init process for its children.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          # The compatibility tests build earlier commits, so they need the full history.
          fetch-depth: 0
          persist-credentials: false

      # .ci/run installs Valkey and the newest Node.js from conda-forge.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none

      # The checkout belongs to the runner's user, but the container runs as root.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"

      - name: Run the tests and linters
        env:
          CI_BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
        run: .ci/run ${{ (github.event_name == 'schedule' || inputs.all) && '--all' || '' }}
