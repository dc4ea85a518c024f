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
        node: [20, 24]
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
