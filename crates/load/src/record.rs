//! Records the history. The clients of all loads share the recorder; they run on one thread.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use history::topics::{TopicNames, name_of};
use history::{
    Bookmark, ClientId, Deletion, GroupAct, GroupStep, History, Latest, LoadInfo, PartitionIndex, Read, Send,
    SendOutcome, Takeover, Transaction, Value,
};
use protocol::{NodeId, Offset, Timestamp, TopicPartition, Uuid};
use runtime::lock;
use scenario::timers::Written;

use crate::value;

/// The size of a batch of one record without its value: 61 bytes of header, and the most that surrounds the value.
const BATCH_OVERHEAD: u64 = 61 + 24;

/// How a send ended, as the client library reports it.
pub type Outcome = SendOutcome;

#[derive(Clone, Debug, Default)]
pub struct Recorder(Arc<Mutex<RecorderState>>);

#[derive(Debug, Default)]
struct RecorderState {
    history: History,
    topics: Option<Box<dyn TopicNames>>,
    /// By partition index: since when the topic is deleted, or is about to be. Its records no longer count as lag.
    gone: Vec<Option<u64>>,
    /// By send: the checksum of a value that does not follow from its number.
    checksums: Vec<Option<u32>>,
    /// Sends without an outcome.
    pending: u64,
    /// By partition index: the offset after the last acknowledged one.
    acked_end: Vec<i64>,
    /// By load and partition index: the next offset to read. Loads of one group share those of the first.
    positions: Vec<Vec<i64>>,
    /// By partition index: the log start offset. Records below it no longer count as lag.
    starts: Vec<Offset>,
    /// By partition index: where the acknowledged records end, if some were lost. Those no longer count as lag.
    surviving_ends: Vec<Option<Offset>>,
    /// By load: whether it has sent records with acks=0, whose offsets it does not learn.
    has_acks_0: Vec<bool>,
    /// By load: the load that has its positions.
    reads_as: Vec<usize>,
    /// By load.
    paused: Vec<bool>,
    /// Clients that rest.
    resting: BTreeSet<ClientId>,
    /// Clients that their group is not to have at present.
    absent: BTreeSet<ClientId>,
    ended_ns: Option<u64>,
    /// The members of groups take no more records to work on.
    is_work_stopped: bool,
    /// By load: the last number that a reader of a group got.
    readers: Vec<u16>,
    /// The loads whose sends are in transactions. Readers lag behind these only after their commit.
    in_transactions: Vec<u16>,
    /// The transactional clients that have not finished.
    transacting: BTreeSet<ClientId>,
    /// The members of groups stop without a word.
    groups_ended: bool,
    /// When each member was last certainly in its group.
    heard: BTreeMap<ClientId, u64>,
    /// By member: the commit that has no outcome yet, with its generation.
    committing: BTreeMap<ClientId, (i32, GroupAct)>,
    /// The partitions that members of a group have, by the load that stands for the group.
    owned: BTreeSet<(usize, PartitionIndex, ClientId)>,
}

impl RecorderState {
    /// The send that wrote these bytes.
    fn value_of(&self, bytes: &[u8]) -> Value {
        let send = |id: u64| self.history.sends.get(usize::try_from(id).ok()?);
        let id = bytes.first_chunk().map(|id| u64::from_be_bytes(*id));
        match id.and_then(|id| Some((id, (*self.checksums.get(usize::try_from(id).ok()?)?)?))) {
            Some((id, checksum)) if crc32c::crc32c(bytes) == checksum => Value::Of(id),
            Some(_) => Value::Foreign,
            None => value::read(bytes, |id| send(id).map(|send| send.size as usize)),
        }
    }

    /// A member will never learn the outcome of its last commit.
    fn give_up_commit(&mut self, member: ClientId, at_ns: u64) {
        if let Some((epoch, what)) = self.committing.remove(&member) {
            let heard_ns = self.heard.get(&member).copied().unwrap_or(0);
            let step = GroupStep { load: member.load, client: member.client, at_ns, heard_ns, epoch, what };
            self.history.groups.push(step);
        }
    }

