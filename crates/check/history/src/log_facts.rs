//! What was seen of logs and clocks apart from the clients: the events that exempt a record.

use std::ops::{Range, RangeInclusive};

use collections::{SortedMap, SortedSet};
use protocol::{LeaderEpoch, NodeId, Offset, TopicPartition};

use crate::coordinators::Upset;
use crate::ids::ClientId;
use crate::premises::MissingPremise;
use crate::sends::Value;
use crate::setup::Retention;

/// The facts of a run.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LogFacts {
    /// Whether every such event is here. Then nothing is exempted by a setting, or by the loss of one copy.
    pub are_complete: bool,
    pub partitions: SortedMap<TopicPartition, PartitionFacts>,
    pub clocks: Vec<WrongClock>,
    /// What has upset single transactions.
    pub upsets: Vec<Upset>,
    /// The partitions that depend on a link or a machine which was full before the first fault.
    pub overloaded: SortedSet<TopicPartition>,
}

/// The facts of one partition.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct PartitionFacts {
    /// In order of their epochs.
    pub elections: Vec<LossyElection>,
    pub forgotten: Vec<ForgottenProducer>,
    /// The first time that a replica's log began at each offset, in order of the offsets.
    pub starts: Vec<LogStart>,
    /// When replicas compacted their logs, each with the highest end of a compaction so far. In order of time. Topics
    /// that had one name after each other share the list of the first.
    pub cleanings: Vec<(u64, Offset)>,
    /// The records that a log held when its start passed them, in order.
    pub deleted: Vec<(Offset, Value)>,
    /// The offsets at which a leader wrote records that a user's program had sent, in order.
    pub of_programs: Vec<Range<Offset>>,
    /// The committed markers that elections took: the offset of each, and its transaction.
    pub lost_markers: Vec<(Offset, Upset)>,
    /// What a real cluster has not shown of it.
    pub missing_premises: Vec<MissingPremise>,
}

/// A leader was elected that lacked committed records.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LossyElection {
    pub leader_epoch: LeaderEpoch,
    /// The offsets that it lacked, and those that former leaders committed afterwards.
    pub offsets: Range<Offset>,
    /// When it began to lead, or when a former leader last committed a record if that was later.
    pub at_ns: u64,
    /// Whether the leader was not in sync. Otherwise it had lost the records from its disk.
    pub is_unclean: bool,
    /// Each commit of a former leader after the election, with its time. Before them stands what was committed by the
    /// election, with the time of that. Empty if there was no such commit.
    pub commits: Vec<(Range<Offset>, u64)>,
}

impl LossyElection {
    pub const fn new(leader_epoch: LeaderEpoch, offsets: Range<Offset>, at_ns: u64, is_unclean: bool) -> Self {
        Self { leader_epoch, offsets, at_ns, is_unclean, commits: Vec::new() }
    }

    /// When the leader began to lead.
    pub fn elected_ns(&self) -> u64 {
        self.commits.first().map_or(self.at_ns, |(_, at_ns)| *at_ns)
    }

    /// A former leader commits these offsets, and with them all before.
    pub fn add_late_commit(&mut self, offsets: Range<Offset>, at_ns: u64) {
        if self.commits.is_empty() {
            self.commits.push((Offset::ZERO..self.offsets.end, self.at_ns));
        }
        let from = offsets.start.min(self.offsets.end);
        self.commits.extend((from < offsets.end).then_some((from..offsets.end, at_ns)));
        self.offsets.end = self.offsets.end.max(offsets.end);
        self.at_ns = at_ns;
    }

    /// Whether a former leader can have committed a record at this offset while its send had no outcome.
    pub fn may_have_taken(&self, offset: Offset, in_flight_ns: &RangeInclusive<u64>) -> bool {
        let was_sent = |at_ns: &u64| in_flight_ns.start() <= at_ns;
        self.offsets.contains(&offset)
            && self.commits.split_first().map_or(was_sent(&self.at_ns), |((before, elected_ns), late)| {
                before.contains(&offset) && was_sent(elected_ns)
                    || late.iter().any(|(offsets, at_ns)| offsets.contains(&offset) && in_flight_ns.contains(at_ns))
            })
    }
}

