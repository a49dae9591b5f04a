# Runs each check of `.ci/nightly --list` in its own job. To reproduce a failure, run `.ci/nightly NAME`.
name: nightly

on:
  schedule:
    - cron: "7 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: nightly-${{ github.ref }}

defaults:
  run:
    # Naming the shell turns on pipefail.
    shell: bash

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    outputs:
      checks: ${{ steps.list.outputs.checks }}
    steps:
      - uses: actions/checkout@v7
      - id: list
        run: |
          checks=$(.ci/nightly --list | jq --raw-input --null-input --compact-output '[inputs]')
          echo "checks=$checks" >>"$GITHUB_OUTPUT"
      - uses: ./.github/actions/rust
      - uses: Swatinem/rust-cache@v2
      # One command for both packages would compile simctl's injected bugs into the broker.
      - run: |
          cargo build --locked --release --package wavetank-simctl
          cargo build --locked --release --package wavetank-server
      - uses: actions/upload-artifact@v7
        with:
          name: programs
          path: |
            target/release/simctl
            target/release/wavetank-broker
          retention-days: 7

  check:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        check: ${{ fromJSON(needs.build.outputs.checks) }}
    env:
      CHECK: ${{ matrix.check }}
      SIMCTL: ${{ github.workspace }}/target/programs/simctl
      BROKER: ${{ github.workspace }}/target/programs/wavetank-broker
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/rust
      - uses: ./.github/actions/toolchains
      - uses: actions/download-artifact@v8
        with:
          name: programs
          path: target/programs
      - if: matrix.check == 'services'
        uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # Ubuntu 24.04 forbids the user namespace in which this check mounts a disk read-only.
      - if: matrix.check == 'operator-mistakes'
        run: sudo sysctl --ignore kernel.apparmor_restrict_unprivileged_userns=0
      - run: |
          chmod +x "$SIMCTL" "$BROKER"
          .ci/nightly "$CHECK"
      - if: always() && matrix.check == 'apache-kafka'
        uses: actions/upload-artifact@v7
        with:
          name: apache-kafka
          path: results/runs/apache-kafka
