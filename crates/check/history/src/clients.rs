//! What clients have done in a run.

use std::borrow::Cow;

use protocol::{CommitOutcome, LeaderEpoch, Offset, Str, TopicPartition};

use crate::applications::{Incident, Reset};
use crate::ids::{ClientId, PartitionIndex};
use crate::queues::Queues;
use crate::reads::{Read, Reads};
use crate::sends::{SendOutcome, SendRef, Sends, Value};
use crate::topics::named;

/// The header that has the number of a record's send in decimal digits, if its value cannot begin with that.
pub const SEND_HEADER: &[u8] = b"wavetank-send";

/// What checkers and reports need to know of a load.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoadInfo {
    /// As in `[load.NAME]`.
    pub name: String,
    pub topic: String,
    /// `false` if the load consumes.
    pub produces: bool,
    /// Whether the producers are idempotent, so that each record has one offset.
    pub idempotent: bool,
    /// How many requests of a producer may be in flight on one connection; 0 for a load that consumes.
    pub in_flight: u32,
    /// The consumer group of its clients.
    pub group: Option<GroupInfo>,
}

/// A consumer group, as its members know it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupInfo {
    pub name: String,
    /// Whether the coordinator assigns (KIP-848). Else a member does.
    pub is_modern: bool,
    /// How long a member that is not heard from certainly keeps its place.
    pub session_ns: u64,
}

/// Something that happened between a member of a group and its coordinator.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupStep {
    /// Index into [`History::loads`].
    pub load: u16,
    /// The client of the load, from 0.
    pub client: u16,
    /// When the member's user heard of it.
    pub at_ns: u64,
    /// When the member sent the last request that its coordinator accepted from it as a member.
    pub heard_ns: u64,
    /// The generation of a classic group, or the member's epoch.
    pub epoch: i32,
    pub what: GroupAct,
}

/// Partitions are indexes into [`History::partitions`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum GroupAct {
    /// The client's process started. What an earlier one had is over.
    Started,
    /// The member got these partitions. It fetched their committed offsets, if they had any, with a request sent at
    /// `asked_ns`.
    Assigned {
        partitions: Vec<(u32, Option<Offset>)>,
        asked_ns: u64,
    },
    /// The member gave these partitions up.
    Revoked(Vec<u32>),
    /// The member learned that its group had gone on without it.
    Lost(Vec<u32>),
    /// A commit that was sent at `sent_ns`.
    Committed {
        offsets: Vec<(u32, Offset)>,
        sent_ns: u64,
        outcome: CommitOutcome,
    },
    /// The member's last sign before the end of the run.
    Heard,
    Left,
    /// The group refused the member for good, with this error code.
    Failed(i16),
}

/// A response to ListOffsets(latest).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Latest {
    /// Index into [`History::partitions`].
    pub partition: u32,
    pub offset: Offset,
    pub leader_epoch: LeaderEpoch,
    pub asked_ns: u64,
    pub at_ns: u64,
}

/// A request to delete the beginning of a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Deletion {
    /// The partition, by the name that clients use.
    pub partition: TopicPartition,
    /// All records below this offset.
    pub below: Offset,
    /// When the request succeeded. `None` if no success was reported, or if another topic may have had the name by
    /// then.
    pub answered_ns: Option<u64>,
}

/// A transaction as its producer knows it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Transaction {
    /// Index into [`History::loads`].
    pub load: u16,
    /// The client of the load, from 0.
    pub client: u16,
    /// `transactional.id`.
    pub id: Str,
    /// The producer's id and epoch.
    pub producer: (i64, i16),
    /// Whether the producer speaks version 2 of the protocol (KIP-890).
    pub has_own_epoch: bool,
    /// Whether it has the epoch of the transaction before it, so that brokers cannot tell the requests of the two
    /// apart.
    pub shares_epoch: bool,
    /// Its records, by [`Send::id`](crate::Send::id).
    pub sends: Vec<u64>,
    /// The records that it copies, and whose offsets it commits.
    pub inputs: Vec<Input>,
    pub bookmark: Option<Bookmark>,
    pub began_ns: u64,
    /// When the producer asked to commit. Without that it must never become visible.
    pub asked_ns: Option<u64>,
    /// When the producer heard that it is committed.
    pub committed_ns: Option<u64>,
}

/// A record that a transaction has read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Input {
    /// Index into [`History::partitions`].
    pub partition: u32,
    pub offset: Offset,
    pub value: Value,
}

/// The offset that a transaction has committed for a group that nothing else uses.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Bookmark {
    pub group: Str,
    pub partition: TopicPartition,
    pub written: Offset,
    /// The offset of a plain commit that followed before the transaction ended.
    pub overwritten: Option<Offset>,
    /// What the group had at the end of the run, if its coordinator responded. Before, a former coordinator might
    /// respond.
    pub found: Option<Option<Offset>>,
}

/// A new producer got its id and epoch for a transactional id.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Takeover {
    pub producer: (i64, i16),
    pub at_ns: u64,
}