    /// Readers have a send's record to read, if it was acknowledged.
    fn readable(&mut self, id: u64) {
        let send = &self.history.sends[id as usize];
        if let Outcome::Ok(offset) = send.outcome
            && let Some(index) = self.history.partitions.iter().position(|known| *known == send.partition)
        {
            self.acked_end[index] = self.acked_end[index].max(offset.0 + 1);
        }
    }

    /// A client was given the end of a partition. That is all that is known of records with acks=0. It does not help in
    /// a topic with transactions, whose last offset may be a marker that no consumer returns.
    fn ends_at(&mut self, index: usize, end: Offset) {
        let topic = &self.history.partitions[index].topic;
        let mut writers = self.history.loads.iter().zip(0u16..).filter(|(it, _)| it.produces && *topic == *it.topic);
        if writers.clone().any(|(_, load)| self.has_acks_0[usize::from(load)])
            && !writers.any(|(_, load)| self.in_transactions.contains(&load))
        {
            self.acked_end[index] = self.acked_end[index].max(end.0);
        }
    }

    /// The partition of the topic with this id, given that of the first topic of its name. `None` if the id is that
    /// of the first topic. A new partition is added to the history.
    fn of_topic(&mut self, first: &TopicPartition, topic_id: Uuid) -> Option<TopicPartition> {
        let topic = self.topics.as_ref()?.name_in_history(&first.topic, topic_id);
        if topic == first.topic {
            return None;
        }
        let called = TopicPartition { topic, partition: first.partition };
        if !self.history.partitions.contains(&called) {
            self.history.partitions.push(called.clone());
            self.gone.push(None);
            self.acked_end.push(0);
            self.positions.iter_mut().for_each(|positions| positions.push(0));
        }
        Some(called)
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
        Self(Arc::new(Mutex::new(RecorderState {
            history: History { loads, partitions, ..History::default() },
            topics,
            gone: vec![None; width],
            acked_end: vec![0; width],
            positions: vec![vec![0; width]; count],
            reads_as,
            has_acks_0: vec![false; count],
            paused: vec![false; count],
            resting: BTreeSet::new(),
            readers: vec![0; count],
            ..RecorderState::default()
        })))
    }

    fn with<R>(&self, f: impl FnOnce(&mut RecorderState) -> R) -> R {
        f(&mut lock(&self.0))
    }

    /// Adds a send that is about to be made, and returns its id. The partition may be set later.
    pub fn intend(&self, send: Send) -> u64 {
        self.with(|state| {
            let id = state.history.sends.len() as u64;
            state.pending += 1;
            state.has_acks_0[usize::from(send.load)] |= send.acks == 0;
            state.history.sends.push(Send { id, ..send });
            id
        })
    }

    /// The value of a send is known by its checksum.
    pub(crate) fn has_checksum(&self, id: u64, checksum: u32) {
        self.with(|state| {
            state.checksums.resize(state.history.sends.len(), None);
            state.checksums[id as usize] = Some(checksum);
        });
    }

    /// A send left its client at `at_ns`; with acks=0, over this connection ([`Send::connection`]).
    pub fn sent(&self, id: u64, at_ns: u64, connection: Option<(NodeId, u64)>) {
        self.with(|state| {
            let send = &mut state.history.sends[id as usize];
            send.sent_ns = at_ns;
            send.connection = connection;
        });
    }

    /// The leader gave the record this timestamp.
    pub(crate) fn appended_at(&self, id: u64, timestamp: Timestamp) {
        self.with(|state| state.history.sends[id as usize].timestamp = timestamp);
    }

    /// A send ended.
    pub fn done(&self, id: u64, at_ns: u64, outcome: Outcome) {
        self.with(|state| {
            let send = &mut state.history.sends[id as usize];
            assert_eq!(send.outcome, SendOutcome::Unresolved, "send {id} ended twice");
            send.done_ns = at_ns;
            send.outcome = outcome;
            state.pending -= 1;
            if !state.in_transactions.contains(&send.load) {
                state.readable(id);
            }
        });
    }

