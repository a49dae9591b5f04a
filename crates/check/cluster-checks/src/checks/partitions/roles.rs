//! Checks which replica serves a request: it must belong to the right topic, and have the right role and leader epoch.

use std::time::Duration;

use collections::SortedMap;
use history::Seconds;
use history_checks::Violation;
use protocol::messages::AddPartitionsToTxnResponse;
use protocol::run_time::Time;
use protocol::{ApiKey, ErrorCode, NodeId, TopicPartition};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::disk::damage::DISK_FAILED;
use crate::display::ValueOr;
use crate::event::Stamped;
use crate::model::replica::{Replica, Role};
use crate::protocol_rule::context::{Guarantee, RuleContext, rules};
use crate::protocol_rule::exchange::Exchange;
use crate::protocol_rule::partitions::PartitionKey;
use crate::protocol_rule::skip::Unknown;

rules! {
    /// Applies to the partition APIs. A leader must serve clients for as long as it commits records in its epoch. It
    /// may pass on an UNKNOWN_TOPIC_OR_PARTITION that it got from a transaction coordinator.
    OWN_EPOCH = "valid-accepted/own-epoch",
        "the current leader rejected a request as if it were not the leader of that epoch";
    /// Applies to Produce, Fetch, ListOffsets, OffsetForLeaderEpoch, DeleteRecords, WriteTxnMarkers. Checks the
    /// replica's role.
    ROLE = "stale-refused/role",
        "a broker served a request without being the partition's leader or a permitted follower";
    /// Applies to Fetch, ListOffsets, OffsetForLeaderEpoch. Checks the leader epoch.
    LEADER_EPOCH = "stale-refused/leader-epoch", "a replica served a request with the wrong leader epoch";
    /// Applies to Produce, Fetch. Checks the topic id.
    TOPIC_ID = "stale-refused/topic-id", "a replica served a request with the wrong topic id";
    /// Applies to Fetch, ListOffsets, OffsetForLeaderEpoch and Produce, at a leader. Checks the leader epoch in the
    /// broker's own metadata, 50 ms after the broker has received the change.
    ENDED_EPOCH = "stale-refused/ended-epoch",
        "a leader kept serving requests after its broker had learned of a newer leader epoch";
}

/// The role and the leader epoch that a replica must have in order to serve a request.
#[derive(Clone, Copy)]
pub struct Requirement {
    /// The required leader epoch; negative if any epoch will do.
    pub epoch: i32,
    pub needs_leader: bool,
    /// Whether the leader may have other valid reasons to reject the request, such as an unknown follower.
    pub may_reject: bool,
}

impl Requirement {
    pub const LEADER: Self = Self { epoch: -1, needs_leader: true, may_reject: false };

    fn allows_role(self, role: &Role) -> bool {
        role.is_leader() || role.kind == ReplicaRole::Follower && !self.needs_leader
    }

    pub(crate) fn is_met_by(self, role: &Role) -> bool {
        self.allows_role(role) && (self.epoch < 0 || role.epoch.0 == self.epoch)
    }
}

/// The errors that make a client look for another leader.
const REDIRECTING_ERRORS: &[ErrorCode] = &[
    ErrorCode::NotLeaderOrFollower,
    ErrorCode::FencedLeaderEpoch,
    ErrorCode::UnknownLeaderEpoch,
    ErrorCode::UnknownTopicOrPartition,
    ErrorCode::UnknownTopicId,
];

/// How long a broker may take to report its new role after it has learned of a new leader epoch, not counting the
/// slack.
const ROLE_REPORTED_WITHIN: Duration = Duration::from_millis(950);

#[derive(Default)]
pub struct Roles {
    /// For each leader, the first rejection that has no visible reason, and its time. A broker learns of a new epoch
    /// before it reports its new role, so only a later commit in the same epoch proves that the rejection was wrong.
    suspect_rejections: SortedMap<(NodeId, TopicPartition), (Time, Violation)>,
    /// When a transaction coordinator last returned UNKNOWN_TOPIC_OR_PARTITION to this leader for this partition.
    unknown_to_coordinator_at: SortedMap<(NodeId, TopicPartition), Time>,
}

impl Roles {
    /// Records the coordinator's response when a leader verifies the partitions of a transactional Produce request.
    pub(crate) fn record_verification(&mut self, context: &RuleContext<'_>, response: &AddPartitionsToTxnResponse) {
        for topic in response.results_by_transaction.iter().flat_map(|it| &it.topic_results) {
            for result in &topic.results_by_partition {
                if result.partition_error_code == ErrorCode::UnknownTopicOrPartition.code() {
                    let partition = TopicPartition::new(topic.name.detached(), result.partition_index);
                    self.unknown_to_coordinator_at.insert((context.node.id, partition), context.now);
                }
            }
        }
    }

