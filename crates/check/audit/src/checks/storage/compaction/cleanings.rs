//! How far compaction has passed the logs from which replicas may copy.
//!
//! Nobody copies from a process whose id another one has taken, unless it leads or becomes the node again.

use std::sync::Arc;

use collections::SortedMap;
use protocol::{Offset, TopicPartition};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::event::Stamped;
use crate::known::{self, Offset0};

/// A log on one host.
#[derive(Default)]
struct HostLog {
    leads: bool,
    high_watermark: Offset0,
    cleaned: Offset0,
}

#[derive(Default)]
pub struct Cleanings {
    /// By host.
    logs: SortedMap<Arc<str>, SortedMap<TopicPartition, HostLog>>,
    passed: SortedMap<TopicPartition, Offset0>,
}

impl Cleanings {
    /// Takes an event of a compacted partition. That of a superseded process has no node.
    pub fn observe(&mut self, event: &Stamped, partition: &TopicPartition) {
        let log = known::of(self.logs.entry(Arc::clone(&event.host)).or_default(), partition);
        match &event.what {
            Observation::ReplicaRole { role, high_watermark: to, .. } | Observation::HighWatermark { role, to, .. } => {
                log.leads = *role == ReplicaRole::Leader;
                log.high_watermark = log.high_watermark.max(Offset0(*to));
            }
            Observation::LogCleaned { end, .. } => log.cleaned = log.cleaned.max(Offset0(*end)),
            Observation::LogOpened { .. } => log.leads = false,
            _ => return,
        }
        if log.leads || !event.node.is_none() {
            let passed = known::of(&mut self.passed, partition);
            *passed = (*passed).max(log.cleaned);
        }
    }

    /// A copy of an offset below this one may stem from a compacted part of a log.
    pub fn passed(&self, partition: &TopicPartition) -> Offset {
        self.passed.get(partition).map_or(Offset::ZERO, |passed| passed.0)
    }

    /// The highest high watermark that a host has had.
    pub fn high_watermark(&self, host: &str, partition: &TopicPartition) -> Offset {
        self.logs.get(host).and_then(|logs| logs.get(partition)).map_or(Offset::ZERO, |log| log.high_watermark.0)
    }
}
