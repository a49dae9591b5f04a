//! Routes each event, message and coordinator record to the protocol rules that check it.

use std::sync::Arc;
use std::time::Duration;

use history_checks::{Event, Judgement};
use protocol::batch::Batch;
use protocol::messages::{FetchRequest, FetchSnapshotRequest};
use protocol::run_time::Time;
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{ApiKey, NodeId, TopicPartition};
use runtime::observation::ReplicaRole;
use runtime::{CoordinatorStep, Fact, Observation, WireMessage};

use crate::checker::{Checker, CollectedFacts, TallyVisitor};
use crate::checks::controller::requests::Controller;
use crate::checks::controller::sessions::BrokerSessions;
use crate::checks::groups::classic::{ClassicGroups, ReportedState};
use crate::checks::groups::member_ids::MemberIds;
use crate::checks::groups::offsets as group_offsets;
use crate::checks::groups::records::RecordType;
use crate::checks::groups::state::{Group, Groups};
use crate::checks::partitions::roles::Roles;
use crate::checks::partitions::sessions::{Fetcher, Sessions};
use crate::checks::partitions::{fetch, offsets, produce};
use crate::checks::quorum::following::Followers;
use crate::checks::quorum::raft::{self, FetchTimes};
use crate::checks::replication::isr::{self, Leaders};
use crate::checks::requests::connections::Connections;
use crate::checks::requests::unanswered;
use crate::checks::security::{Access, Policy};
use crate::checks::share_groups::context::EventContext;
use crate::checks::share_groups::drains::FinalState;
use crate::checks::share_groups::partitions::SharePartitions;
use crate::checks::storage::{checkpoints, cleaner};
use crate::checks::transactions::markers::{self, Markers};
use crate::checks::transactions::state::Transactions;
use crate::event::{MessageTimes, Stamped, StampedFact};
use crate::model::Model;
use crate::model::partition::written;
use crate::protocol_rule::context::{GUARANTEE_COUNT, Guarantee, Overdue, RuleContext, Tallies};
use crate::protocol_rule::coordinator_write::CoordinatorWrite;
use crate::protocol_rule::exchange::Exchange;
use crate::protocol_rule::name::Name;
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip, Unknown};
use crate::run_end::RunEnd;

history_checks::reasons! {
    /// Used by `valid-accepted`. Covers one response injected by
    /// [`force_error`](docs/reference/faults.md#forced-errors). The other rules ignore the response and its request.
    /// The request exempts nothing in the group and transaction checks, since no coordinator saw it.
    FORCED_RESPONSE: Unchecked = "forced-response", "the error response was injected by a fault";
}

/// How often the rules look for missed deadlines.
const TICK_INTERVAL: Duration = Duration::from_millis(250);

const NO_SHARE_DELIVERY: &str = "no share group received a record";

