# Runs the tests that are too slow for every change, with one job for each step in tools/test/steps.mjs.
# The release workflow calls it for both runs.
name: Scheduled tests
on:
  schedule:
    - cron: "17 2 * * *"
    - cron: "17 5 * * 0"
  workflow_dispatch:
    inputs:
      runs: { type: choice, options: [nightly, weekly, nightly weekly] }
  workflow_call:
    inputs:
      runs: { type: string, required: true }

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    env:
      RUNS: ${{ inputs.runs || (github.event.schedule == '17 5 * * 0' && 'weekly' || 'nightly') }}
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - id: list
        shell: bash
        run: |
          for run in $RUNS; do node tools/test/scheduled.mjs "$run" --list | sed "s/^/$run /"; done >steps
          echo "steps=$(jq --raw-input --null-input --compact-output '[inputs]' steps)" >>"$GITHUB_OUTPUT"

  step:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
    uses: ./.github/workflows/ci.yml
    with:
      arguments: ${{ matrix.step }}
      timeout-minutes: 90