/// A leader stored or refused a batch of a producer whose earlier batches it did not know.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ForgottenProducer {
    pub client: ClientId,
    /// The leader did not know the producer's batches below this offset.
    pub below: Offset,
    /// Where its log ended then.
    pub from: Offset,
    pub at_ns: u64,
    pub cause: Forgetting,
}

impl ForgottenProducer {
    pub const fn new(client: ClientId, below: Offset, from: Offset, at_ns: u64, cause: Forgetting) -> Self {
        Self { client, below, from, at_ns, cause }
    }
}

/// Why a leader did not know a producer's batches.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Forgetting {
    /// `producer.id.expiration.ms` had passed.
    Expiry,
    /// They were below the start of its log when it opened, cut or began that log.
    LogStart,
    /// An election had lost them.
    Loss,
    /// They were in an earlier topic of the same name.
    NewTopic,
    /// They were more than 4 MiB before the end of its log when it opened or cut that log, and not the last one.
    FarBack,
}

/// A replica raised the start of its log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogStart {
    pub node: NodeId,
    pub offset: Offset,
    pub at_ns: u64,
    /// The end of that log then, with what was not committed.
    pub end: Option<Offset>,
    /// Below this offset a leader that had these records had deleted them for DeleteRecords by then. `None` if that was
    /// not observed.
    pub requested_below: Option<Offset>,
    /// No lower limits had applied to the topic by then. `None` if that was not observed.
    pub retention: Option<Retention>,
}

impl LogStart {
    pub const fn new(node: NodeId, offset: Offset, at_ns: u64) -> Self {
        Self { node, offset, at_ns, end: None, requested_below: None, retention: None }
    }
}

/// A wall clock was wrong for some time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct WrongClock {
    /// [`NodeId::NONE`] for the host of a client.
    pub node: NodeId,
    pub during: RangeInclusive<u64>,
    /// The most by which it was ahead. Negative if it was behind.
    pub ahead_ns: i64,
}

impl WrongClock {
    pub const fn new(node: NodeId, during: RangeInclusive<u64>, ahead_ns: i64) -> Self {
        Self { node, during, ahead_ns }
    }
}

impl LogFacts {
    pub fn of(&self, partition: &TopicPartition) -> &PartitionFacts {
        static NONE: PartitionFacts = PartitionFacts {
            elections: Vec::new(),
            forgotten: Vec::new(),
            starts: Vec::new(),
            cleanings: Vec::new(),
            deleted: Vec::new(),
            of_programs: Vec::new(),
            lost_markers: Vec::new(),
            missing_premises: Vec::new(),
        };
        self.partitions.get(partition).unwrap_or(&NONE)
    }

    /// The facts of a partition, to add to them.
    pub fn of_mut(&mut self, partition: &TopicPartition) -> &mut PartitionFacts {
        self.partitions.entry(partition.clone()).or_default()
    }

    /// The clocks that were wrong at some moment of this time.
    pub fn wrong_clocks(&self, during: RangeInclusive<u64>) -> impl Iterator<Item = &WrongClock> {
        self.clocks.iter().filter(move |it| it.during.start() <= during.end() && during.start() <= it.during.end())
    }
}

impl PartitionFacts {
    pub fn is_of_program(&self, offset: Offset) -> bool {
        let next = self.of_programs.partition_point(|offsets| offsets.end <= offset);
        self.of_programs.get(next).is_some_and(|offsets| offsets.contains(&offset))
    }

    /// The record that a log held at this offset when its start passed it.
    pub fn deleted_at(&self, offset: Offset) -> Option<Value> {
        self.deleted.binary_search_by_key(&offset, |(at, _)| *at).ok().map(|index| self.deleted[index].1)
    }

    /// When the start of a log first passed this offset.
    pub fn deletion_of(&self, offset: Offset) -> Option<LogStart> {
        self.starts.get(self.starts.partition_point(|start| start.offset <= offset)).copied()
    }
}
