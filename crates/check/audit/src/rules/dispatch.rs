//! Gives each event and each fact to the model, and then to the rules that it concerns.

use std::sync::Arc;
use std::time::Duration;

use check::Event;
use protocol::batch::Batch;
use protocol::messages::{FetchRequest, FetchSnapshotRequest};
use protocol::run_time::Time;
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{ApiKey, LeaderEpoch, NodeId, Offset, TopicPartition};
use runtime::observation::ReplicaRole;
use runtime::{CoordinatorStep, Fact, Observation, WireMessage};

use crate::event::{MessageTimes, Stamped, StampedFact};
use crate::ledger;
use crate::rules::access::Access;
use crate::rules::connections::Connections;
use crate::rules::exchange::Exchange;
use crate::rules::groups::classic::{Classic, Entered};
use crate::rules::groups::member_ids::MemberIds;
use crate::rules::groups::offsets as group_offsets;
use crate::rules::groups::state::{Group, Groups};
use crate::rules::judge::{Judge, Overdue, Promise, Tallies};
use crate::rules::model::cluster::Cluster;
use crate::rules::ruling::{OrSkip, Ruling, Skip, Unknown};

use crate::rules::model::log::{self, Written};
use crate::rules::partitions::isr::{self, Leaders};
use crate::rules::partitions::roles::Roles;
use crate::rules::partitions::sessions::{Reader, Sessions};
use crate::rules::partitions::{checkpoints, cleaner, fetch, offsets, produce};
use crate::rules::quorum::controller::Controller;
use crate::rules::quorum::following::Followers;
use crate::rules::quorum::raft::{self, Contacts};
use crate::rules::quorum::sessions::BrokerSessions;
use crate::rules::shares::drains::End;
use crate::rules::shares::followed::Shares;
use crate::rules::shares::subject::Step;
use crate::rules::transactions::markers::{self, Markers};
use crate::rules::transactions::state::Transactions;
use crate::rules::unanswered;
use crate::rules::write::Write;
use crate::run_end::RunEnd;

check::reasons! {
    /// Used by C-VALID. Covers one response that [`force_error`](docs/faults.md#forced-errors) has made. The other
    /// rules pass over the response and its request. For the checks of groups and transactions that request exempts
    /// nothing, since no coordinator saw it.
    FORCED_RESPONSE: Unjudged = "forced-response", "a fault forced the response";
}

/// How often the rules look for what is overdue.
const TICK: Duration = Duration::from_millis(250);

#[derive(Default)]
pub struct Dispatcher {
    pub cluster: Cluster,
    pub tallies: Tallies,
    pub access: Access,
    pub ledger: ledger::Shared,
    rules: Rules,
    shares: Shares,
    connections: Connections,
    next_tick_at: Time,
}

/// What the rules remember.
#[derive(Default)]
struct Rules {
    roles: Roles,
    sessions: Sessions,
    leaders: Leaders,
    contacts: Contacts,
    followers: Followers,
    controller: Controller,
    brokers: BrokerSessions,
    groups: Groups,
    classic: Classic,
    member_ids: MemberIds,
    transactions: Transactions,
    markers: Markers,
}

/// The judge of a node's step; `None` for a client, and for a twin that is not the node.
fn judge<'a>(of: (&'a Cluster, &'a Tallies), node: NodeId, at: Time, step: &'a dyn Event) -> Option<Judge<'a>> {
    let (cluster, tallies) = of;
    Some(Judge::new(cluster, cluster.nodes.get(&node)?, at, tallies, step))
}

impl Dispatcher {
    /// The rules have the messages that these other events stand for.
    pub const fn follows(event: &Stamped) -> bool {
        !matches!(event.what, Observation::Acknowledged { .. } | Observation::Served { .. })
    }

    pub fn observe(&mut self, event: &Stamped) {
        self.cluster.observe(event);
        if let Some(judge) = judge((&self.cluster, &self.tallies), event.node, event.at(), event) {
            self.rules.observe(&judge, event);
        }
        if let Observation::LogStart { partition, to, .. } = &event.what
            && partition.topic == SHARE_GROUPS_TOPIC
        {
            self.judge_shares(event.node, &event.host, event.at(), event, |shares, step| {
                shares.pruned(step, partition, *to)
            });
        }
        self.tick(event.id, event.at());
    }

    pub fn has_share_groups(&self) -> bool {
        !self.shares.is_empty()
    }

