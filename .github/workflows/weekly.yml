name: Weekly

on:
  schedule:
    - cron: "17 4 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  release:
    name: test:release (shard ${{ matrix.shard }})
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6]
    runs-on: ubuntu-24.04
    # A shard is planned for at most 45 minutes on two idle cores. The rest is for setup and slow runners.
    timeout-minutes: 150
    container:
      # The tests use Debian packages and run as root. On Ubuntu, `chromium` is only available as a snap.
      image: node:20-bookworm
      # --privileged allows network namespaces, tmpfs mounts and strace. --init reaps the processes that tests kill.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          # Released versions are built from their commits.
          fetch-depth: 0
          persist-credentials: false
      # The checkout belongs to the runner's user, so git would reject it when run as root.
      - name: Trust the checkout
        run: git config --system --add safe.directory '*'
      # Tests leave out a tool that they cannot install. Installing the tools here turns that into a failure.
      - name: Install test tools
        env:
          DEBIAN_FRONTEND: noninteractive
        run: |
          apt-get update -q
          apt-get install -q -y --no-install-recommends chromium iproute2 openssl prometheus strace
      - name: Install dependencies
        run: node scripts/ensure-dependencies.mjs
      - run: npm run test:release -- --shard ${{ matrix.shard }}/${{ strategy.job-total }}
