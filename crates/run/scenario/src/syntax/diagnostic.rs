//! Problems of a scenario: what is wrong, where exactly, and what was probably meant.
//!
//! [`Problems`] collects everything that is found, so that one run shows all of it. A [`Problem`] has the code of its
//! kind (`S012`), a span in the [`Source`], and help. It is rendered in the style of rustc.

use std::fmt;
use std::ops::Range;

use collections::StableSort;
use problem::{Place, Text, secret};

pub use problem::Severity;

/// One problem, with a code of [`code`] and a place in the [`Source`].
pub type Problem = problem::Problem<&'static str>;

/// The codes, one for each kind of problem. Their comments are the rows of `docs/reference/generated/errors.md`: each
/// says what its code means as an error, as a warning, or as both.
pub mod code {
    /// Error: The scenario, or a file that it refers to, is unreadable or empty.
    pub const UNREADABLE: &str = "S001";
    /// Error: The scenario is not valid TOML, or a file that it refers to has a syntax error.
    pub const SYNTAX: &str = "S002";
    /// Error: A key or a value is not valid UTF-8.
    /// Warning: The text of `about` is not valid UTF-8.
    pub const NOT_UTF8: &str = "S003";
    /// Error: A placeholder in a broker properties file cannot be resolved. Properties that have no effect, or that
    /// `config` overrides, are exempt.
    /// Warning: An unresolved placeholder is in the properties that define the node's roles or the quorum voters.
    pub const UNRESOLVED: &str = "S004";
    /// Error: A required key is missing.
    pub const MISSING_KEY: &str = "S010";
    /// Error: A value has the wrong type, such as a number instead of a string.
    pub(crate) const WRONG_TYPE: &str = "S011";
    /// Error: A table contains an unknown key.
    pub const UNKNOWN_KEY: &str = "S012";
    /// Error: This version does not support what the file asks for.
    pub const LATER: &str = "S013";
    /// Error: A value is not one of the choices that its key accepts.
    pub const UNKNOWN_WORD: &str = "S014";
    /// Error: A value is out of its range, or the run would need more than `--max-run-memory` or `--max-run-cpu`.
    /// Warning: The run may become too large, if a ramp never saturates or an `until` is never met.
    pub const OUT_OF_RANGE: &str = "S015";
    /// Error: A name or label is used twice.
    pub(crate) const NAMED_TWICE: &str = "S016";
    /// Error: A duration is invalid. Write durations like `250ms` or `30s`.
    pub(crate) const BAD_DURATION: &str = "S020";
    /// Error: A rate or a rate file is invalid. Write rates like `500/s` or `2k/s`.
    /// Warning: A rate file has gaps, or some of its rows are ignored.
    pub(crate) const BAD_RATE: &str = "S021";
    /// Error: A size is invalid. Write sizes like `100B` or `1MiB`.
    pub(crate) const BAD_SIZE: &str = "S022";
    /// Error: A fault's target (a host, link, partition, disk, file or request type) cannot be parsed.
    pub(crate) const BAD_TERM: &str = "S023";
    /// Error: An SLO is invalid: its metric is unknown, or its limit has the wrong unit for the metric.
    pub(crate) const BAD_SLO: &str = "S024";
    /// Error: An event in `reach` or in a fault's `on` trigger is malformed or unknown.
    pub(crate) const BAD_REACH: &str = "S025";
    /// Error: A percentage is invalid. Write percentages like `5%`.
    pub(crate) const BAD_SHARE: &str = "S026";
    /// Error: A Kafka property is unknown, or cannot be set in this table.
    /// Warning: A property is ignored, because this version does not support or recognize it.
    pub const UNKNOWN_PROPERTY: &str = "S030";
    /// Error: No phase has this name.
    pub(crate) const NO_SUCH_PHASE: &str = "S031";
    /// Error: No host or rack has this name.
    pub(crate) const NO_SUCH_HOST: &str = "S032";
    /// Error: No load, group or user has this name.
    pub(crate) const NO_SUCH_LOAD: &str = "S033";
    /// Error: No fault has this label.
    pub(crate) const NO_SUCH_LABEL: &str = "S034";
    /// Error: No topic or partition has this name.
    /// Warning: The name of a topic is probably a misspelling of another one.
    pub(crate) const NO_SUCH_TOPIC: &str = "S044";
    /// Error: There are too few brokers, for example for the replicas of a topic.
    pub(crate) const TOO_FEW_BROKERS: &str = "S040";
    /// Error: An SLO or a condition could never be evaluated, for example because no load generates its metric.
    pub(crate) const VACUOUS_SLO: &str = "S041";
    /// Error: The faults take down a majority of the controller quorum, and `allow` does not include `quorum-loss`.
    pub const QUORUM_LOSS: &str = "S042";
    /// Error: Two settings conflict, or the command cannot run this kind of scenario. For example, a scenario with a
    /// program needs a command that runs programs, such as `simctl test`.
    pub const NOT_TOGETHER: &str = "S043";
    /// Warning: A topic's `min.insync.replicas` exceeds its replication factor, so writes with `acks=all` need every
    /// replica to be in sync.
    pub const NEVER_ACKNOWLEDGED: &str = "S045";
    /// Error: No check has this name, or the name is not valid in `allow`.
    pub(crate) const NOT_A_CHECK: &str = "S046";
    /// Error: The cluster cannot work as configured. The message names the property.
    /// Warning: A feature would fail if it were used, for example because `offsets.topic.replication.factor` exceeds
    /// the broker count. Also reported for settings that fail under load, such as a `batch` above `max.message.bytes`.
    pub const CANNOT_WORK: &str = "S050";
    /// Error: A fault begins after the last phase has ended.
    pub(crate) const AFTER_THE_END: &str = "S101";
    /// Warning: A fault begins after the last measured phase.
    pub(crate) const AFTER_THE_LAST_MEASURED: &str = "S102";
    /// Warning: The workload exceeds the bandwidth of a network link.
    pub(crate) const LINK_TOO_SLOW: &str = "S104";
    /// Warning: Something has no effect, such as a fault on a host that is down, a `heal` without an active fault, or a
    /// consumer of a topic without producers. Also reported for easily missed risks, such as committing offsets before
    /// processing the records.
    pub(crate) const IN_VAIN: &str = "S105";
    /// Warning: A fault would end, or a host would restart, after the end of the run.
    pub(crate) const BEYOND_THE_END: &str = "S106";
    /// Warning: A latency SLO is checked on the `ideal` hardware profile, which is faster than real hardware.
    pub const IDEAL_HARDWARE: &str = "S107";
    /// Warning: An SLO can never be met: it requires a latency below the network latency, or more throughput than the
    /// producers send.
    pub(crate) const NEVER_MET: &str = "S108";
    /// Warning: A topic tolerates no broker failure, because its replication factor equals `min.insync.replicas`.
    pub const NO_RESERVE: &str = "S109";
    /// Warning: A properties file does not describe the whole cluster. The message lists the assumed values.
    pub(crate) const ASSUMED: &str = "S120";
    /// Warning: One setting overrides another.
    pub const REPLACED: &str = "S121";
    /// Warning: Java's client refuses this value of a client property, or treats it differently than the load does.
    pub(crate) const UNLIKE_JAVA: &str = "S125";
}

