//! Faults that an administrator causes: changes to topics while loads use them.

use std::collections::BTreeMap;

use crate::configs;
use crate::diagnostic::{Problems, Source, Spanned};
use crate::document::{Fields, duration};
use crate::property::PropertyOf;
use crate::toml_text::properties;
use crate::units::show_duration;

pub(super) const WORDS: &[&str] = &[
    "create_topic",
    "delete_topic",
    "recreate_topic",
    "alter_config",
    "delete_records",
    "elect_leaders",
    "reassign",
    "add_partitions",
];

/// What happens to a topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TopicAction {
    pub topic: Spanned<String>,
    pub order: TopicOrder,
}

/// What an administrator does.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TopicOrder {
    /// Creates a topic that is not in `[topics]`, and deletes it at the end.
    Create {
        partitions: u32,
        /// The replicas of each partition.
        replicas: u32,
    },
    /// Deletes a topic, and creates it again at the end.
    Delete,
    /// Deletes a topic and creates it again at once.
    Recreate,
    /// Sets properties, and restores them at the end.
    AlterConfig(BTreeMap<String, String>),
    /// Deletes all records of each partition except the last ones.
    DeleteRecords {
        /// How many records stay in each partition.
        leave: u32,
    },
    /// Makes the preferred replicas the leaders.
    ElectLeaders,
    /// Gives the partitions other replicas, in the same number, while they serve.
    Reassign,
    /// Like [`Self::Reassign`], with at least one of these.
    ReassignWith {
        /// Another number of replicas.
        replicas: Option<u32>,
        /// After so many ns the reassignment is cancelled.
        cancel_after: Option<u64>,
    },
    /// Adds so many partitions.
    AddPartitions(u32),
}

impl TopicOrder {
    /// A reassignment with the values of its keys.
    pub(crate) const fn reassign(replicas: Option<u32>, cancel_after: Option<u64>) -> Self {
        if replicas.is_none() && cancel_after.is_none() {
            Self::Reassign
        } else {
            Self::ReassignWith { replicas, cancel_after }
        }
    }
}

impl TopicAction {
    pub(crate) const fn word(&self) -> &'static str {
        match self.order {
            TopicOrder::Create { .. } => "create_topic",
            TopicOrder::Delete => "delete_topic",
            TopicOrder::Recreate => "recreate_topic",
            TopicOrder::AlterConfig(_) => "alter_config",
            TopicOrder::DeleteRecords { .. } => "delete_records",
            TopicOrder::ElectLeaders => "elect_leaders",
            TopicOrder::Reassign | TopicOrder::ReassignWith { .. } => "reassign",
            TopicOrder::AddPartitions(_) => "add_partitions",
        }
    }

    pub(crate) const fn has_length(&self) -> bool {
        match self.order {
            TopicOrder::Create { .. } | TopicOrder::Delete | TopicOrder::AlterConfig(_) => true,
            TopicOrder::Recreate
            | TopicOrder::DeleteRecords { .. }
            | TopicOrder::ElectLeaders
            | TopicOrder::Reassign
            | TopicOrder::ReassignWith { .. }
            | TopicOrder::AddPartitions(_) => false,
        }
    }

    pub(super) fn arguments(&self) -> Vec<String> {
        match &self.order {
            TopicOrder::Create { partitions, replicas } => {
                vec![format!("partitions = {partitions}"), format!("replicas = {replicas}")]
            }
            TopicOrder::AlterConfig(config) => vec![format!("config = {}", properties(config))],
            TopicOrder::ReassignWith { replicas, cancel_after } => {
                let cancel = cancel_after.map(|after| format!("cancel_after = \"{}\"", show_duration(after)));
                replicas.map(|replicas| format!("replicas = {replicas}")).into_iter().chain(cancel).collect()
            }
            TopicOrder::AddPartitions(partitions) => vec![format!("partitions = {partitions}")],
            TopicOrder::DeleteRecords { leave } => vec![format!("leave = {leave}")],
            TopicOrder::Delete | TopicOrder::Recreate | TopicOrder::ElectLeaders | TopicOrder::Reassign => Vec::new(),
        }
    }
}

pub(super) fn read(
    name: &'static str,
    fields: &mut Fields<'_>,
    problems: &mut Problems,
    source: &Source,
) -> Option<TopicAction> {
    let mut count = |key, most| u32::try_from(fields.integer(key, 1..=most, problems)?.value).ok();
    let order = match name {
        "create_topic" => TopicOrder::Create {
            partitions: count("partitions", 10_000).unwrap_or(1),
            replicas: count("replicas", 99).unwrap_or(1),
        },
        "add_partitions" => TopicOrder::AddPartitions(count("partitions", 10_000).unwrap_or(1)),
        "delete_topic" => TopicOrder::Delete,
        "recreate_topic" => TopicOrder::Recreate,
        "alter_config" => {
            let config = configs::properties(fields, PropertyOf::Topic, problems);
            let config = fields.require("config", Some(config).filter(|config| !config.is_empty()), problems)?;
            TopicOrder::AlterConfig(config)
        }
        "delete_records" => {
            let leave = fields.integer("leave", 0..=1_000_000_000, problems);
            TopicOrder::DeleteRecords { leave: leave.and_then(|found| u32::try_from(found.value).ok()).unwrap_or(0) }
        }
        "elect_leaders" => TopicOrder::ElectLeaders,
        "reassign" => {
            let replicas = count("replicas", 99);
            TopicOrder::reassign(replicas, duration(fields, "cancel_after", problems, source).map(|after| after.value))
        }
        _ => return None,
    };
    let topic = fields.text(name, problems)?;
    Some(TopicAction { topic: Spanned::new(topic.value.to_owned(), topic.span), order })
}
