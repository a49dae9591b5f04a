//! Gives each event and each fact to the protocol rules that it concerns.

use std::sync::Arc;
use std::time::Duration;

use check::{Event, Judgement};
use protocol::batch::Batch;
use protocol::messages::{FetchRequest, FetchSnapshotRequest};
use protocol::run_time::Time;
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{ApiKey, NodeId, TopicPartition};
use runtime::observation::ReplicaRole;
use runtime::{CoordinatorStep, Fact, Observation, WireMessage};

use crate::checker::{Checker, Collected, Visit};
use crate::checks::controller::requests::Controller;
use crate::checks::controller::sessions::BrokerSessions;
use crate::checks::groups::classic::{Classic, Entered};
use crate::checks::groups::member_ids::MemberIds;
use crate::checks::groups::offsets as group_offsets;
use crate::checks::groups::state::{Group, Groups};
use crate::checks::partitions::roles::Roles;
use crate::checks::partitions::sessions::{Reader, Sessions};
use crate::checks::partitions::{fetch, offsets, produce};
use crate::checks::quorum::following::Followers;
use crate::checks::quorum::raft::{self, Contacts};
use crate::checks::replication::isr::{self, Leaders};
use crate::checks::requests::connections::Connections;
use crate::checks::requests::exchange::Exchange;
use crate::checks::requests::judge::{Guarantee, Judge, Overdue, Tallies};
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip, Unknown};
use crate::checks::requests::unanswered;
use crate::checks::requests::write::Write;
use crate::checks::security::{Access, Policy};
use crate::checks::share_groups::drains::End;
use crate::checks::share_groups::followed::Shares;
use crate::checks::share_groups::subject::Step;
use crate::checks::storage::{checkpoints, cleaner};
use crate::checks::transactions::markers::{self, Markers};
use crate::checks::transactions::state::Transactions;
use crate::event::{MessageTimes, Stamped, StampedFact};
use crate::model::Model;
use crate::model::partition::written;
use crate::run_end::RunEnd;

check::reasons! {
    /// Used by `valid-accepted`. Covers one response injected by
    /// [`force_error`](docs/reference/faults.md#forced-errors). The other rules ignore the response and its request.
    /// The request exempts nothing in the group and transaction checks, since no coordinator saw it.
    FORCED_RESPONSE: Unchecked = "forced-response", "the error response was injected by a fault";
}

/// How often the rules look for what is overdue.
const TICK: Duration = Duration::from_millis(250);

/// Each check with its id, and with why it may have nothing to evaluate.
const CHECKS: [RuleCheck; 19] = [
    RuleCheck { guarantee: Guarantee::Fence, id: "C-FENCE", nothing: "no node accepted a request" },
    RuleCheck { guarantee: Guarantee::Valid, id: "C-VALID", nothing: "no node answered a request" },
    RuleCheck { guarantee: Guarantee::Early, id: "C-EARLY", nothing: "no node acknowledged anything" },
    RuleCheck { guarantee: Guarantee::Step, id: "C-STEP", nothing: "no epoch was changed or sent" },
    RuleCheck { guarantee: Guarantee::Prompt, id: "C-PROMPT", nothing: "no request or timer had to wait" },
    RuleCheck { guarantee: Guarantee::Session, id: "C-SESSION", nothing: "no broker created a fetch session" },
    RuleCheck { guarantee: Guarantee::State, id: "C-STATE", nothing: "no replica or coordinator answered a request" },
    RuleCheck {
        guarantee: Guarantee::Acl,
        id: "C-ACL",
        nothing: "no request from a non-superuser reached an authorizer",
    },
    RuleCheck { guarantee: Guarantee::Login, id: "C-LOGIN", nothing: "no listener has SASL" },
    RuleCheck { guarantee: Guarantee::Quota, id: "C-QUOTA", nothing: "no client had a quota" },
    RuleCheck { guarantee: Guarantee::ShareDone, id: "C-SHR-DONE", nothing: "no share group received a record" },
    RuleCheck { guarantee: Guarantee::ShareExclusive, id: "C-SHR-EXCL", nothing: "no share group received a record" },
    RuleCheck { guarantee: Guarantee::ShareOwner, id: "C-SHR-OWNER", nothing: "no share group acknowledged a record" },
    RuleCheck { guarantee: Guarantee::ShareCount, id: "C-SHR-COUNT", nothing: "no share group received a record" },
    RuleCheck { guarantee: Guarantee::ShareComplete, id: "C-SHR-ALL", nothing: "no share group fetched" },
    RuleCheck { guarantee: Guarantee::ShareStart, id: "C-SHR-START", nothing: "no share group stored a start offset" },
    RuleCheck { guarantee: Guarantee::ShareTrue, id: "C-SHR-TRUE", nothing: "no share group received a record" },
    RuleCheck { guarantee: Guarantee::ShareWindow, id: "C-SHR-WINDOW", nothing: "no share group received a record" },
    RuleCheck { guarantee: Guarantee::ShareReplay, id: "C-SHR-REPLAY", nothing: "no share group has stored state" },
];