    pub fn judge_drains(&mut self, run: &RunEnd) {
        let ledger = &self.ledger.lock();
        let tally = &mut self.tallies.get_mut()[Promise::ShareComplete as usize];
        self.shares.finish(End { run, cluster: &self.cluster, ledger }, tally);
    }

    /// Gives a step to the rules of share groups, which also follow a process that is not its node.
    #[inline(never)]
    fn judge_shares(
        &mut self,
        node: NodeId,
        host: &Arc<str>,
        now: Time,
        event: &dyn Event,
        rule: impl FnOnce(&mut Shares, Step<'_>) -> Ruling,
    ) {
        let judge = judge((&self.cluster, &self.tallies), node, now, event);
        let ledger = self.ledger.lock();
        let step = Step {
            judge,
            host,
            now,
            cluster: &self.cluster,
            access: &self.access,
            groups: &self.rules.groups,
            ledger: &ledger,
        };
        let ruling = rule(&mut self.shares, step);
        match judge {
            Some(judge) => _ = judge.count(ruling),
            None => self.tallies.borrow_mut()[Promise::ShareDone as usize].excuse(1, Unknown::Superseded),
        }
    }

    fn tick(&mut self, after: u64, at: Time) {
        if at < self.next_tick_at {
            return;
        }
        self.next_tick_at = at + TICK;
        for node in self.cluster.nodes.values() {
            let step = Overdue { after, at, host: &node.host };
            let judge = Judge::new(&self.cluster, node, at, &self.tallies, &step);
            self.rules.tick(&judge);
            if !self.shares.is_empty() {
                let ledger = &self.ledger.lock();
                let groups = &self.rules.groups;
                self.shares.tick(Step {
                    judge: Some(judge),
                    host: &node.host,
                    now: at,
                    cluster: &self.cluster,
                    access: &self.access,
                    groups,
                    ledger,
                });
            }
        }
    }

    pub fn observe_fact(&mut self, fact: &StampedFact) {
        if fact.is_forced {
            return self.pass_over(fact);
        }
        match &fact.what {
            Fact::MessageWritten(message) if message.frame.is_answer => self.answered(fact, message),
            Fact::MessageRead(message) if message.frame.is_answer => self.connections.read(message, fact.at()),
            Fact::MessageRead(request) => {
                self.cluster.nodes.entry(fact.node).and_modify(|node| node.waiting.read(request));
            }
            Fact::RequestAbandoned(request) => {
                let judge = judge((&self.cluster, &self.tallies), fact.node, fact.at(), fact);
                if let Some((judge, free_at)) = judge.zip(self.connections.free_since(request)) {
                    let judge = judge.answering(request).restarted(self.access.unmuted(&judge, request));
                    judge.count(unanswered::judge(&judge, request, free_at));
                }
            }
            Fact::BatchWritten { partition, base, leader_epoch, batch } => {
                self.submitted(fact, partition, (*leader_epoch, *base), batch);
            }
            _ => self.cluster.observe_fact(fact),
        }
        if let Some(judge) = judge((&self.cluster, &self.tallies), fact.node, fact.at(), fact) {
            judge.count(self.rules.observe_fact(&judge, &fact.what));
            judge.count(self.access.judge_fact(&judge, &fact.what));
        }
        self.access.observe_fact(fact, &self.cluster);
        if Shares::follows(&fact.what) {
            self.judge_shares(fact.node, &fact.host, fact.at(), fact, |shares, step| {
                shares.observe_fact(step, &fact.what)
            });
        }
    }

    /// A forced response is not the node's, but those behind it on its connection wait for it all the same.
    fn pass_over(&mut self, fact: &StampedFact) {
        match &fact.what {
            Fact::MessageWritten(message) if message.frame.is_answer => {
                self.connections.written(message);
                self.tallies.get_mut()[Promise::Valid as usize].excuse(1, FORCED_RESPONSE);
            }
            Fact::MessageRead(message) if message.frame.is_answer => self.connections.read(message, fact.at()),
            _ => {}
        }
    }

    fn answered(&mut self, fact: &StampedFact, response: &Arc<WireMessage>) {
        let free_at = self.connections.written(response);
        if let (Some(node), Some(request)) = (self.cluster.nodes.get_mut(&fact.node), &response.request) {
            node.waiting.answered(request);
        }
        let Some(judge) = judge((&self.cluster, &self.tallies), fact.node, fact.at(), fact) else {
            if self.cluster.hosts_of_nodes.contains(&fact.host) {
                self.tallies.get_mut()[Promise::Valid as usize].excuse(1, Unknown::Superseded);
            }
            return;
        };
        let Some(request) = &response.request else { return judge.unjudged(Promise::Valid, Unknown::Message) };
        // A twin may have read the request before it became the node.
        let Some(read_at) = request.read_at().filter(|read_at| *read_at >= judge.node.started_at) else {
            return judge.unjudged(Promise::Valid, Unknown::Superseded);
        };
        let judge = judge.answering(request);
        let judge = judge.restarted(self.access.unmuted(&judge, request));
        let exchange = Exchange { judge, request, response, read_at, free_at: free_at.max(read_at) };
        judge.count(self.access.answered(&exchange));
        judge.count(self.rules.answered(&exchange));
    }

    fn submitted(
        &mut self,
        fact: &StampedFact,
        partition: &TopicPartition,
        (epoch, base): (LeaderEpoch, Offset),
        batch: &Batch,
    ) {
        let header = &batch.header;
        let next = base.plus(i64::from(header.last_offset_delta) + 1);
        let stamp = self.cluster.logs.of(partition).lineage.submit(epoch, base, next, fact.at());
        let log = self.cluster.logs.get(partition).expect("it was just made");
        let judge = judge((&self.cluster, &self.tallies), fact.node, fact.at(), fact).map(|judge| judge.on(partition));
        if judge.is_none() {
            self.tallies.borrow_mut()[Promise::Fence as usize].excuse(1, Unknown::Superseded);
        }
        let Some(view) = log.lineage.view(epoch) else {
            if let Some(judge) = judge {
                judge.unjudged(Promise::Fence, Unknown::Log);
            }
            return;
        };
        let written = Written::of(batch);
        if let Some((judge, written)) = judge.zip(written) {
            judge.count(produce::submitted(&judge, partition, (log, view), header, written));
            if written.is_open() {
                let producer = (header.producer_id, written.epoch);
                judge.count(self.rules.markers.submitted(&judge, partition, (log, view), producer));
            }
        }
        if [OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_GROUPS_TOPIC].contains(&&*partition.topic) {
            let records = log::records(batch);
            if let (Some(judge), None) = (judge, &records) {
                judge.unjudged(Promise::Step, Unknown::Message);
            }
            let records = records.unwrap_or_default();
            let has_kind = |kind: u8| records.iter().any(|record| record.key.starts_with(&[0, kind]));
            let has_group_epoch = has_kind(3);
            let converts = has_group_epoch && has_kind(2);
            for record in &records {
                let stamp = stamp.plus(record.offset);
                let write = Write { judge, host: &fact.host, home: partition, view, stamp, record, has_group_epoch };
                let Rules { groups, classic, transactions, markers, .. } = &mut self.rules;
                let ruling = if partition.topic == OFFSETS_TOPIC {
                    groups.write(&write, converts, classic)
                } else if partition.topic == SHARE_GROUPS_TOPIC {
                    let ledger = &self.ledger.lock();
                    let step = Step {
                        judge,
                        host: &fact.host,
                        now: fact.at(),
                        cluster: &self.cluster,
                        access: &self.access,
                        groups,
                        ledger,
                    };
                    self.shares.write(step, &write)
                } else {
                    transactions.write(&write, markers)
                };
                if let Some(judge) = judge {
                    judge.count(ruling);
                }
            }
        }
        if let Some(written) = written {
            self.cluster.logs.of(partition).add(stamp, header.producer_id, written);
        }
    }
}

impl Rules {
    fn observe(&mut self, judge: &Judge<'_>, event: &Stamped) {
        self.roles.observe(judge, event);
        self.leaders.observe(judge, event);
        self.controller.observe(event);
        match &event.what {
            Observation::ProcessEnded { .. } => {
                self.sessions.process_ended(event.node);
                self.followers.process_ended(event.node);
            }
            Observation::QuorumState { role, epoch, .. } => {
                _ = judge.count(self.followers.entered(judge, *role, *epoch))
            }
            Observation::ReplicaRole { partition, high_watermark: to, .. }
            | Observation::HighWatermark { partition, role: ReplicaRole::Follower, to, .. } => {
                judge.count(checkpoints::adopted(judge, partition, *to));
            }
            Observation::OutOfOrder { partition, batch, next } => {
                judge.count(produce::out_of_order(judge, partition, *batch, *next));
            }
            Observation::BrokerCommitted { broker, epoch, fenced: true, offset } => {
                judge.count(self.brokers.fenced(judge, &self.controller, (*broker, epoch.0), *offset));
            }
            Observation::GroupState { partition, group: name, state, generation, members } => {
                let group = self.groups.0.entry(name.clone()).or_insert_with(|| Group::new(partition.clone()));
                let entered = Entered { state, generation: *generation, size: *members };
                judge.count(self.classic.entered(judge, name, group, entered));
            }
            _ => {}
        }
    }

