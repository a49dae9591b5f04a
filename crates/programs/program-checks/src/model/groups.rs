//! Consumer groups: who owns which partition, and who has committed which offset.
//!
//! A commit counts if its coordinator has written it to `__consumer_offsets`, whatever the response said.

use std::sync::Arc;
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use protocol::batch::Batch;
use protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, ConsumerProtocolAssignment,
    ConsumerProtocolSubscription, HeartbeatRequest, HeartbeatResponse, JoinGroupRequest, LeaveGroupRequest,
    OffsetCommitRequest, OffsetCommitResponse, OffsetFetchRequest, OffsetFetchResponse, SyncGroupRequest,
    SyncGroupResponse, TxnOffsetCommitRequest,
};
use protocol::run_time::Time;
use protocol::{ApiKey, Decoder, ErrorCode, Str, Uuid, versioned};
use report::{Commits, GroupProtocol};
use runtime::WireMessage;

use crate::model::instances::Process;
use crate::model::logs::{LogId, Logs};
use crate::model::parts::digest;

/// The member that was given a partition last.
#[derive(Clone)]
pub(crate) struct Owner {
    /// The digest of its id.
    pub member: u64,
    pub host: Arc<str>,
    /// `None` on a host that is no program's.
    pub process: Option<Process>,
    pub since: Time,
    /// `None` under KIP-848, where a partition passes on only when its owner has given it up.
    generation: Option<i32>,
    /// Whether another member got it in the same generation, as a static member does that starts again.
    is_shared: bool,
}

/// A program's request to commit an offset.
#[derive(Clone)]
pub(crate) struct Committer {
    pub by: Process,
    /// The digest of the member's id; `None` for the generation -1.
    pub member: Option<u64>,
    pub is_transactional: bool,
    /// The other member that owned the partition when the request arrived.
    pub other_owner: Option<Box<Owner>>,
    offset: i64,
    /// The connection and the correlation id.
    request: (u64, i32),
}

/// An offset that a coordinator has written.
pub(crate) struct Commit {
    /// Negative if the offset was deleted.
    pub offset: i64,
    /// Its batch in the log of `__consumer_offsets`.
    pub write: (LogId, usize),
    pub committer: Option<Committer>,
}

/// A group and one partition.
#[derive(Default)]
pub(crate) struct Share {
    pub owner: Option<Owner>,
    pub was_assigned: bool,
    pub commits: Vec<Commit>,
    /// The highest offset of `commits`.
    pub highest: i64,
    /// When a program was told that there is no committed offset.
    pub unset_at: Vec<Time>,
    arrived: Vec<Committer>,
}

/// The coordinator has refused commits of a process because it is no member, and it has not rejoined since.
#[derive(Clone, Copy)]
pub(crate) struct Outsider {
    /// When it first tried to commit the offsets of its last attempt.
    pub since: Time,
    pub last_at: Time,
    /// How often it has tried to commit those offsets.
    pub attempts: usize,
    /// The sum of those offsets. It changes while the process works through an earlier poll.
    offsets: i64,
}

#[derive(Default)]
pub(crate) struct Group {
    pub programs: SortedSet<usize>,
    /// Whether a host that is no program's has joined it or committed for it.
    pub has_others: bool,
    pub protocol: GroupProtocol,
    pub is_static: bool,
    /// The process that has asked for a place in it last.
    pub joiner: Option<Process>,
    /// 0 unless a JoinGroup has named it.
    pub session: Duration,
    /// How long a member may work on what it has polled. 0 unless a request has named it.
    pub rebalance_timeout: Duration,
    /// When a commit named a higher offset than all before.
    pub advances: Vec<Time>,
    /// `None` if it is a pattern that the coordinator resolves, or if there are no members.
    pub subscription: Option<SortedSet<Str>>,
    pub commits: Commits,
    pub refused_commits: u64,
    pub outsiders: SortedMap<Process, Outsider>,
    /// When a program last sent a request for it, and whether that was to leave.
    pub last_request: (Time, bool),
    pub shares: SortedMap<LogId, Share>,
}

/// A request or a response about groups, with the process of the client if that is a program's.
pub(crate) struct Exchange<'a> {
    pub at: Time,
    pub client: Option<Process>,
    pub request: &'a WireMessage,
    pub logs: &'a Logs,
}