    /// Whether the leader is only passing on an error that a transaction coordinator has returned.
    fn is_coordinator_error(&self, exchange: &Exchange<'_>, partition: &TopicPartition, error: ErrorCode) -> bool {
        exchange.request.frame.api == ApiKey::Produce
            && error == ErrorCode::UnknownTopicOrPartition
            && self
                .unknown_to_coordinator_at
                .get(&(exchange.node.id, partition.clone()))
                .is_some_and(|at| *at >= exchange.read_at)
    }

    /// Checks that the broker's role justifies the error code, or the success, of one partition. Returns the replica.
    pub(crate) fn check_partition_result<'a>(
        &mut self,
        exchange: &Exchange<'a>,
        key: &PartitionKey,
        error: ErrorCode,
        requirement: Requirement,
    ) -> Option<&'a Replica> {
        let Some(partition) = key.resolve(exchange.model) else {
            if error.is_ok() {
                exchange.count_unchecked(Guarantee::StaleRefused, Unknown::Topic);
            }
            return None;
        };

        let replica = exchange.replica(&partition);
        let context = exchange.context.with_partition(replica.map_or(&partition, |replica| &replica.partition));
        let topic = if key.id.is_zero() { None } else { exchange.model.topics.get(&key.id) };
        let is_of_topic = |role: &Role| topic.is_none_or(|topic| *topic == role.topic);
        let ever_had_role = |holds: &dyn Fn(&Role) -> bool| {
            replica.is_some_and(|replica| replica.role.possibly_held(exchange.read_at, holds))
        };
        let role = replica.map(|replica| replica.role.now());
        let detail = format_args!(
            "{error} for epoch {}, while the broker is {}",
            requirement.epoch,
            ValueOr(role, "not a replica")
        );

        if !error.is_ok() {
            // A redirection is suspect if the replica was the requested leader throughout the request.
            let is_requested_leader =
                |role: &Role| role.is_leader() && requirement.is_met_by(role) && is_of_topic(role);
            if let Some(replica) = replica
                && REDIRECTING_ERRORS.contains(&error)
                && !requirement.may_reject
                && !self.is_coordinator_error(exchange, &partition, error)
                && replica.role.since() < exchange.read_at
                && is_requested_leader(replica.role.now())
            {
                if error == ErrorCode::NotLeaderOrFollower && hides_storage_error(exchange) {
                    instrument::sometimes!("storage_error_in_old_version");
                    context.require_unless(false, Some(DISK_FAILED), OWN_EPOCH, detail);
                } else {
                    let violation = context.build_violation(OWN_EPOCH, detail);
                    self.suspect_rejections
                        .entry((exchange.node.id, replica.partition.clone()))
                        .or_insert((exchange.now, violation));
                }
            }
        } else if !ever_had_role(&|role| requirement.allows_role(role)) {
            context.require(false, ROLE, detail);
        } else if !ever_had_role(&|role| requirement.is_met_by(role)) {
            context.require(false, LEADER_EPOCH, detail);
        } else {
            context.require(ever_had_role(&is_of_topic), TOPIC_ID, detail);
            let leader = replica.filter(|replica| replica.role.now().is_leader());
            if let Some(since) =
                leader.and_then(|leader| exchange.model.leader_epoch_outdated_since(exchange.node, leader))
            {
                context.require(
                    exchange.clock().is_in_time(exchange.read_at, since, Duration::ZERO),
                    ENDED_EPOCH,
                    format_args!("{detail}; its metadata has had a newer epoch since {}", Seconds(since.0)),
                );
            }
        }
        replica
    }

    /// Drops a suspect rejection when the replica's role changes, and reports it when the leader goes on committing.
    pub fn observe(&mut self, context: &RuleContext<'_>, event: &Stamped) {
        match &event.what {
            _ if self.suspect_rejections.is_empty() || context.model.is_outside => {}
            Observation::ReplicaRole { partition, .. } => {
                drop(self.suspect_rejections.remove(&(event.node, partition.clone())))
            }
            Observation::HighWatermark { partition, role: ReplicaRole::Leader, leader_epoch, .. } => {
                let key = (event.node, partition.clone());
                let replica = context.model.replica(event.node, partition);
                let is_old_enough = |(at, _): &(Time, _)| !context.is_in_time(context.now, *at, ROLE_REPORTED_WITHIN);
                if replica.is_some_and(|replica| replica.role.now().epoch == *leader_epoch)
                    && self.suspect_rejections.get(&key).is_some_and(is_old_enough)
                    && let Some((_, violation)) = self.suspect_rejections.remove(&key)
                {
                    context.record_violation(Guarantee::ValidAccepted, violation);
                }
            }
            _ => {}
        }
    }
}

/// Whether NOT_LEADER_OR_FOLLOWER may stand for KAFKA_STORAGE_ERROR: the disk failed during the request, and the
/// request's version is too old for that error code.
fn hides_storage_error(exchange: &Exchange<'_>) -> bool {
    matches!((exchange.request.frame.api, exchange.request.version), (ApiKey::Fetch, ..=5) | (ApiKey::Produce, ..=3))
        && exchange.clock().disk_retry_until() > exchange.read_at
}