    /// The topic with this id took a send.
    pub fn taken_by(&self, id: u64, topic_id: Uuid) {
        self.with(|state| {
            let partition = state.history.sends[id as usize].partition.clone();
            if let Some(partition) = state.of_topic(&partition, topic_id) {
                state.history.sends[id as usize].partition = partition;
            }
        });
    }

    /// The index of a partition of the topic with this id, given the index for the first topic of its name.
    pub fn index_of(&self, partition: u32, topic_id: Uuid) -> u32 {
        self.with(|state| {
            let first = state.history.partitions[partition as usize].clone();
            let found = state.of_topic(&first, topic_id)?;
            state.history.partitions.iter().position(|known| *known == found)
        })
        .map_or(partition, |index| u32::try_from(index).expect("fewer partitions than that"))
    }

    /// A topic is about to be deleted. From now on its name may belong to another one.
    pub fn forget(&self, topic: &str, at_ns: u64) {
        self.with(|state| {
            let partitions = state.gone.iter_mut().zip(&state.history.partitions);
            for (gone, _) in partitions.filter(|(_, it)| name_of(&it.topic) == topic) {
                gone.get_or_insert(at_ns);
            }
        });
    }

    /// A consumer returned a record.
    pub fn read(&self, load: u16, client: u16, partition: u32, offset: Offset, bytes: &[u8], at_ns: u64) {
        self.with(|state| {
            let value = state.value_of(bytes);
            state.history.reads.push(Read { load, client, partition, offset, value, at_ns });
            let position = &mut state.positions[state.reads_as[usize::from(load)]][partition as usize];
            *position = (*position).max(offset.0 + 1);
        });
    }

    /// A member is about to send this commit. It stays without an outcome unless a step follows that has one.
    pub(crate) fn committing(&self, member: ClientId, epoch: i32, commit: GroupAct) {
        self.with(|state| state.committing.insert(member, (epoch, commit)));
    }

    /// A member of a group heard from its coordinator.
    pub fn step(&self, step: GroupStep) {
        self.with(|state| {
            let group = state.reads_as[usize::from(step.load)];
            let own = |partition: &u32| (group, PartitionIndex(*partition), step.client_id());
            match &step.what {
                GroupAct::Left => state.owned.retain(|(_, _, owner)| *owner != step.client_id()),
                GroupAct::Started => {
                    state.owned.retain(|(_, _, owner)| *owner != step.client_id());
                    state.give_up_commit(step.client_id(), step.at_ns);
                }
                GroupAct::Committed { sent_ns, .. } => {
                    if let Some((_, GroupAct::Committed { sent_ns: last_ns, .. })) =
                        state.committing.get(&step.client_id())
                        && last_ns == sent_ns
                    {
                        state.committing.remove(&step.client_id());
                    }
                }
                GroupAct::Assigned { partitions, .. } => {
                    state.owned.extend(partitions.iter().map(|(partition, _)| own(partition)));
                }
                GroupAct::Revoked(list) | GroupAct::Lost(list) => {
                    for partition in list {
                        state.owned.remove(&own(partition));
                    }
                }
                _ => {}
            }
            state.heard.insert(step.client_id(), step.heard_ns);
            state.history.groups.push(step);
        });
    }