/// The protocol checks, in the order of the report.
const CHECKS: [RuleCheck; GUARANTEE_COUNT] = [
    RuleCheck { guarantee: Guarantee::StaleRefused, id: "C-FENCE", if_no_items: "no node accepted a request" },
    RuleCheck { guarantee: Guarantee::ValidAccepted, id: "C-VALID", if_no_items: "no node answered a request" },
    RuleCheck { guarantee: Guarantee::CommittedFirst, id: "C-EARLY", if_no_items: "no node acknowledged anything" },
    RuleCheck { guarantee: Guarantee::EpochSteps, id: "C-STEP", if_no_items: "no epoch was changed or sent" },
    RuleCheck { guarantee: Guarantee::AnsweredInTime, id: "C-PROMPT", if_no_items: "no request or timer had to wait" },
    RuleCheck {
        guarantee: Guarantee::FetchSessions,
        id: "C-SESSION",
        if_no_items: "no broker created a fetch session",
    },
    RuleCheck {
        guarantee: Guarantee::ResponsesMatchState,
        id: "C-STATE",
        if_no_items: "no replica or coordinator answered a request",
    },
    RuleCheck {
        guarantee: Guarantee::Authorized,
        id: "C-ACL",
        if_no_items: "no request from a non-superuser reached an authorizer",
    },
    RuleCheck { guarantee: Guarantee::Authenticated, id: "C-LOGIN", if_no_items: "no listener has SASL" },
    RuleCheck { guarantee: Guarantee::QuotasKept, id: "C-QUOTA", if_no_items: "no client had a quota" },
    RuleCheck { guarantee: Guarantee::ShareDone, id: "C-SHR-DONE", if_no_items: NO_SHARE_DELIVERY },
    RuleCheck { guarantee: Guarantee::ShareExclusive, id: "C-SHR-EXCL", if_no_items: NO_SHARE_DELIVERY },
    RuleCheck {
        guarantee: Guarantee::ShareOwner,
        id: "C-SHR-OWNER",
        if_no_items: "no share group acknowledged a record",
    },
    RuleCheck { guarantee: Guarantee::ShareCount, id: "C-SHR-COUNT", if_no_items: NO_SHARE_DELIVERY },
    RuleCheck { guarantee: Guarantee::ShareComplete, id: "C-SHR-ALL", if_no_items: "no share group fetched" },
    RuleCheck {
        guarantee: Guarantee::ShareStart,
        id: "C-SHR-START",
        if_no_items: "no share group stored a start offset",
    },
    RuleCheck { guarantee: Guarantee::ShareTrue, id: "C-SHR-TRUE", if_no_items: NO_SHARE_DELIVERY },
    RuleCheck { guarantee: Guarantee::ShareWindow, id: "C-SHR-WINDOW", if_no_items: NO_SHARE_DELIVERY },
    RuleCheck { guarantee: Guarantee::ShareReplay, id: "C-SHR-REPLAY", if_no_items: "no share group has stored state" },
];

/// The check under which the rules of a guarantee are reported.
struct RuleCheck {
    guarantee: Guarantee,
    id: &'static str,
    /// The reason that the report gives if the check had no item to evaluate.
    if_no_items: &'static str,
}

/// The checker that runs all protocol rules, and holds their state and their counts.
#[derive(Default)]
pub struct Dispatcher {
    pub tallies: Tallies,
    pub access: Access,
    rules: RuleState,
    shares: SharePartitions,
    connections: Connections,
    next_tick_at: Time,
}

/// The state that the rules of each subject keep between events.
#[derive(Default)]
struct RuleState {
    roles: Roles,
    sessions: Sessions,
    leaders: Leaders,
    quorum_fetches: FetchTimes,
    followers: Followers,
    controller: Controller,
    brokers: BrokerSessions,
    groups: Groups,
    classic: ClassicGroups,
    member_ids: MemberIds,
    transactions: Transactions,
    markers: Markers,
}

/// The context for checking one step of a node. `None` if the process is a client, or a duplicate broker that does not
/// currently hold its node id.
fn node_context<'a>(
    model: &'a Model,
    tallies: &'a Tallies,
    node: NodeId,
    at: Time,
    step: &'a dyn Event,
) -> Option<RuleContext<'a>> {
    Some(RuleContext::new(model, model.nodes.get(&node)?, at, tallies, step))
}

impl Checker for Dispatcher {
    fn tallies(&self, _: &Model, visit: TallyVisitor<'_>) {
        for check in &CHECKS {
            visit(check.id, &self.tallies.borrow()[check.guarantee as usize]);
        }
    }

    fn follows_traffic(&self) -> bool {
        true
    }

    fn observe(&mut self, model: &Model, event: &Stamped) {
        // These events summarize Produce and Fetch responses, and the rules check the responses themselves.
        if matches!(event.what, Observation::Acknowledged { .. } | Observation::Served { .. }) {
            return;
        }

        if let Some(context) = node_context(model, &self.tallies, event.node, event.at(), event) {
            self.rules.observe(&context, event);
        }
        if let Observation::LogStart { partition, to, .. } = &event.what
            && partition.topic == SHARE_GROUPS_TOPIC
        {
            self.check_shares(model, event.node, &event.host, event.at(), event, |shares, step| {
                shares.observe_pruning(step, partition, *to)
            });
        }
        self.check_deadlines(model, event.id, event.at());
    }

