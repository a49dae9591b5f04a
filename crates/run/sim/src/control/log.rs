//! The numbered events of a run that takes commands, and the traffic of its partitions.

use std::collections::BTreeMap;
use std::sync::Arc;

use cluster_checks::event::{Stamped, describe, is_milestone};
use collections::SortedMap;
use history::hosts::host_of;
use protocol::run_time::Time;
use protocol::{GroupState, NodeId, Str, TopicPartition};
use runtime::observation::ReplicaRole;
use runtime::{Fact, Observation};
use scenario::reach::is_about;
use scenario::{EventTerm, ReachKind, TriggerEvent};
use tokio::sync::Notify;

use crate::control::messages::Event;
use crate::control::offsets::Offsets;
use crate::control::recent::{Recent, Second};

/// The host of events that have none.
pub(crate) const WORLD: &str = "world";

/// What a wait can know an event by.
enum Kind {
    Reached(ReachKind, Option<TopicPartition>),
    Struck(String),
    Other,
}

/// A moment between two events.
#[derive(Clone)]
pub(crate) struct Mark {
    /// The number of the last event before it.
    pub after: u64,
    /// How often each probe had been reached.
    pub probes: BTreeMap<&'static str, u64>,
}

#[derive(Clone, Copy, Default)]
pub(crate) struct Traffic {
    pub high_watermark: i64,
    /// The end of the last batch that is no marker of a transaction.
    pub records_end: i64,
    pub fetched: u64,
}

pub(crate) struct Log {
    events: Vec<(Event, Kind)>,
    wake: Arc<Notify>,
    /// Where each fault first began, by its label.
    pub began: SortedMap<String, Mark>,
    pub traffic: SortedMap<TopicPartition, Traffic>,
    /// The state of each group, and the number of its members.
    pub groups: SortedMap<Str, (GroupState, u32)>,
    pub offsets: Offsets,
    recent: Recent,
}

fn is_internal(partition: &TopicPartition) -> bool {
    ["__consumer_offsets", "__transaction_state"].contains(&&*partition.topic)
}

impl Log {
    /// `wake` is notified of each event.
    pub fn new(wake: Arc<Notify>) -> Self {
        Self {
            events: Vec::new(),
            wake,
            began: SortedMap::new(),
            traffic: SortedMap::new(),
            groups: SortedMap::new(),
            offsets: Offsets::default(),
            recent: Recent::default(),
        }
    }

    /// The number of the last event.
    pub const fn last(&self) -> u64 {
        self.events.len() as u64
    }

    pub fn mark(&self) -> Mark {
        Mark { after: self.last(), probes: probe::reached() }
    }

    /// The fault with this label is about to begin.
    pub fn begins(&mut self, label: &str) {
        let mark = self.mark();
        self.began.entry(label.to_owned()).or_insert(mark);
    }

    fn push(&mut self, at: Time, host: String, text: String, kind: Kind) {
        self.events.push((Event { number: self.last() + 1, at_ns: at.0, host, text }, kind));
        self.wake.notify_one();
    }

    /// Takes an event that a scenario can name.
    pub fn hit(&mut self, kind: ReachKind, partition: Option<&TopicPartition>, node: NodeId, at: Time) {
        let topic = partition.map(|it| it.topic.to_string());
        let text = EventTerm { kind, topic, partition: partition.map(|it| it.partition) }.to_string();
        let host = if node.is_none() { WORLD.to_owned() } else { host_of(node) };
        self.push(at, host, text, Kind::Reached(kind, partition.cloned()));
    }

    pub fn observe(&mut self, event: &Stamped) {
        let mut kind = Kind::Other;
        if self.recent.is_behind(Time(event.at_ns)) {
            self.recent.advance(Time(event.at_ns), self.lag_of_all());
        }
        match &event.what {
            Observation::HighWatermark { partition, role: ReplicaRole::Leader, to, .. } => {
                let traffic = self.traffic.entry(partition.clone()).or_default();
                if !is_internal(partition) {
                    self.recent.written += (to.0 - traffic.high_watermark).max(0).cast_unsigned();
                }
                traffic.high_watermark = to.0;
            }
            Observation::Served { partition, from, to, .. } => {
                self.traffic.entry(partition.clone()).or_default().fetched += to.0.abs_diff(from.0);
                if !is_internal(partition) {
                    self.recent.fetched += to.0.abs_diff(from.0);
                }
            }
            Observation::GroupState { group, state: GroupState::Dead, .. } => {
                self.groups.remove(group);
                self.offsets.forget_group(group);
            }
            Observation::GroupState { group, state, members, .. } => {
                self.groups.insert(group.clone(), (*state, *members));
            }
            Observation::PartitionCommitted { partition, topic_id, .. } => {
                self.offsets.name(*topic_id, &partition.topic)
            }
            Observation::FaultStruck { label, .. } => kind = Kind::Struck(label.clone()),
            _ => {}
        }
        if is_milestone(&event.what) || !matches!(kind, Kind::Other) {
            self.push(Time(event.at_ns), event.host.to_string(), describe(&event.what), kind);
        }
    }

    pub fn observe_fact(&mut self, fact: &Fact) {
        match fact {
            Fact::MessageWritten(message) => self.offsets.written(message),
            Fact::BatchWritten { partition, base, batch, .. } if !batch.header.is_control() => {
                let end = base.0 + i64::from(batch.header.last_offset_delta) + 1;
                self.traffic.entry(partition.clone()).or_default().records_end = end;
            }
            _ => {}
        }
    }

    /// The offsets between the commits of a group and the high watermarks. `None` if it has committed nothing.
    pub fn lag_of(&self, group: &Str) -> Option<u64> {
        let mut lag = 0;
        for (partition, offset) in self.offsets.committed.get(group)? {
            let end = self.traffic.get(partition).map_or(0, |traffic| traffic.high_watermark);
            lag += end.saturating_sub((*offset).max(0)).max(0).cast_unsigned();
        }
        Some(lag)
    }

    fn lag_of_all(&self) -> u64 {
        self.offsets.committed.keys().filter_map(|group| self.lag_of(group)).sum()
    }

    /// The last minute before `now`.
    pub fn recent(&self, now: Time) -> Vec<Second> {
        self.recent.seconds(now, self.lag_of_all())
    }

    /// The name of a topic now belongs to another one, or to none.
    pub fn forget(&mut self, topic: &str) {
        self.traffic.retain(|partition, _| partition.topic != topic);
        self.offsets.forget_topic(topic);
    }

    fn entries(&self, after: u64) -> &[(Event, Kind)] {
        usize::try_from(after).ok().and_then(|from| self.events.get(from..)).unwrap_or_default()
    }

    /// The events after the one with this number.
    pub fn after(&self, after: u64) -> impl Iterator<Item = &Event> {
        self.entries(after).iter().map(|(event, _)| event)
    }

    /// The first of them that is meant.
    pub fn find(&self, after: u64, meant: &TriggerEvent) -> Option<&Event> {
        let is_meant = |kind: &Kind| match (meant, kind) {
            (TriggerEvent::Reached(term), Kind::Reached(kind, partition)) => {
                term.kind == *kind && is_about(term.topic.as_deref(), term.partition, partition.as_ref())
            }
            (TriggerEvent::Struck(meant), Kind::Struck(label)) => meant == label,
            _ => false,
        };
        self.entries(after).iter().find(|(_, kind)| is_meant(kind)).map(|(event, _)| event)
    }
}