/// A value with its place in the source.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Spanned<T> {
    pub value: T,
    /// Bytes in the source.
    pub span: Range<usize>,
}

impl<T> Spanned<T> {
    pub const fn new(value: T, span: Range<usize>) -> Self {
        Self { value, span }
    }
}

/// The text of the file, followed by the lines of `--set`.
#[derive(Clone, PartialEq, Eq)]
pub struct Source {
    /// The path as given by the user.
    pub path: String,
    pub text: String,
    /// Where the lines of the command line begin in `text`.
    pub sets_from: usize,
}

impl fmt::Debug for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Source")
            .field("path", &self.path)
            .field("text", &secret::hide(&self.text))
            .finish_non_exhaustive()
    }
}

impl Source {
    /// A text without lines of `--set`.
    pub const fn new(path: String, text: String) -> Self {
        Self { path, sets_from: text.len(), text }
    }

    /// The line and the column of a byte, counted from 1. Columns count characters.
    pub fn line_and_column(&self, at: usize) -> (usize, usize) {
        let at = at.min(self.text.len());
        let before = &self.text.as_bytes()[..at];
        let line = before.iter().filter(|byte| **byte == b'\n').count() + 1;
        let start = before.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
        let column = String::from_utf8_lossy(&before[start..]).chars().count() + 1;
        (line, column)
    }
}

/// All problems of one scenario.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Problems {
    /// In the order of finding; [`Problems::sort`] sorts them by place.
    pub list: Vec<Problem>,
}

impl Problems {
    pub fn error(&mut self, code: &'static str, span: Range<usize>, title: impl Into<String>) -> &mut Problem {
        self.add(code, Severity::Error, Place::at(0, span), title.into())
    }

    pub fn warning(&mut self, code: &'static str, span: Range<usize>, title: impl Into<String>) -> &mut Problem {
        self.add(code, Severity::Warning, Place::at(0, span), title.into())
    }

    /// Adds an error about the whole file.
    pub fn whole(&mut self, code: &'static str, title: impl Into<String>) -> &mut Problem {
        self.add(code, Severity::Error, Place::whole(0), title.into())
    }

    fn add(&mut self, code: &'static str, severity: Severity, place: Place, title: String) -> &mut Problem {
        self.list.push_mut(Problem::new(code, severity, Some(place), title))
    }

