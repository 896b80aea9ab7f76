# Fails when a dependency that ships with tserf has a security advisory. CONTRIBUTING.md says what to do then.
name: Advisories
on:
  schedule:
    - cron: "41 5 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with: { persist-credentials: false }
      - uses: actions/setup-node@a0853c24544627f65ddf259abe73b1d18a591444 # v5.0.0
        with: { node-version: 26 }
      # This reads only the lock file. It includes development dependencies, because the build bundles some of them.
      - name: npm packages
        run: npm audit --package-lock-only --audit-level=moderate
      - name: The bundled Node.js
        if: ${{ !cancelled() }}
        run: |
          pinned=v$(node --input-type=module --eval 'console.log((await import("./tools/release/bundled-node.mjs")).nodeVersion)')
          curl --fail --silent --show-error --retry 3 --output releases.json https://nodejs.org/dist/index.json
          fixes=$(jq --raw-output --arg pinned "$pinned" '
            def parts: ltrimstr("v") | split(".") | map(tonumber);
            ($pinned | parts) as $own
            | .[] | select(.security and (.version | parts | .[0] == $own[0] and . > $own)) | .version' releases.json)
          if [ -n "$fixes" ]; then echo "The server packages bundle Node.js $pinned, which lacks these security releases: $fixes"; exit 1; fi