#[derive(Clone, Default, Debug)]
pub struct History {
    pub loads: Vec<LoadInfo>,
    /// The partitions to which [`Read::partition`] is an index.
    pub partitions: Vec<TopicPartition>,
    pub sends: Sends,
    pub reads: Reads,
    /// The ends of partitions as ListOffsets returned them to one client, in order of [`Latest::at_ns`].
    pub latest: Vec<Latest>,
    /// In the order of the requests.
    pub deletions: Vec<Deletion>,
    /// In order of time.
    pub groups: Vec<GroupStep>,
    /// In order of time.
    pub resets: Vec<Reset>,
    /// In order of time. A file does not have them.
    pub incidents: Vec<Incident>,
    /// A file does not have them.
    pub queues: Queues,
    /// In the order in which they began.
    pub transactions: Vec<Transaction>,
    /// In order of time.
    pub takeovers: Vec<Takeover>,
    /// The loads that read with `isolation.level=read_committed`.
    pub reading_committed: Vec<u16>,
    /// By load: whether it pauses in the end.
    pub paused: Vec<bool>,
    /// By partition: whether the name of its topic may belong to another topic since the beginning.
    pub gone: Vec<bool>,
}

impl History {
    /// By [`Send::id`](crate::Send::id): the index of the send's transaction.
    pub fn transaction_of_sends(&self) -> Vec<Option<usize>> {
        let mut of = vec![None; self.sends.len()];
        for (index, transaction) in self.transactions.iter().enumerate() {
            for id in &transaction.sends {
                of[*id as usize] = Some(index);
            }
        }
        of
    }

    /// The history in which acknowledged records have the outcome of their transaction, for the metrics of a report.
    pub fn by_commits(&self) -> Cow<'_, Self> {
        let mut history = Cow::Borrowed(self);
        for transaction in &self.transactions {
            for id in &transaction.sends {
                history.to_mut().sends.change(*id as usize, |send| {
                    match (send.outcome, transaction.asked_ns, transaction.committed_ns) {
                        (SendOutcome::Ok(_), _, Some(at_ns)) => send.done_ns = at_ns,
                        (SendOutcome::Ok(_), Some(_), None) => send.outcome = SendOutcome::Unknown(-1),
                        (SendOutcome::Ok(_), None, None) => send.outcome = SendOutcome::NOT_TAKEN,
                        _ => {}
                    }
                });
            }
        }
        history
    }

    /// Replaces the names of all partitions by those that clients use. Reports do not distinguish topics that had one
    /// name after each other.
    pub fn name(&mut self) {
        for partition in &mut self.partitions {
            *partition = named(partition);
        }
        self.sends.rename(|partition| *partition = named(partition));
    }

    /// The name of a load's client in reports: that of its host. Clients that started over have further numbers.
    pub fn client(&self, load: u16, client: u16) -> String {
        client_name(&self.loads, load, client)
    }

    /// The name of a client in reports.
    pub fn host(&self, id: ClientId) -> String {
        self.client(id.load, id.client)
    }

    /// The group of a load's clients.
    pub fn group_of(&self, load: u16) -> Option<&GroupInfo> {
        self.loads.get(usize::from(load))?.group.as_ref()
    }

    /// Whether loads use this group with the classic protocol and with the consumer protocol (KIP-848).
    pub fn has_both_protocols(&self, group: &str) -> bool {
        let infos = || self.loads.iter().filter_map(|load| load.group.as_ref()).filter(|info| info.name == group);
        infos().any(|info| info.is_modern) && infos().any(|info| !info.is_modern)
    }

    /// The name under which reports have what a load reads: that of its consumer group or share group, or its own.
    pub fn reader_of(&self, load: u16) -> &str {
        let of_group = self.group_of(load).map(|group| &group.name).or(self.queues.groups.get(&load));
        of_group.unwrap_or(&self.loads[usize::from(load)].name)
    }

    /// The reads of consumers, and then the records that members of share groups have finished.
    pub fn processed(&self) -> impl Iterator<Item = Read> {
        self.reads.iter().chain(self.queues.finished.iter())
    }

    /// The same for the wanted loads only.
    pub fn processed_by<'a>(&'a self, is_wanted: &dyn Fn(u16) -> bool) -> impl Iterator<Item = Read> + use<'a> {
        self.reads.of_loads(is_wanted).chain(self.queues.finished.of_loads(is_wanted)).map(|(_, read)| read)
    }

    pub fn partition(&self, index: PartitionIndex) -> &TopicPartition {
        &self.partitions[index.0 as usize]
    }

    /// Whether the name of a partition's topic may belong to another topic since the beginning.
    pub fn is_gone(&self, index: PartitionIndex) -> bool {
        self.gone[index.0 as usize]
    }

    /// The send that wrote `value`.
    pub fn send_of(&self, value: Value) -> Option<SendRef<'_>> {
        Some(self.sends.at(self.index_of(value)?))
    }

    /// The index of the send that wrote `value`.
    pub fn index_of(&self, value: Value) -> Option<usize> {
        let Value::Of(id) = value else { return None };
        usize::try_from(id).ok().filter(|index| *index < self.sends.len())
    }

    /// When a value was sent; 0 if no send wrote it.
    pub fn sent_ns(&self, value: Value) -> u64 {
        self.send_of(value).map_or(0, |send| send.sent_ns)
    }

    pub fn partition_of(&self, read: Read) -> &TopicPartition {
        &self.partitions[read.partition as usize]
    }
}

pub(crate) fn client_name(loads: &[LoadInfo], load: u16, client: u16) -> String {
    let name = loads.get(usize::from(load)).map_or("?", |load| load.name.as_str());
    format!("{name}-{}", u32::from(client) + 1)
}

impl GroupStep {
    /// In place of a generation that the member does not know.
    pub const NO_EPOCH: i32 = i32::MIN;

    pub const fn client_id(&self) -> ClientId {
        ClientId::new(self.load, self.client)
    }
}

impl Transaction {
    pub const fn client_id(&self) -> ClientId {
        ClientId::new(self.load, self.client)
    }
}
