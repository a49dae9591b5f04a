//! The values of `focus` in `[chaos]`.

use std::fmt;
use std::str::FromStr;

use crate::syntax::diagnostic::{closest, code};
use crate::syntax::term;
use crate::syntax::units::ParseError;

/// The one thing that all random faults of a seed meet.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Focus {
    Log {
        topic: String,
        partition: i32,
    },
    Group {
        group: String,
    },
    /// The transactional ids of a load's clients.
    Transaction {
        load: String,
    },
    SharePartition {
        group: String,
        topic: String,
        partition: i32,
    },
    Metadata,
}

const EXAMPLES: [&str; 5] =
    ["log(orders/0)", "group(billing)", "transaction(payers)", "share-partition(workers, jobs/0)", "metadata"];

/// The word before the parenthesis.
fn kind_of(text: &str) -> &str {
    text.split('(').next().unwrap_or_default().trim()
}

impl Focus {
    fn parse(text: &str) -> Option<Self> {
        if text == "metadata" {
            return Some(Self::Metadata);
        }

        let argument = text.split_once('(')?.1.strip_suffix(')')?.trim();
        match kind_of(text) {
            _ if argument.is_empty() => None,
            "log" => term::partition(argument).map(|(topic, partition)| Self::Log { topic, partition }),
            "group" => Some(Self::Group { group: argument.to_owned() }),
            "transaction" => Some(Self::Transaction { load: argument.to_owned() }),
            "share-partition" => {
                let (group, partition) = argument.rsplit_once(',')?;
                let (topic, partition) = term::partition(partition)?;
                Some(Self::SharePartition { group: group.trim().to_owned(), topic, partition })
            }
            _ => None,
        }
    }
}

impl FromStr for Focus {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        if let Some(focus) = Self::parse(text.trim()) {
            return Ok(focus);
        }

        let kinds = EXAMPLES.map(kind_of);
        let kind = kind_of(text);
        let meant = if kinds.contains(&kind) { Some(kind) } else { closest(kind, &kinds) };
        let help = match EXAMPLES.iter().find(|example| Some(kind_of(example)) == meant) {
            Some(example) => format!("expected a focus like `{example}`"),
            None => format!("expected one of `{}`", EXAMPLES.join("`, `")),
        };
        Err(ParseError::new(code::BAD_TERM, 0..text.len(), format!("`{text}` is not a valid focus")).label(help))
    }
}

impl fmt::Display for Focus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Log { topic, partition } => write!(f, "log({topic}/{partition})"),
            Self::Group { group } => write!(f, "group({group})"),
            Self::Transaction { load } => write!(f, "transaction({load})"),
            Self::SharePartition { group, topic, partition } => {
                write!(f, "share-partition({group}, {topic}/{partition})")
            }
            Self::Metadata => f.write_str("metadata"),
        }
    }
}