    /// Whether every partition of each group has an owner, and every member has been heard lately.
    pub fn are_groups_whole(&self, now_ns: u64) -> bool {
        self.with(|state| {
            let History { loads, partitions, .. } = &state.history;
            let all_heard = state.heard.iter().all(|(member, at)| {
                let load = usize::from(member.load);
                let session_ns = loads[load].group.as_ref().map_or(0, |group| group.session_ns);
                state.paused[load] || state.absent.contains(member) || at + session_ns / 2 > now_ns
            });
            let mut groups =
                loads.iter().enumerate().filter(|(index, load)| load.group.is_some() && !state.paused[*index]);
            all_heard
                && groups.all(|(index, load)| {
                    let own = (0u32..).zip(partitions).zip(&state.gone);
                    let mut own = own.filter(|((_, it), gone)| gone.is_none() && it.topic == load.topic.as_str());
                    own.all(|((partition, _), _)| {
                        let first = (state.reads_as[index], PartitionIndex(partition), ClientId::new(0, 0));
                        let last =
                            (state.reads_as[index], PartitionIndex(partition), ClientId::new(u16::MAX, u16::MAX));
                        state.owned.range(first..=last).next().is_some()
                    })
                })
        })
    }

    /// A load reads only what is committed.
    pub fn reads_committed(&self, load: u16) {
        self.with(|state| state.history.reading_committed.push(load));
    }

    /// The process of a transactional client starts, whose sends count for the load `writes_as`. What its last process
    /// has sent will get no response.
    pub(crate) fn transactor_started(&self, load: u16, client: u16, writes_as: u16, at_ns: u64) {
        self.with(|state| {
            state.transacting.insert(ClientId::new(load, client));
            if !state.in_transactions.contains(&writes_as) {
                state.in_transactions.push(writes_as);
            }
            let History { transactions, sends, .. } = &mut state.history;
            let last = transactions.iter().rfind(|it| (it.load, it.client) == (load, client));
            for id in last.iter().flat_map(|it| &it.sends) {
                let send = &mut sends[*id as usize];
                if send.outcome == SendOutcome::Unresolved {
                    send.done_ns = at_ns;
                    send.outcome = SendOutcome::Unknown(-1);
                    state.pending -= 1;
                }
            }
        });
    }

    /// A transactional client has ended its last transaction.
    pub(crate) fn transactor_finished(&self, load: u16, client: u16) {
        self.with(|state| state.transacting.remove(&ClientId::new(load, client)));
    }

    /// Whether a transactional client has not finished.
    pub(crate) fn is_transacting(&self) -> bool {
        self.with(|state| !state.transacting.is_empty())
    }

    pub(crate) fn took_over(&self, takeover: Takeover) {
        self.with(|state| state.history.takeovers.push(takeover));
    }

    /// Adds a transaction, and returns its index.
    pub fn begin(&self, transaction: Transaction) -> usize {
        self.with(|state| {
            state.history.transactions.push(transaction);
            state.history.transactions.len() - 1
        })
    }

    /// The bookmarks, with the indexes of their transactions.
    pub(crate) fn bookmarks(&self) -> Vec<(usize, Bookmark)> {
        self.with(|state| {
            state
                .history
                .transactions
                .iter()
                .enumerate()
                .filter_map(|(index, it)| Some((index, it.bookmark.clone()?)))
                .collect()
        })
    }

    /// Notes a step of a transaction.
    pub fn amend(&self, transaction: usize, change: impl FnOnce(&mut Transaction)) {
        self.with(|state| change(&mut state.history.transactions[transaction]));
    }

    /// The producer has heard that its transaction is committed.
    pub fn committed(&self, transaction: usize, at_ns: u64) {
        self.with(|state| {
            let transaction = &mut state.history.transactions[transaction];
            transaction.committed_ns = Some(at_ns);
            transaction.sends.clone().into_iter().for_each(|id| state.readable(id));
        });
    }

    /// Whether the loads have ended, or the first one that writes to this topic pauses.
    pub(crate) fn is_draining(&self, topic: &str) -> bool {
        self.with(|state| {
            let writer = state.history.loads.iter().position(|load| load.produces && load.topic == topic);
            state.ended_ns.is_some() || writer.is_some_and(|writer| state.paused[writer])
        })
    }

    /// A number that no client of the load has had, for a client that begins anew.
    pub(crate) fn new_reader(&self, load: u16) -> u16 {
        self.with(|state| {
            let readers = &mut state.readers[usize::from(load)];
            *readers = readers.saturating_add(1);
            *readers
        })
    }

