//! The values of `[swarm]`: which values of a scenario each seed draws, and from what.
//!
//! A line names a value of the scenario by its path, and says what a seed may put there: `cluster.brokers = [3, 4,
//! 5]` (one of these with equal probability; a value that is listed twice is twice as likely),
//! `topics.orders.partitions = "1..8"` (uniformly, including both ends), `load.writers.rate = "log(5/s..50/s)"`
//! (log-uniformly). A key can be varied if its declaration has the option `swarm`.

use std::fmt;
use std::ops::{Range, RangeInclusive};

use crate::parse::property::PropertyOf;
use crate::syntax::toml_text;
use crate::syntax::units::{show_duration, show_rate, show_share, show_size};

/// One line of `[swarm]`, or a theme. Themes follow all lines.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SwarmLine {
    /// The path of the value.
    pub(crate) path: Vec<String>,
    pub(crate) kind: &'static Kind,
    /// Whether the lints try the extreme values.
    pub(crate) lints_extremes: bool,
    pub(crate) choice: Choice,
    /// The place of the whole value in the file.
    pub(crate) span: Range<usize>,
}

/// The values from which a seed draws.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Choice {
    /// One of these; never empty.
    OneOf(Vec<GeneratedValue>),
    /// Uniformly, including both ends. Invariant: the first is not greater than the second.
    Even(u64, u64),
    /// Log-uniformly, including both ends. Invariant: 0 < the first <= the second.
    Log(u64, u64),
    /// A theme: its share of the seeds in parts per million, and its values as lines of TOML.
    Theme(u32, String),
}

/// A drawn value.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum GeneratedValue {
    /// In the unit of its key.
    Number(u64),
    Word(String),
}

/// How the values of a key are written.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Kind {
    /// A whole number.
    Count(RangeInclusive<u64>),
    /// ns.
    Duration,
    /// Thousandths of an operation per second.
    Rate,
    /// Bytes.
    Size(RangeInclusive<u64>),
    Boolean,
    /// One of these.
    Word(&'static [&'static str]),
    /// Parts per million.
    Share,
    /// Any text.
    Text,
    /// As the property requires.
    Property(PropertyOf),
}

impl SwarmLine {
    /// The path as in the file: `cluster.config."log.segment.bytes"`.
    pub fn place(&self) -> String {
        self.path.iter().map(|key| toml_text::key(key)).collect::<Vec<_>>().join(".")
    }

    pub(crate) fn is_size(&self) -> bool {
        match self.kind {
            Kind::Size(_) => true,
            Kind::Property(_) => self.path.last().is_some_and(|name| name.ends_with(".bytes")),
            _ => false,
        }
    }

    /// A value in the form of a scenario.
    pub(crate) fn show(&self, drawn: &GeneratedValue) -> String {
        match drawn {
            GeneratedValue::Word(word) => word.clone(),
            GeneratedValue::Number(number) => match self.kind {
                Kind::Duration => show_duration(*number),
                Kind::Rate => show_rate(*number),
                Kind::Size(_) => show_size(*number),
                Kind::Property(_) if self.is_size() => show_size(*number),
                Kind::Share => show_share(u32::try_from(*number).unwrap_or(u32::MAX)),
                Kind::Count(_) | Kind::Boolean | Kind::Word(_) | Kind::Text | Kind::Property(_) => number.to_string(),
            },
        }
    }

    pub(crate) const fn is_theme(&self) -> bool {
        matches!(self.choice, Choice::Theme(..))
    }

    /// The topic or load that the line is about.
    pub(crate) fn owner(&self) -> &str {
        self.path.get(1).map_or("", String::as_str)
    }
}

impl fmt::Display for SwarmLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let place = self.place();
        let ends = |from: &u64, to: &u64| {
            format!("{}..{}", self.show(&GeneratedValue::Number(*from)), self.show(&GeneratedValue::Number(*to)))
        };
        match &self.choice {
            Choice::OneOf(list) => {
                let list: Vec<String> = list
                    .iter()
                    .map(|drawn| match drawn {
                        GeneratedValue::Number(number) if matches!(self.kind, Kind::Count(_)) => number.to_string(),
                        GeneratedValue::Word(word) if *self.kind == Kind::Boolean => word.clone(),
                        drawn => toml_text::quoted(&self.show(drawn)),
                    })
                    .collect();
                write!(f, "{place} = [{}]", list.join(", "))
            }
            Choice::Even(from, to) => write!(f, "{place} = \"{}\"", ends(from, to)),
            Choice::Log(from, to) => write!(f, "{place} = \"log({})\"", ends(from, to)),
            Choice::Theme(share, lines) => write!(f, "\n[{place}]\nshare = \"{}\"{lines}", show_share(*share)),
        }
    }
}
