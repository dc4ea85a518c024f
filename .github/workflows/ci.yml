name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * *"

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ github.event_name == 'schedule' && 240 || 40 }}
    strategy:
      fail-fast: false
      matrix:
        node: [20, 24, 26]
        # A change gets the parts of .ci/run side by side, and each night gets the long run.
        part: ${{ fromJSON(github.event_name == 'schedule' && '["long"]' || '["quick", "lint", "tests"]') }}
    # As root on Debian, .ci/run installs the programs that the tests need, such as etcd and Chromium.
    # The checks that need SeaweedFS or their own namespaces are skipped in this container.
    container:
      image: node:${{ matrix.node }}-bookworm
      # The tests wait for killed processes to disappear, so the container needs an init that reaps them.
      options: --init
    steps:
      - uses: actions/checkout@v6
        with:
          # The compatibility tests build the earlier releases from their commits.
          fetch-depth: 0
          persist-credentials: false
      # The runner's user owns the workspace, and git refuses a repository that belongs to another user.
      - run: chown -R root:root .
      - run: .ci/run ${{ matrix.part }}

  macos:
    runs-on: macos-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          package-manager-cache: false
      - run: sh .ci/two-commands

  alpine:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    container:
      image: node:26-alpine
      options: --init
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: chown -R root:root .
      - run: sh .ci/two-commands

  mutants:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    timeout-minutes: 240
    container:
      image: node:24-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: chown -R root:root .
      # The days of the week count from 1 to 7, so every mutant runs once a week.
      - run: npm run mutants -- --share "$(date -u +%u)/7"