    fn observe_fact(&mut self, model: &Model, fact: &StampedFact) {
        if fact.is_forced {
            return self.skip_forced_message(fact);
        }

        match &fact.what {
            Fact::MessageWritten(message) if message.frame.is_answer => self.check_response(model, fact, message),
            Fact::MessageRead(message) if message.frame.is_answer => {
                self.connections.record_response_read(message, fact.at())
            }
            Fact::RequestAbandoned(request) => self.check_abandoned_request(model, fact, request),
            Fact::BatchWritten { partition, batch, .. } => self.check_written_batch(model, fact, partition, batch),
            _ => {}
        }

        if let Some(context) = node_context(model, &self.tallies, fact.node, fact.at(), fact) {
            context.count_if_unchecked(self.rules.observe_fact(&context, &fact.what));
            context.count_if_unchecked(self.access.check_fact(&context, &fact.what));
        }
        self.access.observe_fact(fact, model);
        if SharePartitions::needs_fact(&fact.what) {
            self.check_shares(model, fact.node, &fact.host, fact.at(), fact, |shares, step| {
                shares.observe_fact(step, &fact.what)
            });
        }
    }

    fn collect(&mut self, _: &Model, _: &RunEnd, collected: &mut CollectedFacts) {
        collected.users.clone_from(&self.access.users);
    }

    fn finish(&mut self, model: &Model, run: &RunEnd) -> Vec<Judgement> {
        self.check_drains(model, run);
        CHECKS
            .iter()
            .map(|check| self.tallies.get_mut()[check.guarantee as usize].take_judgement(check.if_no_items))
            .collect()
    }
}

impl Dispatcher {
    pub fn new(policy: Policy) -> Self {
        let mut dispatcher = Self::default();
        dispatcher.access.policy = policy;
        dispatcher
    }

    pub(crate) fn check_drains(&mut self, model: &Model, run: &RunEnd) {
        self.shares.finish(FinalState { run, model }, &mut self.tallies.get_mut()[Guarantee::ShareComplete as usize]);
    }

