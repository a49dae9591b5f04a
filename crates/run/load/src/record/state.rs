//! What the recorder knows, and the history that is taken from it.

use std::fmt;
use std::sync::{Arc, Mutex};

use collections::{SortedMap, SortedSet};
use history::exchanges::LoadExchanges;
use history::topics::{TopicNames, name_of};
use history::{ClientId, GroupAct, GroupStep, History, LoadInfo, PartitionIndex, SendOutcome};
use protocol::run_time::Time;
use protocol::{Offset, Str, TopicPartition};
use runtime::lock;
use runtime::surprise::Surprise;

use crate::record::queue_state::QueueState;

#[derive(Clone, Debug, Default)]
pub struct Recorder(Arc<Mutex<RecorderState>>);

#[derive(Debug, Default)]
pub(super) struct RecorderState {
    pub history: History,
    /// The index of each partition in the history.
    pub indexes: SortedMap<TopicPartition, usize>,
    pub topics: Option<Box<dyn TopicNames>>,
    /// By partition index: since when the topic is deleted, or is about to be. Its records no longer count as lag.
    pub gone: Vec<Option<Time>>,
    /// By send: the checksum of a value that does not follow from its number.
    pub checksums: Vec<Option<u32>>,
    /// The sends of the records that have no header with their number.
    pub by_key: SortedMap<protocol::Bytes, u64>,
    /// Sends without an outcome.
    pub pending: u64,
    /// The bytes of the values of all sends.
    pub bytes: u64,
    /// By partition index: the offset after the last acknowledged one.
    pub acked_end: Vec<i64>,
    /// By load and partition index: the next offset to read. Loads of one group share those of the first.
    pub positions: Vec<Vec<i64>>,
    /// By partition index: the log start offset. Records below it no longer count as lag.
    pub starts: Vec<Offset>,
    /// By partition index: where the acknowledged records end, if some were lost. Those no longer count as lag.
    pub surviving_ends: Vec<Option<Offset>>,
    /// By load: whether it has sent records with acks=0, whose offsets it does not learn.
    pub has_acks_0: Vec<bool>,
    /// By load: the load that has its positions.
    pub reads_as: Vec<usize>,
    /// By load: the first load of its group, which stands for the group.
    pub group_of: Vec<usize>,
    /// By the load that stands for a group, and by partition index.
    pub committed: SortedMap<(usize, u32), Offset>,
    /// The members that have had an assignment since they last started, left or were refused.
    pub in_groups: SortedSet<ClientId>,
    /// By load.
    pub paused: Vec<bool>,
    /// Clients that rest.
    pub resting: SortedSet<ClientId>,
    /// By load: the kind of bad record that it is to send next, and which of the kind's values.
    pub bad_records: SortedMap<u16, (scenario::BadRecord, usize)>,
    /// The `client.rack` of the readers that have moved to another rack.
    pub moved_readers: SortedMap<ClientId, String>,
    /// Clients that their group is not to have at present.
    pub absent: SortedSet<ClientId>,
    pub ended_at: Option<Time>,
    /// Until when the producers of a scaled timeline use their fine batch interval.
    pub fine_until: Option<Time>,
    /// By topic: how much one of its records adds to the lag of all topics, if not 1.
    pub lag_weights: SortedMap<String, f64>,
    /// Since when the members of groups take no more records to work on.
    pub work_stopped_at: Option<Time>,
    /// The indexes of the transactions that their loads aborted or abandoned on purpose.
    pub aborted_on_purpose: Vec<usize>,
    /// By load: the last number that a reader of a group got.
    pub readers: Vec<u16>,
    /// The loads whose sends are in transactions. Readers lag behind these only after their commit.
    pub in_transactions: Vec<u16>,
    /// The transactional clients that have not finished.
    pub transacting: SortedSet<ClientId>,
    pub borders: Option<LossEventQuery>,
    /// The members of groups stop without a word.
    pub groups_ended: bool,
    /// When each member was last certainly in its group.
    pub heard: SortedMap<ClientId, Time>,
    /// When the permissions or settings of the cluster last kept each member out, if it has got no assignment since.
    pub refused: SortedMap<ClientId, Time>,
    /// By member: the commit that has no outcome yet, with its generation.
    pub committing: SortedMap<ClientId, (i32, GroupAct)>,
    pub queues: QueueState,
    pub owned: SortedSet<Ownership>,
    /// By the name of the load. Its brokers are known by their addresses.
    pub exchanges: SortedMap<String, Arc<Mutex<LoadExchanges>>>,
    /// By load: how many responses its fuzzer clients have checked on the operating system.
    pub checked_responses: SortedMap<u16, u64>,
    /// Whether the brokers are not ours, so that no fuzzer client expects a limit that only ours have.
    pub has_other_brokers: bool,
    /// The responses that their models did not permit, each with the name of its client.
    pub surprises: Vec<(Str, Arc<Surprise>)>,
}

