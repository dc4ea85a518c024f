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
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        node: [20, 24, 26]
        # A change gets the parts of .ci/run side by side, and each night gets the shares of the long run.
        part: ${{ fromJSON(github.event_name == 'schedule' && '["long --share 1/4", "long --share 2/4", "long --share 3/4", "long --share 4/4"]' || '["quick", "lint", "docs", "tests"]') }}
    # As root on Debian, .ci/run installs the programs that the tests need, such as etcd and Chromium.
    # The checks that need SeaweedFS or their own namespaces are skipped in this container.
    container:
      image: node:${{ matrix.node }}-bookworm
      # The tests wait for killed processes to disappear, so the container needs an init that reaps them.
      # Ubuntu lets strace attach to a running node only with SYS_PTRACE.
      options: --init --cap-add SYS_PTRACE
    steps:
      - uses: actions/checkout@v6
        with:
          # The compatibility tests build the earlier releases from their commits.
          fetch-depth: 0
          persist-credentials: false
      # The runner's user owns the workspace, and git refuses a repository that belongs to another user.
      - run: chown -R root:root .
      - run: .ci/run ${{ matrix.part }}

  list-checks:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - id: list
        run: |
          node --input-type=module >> "$GITHUB_OUTPUT" <<'END'
          import { PROGRAMS } from "./scripts/programs.mjs";
          console.log(`names=${JSON.stringify(Object.keys(PROGRAMS.check))}`);
          END

  # Each check has a machine to itself, since many judge latencies. One that is skipped fails its job.
  full-check:
    needs: list-checks
    runs-on: ubuntu-latest
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        name: ${{ fromJSON(needs.list-checks.outputs.names) }}
    container:
      image: node:24-bookworm
      # Some checks make namespaces, cgroups and overlays, and an overlay cannot write to the container's own.
      options: --init --privileged --cgroupns=host
      volumes: [/tmp, /var/tmp]
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: chown -R root:root .
      - run: .ci/run check ${{ matrix.name }}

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
      # The first draw is from the day's changes. The second notices tests that have become weaker.
      - run: npm run mutants -- --since "$(git rev-list -1 --before='1 day ago' HEAD)"
      - run: npm run mutants -- --draw 150
        if: ${{ !cancelled() }}
