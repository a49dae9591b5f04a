//! What can have a configuration, and the values that were set for it.

use std::collections::BTreeMap;

use protocol::messages::config_record::ConfigRecord;
use protocol::{MetadataRecord as Record, NodeId, Str};

/// The kind of a resource, with Kafka's numbers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[repr(i8)]
pub enum ResourceKind {
    /// A topic.
    Topic = 2,
    /// A broker, or all brokers if the name is empty.
    Broker = 4,
    /// A subscription to the metrics of clients.
    ClientMetrics = 16,
    /// A group.
    Group = 32,
}

impl ResourceKind {
    /// The kind with this number.
    pub const fn from_code(code: i8) -> Option<Self> {
        match code {
            2 => Some(Self::Topic),
            4 => Some(Self::Broker),
            16 => Some(Self::ClientMetrics),
            32 => Some(Self::Group),
            _ => None,
        }
    }
}

/// Something that has a configuration.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ConfigResource {
    pub kind: ResourceKind,
    pub name: Str,
}

impl ConfigResource {
    pub fn topic(name: Str) -> Self {
        Self { kind: ResourceKind::Topic, name }
    }

    pub fn broker(id: NodeId) -> Self {
        Self { kind: ResourceKind::Broker, name: Str::from(id.0.to_string()) }
    }

    pub fn group(name: Str) -> Self {
        Self { kind: ResourceKind::Group, name }
    }

    /// The configuration of all brokers, which topics inherit.
    pub const fn cluster() -> Self {
        Self { kind: ResourceKind::Broker, name: Str::EMPTY }
    }

    /// The record that sets or removes a value.
    pub(crate) fn record(&self, name: Str, value: Option<Str>) -> Record {
        let resource_type = self.kind as i8;
        let resource_name = self.name.clone();
        ConfigRecord { resource_type, resource_name, name, value, ..Default::default() }.into()
    }
}

/// The values that were set, by key.
pub type Configs = BTreeMap<Str, Str>;