    fn tick(&mut self, judge: &Judge<'_>) {
        judge.count(self.leaders.tick(judge));
        judge.count(self.contacts.tick(judge));
        judge.count(self.brokers.tick(judge, &self.controller));
        self.transactions.tick(judge);
        for (name, group) in &self.groups.0 {
            let judge = judge.on(&group.home).about("group", name);
            judge.count(group.judge_consumers(&judge));
            judge.count(self.classic.tick(&judge, name, group));
        }
    }

    fn observe_fact(&mut self, judge: &Judge<'_>, fact: &Fact) -> Ruling {
        match fact {
            Fact::MessageWritten(message) if !message.frame.is_answer => self.request_written(judge, message),
            Fact::MessageRead(message) if !message.frame.is_answer => self.request_read(judge, message),
            Fact::MessageRead(response) => self.response_read(judge, response),
            Fact::IsrProposed { partition, isr } => self.leaders.proposed(judge, partition, isr),
            Fact::Coordinator { partition, step: CoordinatorStep::Refused(_), .. } => {
                self.classic.refused(judge, &self.groups, partition);
                Ok(())
            }
            Fact::CleanerGaveUp { partition, after, error } => cleaner::gave_up(judge, partition, *after, error),
            Fact::CheckpointWritten { file, offsets } => {
                checkpoints::written(judge, file, offsets);
                Ok(())
            }
            _ => Err(Skip::NoItem),
        }
    }

