//! `[program.NAME]`: a program of the user, which runs as real processes beside the simulated cluster.
//!
//! A scenario never holds its command.

use std::collections::BTreeMap;

use regex_lite::Regex;

use crate::model::avro::Avro;
use crate::syntax::diagnostic::Spanned;

/// `[program.NAME]`. Times are in ns.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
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
    /// `folder = "own"`: it works in a folder that belongs to the run.
    pub has_own_folder: bool,
    /// `offsets = "elsewhere"`: committed offsets do not say what it has done.
    pub keeps_offsets_elsewhere: bool,
    pub copies: Option<Copies>,
    /// `inputs`: what it receives outside Kafka, and must write to a topic.
    pub inputs: Option<External>,
    /// `effects`: what it must do outside Kafka for each record that it reads.
    pub effects: Option<External>,
    pub dead_letters: Option<DeadLetters>,
    /// `partitions`: those that it reads of each input topic. Empty means all.
    pub partitions: Vec<i32>,
    /// `bad_records = "stop"`: it stops on purpose at a record that it cannot process.
    pub stops_at_bad_records: bool,
    /// `driver`: it only feeds another program, and need not use Kafka.
    pub is_driver: bool,
    /// `progress_only`: it may pass although none of its effects is checked.
    pub is_progress_enough: bool,
    /// `state = "per-run"`: parallel runs share no database or file.
    pub has_state_per_run: bool,
    /// `promise`: what holds between its inputs and its effects.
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
    /// Its `inputs` and its `effects`.
    pub fn externals(&self) -> impl Iterator<Item = &External> {
        self.inputs.iter().chain(&self.effects)
    }

    /// Whether the program with this name lists its inputs or effects.
    pub fn is_listed_by(&self, name: &str) -> bool {
        self.externals().any(|external| external.is_listed_by(name))
    }

    /// Whether it gets an HTTP endpoint, for its effects or only as a dependency.
    pub fn calls_endpoint(&self) -> bool {
        let has_calls_as_effects = self.effects.as_ref().is_some_and(|effects| effects.http.is_some());
        has_calls_as_effects || self.env.values().any(|value| value.contains("{endpoint}"))
    }

    /// The hosts of its instances.
    pub fn hosts(&self) -> impl Iterator<Item = String> {
        (1..=self.instances).map(|number| format!("{}-{number}", self.name.value))
    }
}

/// When a program runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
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
    /// `supporting = true`: a server that the others use, such as a database. It starts first and stops last.
    Supporting,
}

impl Life {
    /// Whether it is tested during the phases.
    pub const fn meets_faults(self) -> bool {
        matches!(self, Self::Service | Self::Once)
    }
}

/// `copies`: the program writes a record to one topic for each record of another.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Copies {
    pub from: Spanned<String>,
    pub to: Spanned<String>,
    /// The remaining topics, if `to` is a list. They may include [`Self::ANY_TOPIC`].
    pub also_to: Vec<Spanned<String>>,
    /// `match`.
    pub by: Identity,
    /// `as`: where an output has what `match` names in its input.
    pub output_by: Identity,
    /// `avro`: the schema of the outputs.
    pub avro: Option<Avro>,
}

impl Copies {
    /// Stands for every topic that the program writes and does not read.
    pub const ANY_TOPIC: &'static str = "*";

    /// The output topics that have a name.
    pub fn outputs(&self) -> impl Iterator<Item = &Spanned<String>> {
        std::iter::once(&self.to).chain(self.also_to.iter().filter(|topic| topic.value != Self::ANY_TOPIC))
    }
}

/// `inputs` or `effects`: items outside Kafka, each of which corresponds to a record.
///
/// Without `rows` and `http`, the items are the lines that `says` matches.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct External {
    /// `topic`: where the records are.
    pub topics: Vec<Spanned<String>>,
    /// `match`: the part of a record that identifies it.
    pub by: Identity,
    /// `as`: where an item has that identifier.
    pub item_by: Option<Identity>,
    /// The name of the program that lists the items.
    pub rows: Option<Spanned<String>>,
    /// The path of the HTTP requests.
    pub http: Option<String>,
    /// The template of the requests that `simctl` sends.
    pub body: Option<String>,
}

impl External {
    pub fn has_topic(&self, topic: &str) -> bool {
        self.topics.iter().any(|own| own.value == topic)
    }

    pub fn is_listed_by(&self, program: &str) -> bool {
        self.rows.as_ref().is_some_and(|lister| lister.value == program)
    }
}

/// `dead_letters`: where the program stores the inputs that it gives up.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DeadLetters {
    pub topics: Vec<Spanned<String>>,
    /// `as`: where a dead letter has the `match` value of its input, or the input's whole value.
    pub by: Option<Identity>,
}

/// What an output has in common with its input.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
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