    /// Runs a share group rule. Unlike the other rules, these also follow a duplicate broker that does not hold its
    /// node id.
    #[inline(never)]
    fn check_shares(
        &mut self,
        model: &Model,
        node: NodeId,
        host: &Arc<str>,
        now: Time,
        event: &dyn Event,
        rule: impl FnOnce(&mut SharePartitions, EventContext<'_>) -> RuleResult,
    ) {
        let context = node_context(model, &self.tallies, node, now, event);
        let step =
            EventContext { rule_context: context, host, now, model, access: &self.access, groups: &self.rules.groups };
        let result = rule(&mut self.shares, step);
        match context {
            Some(context) => _ = context.count_if_unchecked(result),
            None => self.tallies.borrow_mut()[Guarantee::ShareDone as usize].exempt(1, Unknown::SupersededProcess),
        }
    }

    /// Checks every node for missed deadlines, at most once per [`TICK_INTERVAL`].
    fn check_deadlines(&mut self, model: &Model, after: u64, at: Time) {
        if at < self.next_tick_at {
            return;
        }
        self.next_tick_at = at + TICK_INTERVAL;

        for node in model.nodes.values() {
            let step = Overdue { after, at, host: &node.host };
            let context = RuleContext::new(model, node, at, &self.tallies, &step);
            self.rules.check_deadlines(&context);
            if !self.shares.is_empty() {
                let groups = &self.rules.groups;
                self.shares.check_deadlines(EventContext {
                    rule_context: Some(context),
                    host: &node.host,
                    now: at,
                    model,
                    access: &self.access,
                    groups,
                });
            }
        }
    }

    /// Handles a message of an exchange whose response was injected by a fault. No rule checks that response, but it
    /// still delays the later responses on its connection.
    fn skip_forced_message(&mut self, fact: &StampedFact) {
        match &fact.what {
            Fact::MessageWritten(message) if message.frame.is_answer => {
                self.connections.record_response_written(message);
                self.tallies.get_mut()[Guarantee::ValidAccepted as usize].exempt(1, FORCED_RESPONSE);
            }
            Fact::MessageRead(message) if message.frame.is_answer => {
                self.connections.record_response_read(message, fact.at())
            }
            _ => {}
        }
    }

    /// Checks a request whose connection was closed before the node responded.
    fn check_abandoned_request(&self, model: &Model, fact: &StampedFact, request: &WireMessage) {
        let Some(context) = node_context(model, &self.tallies, fact.node, fact.at(), fact) else { return };
        let Some(unblocked_at) = self.connections.drained_since(request) else { return };
        let context = context.with_request(request).with_restart(self.access.throttle_end(&context, request));
        context.count_if_unchecked(unanswered::check_response_deadline(&context, request, unblocked_at));
    }

    /// Pairs a response that a node has just written with its request, and checks the exchange.
    fn check_response(&mut self, model: &Model, fact: &StampedFact, response: &Arc<WireMessage>) {
        let unblocked_at = self.connections.record_response_written(response);
        let Some(context) = node_context(model, &self.tallies, fact.node, fact.at(), fact) else {
            if model.hosts.get(&fact.host).is_some_and(|host| host.was_node) {
                self.tallies.get_mut()[Guarantee::ValidAccepted as usize].exempt(1, Unknown::SupersededProcess);
            }
            return;
        };
        let Some(request) = &response.request else {
            return context.count_unchecked(Guarantee::ValidAccepted, Unknown::UndecodableMessage);
        };
        // A duplicate broker may have read the request before it took over the node id.
        let Some(read_at) = request.read_at().filter(|read_at| *read_at >= context.node.started_at) else {
            return context.count_unchecked(Guarantee::ValidAccepted, Unknown::SupersededProcess);
        };

        let context = context.with_request(request);
        let context = context.with_restart(self.access.throttle_end(&context, request));
        let exchange = Exchange { context, request, response, read_at, unblocked_at: unblocked_at.max(read_at) };
        context.count_if_unchecked(self.access.check_exchange(&exchange));
        context.count_if_unchecked(self.rules.check_exchange(&exchange));
    }

    /// Checks a batch that a leader has submitted to its log.
    fn check_written_batch(&mut self, model: &Model, fact: &StampedFact, partition: &TopicPartition, batch: &Batch) {
        let header = &batch.header;
        let ((stamp, written), log) =
            model.batch_being_written.zip(model.written_log(partition)).expect("the model has the batch");
        let context = node_context(model, &self.tallies, fact.node, fact.at(), fact)
            .map(|context| context.with_partition(partition));
        if context.is_none() {
            self.tallies.borrow_mut()[Guarantee::StaleRefused as usize].exempt(1, Unknown::SupersededProcess);
        }
        let Some(view) = log.lineage.view_of_epoch(stamp.epoch) else {
            if let Some(context) = context {
                context.count_unchecked(Guarantee::StaleRefused, Unknown::LogContents);
            }
            return;
        };

        // Check the producer epoch and sequence, and that an open transaction was verified.
        if let Some((context, written)) = context.zip(written) {
            context.count_if_unchecked(produce::check_append(&context, partition, (log, view), header, written));
            if written.leaves_transaction_open() {
                let producer = (header.producer_id, written.epoch);
                context.count_if_unchecked(self.rules.markers.check_verified(
                    &context,
                    partition,
                    (log, view),
                    producer,
                ));
            }
        }

        // The records of the internal topics are the state of the coordinators, so each record is checked as well.
        if ![OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_GROUPS_TOPIC].contains(&&*partition.topic) {
            return;
        }
        let records = written::read_relative_records(batch);
        if let (Some(context), None) = (context, &records) {
            context.count_unchecked(Guarantee::EpochSteps, Unknown::UndecodableMessage);
        }
        let records = records.unwrap_or_default();

        // A batch with the records of both group protocols upgrades or downgrades a group.
        let has_group_epoch = records.iter().any(|record| RecordType::GroupEpoch.is_type_of(record));
        let changes_protocol =
            has_group_epoch && records.iter().any(|record| RecordType::ClassicGroup.is_type_of(record));

        for record in &records {
            let stamp = stamp.plus(record.offset);
            let write = CoordinatorWrite { context, host: &fact.host, partition, view, stamp, record, has_group_epoch };
            let RuleState { groups, classic, transactions, markers, .. } = &mut self.rules;
            let result = if partition.topic == OFFSETS_TOPIC {
                groups.apply_record(&write, changes_protocol, classic)
            } else if partition.topic == SHARE_GROUPS_TOPIC {
                let step = EventContext {
                    rule_context: context,
                    host: &fact.host,
                    now: fact.at(),
                    model,
                    access: &self.access,
                    groups,
                };
                self.shares.observe_state_record(step, &write)
            } else {
                transactions.check_written_record(&write, markers)
            };
            if let Some(context) = context {
                context.count_if_unchecked(result);
            }
        }
    }
}

impl RuleState {
    fn observe(&mut self, context: &RuleContext<'_>, event: &Stamped) {
        self.roles.observe(context, event);
        self.leaders.observe(context, event);
        self.controller.observe(event);

        match &event.what {
            Observation::ProcessEnded { .. } => {
                self.sessions.forget_node(event.node);
                self.followers.forget_node(event.node);
            }
            Observation::QuorumState { role, epoch, .. } => {
                _ = context.count_if_unchecked(self.followers.check_role_change(context, *role, *epoch))
            }
            Observation::ReplicaRole { partition, high_watermark: to, .. }
            | Observation::HighWatermark { partition, role: ReplicaRole::Follower, to, .. } => {
                context.count_if_unchecked(checkpoints::check_adopted_high_watermark(context, partition, *to));
            }
            Observation::OutOfOrder { partition, batch, next } => {
                context.count_if_unchecked(produce::check_out_of_order(context, partition, *batch, *next));
            }
            Observation::BrokerCommitted { broker, epoch, fenced: true, offset } => {
                context.count_if_unchecked(self.brokers.check_fencing(
                    context,
                    &self.controller,
                    (*broker, epoch.0),
                    *offset,
                ));
            }
            Observation::GroupState { partition, group: name, state, generation, members } => {
                let group = self.groups.0.entry(name.clone()).or_insert_with(|| Group::new(partition.clone()));
                let reported = ReportedState { state: *state, generation: *generation, member_count: *members };
                context.count_if_unchecked(self.classic.check_transition(context, name, group, reported));
            }
            _ => {}
        }
    }