    fn request_written(&mut self, judge: &Judge<'_>, request: &WireMessage) -> Ruling {
        match request.frame.api {
            ApiKey::Fetch if !raft::is_of_quorum(request.decode().or_undecoded()?) => {
                isr::fetch_written(judge, request.decode().or_undecoded()?)
            }
            ApiKey::Fetch => {
                self.followers.fetches(judge.node.id);
                raft::written(judge, request)?;
            }
            ApiKey::FetchSnapshot => self.followers.fetches(judge.node.id),
            ApiKey::Vote | ApiKey::BeginQuorumEpoch => raft::written(judge, request)?,
            ApiKey::WriteTxnMarkers => markers::written(judge, &self.transactions, request.decode().or_undecoded()?),
            _ => {}
        }
        Ok(())
    }

    fn request_read(&mut self, judge: &Judge<'_>, request: &WireMessage) -> Ruling {
        match request.frame.api {
            ApiKey::Fetch => {
                let fetch: &FetchRequest = request.decode().or_undecoded()?;
                let replica = Reader::of(fetch, request.version).replica;
                if raft::is_of_quorum(fetch) {
                    self.contacts.fetched(judge.node.id, replica, judge.now);
                } else {
                    self.sessions.read(judge.node.id, fetch);
                    if !replica.is_none() {
                        self.leaders.fetch_read(judge, replica, fetch);
                    }
                }
            }
            ApiKey::FetchSnapshot => {
                let replica = NodeId(request.decode::<FetchSnapshotRequest>().or_undecoded()?.replica_id);
                self.contacts.fetched(judge.node.id, replica, judge.now);
            }
            ApiKey::EndQuorumEpoch => self.followers.told_of_end(judge.node.id, request.decode().or_undecoded()?),
            ApiKey::BrokerHeartbeat => self.brokers.read(judge, request.decode().or_undecoded()?)?,
            ApiKey::ConsumerGroupHeartbeat => drop(self.groups.heard(judge, request.decode().or_undecoded()?)),
            api if is_of_classic_member(api) => self.classic.heard(judge, &self.groups, request)?,
            _ => {}
        }
        Ok(())
    }

