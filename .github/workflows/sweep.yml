# Sweeps the scenario `swarm`. A pull request gets the same 600 seeds each time, and each night 10,000 new ones; a sweep
# that lacks a seed fails. The artefact `report` has report.html and a shrunk scenario for each group of failures.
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

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - uses: Swatinem/rust-cache@v2
      - run: |
          mkdir program
          cp scripts/sweep-summary program/
          if $IS_GATE; then
            cargo build --locked --release --package wavetank-simctl
            cp target/release/simctl program/
          else
            rustup component add llvm-tools
            scripts/guided
            cp target/guided/simctl program/
          fi
      - uses: actions/upload-artifact@v4
        with:
          name: program
          path: program

  traces:
    needs: build
    if: ${{ github.event_name != 'pull_request' }}
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - uses: Swatinem/rust-cache@v2
      - uses: actions/download-artifact@v4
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
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        shard: ${{ fromJSON(github.event_name == 'pull_request' && '["1/2", "2/2"]' || '["1/8", "2/8", "3/8", "4/8", "5/8", "6/8", "7/8", "8/8"]') }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: program
      - env:
          SHARD: ${{ matrix.shard }}
        run: |
          chmod +x simctl
          first=$((GITHUB_RUN_NUMBER * 10000))
          seeds=$first..$((first + 10000)) budget=45m
          if $IS_GATE; then seeds=600 budget=15m; fi
          # The job `report` judges the runs. This one fails only if the sweep is refused.
          ./simctl sweep swarm --seeds "$seeds" --shard "$SHARD" --budget "$budget" --double-run 5% --max-fail 50 \
            --out shard || [ $? != 2 ]
          find shard -type l -delete
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v4
        with:
          name: shard-${{ strategy.job-index }}
          path: shard
          retention-days: 1

  report:
    needs: shard
    if: ${{ !cancelled() }}
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/download-artifact@v4
      - run: |
          chmod +x program/*
          shrink=4m
          if $IS_GATE; then shrink=30s; fi
          program/sweep-summary program/simctl report merge shard-* --out report --shrink "$shrink"
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v4
        with:
          name: report
          path: report