    /// The members of all groups end their work at once, and take no more records for it. So none is evicted any more.
    pub fn stop_work(&self) {
        self.with(|state| state.is_work_stopped = true);
    }

    pub(crate) fn is_work_stopped(&self) -> bool {
        self.with(|state| state.is_work_stopped)
    }

    /// Notes whether a group is to have a client.
    pub(crate) fn set_absent(&self, client: ClientId, is_absent: bool) {
        self.with(|state| if is_absent { state.absent.insert(client) } else { state.absent.remove(&client) });
    }

    /// The members of all groups stop without leaving them.
    pub fn end_groups(&self) {
        self.with(|state| state.groups_ended = true);
    }

    pub(crate) fn are_groups_ended(&self) -> bool {
        self.with(|state| state.groups_ended)
    }

    /// Whether the name of a partition's topic may belong to another topic since the beginning.
    pub fn is_gone(&self, partition: u32) -> bool {
        self.with(|state| state.gone[partition as usize].is_some())
    }

    /// The same at an earlier time.
    pub(crate) fn was_gone(&self, partition: u32, at_ns: u64) -> bool {
        self.with(|state| state.gone[partition as usize].is_some_and(|since| since <= at_ns))
    }

    /// Whether the topic of a send is gone. A response without a topic id does not say then where the record is.
    pub(crate) fn is_topic_gone(&self, send: u64) -> bool {
        self.with(|state| {
            let History { sends, partitions, .. } = &state.history;
            partitions.iter().zip(&state.gone).any(|(it, gone)| gone.is_some() && *it == sends[send as usize].partition)
        })
    }

    /// The ends that a client was given, in order of time.
    pub fn latest(&self, responses: impl IntoIterator<Item = Latest>) {
        self.with(|state| {
            // A response names the topic but not its id.
            for latest in responses {
                if state.gone[latest.partition as usize].is_none() {
                    state.ends_at(latest.partition as usize, latest.offset);
                    state.history.latest.push(latest);
                }
            }
        });
    }

    /// Records below these offsets are about to be deleted.
    pub fn deleting(&self, below: &[(TopicPartition, Offset)]) {
        self.with(|state| {
            let asked = below.iter().cloned();
            let asked = asked.map(|(partition, below)| Deletion { partition, below, answered_ns: None });
            state.history.deletions.extend(asked);
        });
    }

    /// The cluster has confirmed a deletion.
    pub fn deleted(&self, below: &[(TopicPartition, Offset)], at_ns: u64) {
        self.with(|state| {
            let RecorderState { history, gone, .. } = state;
            for (partition, below) in below {
                // A response names the topic but not its id.
                let index = history.partitions.iter().position(|known| known == partition);
                let certain = index.is_some_and(|index| gone[index].is_none());
                let asked = history.deletions.iter_mut().rev().find(|it| it.partition == *partition);
                if let Some(asked) = asked.filter(|asked| certain && asked.below == *below) {
                    asked.answered_ns = Some(at_ns);
                }
            }
        });
    }

    /// The send that wrote these bytes.
    pub fn value_of(&self, bytes: &[u8]) -> Value {
        self.with(|state| state.value_of(bytes))
    }

    /// Pauses or resumes a load.
    pub fn set_paused(&self, load: usize, paused: bool) {
        self.with(|state| state.paused[load] = paused);
    }

    /// Makes exactly these clients rest.
    pub fn set_resting(&self, clients: BTreeSet<ClientId>) {
        self.with(|state| state.resting = clients);
    }

    /// Whether a client has to pause, with its load or by itself.
    pub fn is_paused(&self, load: u16, client: u16) -> bool {
        self.with(|state| state.paused[usize::from(load)] || state.resting.contains(&ClientId::new(load, client)))
    }

    /// Ends the loads: none starts another operation.
    pub fn end(&self, now_ns: u64) {
        self.with(|state| state.ended_ns = Some(now_ns));
    }

