//! The stream of observations that the trace, the checkers and the reports read: what happened, when, on which host
//! and why.
//!
//! [`Stamped`] is an [`Observation`] with its time and host. [`describe`] turns it into one line of a failure timeline.

use std::sync::Arc;

use history::hosts::node_name as name;
use history_checks::StoryLine;
use protocol::run_time::Time;
use protocol::{NodeId, Offset, TopicPartition};
use runtime::observation::{ProcessEnd, QuorumRole, ReplicaRole};
use runtime::{DiskFaultKind, Fact, Observation, WireMessage};
use wording::counted;

/// An observation with its time and host.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Stamped {
    /// The event's number in the run, from 1, in order of time.
    pub id: u64,
    /// Nanoseconds of simulated time since the run began.
    pub at_ns: u64,
    /// `b1`, `c2`, the host of a client, or `world` for faults.
    pub host: Arc<str>,
    /// The `node.id` of the host; [`NodeId::NONE`] if the host is not a node of the cluster.
    pub node: NodeId,
    /// The number of the simulator event that caused this event; 0 if the cause is not known.
    pub cause: u64,
    pub what: Observation,
}

impl Stamped {
    /// When the event happened.
    pub const fn at(&self) -> Time {
        Time(self.at_ns)
    }
}

impl history_checks::Event for Stamped {
    fn story_line(&self) -> StoryLine {
        StoryLine { id: self.id, at_ns: self.at_ns, host: Arc::clone(&self.host), text: describe(&self.what) }
    }

    fn partition(&self) -> Option<TopicPartition> {
        partition_of(&self.what).cloned()
    }
}

/// A [`Fact`] with its time and host. Unlike an event, a fact is not part of the trace hash.
#[derive(Clone, Debug)]
pub struct StampedFact {
    /// The id of the last event before this fact.
    pub after: u64,
    pub at_ns: u64,
    pub host: Arc<str>,
    /// The `node.id` of the host; [`NodeId::NONE`] for a client, and for a process whose id another process holds.
    pub node: NodeId,
    pub what: Fact,
    /// Whether the fact is about a request that the fault `force_error` answers in place of the broker, or about that
    /// response. The broker's code sees neither message.
    pub is_forced: bool,
}

impl StampedFact {
    pub const fn new(after: u64, at_ns: u64, host: Arc<str>, node: NodeId, what: Fact) -> Self {
        Self { after, at_ns, host, node, what, is_forced: false }
    }

    /// When the fact happened.
    pub const fn at(&self) -> Time {
        Time(self.at_ns)
    }
}

/// The times of a message on the wire.
pub(crate) trait MessageTimes {
    fn written_at(&self) -> Time;

    /// When the receiver read the message; `None` until then.
    fn read_at(&self) -> Option<Time>;
}

impl MessageTimes for WireMessage {
    fn written_at(&self) -> Time {
        Time(self.written_ns)
    }

    fn read_at(&self) -> Option<Time> {
        self.read_ns.get().copied().map(Time)
    }
}

/// Borrows the partition of an observation, mutably or not, so that both accessors share one list of variants.
macro_rules! partition_in {
    ($what:expr) => {
        match $what {
            Observation::PartitionCommitted { partition, .. }
            | Observation::ReplicaAssigned { partition, .. }
            | Observation::ReplicaRole { partition, .. }
            | Observation::Appended { partition, .. }
            | Observation::Truncating { partition, .. }
            | Observation::Truncated { partition, .. }
            | Observation::LogOpened { partition, .. }
            | Observation::LogFlushed { partition, .. }
            | Observation::LogRemoved { partition }
            | Observation::LogCleaned { partition, .. }
            | Observation::HighWatermark { partition, .. }
            | Observation::Isr { partition, .. }
            | Observation::Acknowledged { partition, .. }
            | Observation::Served { partition, .. }
            | Observation::EpochEnd { partition, .. }
            | Observation::LogStart { partition, .. }
            | Observation::GroupState { partition, .. }
            | Observation::OutOfOrder { partition, .. }
            | Observation::EpochRefused { partition, .. } => Some(partition),
            _ => None,
        }
    };
}