    fn check_deadlines(&mut self, context: &RuleContext<'_>) {
        context.count_if_unchecked(self.leaders.check_isr_shrinks(context));
        context.count_if_unchecked(self.quorum_fetches.check_leader_resigns(context));
        context.count_if_unchecked(self.brokers.check_expired_sessions(context, &self.controller));
        self.transactions.check_timeouts(context);
        for (name, group) in &self.groups.0 {
            let context = context.with_partition(&group.state_partition).with_name(Name::Group(name));
            context.count_if_unchecked(group.check_member_deadlines(&context));
            context.count_if_unchecked(self.classic.check_session_deadlines(&context, name, group));
        }
    }

    fn observe_fact(&mut self, context: &RuleContext<'_>, fact: &Fact) -> RuleResult {
        match fact {
            Fact::MessageWritten(message) if !message.frame.is_answer => self.observe_request_written(context, message),
            Fact::MessageRead(message) if !message.frame.is_answer => self.observe_request_read(context, message),
            Fact::MessageRead(response) => self.observe_response_read(context, response),
            Fact::IsrProposed { partition, isr } => self.leaders.check_proposed_isr(context, partition, isr),
            Fact::Coordinator { partition, step: CoordinatorStep::Refused(_), .. } => {
                self.classic.handle_failed_append(context, &self.groups, partition);
                Ok(())
            }
            Fact::CleanerGaveUp { partition, after, error } => {
                cleaner::check_uncleanable_log(context, partition, *after, error)
            }
            Fact::CheckpointWritten { file, offsets } => {
                checkpoints::check_written_file(context, file, offsets);
                Ok(())
            }
            _ => Err(Skip::NotApplicable),
        }
    }

