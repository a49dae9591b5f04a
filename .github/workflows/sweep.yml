# Runs scripts/night. A pull request gets the same 600 seeds of `swarm` each time. Each night gets 10,000 new ones, the
# tagged scenarios, and for half of its time the focused scenarios. A sweep is red for a critical or repeated failure
# that scenarios/swarm.known.toml does not cover, and if it lacks a seed; it only lists the suspects (--suspects). The
# artefact `report` has report.html and a shrunk scenario for each failure; a cache keeps the past nights.
# The night has the guided build, and compares its traces with those of the plain one.
name: sweep

on:
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: sweep-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  IS_GATE: ${{ github.event_name == 'pull_request' }}
  SIMCTL: program/simctl

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/rust
      - uses: Swatinem/rust-cache@v2
      - run: |
          mkdir program
          if $IS_GATE; then
            cargo build --locked --release --package wavetank-simctl
            cp target/release/simctl program/
          else
            rustup component add llvm-tools
            scripts/guided
            cp target/guided/simctl program/
          fi
      - uses: actions/upload-artifact@v7
        with:
          name: program
          path: program

  traces:
    needs: build
    if: ${{ github.event_name != 'pull_request' }}
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/rust
      - uses: Swatinem/rust-cache@v2
      - uses: actions/download-artifact@v8
        with:
          name: program
          path: program
      - run: |
          chmod +x program/simctl
          cargo build --locked --release --package wavetank-simctl
          first=$((GITHUB_RUN_NUMBER * 10000))
          scripts/check/determinism --builds target/release/simctl program/simctl "$first..$((first + 300))"

  shard:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 195
    strategy:
      fail-fast: false
      matrix:
        shard: ${{ fromJSON(github.event_name == 'pull_request' && '["1/2", "2/2"]' || '["1/8", "2/8", "3/8", "4/8", "5/8", "6/8", "7/8", "8/8"]') }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: program
          path: program
      - env:
          SHARD: ${{ matrix.shard }}
        run: |
          chmod +x program/simctl
          options=(--first $((GITHUB_RUN_NUMBER * 10000)) --budget 45m)
          if $IS_GATE; then options=(--first 1 --seeds 600 --only-swarm --budget 15m); fi
          scripts/night "${options[@]}" --shard "$SHARD" sweep night
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v7
        with:
          name: shard-${{ strategy.job-index }}
          path: night/shards
          retention-days: 1

  report:
    needs: shard
    if: ${{ !cancelled() }}
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: program
          path: program
      - uses: actions/download-artifact@v8
        with:
          pattern: shard-*
          path: night/shards
      - if: ${{ github.event_name != 'pull_request' }}
        uses: actions/cache/restore@v6
        with:
          path: night/nights.jsonl
          key: nights-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: nights-
      - run: |
          chmod +x program/simctl
          shrink=4m
          if $IS_GATE; then shrink=30s; fi
          scripts/night --shrink "$shrink" report night
      - if: ${{ !cancelled() && github.event_name != 'pull_request' }}
        uses: actions/cache/save@v6
        with:
          path: night/nights.jsonl
          key: nights-${{ github.run_id }}-${{ github.run_attempt }}
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v7
        with:
          name: report
          path: |
            night/report
            night/nights.jsonl