    /// Whether there is an error, so that the scenario cannot run.
    pub fn has_errors(&self) -> bool {
        self.list.iter().any(|problem| problem.severity == Severity::Error)
    }

    /// Sorts by place. Problems of the whole file come first.
    pub fn sort(&mut self) {
        self.list.stable_sort_by_key(|problem| problem.span().map_or((0, 0), |span| (1 + span.start, span.end)));
    }

    /// The problems as text with at most 100 columns, except for the user's own lines. `styled` adds terminal
    /// colours.
    pub fn render(&self, source: &Source, styled: bool) -> String {
        let of_problem = |problem: &Problem| match problem.span() {
            Some(span) if (source.sets_from..source.text.len()).contains(&span.start) => {
                render_at_option(problem, span, source, styled)
            }
            _ => problem::render([problem], &[Text { path: &source.path, text: &source.text }], styled),
        };

        // Errors and warnings are counted separately, so that many warnings cannot hide an error.
        let mut errors = 0;
        let mut warnings = 0;
        let mut text = String::new();
        for problem in &self.list {
            let count = if problem.severity == Severity::Error { &mut errors } else { &mut warnings };
            *count += 1;
            if *count <= SHOWN_MAX {
                text.push_str(&of_problem(problem));
            }
        }
        for (count, kind) in [(errors, "errors"), (warnings, "warnings")] {
            if count > SHOWN_MAX {
                text.push_str(&format!("note: only the first {SHOWN_MAX} {kind} are shown\n"));
            }
        }
        text
    }
}

/// The most errors, and the most warnings, that are rendered. Each takes a pass over the whole file.
pub(crate) const SHOWN_MAX: usize = 50;

/// Renders a problem of the command line at its option, which is no line of the file.
fn render_at_option(problem: &Problem, span: Range<usize>, source: &Source, styled: bool) -> String {
    const OPTION: &str = "--set";
    let start = source.text.as_bytes()[..span.start].iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
    let text = source.text[start..].lines().next().unwrap_or_default();
    // `--config` and `--profile` have this form. What is wrong then is in the file or the profile that they name.
    let named = ["cluster.properties=", "hardware.profile="].iter().find_map(|key| text.strip_prefix(key));
    let (path, place) = match named {
        Some(name) => (name.trim_matches('"'), Place::whole(0)),
        None => (OPTION, Place::at(0, span.start - start..span.end - start)),
    };
    let problem = Problem { place: Some(place), ..problem.clone() };
    let shown = problem::render([&problem], &[Text { path, text }], styled);
    match shown.split_once(&format!("{OPTION}:1:")) {
        Some((before, column)) => [before, OPTION, column.trim_start_matches(|c: char| c.is_ascii_digit())].concat(),
        None => shown,
    }
}

/// Adds suggestions to a problem.
pub trait Suggest {
    /// Names the one of `known` that was probably meant, and lists all of them under `heading`.
    fn suggest<'a>(&mut self, word: &str, heading: &str, known: impl IntoIterator<Item = &'a str>) -> &mut Self;
}

impl Suggest for Problem {
    fn suggest<'a>(&mut self, word: &str, heading: &str, known: impl IntoIterator<Item = &'a str>) -> &mut Self {
        let known: Vec<&str> = known.into_iter().collect();
        if let Some(best) = closest(word, &known) {
            self.label(format!("did you mean `{best}`?"));
        }
        if known.is_empty() {
            self.note(format!("{heading}: none"))
        } else {
            self.note(format!("{heading}: {}", known.join(", ")))
        }
    }
}

/// The known word that is most similar to `word`, if one is similar enough.
pub fn closest<'a>(word: &str, known: &[&'a str]) -> Option<&'a str> {
    // Amazon MSK puts this before instance types, and many frameworks put it before properties.
    let unprefixed = known.iter().copied().find(|it| word.strip_prefix("kafka.") == Some(*it));
    unprefixed
        .or_else(|| problem::most_like(word, known.iter().copied(), 0.8, |text| text.to_lowercase().replace('_', ".")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_closest_word_is_suggested_and_a_far_one_is_not() {
        assert_eq!(closest("failovr", &["warmup", "steady", "failover"]), Some("failover"));
        assert_eq!(closest("min_insync", &["max.message.bytes", "min.insync.replicas"]), Some("min.insync.replicas"));
        assert_eq!(closest("kafka.m5.large", &["kafka", "m5.large"]), Some("m5.large"));
        assert_eq!(closest("zebra", &["warmup", "steady"]), None);
    }

    #[test]
    fn columns_count_characters_not_bytes() {
        let source = Source { path: "x".into(), text: "a\nüü b".into(), sets_from: 0 };
        assert_eq!(source.line_and_column(7), (2, 4));
    }
}