    fn observe_request_written(&mut self, context: &RuleContext<'_>, request: &WireMessage) -> RuleResult {
        match request.frame.api {
            ApiKey::Fetch if !raft::is_metadata_fetch(request.decode().or_undecodable()?) => {
                isr::check_follower_fetch(context, request.decode().or_undecodable()?)
            }
            ApiKey::Fetch => {
                self.followers.record_fetch_sent(context.node.id);
                raft::check_request(context, request)?;
            }
            ApiKey::FetchSnapshot => self.followers.record_fetch_sent(context.node.id),
            ApiKey::Vote | ApiKey::BeginQuorumEpoch => raft::check_request(context, request)?,
            ApiKey::WriteTxnMarkers => {
                markers::check_request(context, &self.transactions, request.decode().or_undecodable()?)
            }
            _ => {}
        }
        Ok(())
    }

    fn observe_request_read(&mut self, context: &RuleContext<'_>, request: &WireMessage) -> RuleResult {
        match request.frame.api {
            ApiKey::Fetch => {
                let fetch: &FetchRequest = request.decode().or_undecodable()?;
                let replica = Fetcher::of(fetch, request.version).replica;
                if raft::is_metadata_fetch(fetch) {
                    self.quorum_fetches.record_fetch(context.node.id, replica, context.now);
                } else {
                    self.sessions.record_request(context.node.id, fetch);
                    if !replica.is_none() {
                        self.leaders.record_fetch_request(context, replica, fetch);
                    }
                }
            }
            ApiKey::FetchSnapshot => {
                let replica = NodeId(request.decode::<FetchSnapshotRequest>().or_undecodable()?.replica_id);
                self.quorum_fetches.record_fetch(context.node.id, replica, context.now);
            }
            ApiKey::EndQuorumEpoch => {
                self.followers.record_end_quorum_epoch(context.node.id, request.decode().or_undecodable()?)
            }
            ApiKey::BrokerHeartbeat => self.brokers.record_heartbeat(context, request.decode().or_undecodable()?)?,
            ApiKey::ConsumerGroupHeartbeat => {
                self.groups.record_heartbeat(context, request.decode().or_undecodable()?);
            }
            api if is_classic_member_api(api) => self.classic.record_member_request(context, &self.groups, request)?,
            _ => {}
        }
        Ok(())
    }

    fn observe_response_read(&mut self, context: &RuleContext<'_>, response: &WireMessage) -> RuleResult {
        match response.frame.api {
            ApiKey::AlterPartition => self.leaders.record_alter_partition_response(
                context,
                response.request.as_ref().or_undecodable()?.decode().or_undecodable()?,
                response.decode().or_undecodable()?,
            ),
            ApiKey::Fetch | ApiKey::FetchSnapshot => self.followers.record_response(context, response)?,
            ApiKey::WriteTxnMarkers => {
                self.markers.record_marker_response(context, response.decode().or_undecodable()?)
            }
            ApiKey::AddPartitionsToTxn => {
                self.roles.record_verification(context, response.decode().or_undecodable()?);
                self.markers.record_verification(context, response)?;
            }
            _ => {}
        }
        Ok(())
    }

    fn check_exchange(&mut self, exchange: &Exchange<'_>) -> RuleResult {
        let api = exchange.request.frame.api;
        if is_classic_member_api(api) {
            exchange.count_if_unchecked(self.classic.record_member_request(exchange, &self.groups, exchange.request));
        }
        match api {
            ApiKey::Fetch if !raft::is_metadata_fetch(exchange.request.decode().or_undecodable()?) => {
                self.check_fetch(exchange)
            }
            ApiKey::Produce => produce::check_response(exchange, &mut self.roles),
            _ => self.check_infrequent_api(exchange),
        }
    }