#[derive(Default)]
pub(crate) struct Groups(pub SortedMap<Str, Group>);

impl Groups {
    pub fn of(&self, program: usize) -> impl Iterator<Item = (&Str, &Group)> {
        self.0.iter().filter(move |(_, group)| group.programs.contains(&program))
    }

    /// The group for which a client has sent a request.
    fn used(&mut self, name: &Str, exchange: &Exchange<'_>, leaves: bool) -> &mut Group {
        if !self.0.contains_key(name) {
            self.0.insert(name.detached(), Group::default());
        }
        let group = self.0.get_mut(name).expect("it was just made");
        if let Some(process) = exchange.client {
            group.programs.insert(process.program);
        } else {
            group.has_others = true;
        }
        group.last_request = (exchange.at, leaves);
        group
    }

    /// A broker has read a request.
    pub fn arrive(&mut self, exchange: &Exchange<'_>) -> Option<()> {
        let Exchange { request: message, logs, .. } = *exchange;
        match message.frame.api {
            ApiKey::JoinGroup => {
                let request: &JoinGroupRequest = message.decode()?;
                let group = self.used(&request.group_id, exchange, false);
                let is_consumer = request.protocol_type == "consumer";
                group.protocol = if is_consumer { GroupProtocol::Classic } else { GroupProtocol::Other };
                group.note_joiner(exchange.client);
                group.is_static |= request.group_instance_id.is_some();
                group.session =
                    group.session.max(Duration::from_millis(u64::try_from(request.session_timeout_ms).ok()?));
                group.allow_rebalance(request.rebalance_timeout_ms);
                if !is_consumer {
                    return None;
                }
                let metadata = &request.protocols.first()?.metadata;
                let subscription: ConsumerProtocolSubscription = versioned::read_known(metadata).ok()?;
                group.subscription = Some(subscription.topics.iter().map(Str::detached).collect());
            }
            // An administrator who removes a member does not consume in the group.
            ApiKey::LeaveGroup if exchange.client.is_none() => {}
            ApiKey::LeaveGroup => drop(self.used(&message.decode::<LeaveGroupRequest>()?.group_id, exchange, true)),
            ApiKey::ConsumerGroupHeartbeat => {
                let request: &ConsumerGroupHeartbeatRequest = message.decode()?;
                let group = self.used(&request.group_id, exchange, request.member_epoch < 0);
                group.protocol = GroupProtocol::Consumer;
                group.note_joiner(exchange.client);
                group.is_static |= request.instance_id.is_some();
                group.allow_rebalance(request.rebalance_timeout_ms);
                if let Some(topics) = request.subscribed_topic_names.as_ref().filter(|topics| !topics.is_empty()) {
                    group.subscription = Some(topics.iter().map(Str::detached).collect());
                }
            }
            ApiKey::OffsetCommit => {
                let request: &OffsetCommitRequest = message.decode()?;
                let group = self.used(&request.group_id, exchange, false);
                let member = (&request.member_id, request.generation_id_or_member_epoch);
                for topic in &request.topics {
                    for it in &topic.partitions {
                        let log = logs.find((&topic.name, topic.topic_id), it.partition_index);
                        group.ask(exchange, Commits::Directly, member, log, it.committed_offset);
                    }
                }
            }
            ApiKey::TxnOffsetCommit => {
                let request: &TxnOffsetCommitRequest = message.decode()?;
                let group = self.used(&request.group_id, exchange, false);
                let member = (&request.member_id, request.generation_id);
                for topic in &request.topics {
                    for it in &topic.partitions {
                        let log = logs.find((&topic.name, Uuid::ZERO), it.partition_index);
                        group.ask(exchange, Commits::InTransactions, member, log, it.committed_offset);
                    }
                }
            }
            _ => {}
        }
        Some(())
    }

