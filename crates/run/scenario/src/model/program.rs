//! `[program.NAME]`: a program of the user, which runs as real processes beside the simulated cluster.
//!
//! A scenario never holds its command.

use std::collections::BTreeMap;

use regex_lite::Regex;

use crate::model::avro::Avro;
use crate::syntax::diagnostic::Spanned;

/// `[program.NAME]`. Times are in ns.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Program {
    /// The name, with the place of the table's title.
    pub name: Spanned<String>,
    /// `instances`: the hosts NAME-1 to NAME-n.
    pub instances: u32,
    /// `racks`: the instances stand in these in turn. An empty name is no rack.
    pub racks: Vec<String>,
    pub life: Life,
    /// `env`. In a value, `{bootstrap}`, `{instance}` and `{dir}` stand for those of the instance.
    pub env: BTreeMap<String, String>,
    /// `group`: its consumer group, so that drawn faults can aim at the coordinator.
    pub group: Option<String>,
    /// `offsets = "elsewhere"`: committed offsets do not say what it has done.
    pub keeps_offsets_elsewhere: bool,
    pub copies: Option<Copies>,
    /// `promise`: what holds for the copies.
    pub promises: Vec<Guarantee>,
    /// `filters`: whether an input may have no output.
    pub filters: bool,
    pub says: Says,
    /// `startup`: how long the phases wait for the first request of each instance.
    pub startup: u64,
    /// `patience`: how long it may take to catch up after the faults, beyond a session.
    pub patience: u64,
}

impl Program {
    /// The hosts of its instances.
    pub fn hosts(&self) -> impl Iterator<Item = String> {
        (1..=self.instances).map(|number| format!("{}-{number}", self.name.value))
    }
}

/// When a program runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub enum Life {
    /// Until the end of the run. An instance that ends is started again.
    #[default]
    Service,
    /// `once = true`: a test suite. The run ends with it, and its exit code counts.
    Once,
    /// `at_end = true`: a check that runs when the others have ended. Its exit code counts.
    AtEnd,
    /// `at_start = true`: a step that prepares the run. The others start when it has succeeded.
    AtStart,
}

impl Life {
    /// Whether it runs during the phases.
    pub const fn meets_faults(self) -> bool {
        matches!(self, Self::Service | Self::Once)
    }
}

/// `copies`: the program writes a record to one topic for each record of another.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Copies {
    pub from: Spanned<String>,
    pub to: Spanned<String>,
    /// `match`.
    pub by: Identity,
    /// `as`: where an output has what `match` names in its input.
    pub output_by: Identity,
    /// `avro`: the schema of the outputs.
    pub avro: Option<Avro>,
}

/// What an output has in common with its input.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
#[non_exhaustive]
pub enum Identity {
    #[default]
    Key,
    Value,
    /// `header:NAME`.
    Header(String),
    /// `json:/id`: a JSON pointer into the value.
    Json(String),
    /// `number:2`: the second run of digits in the value.
    Number(usize),
}

impl std::fmt::Display for Identity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Key => f.write_str("key"),
            Self::Value => f.write_str("value"),
            Self::Header(name) => write!(f, "header:{name}"),
            Self::Json(pointer) => write!(f, "json:{pointer}"),
            Self::Number(place) => write!(f, "number:{place}"),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Guarantee {
    AtLeastOnce,
    ExactlyOnce,
    Order,
}

impl Guarantee {
    /// Each guarantee with its word.
    pub const WORDS: &'static [(&'static str, Self)] =
        &[("at-least-once", Self::AtLeastOnce), ("exactly-once", Self::ExactlyOnce), ("order", Self::Order)];

    /// The word in a scenario file.
    pub const fn word(self) -> &'static str {
        Self::WORDS[self as usize].0
    }
}

/// `says`: the lines of its output in which the program claims something.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Says {
    /// A record is safely stored.
    pub accepted: Option<Pattern>,
    /// A record that it has read is dealt with.
    pub done: Option<Pattern>,
}

impl Says {
    /// Whether this line claims anything.
    pub fn is_claim(&self, line: &str) -> bool {
        self.accepted.iter().chain(&self.done).any(|pattern| pattern.regex().is_match(line))
    }
}

/// A regular expression with at least one group.
#[derive(Clone, Debug)]
pub struct Pattern(pub(crate) Regex);

impl Pattern {
    pub const fn regex(&self) -> &Regex {
        &self.0
    }
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Self) -> bool {
        self.0.as_str() == other.0.as_str()
    }
}

impl Eq for Pattern {}
