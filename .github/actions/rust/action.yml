name: rust
description: Installs Rust, and selects it for the rest of the job.

runs:
  using: composite
  steps:
    # The gate denies all of clippy's warnings, and each new release of Rust adds some. A rust-toolchain.toml would
    # force this version on machines that cannot download it.
    - shell: bash
      env:
        RUSTUP_TOOLCHAIN: "1.100"
      run: |
        rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
        echo "RUSTUP_TOOLCHAIN=$RUSTUP_TOOLCHAIN" >>"$GITHUB_ENV"
