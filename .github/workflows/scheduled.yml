# Runs `test:release` every night and `test:full` every Sunday, with one job for each part of scripts/test-parts.mjs.
# The parts of `test:release` also run on the newest LTS version of Node.
name: Scheduled

on:
  schedule:
    - cron: "17 2 * * *"
    - cron: "17 4 * * 0"
  workflow_dispatch:
    inputs:
      tier:
        description: Run the parts of test:full or test:release
        type: choice
        options: [full, release]

permissions:
  contents: read

env:
  TIER: ${{ inputs.tier || (github.event.schedule == '17 4 * * 0' && 'full') || 'release' }}

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      parts: ${{ steps.list.outputs.parts }}
      nodes: ${{ env.TIER == 'release' && '["20", "lts"]' || '["20"]' }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        shell: bash
        run: |
          parts=$(npm run --silent "test:$TIER" -- --list --json | jq --slurp --compact-output 'map(.jobMinutes = .limitMinutes + 15)')
          echo "parts=$parts" >>"$GITHUB_OUTPUT"

  part:
    name: ${{ matrix.part.name }}, Node ${{ matrix.node }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
        node: ${{ fromJSON(needs.list.outputs.nodes) }}
    runs-on: ubuntu-24.04
    # The part's own limit, and time for the setup.
    timeout-minutes: ${{ matrix.part.jobMinutes }}
    container:
      # The tests use Debian packages and run as root. On Ubuntu, `chromium` is only available as a snap.
      image: node:${{ matrix.node }}-bookworm
      # --privileged allows network namespaces, tmpfs mounts and strace. --init reaps the processes that tests kill.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          # Released versions are built from their commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      # The seed comes from the list, so a job that is run again on a later day repeats the same work.
      - run: npm run "test:$TIER" -- --only ${{ matrix.part.name }} --seed ${{ matrix.part.seed }}