    /// A broker has written a response.
    pub fn answered(&mut self, exchange: &Exchange<'_>, response: &WireMessage) -> Option<()> {
        let Exchange { request: message, logs, .. } = *exchange;
        match message.frame.api {
            ApiKey::SyncGroup => {
                let request: &SyncGroupRequest = message.decode()?;
                let response: &SyncGroupResponse = response.decode()?;
                let group = self.0.get_mut(&request.group_id)?;
                if response.error_code == 0 && group.protocol != GroupProtocol::Other {
                    let assignment: ConsumerProtocolAssignment =
                        versioned::read_known(&response.assignment).unwrap_or_default();
                    let mut given = SortedSet::new();
                    for topic in &assignment.assigned_partitions {
                        for partition in &topic.partitions {
                            given.extend(logs.find((&topic.topic, Uuid::ZERO), *partition));
                        }
                    }
                    group.assign(exchange, &request.member_id, Some(request.generation_id), &given);
                }
            }
            ApiKey::ConsumerGroupHeartbeat => {
                let request: &ConsumerGroupHeartbeatRequest = message.decode()?;
                let response: &ConsumerGroupHeartbeatResponse = response.decode()?;
                let mut given = SortedSet::new();
                for topic in &response.assignment.as_ref()?.topic_partitions {
                    for partition in &topic.partitions {
                        given.extend(logs.find((&Str::EMPTY, topic.topic_id), *partition));
                    }
                }
                let member = response.member_id.as_ref().unwrap_or(&request.member_id);
                self.0.get_mut(&request.group_id)?.assign(exchange, member, None, &given);
            }
            ApiKey::OffsetCommit => {
                let request: &OffsetCommitRequest = message.decode()?;
                let group = self.0.get_mut(&request.group_id)?;
                let results = response.decode::<OffsetCommitResponse>()?.topics.iter().flat_map(|it| &it.partitions);
                let code = results.map(|result| result.error_code).find(|code| *code != 0).unwrap_or(0);
                group.note_commit_result(exchange, request, ErrorCode::from_code(code));
                group.forget(message);
            }
            ApiKey::Heartbeat if response.decode::<HeartbeatResponse>()?.error_code == 0 => {
                self.0.get_mut(&message.decode::<HeartbeatRequest>()?.group_id)?.outsiders.remove(&exchange.client?);
            }
            ApiKey::TxnOffsetCommit => {
                self.0.get_mut(&message.decode::<TxnOffsetCommitRequest>()?.group_id)?.forget(message);
            }
            ApiKey::OffsetFetch if exchange.client.is_some() => self.told_offsets(exchange, response.decode()?)?,
            _ => {}
        }
        Some(())
    }

    fn told_offsets(&mut self, exchange: &Exchange<'_>, response: &OffsetFetchResponse) -> Option<()> {
        let mut tell = |group: &Str, topic, partition, offset: i64, error_code: i16| {
            if offset < 0
                && error_code == 0
                && let Some(log) = exchange.logs.find(topic, partition)
            {
                // The group of a consumer that assigns its own partitions is not known before its first commit.
                let group = self.0.entry(group.detached()).or_default();
                group.shares.entry(log).or_default().unset_at.push(exchange.at);
            }
        };
        let only = &exchange.request.decode::<OffsetFetchRequest>()?.group_id;
        if response.error_code == 0 {
            for topic in &response.topics {
                for it in &topic.partitions {
                    tell(only, (&topic.name, Uuid::ZERO), it.partition_index, it.committed_offset, it.error_code);
                }
            }
        }
        for group in response.groups.iter().filter(|group| group.error_code == 0) {
            for topic in &group.topics {
                for it in &topic.partitions {
                    tell(
                        &group.group_id,
                        (&topic.name, topic.topic_id),
                        it.partition_index,
                        it.committed_offset,
                        it.error_code,
                    );
                }
            }
        }
        Some(())
    }

    /// A coordinator has written a batch to `__consumer_offsets`.
    pub fn record_append(&mut self, at: Time, batch: &Batch, write: (LogId, usize), logs: &Logs) {
        for record in batch.records().into_iter().flatten().map_while(Result::ok) {
            self.written_offset(at, record.key.map(Decoder::from), record.value.map(Decoder::from), write, logs);
        }
    }