    /// Checks every API except Produce and the Fetch of topics. These rules are a lot of code that runs rarely, so they
    /// are not inlined into the hot path.
    #[inline(never)]
    fn check_infrequent_api(&mut self, exchange: &Exchange<'_>) -> RuleResult {
        match exchange.request.frame.api {
            ApiKey::ListOffsets => offsets::check_list_offsets(exchange, &mut self.roles),
            ApiKey::OffsetForLeaderEpoch => offsets::check_offset_for_leader_epoch(exchange, &mut self.roles),
            ApiKey::DeleteRecords => offsets::check_delete_records(exchange, &mut self.roles),
            ApiKey::Metadata => offsets::check_metadata(exchange),
            ApiKey::Fetch
            | ApiKey::FetchSnapshot
            | ApiKey::Vote
            | ApiKey::BeginQuorumEpoch
            | ApiKey::EndQuorumEpoch => raft::check_response(exchange),
            ApiKey::BrokerRegistration => self.controller.check_registration(exchange),
            ApiKey::BrokerHeartbeat => self.brokers.check_heartbeat_response(exchange, &self.controller),
            ApiKey::AlterPartition => self.controller.check_alter_partition(exchange),
            ApiKey::AllocateProducerIds => self.controller.check_allocate_producer_ids(exchange),
            ApiKey::JoinGroup => {
                exchange.count_if_unchecked(self.member_ids.check_assigned_id(exchange));
                self.classic.check_join_group(exchange, &self.groups)
            }
            ApiKey::SyncGroup => self.classic.check_sync_group(exchange, &self.groups),
            ApiKey::Heartbeat => self.classic.check_heartbeat(exchange, &self.groups),
            ApiKey::LeaveGroup => self.classic.check_leave_group(exchange, &self.groups),
            ApiKey::ConsumerGroupHeartbeat => self.groups.check_heartbeat(exchange),
            ApiKey::OffsetCommit => group_offsets::check_offset_commit(exchange, &self.groups, &mut self.classic),
            ApiKey::TxnOffsetCommit => {
                group_offsets::check_txn_offset_commit(exchange, &self.groups, &mut self.classic)
            }
            ApiKey::OffsetFetch => group_offsets::check_offset_fetch(exchange, &self.groups),
            ApiKey::InitProducerId => self.transactions.check_init_producer_id(exchange),
            ApiKey::AddPartitionsToTxn => self.transactions.check_add_partitions(exchange),
            ApiKey::AddOffsetsToTxn => self.transactions.check_add_offsets(exchange),
            ApiKey::EndTxn => self.transactions.check_end_txn(exchange),
            ApiKey::WriteTxnMarkers => markers::check_response(exchange, &mut self.roles),
            _ => Err(Skip::NotApplicable),
        }
    }

    fn check_fetch(&mut self, exchange: &Exchange<'_>) -> RuleResult {
        let (request, response) = exchange.decode::<FetchRequest>()?;
        let fetched = self.sessions.check_response(exchange, request, response)?;
        fetch::check_response(exchange, &mut self.roles, request, &fetched);
        let replica = Fetcher::of(request, exchange.request.version).replica;
        if !replica.is_none() {
            isr::check_broker_epoch(exchange, request, &fetched);
            self.leaders.check_fetch_response(exchange, replica, request.replica_state.replica_epoch, &fetched);
        }
        Ok(())
    }
}

/// Whether the requests of this API come from members of classic groups.
const fn is_classic_member_api(api: ApiKey) -> bool {
    matches!(api, ApiKey::JoinGroup | ApiKey::SyncGroup | ApiKey::Heartbeat | ApiKey::LeaveGroup | ApiKey::OffsetCommit)
}
