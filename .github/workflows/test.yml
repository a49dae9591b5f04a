# Runs `.ci/run`: format, clippy, all tests, every scenario twice, some random seeds, and real clients.
name: test

on:
  push:
  pull_request:

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: ${{ github.ref != 'refs/heads/main' }}

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - uses: Swatinem/rust-cache@v2
        with:
          cache-on-failure: true
      # `.ci/run` would install it, but only as root.
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq kcat
      - run: .ci/run
