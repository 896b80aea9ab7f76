# Runs the tests that are too slow for every change, with one job for each step of tools/test/scheduled.mjs.
# Also called by the release workflow.
name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  nightly:
    strategy:
      fail-fast: false
      matrix:
        step:
          [
            unit,
            parallel,
            serial,
            newest-node,
            like-macos,
            simulate-clusters,
            simulate-rollouts,
            fuzz,
            fuzz-commands,
            soak,
            observe,
            observe-caddy,
            observe-one-server,
          ]
    uses: ./.github/workflows/ci.yml
    with:
      arguments: nightly ${{ matrix.step }}
      timeout-minutes: 240
