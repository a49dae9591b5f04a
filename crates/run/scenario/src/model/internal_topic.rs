//! The keys and properties that shape Kafka's internal topics.

use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};

#[derive(Clone, Copy, Debug)]
pub struct InternalTopic {
    pub name: &'static str,
    /// The key of `[cluster]` that places its replicas.
    pub assignment_key: &'static str,
    property_prefix: &'static str,
}

impl InternalTopic {
    pub const ALL: [Self; 3] = [
        Self { name: OFFSETS_TOPIC, assignment_key: "offsets_assignment", property_prefix: "offsets.topic" },
        Self {
            name: TRANSACTIONS_TOPIC,
            assignment_key: "transactions_assignment",
            property_prefix: "transaction.state.log",
        },
        Self {
            name: SHARE_GROUPS_TOPIC,
            assignment_key: "share_state_assignment",
            property_prefix: "share.coordinator.state.topic",
        },
    ];

    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|topic| topic.name == name)
    }

    pub fn partitions_property(self) -> String {
        format!("{}.num.partitions", self.property_prefix)
    }

    pub fn replicas_property(self) -> String {
        format!("{}.replication.factor", self.property_prefix)
    }

    /// `None` if the topic inherits the brokers' `min.insync.replicas`.
    pub fn min_isr_property(self) -> Option<String> {
        (self.name != OFFSETS_TOPIC).then(|| format!("{}.min.isr", self.property_prefix))
    }
}
