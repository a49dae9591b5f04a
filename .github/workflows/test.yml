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
    env:
      # The gate denies all of clippy's warnings, and each new release of Rust adds some. A rust-toolchain.toml would
      # force this version on machines that cannot download it.
      RUSTUP_TOOLCHAIN: "1.95.0"
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      - uses: Swatinem/rust-cache@v2
        with:
          cache-on-failure: true
      # Provides cargo-deny, actionlint, shellcheck and mdBook without compiling them.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: .ci/run ${{ !contains(fromJSON('["push", "pull_request"]'), github.event_name) && '--all' || '' }}
