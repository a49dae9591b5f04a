//! Writes log lines to standard error. They report what happens to the node; single requests appear only at the level
//! `debug`.

use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::{Layer as _, SubscriberExt as _};
use tracing_subscriber::registry::Registry;

use crate::arguments::LogFormat;
use crate::console::styled;
use crate::problems::closest;

/// The level of a part if the user chose none.
const USUAL: LevelFilter = LevelFilter::INFO;

/// The parts that write log lines: the names of the crates' libraries.
const PARTS: &[&str] =
    &["broker", "log", "metadata", "raft", "replication", "runtime", "server", "storage", "transport"];

const LEVELS: &[&str] = &["off", "error", "warn", "info", "debug", "trace"];

/// A word of a filter that means nothing.
#[derive(Debug, thiserror::Error)]
pub enum FilterError {
    #[error("{}", meant(word, "level", LEVELS))]
    UnknownLevel { word: String },
    #[error("{}", meant(word, "part", PARTS))]
    UnknownPart { word: String },
}

/// Starts logging. A second call in one process has no effect.
pub fn start(filter: &str, format: LogFormat) -> Result<(), FilterError> {
    let filter = targets(filter)?;
    // If the terminal is closed, lines are dropped without an error message.
    let layer = tracing_subscriber::fmt::layer().with_writer(std::io::stderr).log_internal_errors(false);
    let layer = match format {
        LogFormat::Text => layer.with_ansi(styled()).boxed(),
        LogFormat::Json => layer.json().flatten_event(true).boxed(),
    };
    let subscriber = Registry::default().with(layer.with_filter(filter));
    // In a test, an earlier subscriber may remain in use.
    drop(tracing::subscriber::set_global_default(subscriber));
    Ok(())
}

/// Reads a filter such as `debug`, `info,broker=debug` or `storage=trace`. Parts that it does not name have the default
/// level.
fn targets(filter: &str) -> Result<Targets, FilterError> {
    let mut targets = Targets::new().with_default(USUAL);
    for word in filter.split(',').map(str::trim).filter(|word| !word.is_empty()) {
        targets = match word.split_once('=') {
            Some((part, named)) => targets.with_target(known_part(part.trim())?, level(named.trim())?),
            None if is_part(word) => targets.with_target(word, LevelFilter::TRACE),
            None => targets.with_default(level(word)?),
        };
    }
    Ok(targets)
}

fn level(word: &str) -> Result<LevelFilter, FilterError> {
    // Other programs call this level `warning`.
    let word = if word.eq_ignore_ascii_case("warning") { "warn" } else { word };
    word.parse().map_err(|_| FilterError::UnknownLevel { word: word.to_owned() })
}

fn is_part(word: &str) -> bool {
    let library = word.split("::").next().unwrap_or_default();
    PARTS.contains(&library)
}

fn known_part(word: &str) -> Result<String, FilterError> {
    if is_part(word) { Ok(word.to_owned()) } else { Err(FilterError::UnknownPart { word: word.to_owned() }) }
}

fn meant(word: &str, what: &str, known: &[&str]) -> String {
    let best = closest(word, known.iter().copied()).map_or(String::new(), |best| format!("; did you mean `{best}`?"));
    format!("there is no {what} `{word}`{best}\n  {what}s: {}; by part: info,broker=debug", known.join(", "))
}

#[cfg(test)]
mod tests {
    use tracing::Level;

    use super::*;

    #[test]
    fn a_level_applies_to_all_parts_without_their_own() {
        for (filter, broker, storage) in [
            ("info", LevelFilter::INFO, LevelFilter::INFO),
            ("WARN", LevelFilter::WARN, LevelFilter::WARN),
            ("warning", LevelFilter::WARN, LevelFilter::WARN),
            ("warn, broker=debug", LevelFilter::DEBUG, LevelFilter::WARN),
            ("broker=debug", LevelFilter::DEBUG, LevelFilter::INFO),
            ("broker", LevelFilter::TRACE, LevelFilter::INFO),
            ("off", LevelFilter::OFF, LevelFilter::OFF),
            ("", LevelFilter::INFO, LevelFilter::INFO),
        ] {
            let targets = targets(filter).expect(filter);
            for (part, most) in [("broker", broker), ("storage", storage)] {
                for level in [Level::ERROR, Level::WARN, Level::INFO, Level::DEBUG, Level::TRACE] {
                    assert_eq!(targets.would_enable(part, &level), level <= most, "{filter}: {part} at {level}");
                }
            }
        }
    }

    #[test]
    fn unknown_levels_and_parts_are_refused_with_suggestions() {
        for (filter, reported) in [
            ("verbose", "there is no level `verbose`\n  levels: off, error, warn, info, debug, trace"),
            ("ifno", "did you mean `info`?"),
            ("info,brokr=debug", "there is no part `brokr`; did you mean `broker`?"),
            ("broker=loud", "there is no level `loud`"),
        ] {
            let why = targets(filter).expect_err(filter).to_string();
            assert!(why.contains(reported), "{why}");
        }
    }
}
