//! The properties of topics and brokers that the metadata log has set last.

use std::collections::BTreeMap;

use collections::SortedMap;
use protocol::{MetadataRecord, NodeId, Offset, Str};
use runtime::Fact;

/// The types of resources.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Resource {
    Topic(String),
    /// One broker, or the defaults of all.
    Broker(Option<NodeId>),
}

#[derive(Default)]
pub(crate) struct Properties {
    /// The last offset that any node has applied.
    applied: Option<Offset>,
    /// A property that was deleted has no value.
    values: SortedMap<Resource, SortedMap<String, Option<Str>>>,
}

impl Properties {
    pub(super) fn observe_fact(&mut self, fact: &Fact) {
        let Fact::MetadataApplied { last, records } = fact else { return };
        if Some(*last) <= self.applied {
            return;
        }
        self.applied = Some(*last);
        for record in records {
            if let Ok((MetadataRecord::Config(config), _)) = MetadataRecord::decode_framed(record.clone()) {
                let resource = match config.resource_type {
                    TOPIC => Resource::Topic(config.resource_name.to_string()),
                    BROKER => Resource::Broker(config.resource_name.parse().ok().map(NodeId)),
                    _ => continue,
                };
                self.values.entry(resource).or_default().insert(config.name.to_string(), config.value);
            }
        }
    }

    /// Whether a record has given one of these properties another value.
    pub(crate) fn differ(&self, resource: &Resource, wanted: &BTreeMap<String, Option<String>>) -> bool {
        let Some(values) = self.values.get(resource) else { return false };
        wanted.iter().any(|(name, value)| values.get(name).is_some_and(|set| set.as_deref() != value.as_deref()))
    }

    /// From now on only new records count for this resource.
    pub(crate) fn forget(&mut self, resource: &Resource) {
        self.values.remove(resource);
    }
}
