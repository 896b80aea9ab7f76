# Checks every pull request and every commit on main. Also called by the scheduled and release workflows.
name: CI
on:
  pull_request:
  push:
    branches: [main]
  workflow_call:
    inputs:
      arguments:
        description: Arguments for .ci/run
        type: string
        default: ""
      timeout-minutes:
        type: number
        default: 60

permissions:
  contents: read

# A new commit in a pull request cancels the previous run.
concurrency:
  group: ci-${{ github.event.pull_request.number || github.run_id }}-${{ inputs.arguments }}
  cancel-in-progress: true

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        # Together, the three default jobs do what .ci/run does without arguments.
        arguments: >-
          ${{ fromJSON(inputs.arguments && format('["{0}"]', inputs.arguments)
          || '["checks", "tests --exclude=test", "tests test"]') }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.timeout-minutes || 60 }}
    env:
      ARGUMENTS: ${{ matrix.arguments }}
    steps:
      # The upgrade tests build the released commits from the history.
      - uses: actions/checkout@v5
        with: { persist-credentials: false, fetch-depth: 0 }
      - uses: actions/setup-go@v6
        with: { go-version: "1.26", cache: false }
      # Compose and Kubernetes come from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
        with: { init-shell: none, micromamba-binary-path: /tmp/micromamba-bin/micromamba }
      - uses: actions/cache@v4
        with:
          path: |
            .cache/serf-newest
            .cache/nfpm
            .cache/actionlint
          key: go-programs-${{ hashFiles('.ci/install') }}
      # Ubuntu restricts user namespaces, which the documentation tests need.
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      # The tests need Debian's packages and root, and start their own Docker Engine, whose storage needs a volume.
      # The image has the oldest Node.js version that tserf supports.
      - name: .ci/run on Debian 12
        run: >-
          docker run --rm --init --privileged
          --volume "$PWD:/tserf" --workdir /tserf --volume /var/lib/docker
          --volume "$(go env GOROOT):/opt/go:ro" --env ARGUMENTS
          --volume /tmp/micromamba-bin/micromamba:/usr/local/bin/micromamba:ro
          node:26-bookworm
          bash -c 'git config --global --add safe.directory /tserf && git config --global --add safe.directory /tserf/.git &&
          PATH="$PATH:/opt/go/bin" .ci/run $ARGUMENTS'

  # Runs the Windows tests natively. The weekly run has them under Wine.
  windows:
    if: ${{ !inputs.arguments }}
    runs-on: windows-2025
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: actions/setup-node@v5
        with: { node-version: 26 }
      - run: npm ci
      - run: npx vitest run test/platforms/windows.test.ts
        env: { TSERF_TEST_RUN: weekly }

  # Runs on real macOS, which the weekly run only imitates.
  macos:
    if: ${{ !inputs.arguments }}
    runs-on: macos-15
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: actions/setup-node@v5
        with: { node-version: 26 }
      - run: npm ci
      - run: npm test -- --ci packages
      - run: npm test -- --quick test
      - run: npm run example observability
      - run: npm run example service-discovery
      - run: npm run example feature-flags