/// The partition that an observation is about. `None` if it is not about a partition.
pub fn partition_of(what: &Observation) -> Option<&TopicPartition> {
    partition_in!(what)
}

/// Like [`partition_of`], to rename the partition.
pub(crate) fn partition_of_mut(what: &mut Observation) -> Option<&mut TopicPartition> {
    partition_in!(what)
}

/// The event that starts an `upgrade` fault.
pub fn upgrade_began(label: &str, feature: &str) -> Observation {
    Observation::FaultBegan { label: label.to_owned(), what: format!("upgrade {feature}") }
}

/// Whether this event starts the upgrade to a dynamic quorum.
pub fn is_kraft_upgrade(what: &Observation) -> bool {
    matches!(what, Observation::FaultBegan { label, .. } if *what == upgrade_began(label, "kraft.version"))
}

/// Whether this kind of event occurs for every record batch, and is therefore frequent.
pub(crate) const fn is_of_records(what: &Observation) -> bool {
    use Observation::{Acknowledged, Appended, HighWatermark, Served};
    matches!(what, Appended { .. } | HighWatermark { .. } | Acknowledged { .. } | Served { .. })
}

/// Whether an event belongs in a failure timeline about partitions. Milestones are the rare events that change what a
/// replica may do, as opposed to record traffic.
pub fn is_milestone(what: &Observation) -> bool {
    match what {
        Observation::ProcessStarted
        | Observation::ProcessEnded { .. }
        | Observation::FaultBegan { .. }
        | Observation::FaultEnded { .. }
        | Observation::DiskReplaced
        | Observation::BrokerRunning { .. }
        | Observation::BrokerFenced { .. }
        | Observation::BrokerStopped
        | Observation::Fatal { .. }
        | Observation::PartitionCommitted { .. }
        | Observation::TopicDeleted { .. }
        | Observation::ReplicaRole { .. }
        | Observation::Truncated { .. }
        | Observation::LogOpened { .. }
        | Observation::LogRemoved { .. }
        | Observation::QuorumTruncated { .. }
        | Observation::QuorumReset { .. }
        | Observation::GroupState { .. }
        | Observation::GroupSeen { .. }
        | Observation::Isr { .. } => true,
        Observation::QuorumState { role, .. } => *role == QuorumRole::Leader,
        // Read errors are too frequent for a timeline.
        Observation::DiskFault { fault, .. } => *fault != DiskFaultKind::ReadError,
        _ => false,
    }
}

/// Formats a list of nodes, for example as `{b1,b3}`.
pub fn nodes(list: &[NodeId]) -> String {
    let names: Vec<String> = list.iter().map(|node| name(*node)).collect();
    format!("{{{}}}", names.join(","))
}

pub(crate) const fn quorum_role_name(role: QuorumRole) -> &'static str {
    match role {
        QuorumRole::Unattached => "unattached",
        QuorumRole::Prospective => "prospective",
        QuorumRole::Candidate => "candidate",
        QuorumRole::Leader => "leader",
        QuorumRole::Follower => "follower",
        QuorumRole::Resigned => "resigned",
    }
}

fn role_verb(role: ReplicaRole) -> &'static str {
    match role {
        ReplicaRole::Leader => "leads",
        ReplicaRole::Follower => "follows",
        ReplicaRole::Offline => "is offline for",
    }
}

