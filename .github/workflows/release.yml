# Builds and smoke-tests the packages. For a tag such as v0.1.0, it attaches them to the tag's GitHub release.
# Nightly runs, and manual runs on a branch, publish nothing and keep the packages as an artifact.
name: release

on:
  push:
    tags: ["v[0-9]*"]
  schedule:
    - cron: "37 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: release-${{ github.ref }}

jobs:
  package:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/rust
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - name: Check that the tag matches the version
        if: ${{ github.ref_type == 'tag' }}
        run: |
          package=$(cargo pkgid --locked --package wavetank-simctl)
          if [ "$GITHUB_REF_NAME" != "v${package##*@}" ]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but Cargo.toml has version ${package##*@}."
            exit 1
          fi
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: scripts/check/licences
      - run: |
          sudo apt-get update -qq
          sudo apt-get install -y -qq umoci skopeo busybox-static
          rustup component add llvm-tools
      - run: scripts/package
      # Root can run the image as the image's own user. sudo would reset the PATH, and the wheel needs this Python.
      - run: sudo env "PATH=$PATH" scripts/check/packages target/package
      - uses: actions/upload-artifact@v7
        with:
          name: packages
          path: target/package
          if-no-files-found: error
          retention-days: 7

  # A separate job, so that no dependency's build script runs with write permission.
  publish:
    needs: package
    if: ${{ github.ref_type == 'tag' }}
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: packages
          path: packages
      - run: |
          tag=$GITHUB_REF_NAME
          if gh release view "$tag" >/dev/null 2>&1; then
            gh release upload "$tag" packages/* --clobber
          else
            gh release create "$tag" packages/* --verify-tag --title "Wavetank ${tag#v}" \
              --notes "See the [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$tag/CHANGELOG.md)."
          fi