    fn response_read(&mut self, judge: &Judge<'_>, response: &WireMessage) -> Ruling {
        match response.frame.api {
            ApiKey::AlterPartition => self.leaders.altered(
                judge,
                response.request.as_ref().or_undecoded()?.decode().or_undecoded()?,
                response.decode().or_undecoded()?,
            ),
            ApiKey::Fetch | ApiKey::FetchSnapshot => self.followers.response_read(judge, response)?,
            ApiKey::WriteTxnMarkers => self.markers.marked(judge, response.decode().or_undecoded()?),
            ApiKey::AddPartitionsToTxn => {
                self.roles.verified(judge, response.decode().or_undecoded()?);
                self.markers.verified(judge, response)?;
            }
            _ => {}
        }
        Ok(())
    }

    fn answered(&mut self, x: &Exchange<'_>) -> Ruling {
        let api = x.request.frame.api;
        if is_of_classic_member(api) {
            x.count(self.classic.heard(x, &self.groups, x.request));
        }
        match api {
            ApiKey::Fetch if !raft::is_of_quorum(x.request.decode().or_undecoded()?) => self.fetched(x),
            ApiKey::Produce => produce::judge(x, &mut self.roles),
            _ => self.answered_seldom(x),
        }
    }

    /// The requests that carry no records of topics. Their rules are much code, which is kept apart from the others'.
    #[inline(never)]
    fn answered_seldom(&mut self, x: &Exchange<'_>) -> Ruling {
        match x.request.frame.api {
            ApiKey::ListOffsets => offsets::list_offsets(x, &mut self.roles),
            ApiKey::OffsetForLeaderEpoch => offsets::offset_for_leader_epoch(x, &mut self.roles),
            ApiKey::DeleteRecords => offsets::delete_records(x, &mut self.roles),
            ApiKey::Metadata => offsets::metadata(x),
            ApiKey::Fetch
            | ApiKey::FetchSnapshot
            | ApiKey::Vote
            | ApiKey::BeginQuorumEpoch
            | ApiKey::EndQuorumEpoch => raft::answered(x),
            ApiKey::BrokerRegistration => self.controller.registration(x),
            ApiKey::BrokerHeartbeat => self.brokers.answered(x, &self.controller),
            ApiKey::AlterPartition => self.controller.alter_partition(x),
            ApiKey::AllocateProducerIds => self.controller.allocate_producer_ids(x),
            ApiKey::JoinGroup => {
                x.count(self.member_ids.given(x));
                self.classic.join(x, &self.groups)
            }
            ApiKey::SyncGroup => self.classic.sync(x, &self.groups),
            ApiKey::Heartbeat => self.classic.heartbeat(x, &self.groups),
            ApiKey::LeaveGroup => self.classic.leave(x, &self.groups),
            ApiKey::ConsumerGroupHeartbeat => self.groups.heartbeat(x),
            ApiKey::OffsetCommit => group_offsets::commit(x, &self.groups, &mut self.classic),
            ApiKey::TxnOffsetCommit => group_offsets::commit_in_transaction(x, &self.groups, &mut self.classic),
            ApiKey::OffsetFetch => group_offsets::fetch(x, &self.groups),
            ApiKey::InitProducerId => self.transactions.init_producer_id(x),
            ApiKey::AddPartitionsToTxn => self.transactions.add_partitions(x),
            ApiKey::AddOffsetsToTxn => self.transactions.add_offsets(x),
            ApiKey::EndTxn => self.transactions.end(x),
            ApiKey::WriteTxnMarkers => markers::answered(x, &mut self.roles),
            _ => Err(Skip::NoItem),
        }
    }

    fn fetched(&mut self, x: &Exchange<'_>) -> Ruling {
        let (request, response) = x.decode::<FetchRequest>()?;
        let fetched = self.sessions.answered(x, request, response)?;
        fetch::judge(x, &mut self.roles, request, &fetched);
        let replica = Reader::of(request, x.request.version).replica;
        if !replica.is_none() {
            isr::judge_broker_epoch(x, request, &fetched);
            self.leaders.fetch_answered(x, replica, request.replica_state.replica_epoch, &fetched);
        }
        Ok(())
    }
}

const fn is_of_classic_member(api: ApiKey) -> bool {
    matches!(api, ApiKey::JoinGroup | ApiKey::SyncGroup | ApiKey::Heartbeat | ApiKey::LeaveGroup | ApiKey::OffsetCommit)
}
