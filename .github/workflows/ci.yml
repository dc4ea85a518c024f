name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 0"

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        node: [20, 24]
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
      - run: .ci/run
      # .ci/run has only the brief form of the long tier, so the weekly run adds the whole one and the recipes in contrib.
      - run: npm run test:tools && npm run check readme -- contrib
        if: github.event_name == 'schedule'
      - run: RAFTKV_SEED=fresh npm test
        if: github.event_name == 'schedule'