/// Tells whether a transactional id has been through a data-loss event, and none is open.
#[derive(Clone)]
pub(super) struct LossEventQuery(pub Arc<dyn Fn(&Str) -> bool + Send + Sync>);

impl fmt::Debug for LossEventQuery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Borders")
    }
}

/// A member of a group has a partition.
#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Ownership {
    /// The load that stands for the group.
    pub group: usize,
    pub partition: PartitionIndex,
    pub owner: ClientId,
}

impl RecorderState {
    /// Whether any member of the group has the partition.
    pub(super) fn has_owner(&self, group: usize, partition: PartitionIndex) -> bool {
        let first = Ownership { group, partition, owner: ClientId::new(0, 0) };
        let last = Ownership { group, partition, owner: ClientId::new(u16::MAX, u16::MAX) };
        self.owned.range(first..=last).next().is_some()
    }

    /// A member will never learn the outcome of its last commit.
    pub(super) fn give_up_commit(&mut self, member: ClientId, at: Time) {
        if let Some((epoch, what)) = self.committing.remove(&member) {
            let heard_ns = self.heard.get(&member).map_or(0, |heard_at| heard_at.0);
            let step = GroupStep { load: member.load, client: member.client, at_ns: at.0, heard_ns, epoch, what };
            self.history.groups.push(step);
        }
    }

    /// Readers have a send's record to read, if it was acknowledged.
    pub(super) fn mark_readable(&mut self, id: u64) {
        let send = self.history.sends.at(id as usize);
        if let SendOutcome::Ok(offset) = send.outcome
            && let Some(&index) = self.indexes.get(send.partition)
        {
            self.acked_end[index] = self.acked_end[index].max(offset.0 + 1);
            let loads = &self.history.loads;
            let reads = |load: u16| name_of(&send.partition.topic) == loads[usize::from(load)].topic.as_str();
            self.queues.add_record(index as u32, offset, reads);
        }
    }
}

impl Recorder {
    /// An empty history of these loads and partitions. Without `topics` no topic may be created again.
    pub fn new(loads: Vec<LoadInfo>, partitions: Vec<TopicPartition>, topics: Option<Box<dyn TopicNames>>) -> Self {
        let count = loads.len();
        let width = partitions.len();
        let reads_as = (0..count).map(|index| {
            let same = |other: &LoadInfo| {
                other.group.is_some() && (&other.group, &other.topic) == (&loads[index].group, &loads[index].topic)
            };
            loads.iter().position(same).unwrap_or(index)
        });
        let reads_as = reads_as.collect();
        let group_name = |load: &LoadInfo| load.group.as_ref().map(|group| group.name.clone());
        let names = Vec::from_iter(loads.iter().map(group_name));
        let group_of = names.iter().map(|name| names.iter().position(|other| other == name).unwrap_or(0)).collect();
        Self(Arc::new(Mutex::new(RecorderState {
            indexes: partitions.iter().cloned().zip(0..).collect(),
            history: History { loads, partitions, ..History::default() },
            topics,
            gone: vec![None; width],
            acked_end: vec![0; width],
            positions: vec![vec![0; width]; count],
            reads_as,
            group_of,
            has_acks_0: vec![false; count],
            paused: vec![false; count],
            resting: SortedSet::new(),
            readers: vec![0; count],
            ..RecorderState::default()
        })))
    }

    pub(super) fn with<R>(&self, f: impl FnOnce(&mut RecorderState) -> R) -> R {
        f(&mut lock(&self.0))
    }

    /// The history so far, while clients may still add to it.
    pub fn copy(&self) -> History {
        self.with(|state| state.history.clone())
    }

    /// Takes the history out.
    pub fn take(&self) -> History {
        self.with(|state| {
            while let Some((&member, (_, GroupAct::Committed { sent_ns, .. }))) = state.committing.first_key_value() {
                let last_ns = state.history.groups.last().map_or(0, |step| step.at_ns);
                state.give_up_commit(member, Time(last_ns.max(*sent_ns)));
            }
            state.indexes.clear();
            let paused = state.paused.clone();
            let gone = state.gone.iter().map(Option::is_some).collect();
            History { paused, gone, ..std::mem::take(&mut state.history) }
        })
    }
}
