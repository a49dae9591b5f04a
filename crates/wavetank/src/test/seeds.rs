//! The seeds of a test, and the command that repeats one of them.

use std::ops::Range;

use report::shell_word;

/// The environment variable whose seeds replace those of a test.
pub(super) const VARIABLE: &str = "WAVETANK_SEEDS";

/// A value of [`VARIABLE`] that is no seed and no range of seeds.
#[derive(Debug, thiserror::Error)]
#[error("{VARIABLE}={text:?} names no seeds: write `7`, or `1..101` for the seeds 1 to 100")]
pub(super) struct NoSeeds {
    text: String,
}

/// Reads `7`, or `1..101`, whose end is left out.
pub(super) fn parse(text: &str) -> Result<Range<u64>, NoSeeds> {
    match range(text) {
        Some(seeds) if !seeds.is_empty() => Ok(seeds),
        _ => Err(NoSeeds { text: text.to_owned() }),
    }
}

fn range(text: &str) -> Option<Range<u64>> {
    let number = |text: &str| text.trim().parse::<u64>().ok();
    if let Some((first, end)) = text.split_once("..") {
        return Some(number(first)?..number(end)?);
    }
    let seed = number(text)?;
    Some(seed..seed.checked_add(1)?)
}

/// The command that runs the test of this thread with one seed.
#[expect(clippy::disallowed_methods, reason = "the name of the package is for a message only")]
pub(super) fn command(seed: u64) -> String {
    let mut command = format!("{VARIABLE}={seed} ");
    if cfg!(madsim) {
        command.push_str("RUSTFLAGS='--cfg madsim' ");
    }
    command.push_str("cargo test");
    if let Ok(package) = std::env::var("CARGO_PKG_NAME") {
        command.push_str(&format!(" -p {}", shell_word(&package)));
    }
    // The harness of Rust gives a test's thread its name.
    if let Some(test) = std::thread::current().name().filter(|name| *name != "main") {
        command.push_str(&format!(" -- --exact {}", shell_word(test)));
    }
    command
}