/// The check under which the rules of a guarantee are reported.
struct RuleCheck {
    guarantee: Guarantee,
    id: &'static str,
    /// Why there was nothing to check.
    nothing: &'static str,
}

#[derive(Default)]
pub struct Dispatcher {
    pub tallies: Tallies,
    pub access: Access,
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

/// The checker of a node's step; `None` for a client, and for a duplicate broker that is not the node.
fn judge<'a>(model: &'a Model, tallies: &'a Tallies, node: NodeId, at: Time, step: &'a dyn Event) -> Option<Judge<'a>> {
    Some(Judge::new(model, model.nodes.get(&node)?, at, tallies, step))
}

impl Checker for Dispatcher {
    fn tallies(&self, _: &Model, visit: Visit<'_>) {
        for check in &CHECKS {
            visit(check.id, &self.tallies.borrow()[check.guarantee as usize]);
        }
    }

    fn follows_traffic(&self) -> bool {
        true
    }

    fn observe(&mut self, model: &Model, event: &Stamped) {
        // The rules get the messages that these events stand for.
        if matches!(event.what, Observation::Acknowledged { .. } | Observation::Served { .. }) {
            return;
        }

        if let Some(judge) = judge(model, &self.tallies, event.node, event.at(), event) {
            self.rules.observe(&judge, event);
        }
        if let Observation::LogStart { partition, to, .. } = &event.what
            && partition.topic == SHARE_GROUPS_TOPIC
        {
            self.check_shares(model, event.node, &event.host, event.at(), event, |shares, step| {
                shares.pruned(step, partition, *to)
            });
        }
        self.tick(model, event.id, event.at());
    }

    fn observe_fact(&mut self, model: &Model, fact: &StampedFact) {
        if fact.is_forced {
            return self.pass_over(fact);
        }
        match &fact.what {
            Fact::MessageWritten(message) if message.frame.is_answer => self.answered(model, fact, message),
            Fact::MessageRead(message) if message.frame.is_answer => self.connections.read(message, fact.at()),
            Fact::RequestAbandoned(request) => {
                let judge = judge(model, &self.tallies, fact.node, fact.at(), fact);
                if let Some((judge, free_at)) = judge.zip(self.connections.free_since(request)) {
                    let judge = judge.answering(request).restarted(self.access.unmuted(&judge, request));
                    judge.count(unanswered::judge(&judge, request, free_at));
                }
            }
            Fact::BatchWritten { partition, batch, .. } => self.submitted(model, fact, partition, batch),
            _ => {}
        }
        if let Some(judge) = judge(model, &self.tallies, fact.node, fact.at(), fact) {
            judge.count(self.rules.observe_fact(&judge, &fact.what));
            judge.count(self.access.check_fact(&judge, &fact.what));
        }
        self.access.observe_fact(fact, model);
        if Shares::follows(&fact.what) {
            self.check_shares(model, fact.node, &fact.host, fact.at(), fact, |shares, step| {
                shares.observe_fact(step, &fact.what)
            });
        }
    }

    fn collect(&mut self, _: &Model, _: &RunEnd, collected: &mut Collected) {
        collected.users.clone_from(&self.access.users);
    }

    fn finish(&mut self, model: &Model, run: &RunEnd) -> Vec<Judgement> {
        self.check_drains(model, run);
        CHECKS.iter().map(|check| self.tallies.get_mut()[check.guarantee as usize].verdict(check.nothing)).collect()
    }
}

impl Dispatcher {
    pub fn new(policy: Policy) -> Self {
        let mut dispatcher = Self::default();
        dispatcher.access.policy = policy;
        dispatcher
    }

    pub fn check_drains(&mut self, model: &Model, run: &RunEnd) {
        self.shares.finish(End { run, model }, &mut self.tallies.get_mut()[Guarantee::ShareComplete as usize]);
    }

