# Runs the gate `.ci/run` for each push and pull request, and `.ci/run --all` each night.
name: test

on:
  push:
  pull_request:
  schedule:
    - cron: "47 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: test-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.ref != 'refs/heads/main' }}

jobs:
  test:
    runs-on: ubuntu-latest
    # On two cores, a gate with every slow step takes nearly as long as `--all`.
    timeout-minutes: ${{ contains(fromJSON('["push", "pull_request"]'), github.event_name) && 75 || 120 }}
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/rust
      - uses: ./.github/actions/toolchains
      - uses: Swatinem/rust-cache@v2
        with:
          cache-on-failure: true
      # Provides cargo-deny, actionlint, shellcheck and mdBook without compiling them.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: .ci/run ${{ !contains(fromJSON('["push", "pull_request"]'), github.event_name) && '--all' || '' }}