    /// The key of an offset is the type 0 or 1, group, topic and partition. Its value begins with version and offset.
    fn written_offset(
        &mut self,
        at: Time,
        key: Option<Decoder>,
        value: Option<Decoder>,
        write: (LogId, usize),
        logs: &Logs,
    ) -> Option<()> {
        let mut key = key?;
        if !matches!(key.i16(), Ok(0 | 1)) {
            return None;
        }
        let group = self.0.get_mut(&key.string(false).ok()?).filter(|group| !group.programs.is_empty())?;
        let log = logs.find((&key.string(false).ok()?, Uuid::ZERO), key.i32().ok()?)?;
        let offset = match value {
            Some(mut value) => {
                let _version = value.i16().ok()?;
                value.i64().ok()?
            }
            None => -1,
        };
        let share = group.shares.entry(log).or_default();
        let committer = share.arrived.iter().rposition(|it| it.offset == offset).map(|at| share.arrived.remove(at));
        if offset > share.highest {
            share.highest = offset;
            if group.advances.last() != Some(&at) {
                group.advances.push(at);
            }
        }
        share.commits.push(Commit { offset, write, committer });
        Some(())
    }
}

impl Group {
    fn note_joiner(&mut self, client: Option<Process>) {
        self.joiner = client;
        self.outsiders.retain(|process, _| Some(*process) != client);
    }

    fn note_commit_result(&mut self, exchange: &Exchange<'_>, request: &OffsetCommitRequest, code: ErrorCode) {
        self.refused_commits += u64::from(code != ErrorCode::None);
        let Some(process) = exchange.client else { return };
        match code {
            ErrorCode::None => _ = self.outsiders.remove(&process),
            ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration => {
                let partitions = request.topics.iter().flat_map(|topic| &topic.partitions);
                let offsets = partitions.map(|it| it.committed_offset).fold(0, i64::wrapping_add);
                let first = Outsider { since: exchange.at, last_at: exchange.at, attempts: 0, offsets };
                let outsider = self.outsiders.entry(process).or_insert(first);
                if outsider.offsets != offsets {
                    *outsider = first;
                }
                outsider.attempts += 1;
                outsider.last_at = exchange.at;
            }
            _ => {}
        }
    }

    fn allow_rebalance(&mut self, timeout_ms: i32) {
        let timeout = Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0));
        self.rebalance_timeout = self.rebalance_timeout.max(timeout);
    }

    fn assign(&mut self, exchange: &Exchange<'_>, member: &Str, generation: Option<i32>, given: &SortedSet<LogId>) {
        let member = digest(member);
        for (log, share) in &mut self.shares {
            if !given.contains(log) {
                share.owner.take_if(|owner| owner.member == member);
            }
        }
        for log in given {
            let share = self.shares.entry(*log).or_default();
            let before = share.owner.as_ref().filter(|owner| owner.generation == generation);
            if before.is_none_or(|owner| owner.member != member) {
                let host = Arc::clone(&exchange.request.route.from);
                let is_shared = before.is_some() && generation.is_some();
                share.owner =
                    Some(Owner { member, host, process: exchange.client, since: exchange.at, generation, is_shared });
            }
            share.was_assigned = true;
        }
    }

    fn ask(
        &mut self,
        exchange: &Exchange<'_>,
        how: Commits,
        (id, generation): (&Str, i32),
        log: Option<LogId>,
        offset: i64,
    ) {
        let Some(by) = exchange.client else { return };
        let Some(log) = log else { return };
        self.commits = self.commits.max(how);
        let share = self.shares.entry(log).or_default();
        let member = if generation >= 0 && !id.is_empty() { Some(digest(id)) } else { None };
        let mut other_owner = None;
        if let Some(member) = member
            && let Some(owner) = &share.owner
            && owner.member != member
            && !owner.is_shared
            && owner.generation.is_none_or(|own| own == generation)
        {
            other_owner = Some(Box::new(owner.clone()));
        }
        share.arrived.push(Committer {
            by,
            member,
            is_transactional: how == Commits::InTransactions,
            other_owner,
            offset,
            request: (exchange.request.route.connection, exchange.request.correlation_id),
        });
    }

    /// A request to commit has its response, so nothing more is written for it.
    fn forget(&mut self, request: &WireMessage) {
        let request = (request.route.connection, request.correlation_id);
        for share in self.shares.values_mut() {
            share.arrived.retain(|it| it.request != request);
        }
    }
}