    /// When the loads ended, if they have.
    pub fn ended_ns(&self) -> Option<u64> {
        self.with(|state| state.ended_ns)
    }

    /// What the loads may have written so far.
    pub fn written(&self, now_ns: u64) -> Written {
        self.with(|state| {
            let written = state.history.sends.iter().filter(|send| !matches!(send.outcome, SendOutcome::Failed(_)));
            let none = Written { records: 0, bytes: 0, within_ns: now_ns };
            written.fold(none, |sum, send| Written {
                records: sum.records + 1,
                bytes: sum.bytes + u64::from(send.size) + BATCH_OVERHEAD,
                ..sum
            })
        })
    }

    pub(crate) fn is_ended(&self) -> bool {
        self.ended_ns().is_some()
    }

    /// Looks at the sends so far.
    pub fn sends(&self, look: impl FnOnce(&[Send])) {
        self.with(|state| look(&state.history.sends));
    }

    /// The number of sends without an outcome.
    pub fn pending(&self) -> u64 {
        self.with(|state| state.pending)
    }

    /// Takes the log start offset of each partition.
    pub fn set_starts(&self, start_of: impl Fn(&TopicPartition) -> Offset) {
        self.with(|state| state.starts = state.history.partitions.iter().map(start_of).collect());
    }

    /// Takes the end of the surviving records of each partition that has lost acknowledged ones.
    pub fn set_surviving_ends(&self, end_of: impl Fn(&TopicPartition) -> Option<Offset>) {
        self.with(|state| {
            // Records with acks=0 may lie behind the last acknowledged one.
            let is_acknowledged = |partition: &TopicPartition| {
                let mut loads = state.history.loads.iter().zip(&state.has_acks_0);
                !loads.any(|(load, has_acks_0)| *has_acks_0 && name_of(&partition.topic) == load.topic.as_str())
            };
            let ends = state.history.partitions.iter().map(|it| end_of(it).filter(|_| is_acknowledged(it)));
            let ends: Vec<Option<Offset>> = ends.collect();
            state.surviving_ends = ends;
        });
    }

    /// The lag of all topics, each by its slowest reader and in offsets, plus the sends without an outcome.
    pub fn lag(&self) -> u64 {
        self.with(|state| {
            let mut slowest: BTreeMap<&str, u64> = BTreeMap::new();
            for (index, (load, positions)) in state.history.loads.iter().zip(&state.positions).enumerate() {
                if load.produces || state.reads_as[index] != index {
                    continue;
                }
                let mut lag = 0;
                for (place, partition) in state.history.partitions.iter().enumerate() {
                    if state.gone[place].is_none() && name_of(&partition.topic) == load.topic.as_str() {
                        let next = positions[place].max(state.starts.get(place).map_or(0, |start| start.0));
                        let surviving = state.surviving_ends.get(place).copied().flatten();
                        let end = state.acked_end[place].min(surviving.map_or(i64::MAX, |end| end.0));
                        lag += u64::try_from(end - next).unwrap_or(0);
                    }
                }
                let most = slowest.entry(&load.topic).or_default();
                *most = lag.max(*most);
            }
            state.pending + slowest.values().sum::<u64>()
        })
    }

    /// By partition index: since when its topic is deleted.
    pub fn deleted_ns(&self) -> Vec<Option<u64>> {
        self.with(|state| state.gone.clone())
    }

    /// Gets address space for so many sends and reads, if there is that much. Real clients would wait while a list
    /// moves.
    pub fn reserve(&self, records: usize) {
        self.with(|state| drop(state.history.sends.try_reserve(records).and(state.history.reads.try_reserve(records))));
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
                state.give_up_commit(member, last_ns.max(*sent_ns));
            }
            let paused = state.paused.clone();
            let gone = state.gone.iter().map(Option::is_some).collect();
            History { paused, gone, ..std::mem::take(&mut state.history) }
        })
    }
}
