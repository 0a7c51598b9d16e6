# Fuzzes the parsers every week with a new seed (docs/internals/testing.md#slow-inputs).
# This workflow passes actionlint, but has never run on GitHub.
name: Fuzz

on:
  schedule:
    - cron: '23 3 * * 1'
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  fuzz:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Compare the locked Node with Node's signed checksums
        id: verify-node
        run: bash tools/release/verify-node.sh --allow-outdated
      - name: Search for unexpected errors
        run: FUZZ_SEED="$GITHUB_RUN_ID" npm run soak -- fuzz
      - name: Search for slow inputs
        if: ${{ !cancelled() && steps.verify-node.outcome == 'success' }}
        run: npm run soak -- slow --seed "$GITHUB_RUN_ID" --out "$RUNNER_TEMP/slow-inputs"
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        if: failure()
        with:
          name: slow-inputs
          path: ${{ runner.temp }}/slow-inputs
          retention-days: 14
          if-no-files-found: ignore