/// Describes an observation in a few words, in Kafka's terms.
pub fn describe(what: &Observation) -> String {
    match what {
        Observation::ProcessStarted => "process starts".to_owned(),
        Observation::ProcessEnded { how, why } => match how {
            ProcessEnd::Exited => "process exits".to_owned(),
            ProcessEnd::Killed => "process is killed".to_owned(),
            ProcessEnd::PowerLost => "loses power".to_owned(),
            ProcessEnd::Panicked => format!("panics: {why}"),
        },
        Observation::FaultBegan { what, .. } => what.clone(),
        Observation::FaultEnded { label } => format!("{label} ends"),
        Observation::FaultStruck { label, what } => format!("{label} hits {what}"),
        Observation::DiskReplaced => "disks replaced".to_owned(),
        Observation::BrokerRunning { epoch } => format!("unfenced, broker epoch {epoch}"),
        Observation::BrokerFenced { epoch } => format!("fenced, broker epoch {epoch}"),
        Observation::BrokerStopped => "shut down cleanly".to_owned(),
        Observation::Fatal { why } => format!("fatal error: {why}"),
        Observation::QuorumState { role, epoch, leader, voted } => {
            let role = quorum_role_name(*role);
            format!("quorum {role} epoch {epoch} leader {} voted {}", name(*leader), name(*voted))
        }
        Observation::QuorumPersisted { epoch, voted, .. } => {
            format!("quorum state durable: epoch {epoch} voted {}", name(*voted))
        }
        Observation::QuorumOpened { start: Offset::ZERO, end } => format!("quorum log opened, end {}", end.0),
        Observation::QuorumOpened { start, end } => format!("quorum log opened, {}", format_range(start.0, end.0 - 1)),
        Observation::QuorumSnapshot { end, epoch } => {
            format!("quorum snapshot below {} epoch {epoch}", end.0)
        }
        Observation::QuorumReset { start } => format!("quorum log replaced, begins at {}", start.0),
        Observation::QuorumTrimmed { start } => format!("quorum log trimmed, begins at {}", start.0),
        Observation::QuorumAppended { base, last, epoch, .. } => {
            format!("quorum log {} epoch {epoch}", format_range(base.0, last.0))
        }
        Observation::QuorumFlushed { end } => format!("quorum log durable below {}", end.0),
        Observation::QuorumTruncated { end } => format!("quorum log truncated to {}", end.0),
        Observation::QuorumHighWatermark { offset } => format!("quorum high watermark {}", offset.0),
        Observation::PartitionCommitted { partition, leader, leader_epoch, isr, .. } => {
            format!("{partition} leader {} epoch {leader_epoch} isr {}", name(*leader), nodes(isr))
        }
        Observation::TopicDeleted { topic, .. } => format!("topic {topic} is deleted"),
        Observation::ReplicaAssigned { partition, topic_id } => {
            format!("has a replica of {partition}, topic id {topic_id}")
        }
        Observation::BrokerCommitted { broker, epoch, fenced, .. } => {
            let state = if *fenced { "is fenced" } else { "is unfenced" };
            format!("broker {} (epoch {epoch}) {state}", name(*broker))
        }
        Observation::ReplicaRole {
            partition,
            role,
            leader_epoch,
            log_end_offset,
            high_watermark: Offset::NONE,
            ..
        } => {
            format!("{} {partition} epoch {leader_epoch}, log end {}", role_verb(*role), log_end_offset.0)
        }
        Observation::ReplicaRole { partition, role, leader_epoch, log_end_offset, high_watermark, .. } => format!(
            "{} {partition} epoch {leader_epoch}, log end {}, high watermark {}",
            role_verb(*role),
            log_end_offset.0,
            high_watermark.0
        ),
        Observation::Appended { partition, base, last, leader_epoch, producer, .. } => {
            let producer = producer.map_or(String::new(), |it| {
                format!(", producer {} epoch {} sequence {}", it.id, it.epoch, it.base_sequence)
            });
            format!("append {partition} {} epoch {leader_epoch}{producer}", format_range(base.0, last.0))
        }
        Observation::OutOfOrder { partition, batch, .. } => {
            let runtime::observation::ProducerBatch { id, epoch, base_sequence } = batch;
            format!("rejects {partition} sequence {base_sequence} of producer {id} epoch {epoch}: out of order")
        }
        Observation::ProducerIdGiven { id } => format!("allocates producer id {id}"),
        Observation::Truncating { partition, to } => format!("truncates {partition} to {}", to.0),
        Observation::Truncated { partition, from, to, leader_epoch } => {
            format!("truncate {partition} {} -> {} (epoch {leader_epoch})", from.0, to.0)
        }
        Observation::LogOpened { partition, end, clean, .. } => {
            format!("opens {partition}, log end {}{}", end.0, if *clean { "" } else { " after an unclean shutdown" })
        }
        Observation::LogRemoved { partition } => format!("removes its log of {partition}"),
        Observation::LogCleaned { partition, end } => format!("compacts {partition} below {}", end.0),
        Observation::LogFlushed { partition, end } => format!("{partition} durable below {}", end.0),
        Observation::HighWatermark { partition, from, to, maximal_isr, .. } => {
            let isr = if maximal_isr.is_empty() { String::new() } else { format!(" with isr {}", nodes(maximal_isr)) };
            format!("high watermark {partition} {} -> {}{isr}", from.0, to.0)
        }
        Observation::Isr { partition, committed, maximal, .. } => {
            if committed == maximal {
                format!("isr {partition} {}", nodes(committed))
            } else {
                format!("isr {partition} {}, proposed {}", nodes(committed), nodes(maximal))
            }
        }
        Observation::Acknowledged { partition, base, last, acks, leader_epoch } => {
            let acks = if *acks == -1 { "all".to_owned() } else { acks.to_string() };
            format!("ack {partition} {} (acks={acks}, epoch {leader_epoch})", format_range(base.0, last.0))
        }
        Observation::GroupState { group, state, generation, members, .. } => {
            format!("group {group} is {state} in generation {generation}, {}", counted(*members, "member"))
        }
        Observation::GroupSeen { group, is_stable, generation, members, .. } => {
            let state = if *is_stable { "Stable" } else { "Rebalancing" };
            format!("group {group} is {state} in generation {generation}, {}", counted(*members, "member"))
        }
        Observation::Served { partition, from, to, leader_epoch, .. } => {
            format!("serves {partition} {} (epoch {leader_epoch})", format_range(from.0, to.0 - 1))
        }
        Observation::EpochEnd { partition, asked, epoch, end } => {
            format!("diverging {partition}: asked for epoch {asked}, has {epoch} up to {}", end.0)
        }
        Observation::LogStart { partition, from, to } => {
            format!("log start {partition} {} -> {}", from.0, to.0)
        }
        Observation::ImageApplied { offset, .. } => format!("metadata image at {}", offset.0),
        Observation::ControllerApplied { offset, .. } => format!("controller state at {}", offset.0),
        Observation::EpochRefused { partition, asked, known } => {
            format!("rejects {partition} epoch {asked}, current epoch is {known}")
        }
        Observation::DiskFault { fault: DiskFaultKind::Full, path, error: true } => format!("no space for {path}"),
        Observation::DiskFault { fault, path, error: true } => format!("{fault}: EIO for {path}"),
        Observation::DiskFault { fault, path, error: false } => format!("{fault}: {path} is corrupted"),
        Observation::ReplicaOffline { partition } => {
            format!("replica of {partition} is offline: its log directory failed")
        }
        Observation::Client { what } | Observation::Note { what } => what.clone(),
    }
}

fn format_range(first: i64, last: i64) -> String {
    if first == last { first.to_string() } else { format!("{first}..{last}") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::{LeaderEpoch, Offset};

    #[test]
    fn an_acknowledgement_is_described_with_its_offsets_acks_and_epoch() {
        let partition = TopicPartition::new("orders", 3);
        let what = Observation::Acknowledged {
            partition,
            base: Offset(18_190),
            last: Offset(18_204),
            acks: -1,
            leader_epoch: LeaderEpoch(7),
        };
        assert_eq!(describe(&what), "ack orders/3 18190..18204 (acks=all, epoch 7)");
    }
}