    /// Gives a step to the rules of share groups, which also follow a process that is not its node.
    #[inline(never)]
    fn check_shares(
        &mut self,
        model: &Model,
        node: NodeId,
        host: &Arc<str>,
        now: Time,
        event: &dyn Event,
        rule: impl FnOnce(&mut Shares, Step<'_>) -> Ruling,
    ) {
        let judge = judge(model, &self.tallies, node, now, event);
        let step = Step { judge, host, now, model, access: &self.access, groups: &self.rules.groups };
        let ruling = rule(&mut self.shares, step);
        match judge {
            Some(judge) => _ = judge.count(ruling),
            None => self.tallies.borrow_mut()[Guarantee::ShareDone as usize].exempt(1, Unknown::Superseded),
        }
    }

    fn tick(&mut self, model: &Model, after: u64, at: Time) {
        if at < self.next_tick_at {
            return;
        }
        self.next_tick_at = at + TICK;
        for node in model.nodes.values() {
            let step = Overdue { after, at, host: &node.host };
            let judge = Judge::new(model, node, at, &self.tallies, &step);
            self.rules.tick(&judge);
            if !self.shares.is_empty() {
                let groups = &self.rules.groups;
                self.shares.tick(Step {
                    judge: Some(judge),
                    host: &node.host,
                    now: at,
                    model,
                    access: &self.access,
                    groups,
                });
            }
        }
    }

    /// A forced response is not the node's, but those behind it on its connection wait for it all the same.
    fn pass_over(&mut self, fact: &StampedFact) {
        match &fact.what {
            Fact::MessageWritten(message) if message.frame.is_answer => {
                self.connections.written(message);
                self.tallies.get_mut()[Guarantee::Valid as usize].exempt(1, FORCED_RESPONSE);
            }
            Fact::MessageRead(message) if message.frame.is_answer => self.connections.read(message, fact.at()),
            _ => {}
        }
    }

    fn answered(&mut self, model: &Model, fact: &StampedFact, response: &Arc<WireMessage>) {
        let free_at = self.connections.written(response);
        let Some(judge) = judge(model, &self.tallies, fact.node, fact.at(), fact) else {
            if model.hosts.get(&fact.host).is_some_and(|host| host.was_node) {
                self.tallies.get_mut()[Guarantee::Valid as usize].exempt(1, Unknown::Superseded);
            }
            return;
        };
        let Some(request) = &response.request else { return judge.unchecked(Guarantee::Valid, Unknown::Message) };
        // A duplicate broker may have read the request before it became the node.
        let Some(read_at) = request.read_at().filter(|read_at| *read_at >= judge.node.started_at) else {
            return judge.unchecked(Guarantee::Valid, Unknown::Superseded);
        };
        let judge = judge.answering(request);
        let judge = judge.restarted(self.access.unmuted(&judge, request));
        let exchange = Exchange { judge, request, response, read_at, free_at: free_at.max(read_at) };
        judge.count(self.access.answered(&exchange));
        judge.count(self.rules.answered(&exchange));
    }

    fn submitted(&mut self, model: &Model, fact: &StampedFact, partition: &TopicPartition, batch: &Batch) {
        let header = &batch.header;
        let ((stamp, written), log) = model.writing.zip(model.written_log(partition)).expect("the model has the batch");
        let judge = judge(model, &self.tallies, fact.node, fact.at(), fact).map(|judge| judge.on(partition));
        if judge.is_none() {
            self.tallies.borrow_mut()[Guarantee::Fence as usize].exempt(1, Unknown::Superseded);
        }
        let Some(view) = log.lineage.view(stamp.epoch) else {
            if let Some(judge) = judge {
                judge.unchecked(Guarantee::Fence, Unknown::Log);
            }
            return;
        };
        if let Some((judge, written)) = judge.zip(written) {
            judge.count(produce::submitted(&judge, partition, (log, view), header, written));
            if written.is_open() {
                let producer = (header.producer_id, written.epoch);
                judge.count(self.rules.markers.submitted(&judge, partition, (log, view), producer));
            }
        }
        if [OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_GROUPS_TOPIC].contains(&&*partition.topic) {
            let records = written::records(batch);
            if let (Some(judge), None) = (judge, &records) {
                judge.unchecked(Guarantee::Step, Unknown::Message);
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
                    let step = Step { judge, host: &fact.host, now: fact.at(), model, access: &self.access, groups };
                    self.shares.write(step, &write)
                } else {
                    transactions.write(&write, markers)
                };
                if let Some(judge) = judge {
                    judge.count(ruling);
                }
            }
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
            judge.count(group.check_consumers(&judge));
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
            isr::check_broker_epoch(x, request, &fetched);
            self.leaders.fetch_answered(x, replica, request.replica_state.replica_epoch, &fetched);
        }
        Ok(())
    }
}

const fn is_of_classic_member(api: ApiKey) -> bool {
    matches!(api, ApiKey::JoinGroup | ApiKey::SyncGroup | ApiKey::Heartbeat | ApiKey::LeaveGroup | ApiKey::OffsetCommit)
}
