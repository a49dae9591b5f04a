//! Which replica may serve a request: the one of the right topic, with the right role, in the right leader epoch.

use std::time::Duration;

use check::Violation;
use collections::SortedMap;
use history::Seconds;
use protocol::messages::AddPartitionsToTxnResponse;
use protocol::run_time::Time;
use protocol::{ApiKey, ErrorCode, NodeId, TopicPartition};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::checks::requests::exchange::Exchange;
use crate::checks::requests::judge::{Guarantee, Judge, rules};
use crate::checks::requests::parts::Key;
use crate::checks::requests::ruling::Unknown;
use crate::disk::damage::DISK_FAILED;
use crate::event::Stamped;
use crate::model::replica::{Replica, Role};
use crate::words::Or;

rules! {
    /// Applies to the partition APIs. A leader serves clients for as long as it commits in its epoch. It may pass on
    /// the UNKNOWN_TOPIC_OR_PARTITION of a transaction coordinator.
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

/// What a request demands of a replica.
#[derive(Clone, Copy)]
pub struct Demand {
    /// The leader epoch; negative if any is good.
    pub epoch: i32,
    pub needs_leader: bool,
    /// Whether a leader may refuse for a reason of its own, such as a follower that it does not know.
    pub may_refuse: bool,
}

impl Demand {
    pub const LEADER: Self = Self { epoch: -1, needs_leader: true, may_refuse: false };

    fn allows_role(self, role: &Role) -> bool {
        role.leads() || role.kind == ReplicaRole::Follower && !self.needs_leader
    }

    pub fn is_met_by(self, role: &Role) -> bool {
        self.allows_role(role) && (self.epoch < 0 || role.epoch.0 == self.epoch)
    }
}

/// The errors that send a client to another broker.
const ELSEWHERE: &[ErrorCode] = &[
    ErrorCode::NotLeaderOrFollower,
    ErrorCode::FencedLeaderEpoch,
    ErrorCode::UnknownLeaderEpoch,
    ErrorCode::UnknownTopicOrPartition,
    ErrorCode::UnknownTopicId,
];

/// How long after it has learnt of a new epoch a broker reports its role there, without the slack.
const ROLE_REPORTED_WITHIN: Duration = Duration::from_millis(950);

#[derive(Default)]
pub struct Roles {
    /// The first refusal of each leader that seems to have no reason. A broker learns of a new epoch before it reports
    /// its role there, so only a later commit in the same epoch proves the refusal wrong.
    refusals: SortedMap<(NodeId, TopicPartition), (Time, Violation)>,
    /// When a transaction coordinator last told a leader that it does not know the partition.
    unknown_at: SortedMap<(NodeId, TopicPartition), Time>,
}

impl Roles {
    /// A leader reads what a transaction coordinator says of the partitions of a Produce request.
    pub fn verified(&mut self, judge: &Judge<'_>, response: &AddPartitionsToTxnResponse) {
        for topic in response.results_by_transaction.iter().flat_map(|it| &it.topic_results) {
            for result in &topic.results_by_partition {
                if result.partition_error_code == ErrorCode::UnknownTopicOrPartition.code() {
                    let partition = TopicPartition::new(topic.name.detached(), result.partition_index);
                    self.unknown_at.insert((judge.node.id, partition), judge.now);
                }
            }
        }
    }

    /// Whether an error is that of a transaction coordinator, which the leader passes on.
    fn is_passed_on(&self, x: &Exchange<'_>, partition: &TopicPartition, error: ErrorCode) -> bool {
        x.request.frame.api == ApiKey::Produce
            && error == ErrorCode::UnknownTopicOrPartition
            && self.unknown_at.get(&(x.node.id, partition.clone())).is_some_and(|at| *at >= x.read_at)
    }

    /// Checks the error code of a partition, and returns the replica.
    pub fn judge<'a>(&mut self, x: &Exchange<'a>, key: &Key, error: ErrorCode, demand: Demand) -> Option<&'a Replica> {
        let Some(partition) = key.resolve(x.model) else {
            if error.is_ok() {
                x.unchecked(Guarantee::Fence, Unknown::Topic);
            }
            return None;
        };
        let replica = x.replica(&partition);
        let judge = x.judge.on(replica.map_or(&partition, |replica| &replica.partition));
        let topic = if key.id.is_zero() { None } else { x.model.topics.get(&key.id) };
        let is_of_topic = |role: &Role| topic.is_none_or(|topic| *topic == role.topic);
        let ever = |holds: &dyn Fn(&Role) -> bool| replica.is_some_and(|replica| replica.role.ever(x.read_at, holds));
        let role = replica.map(|replica| replica.role.now());
        let detail =
            format_args!("{error} for epoch {}, while the broker is {}", demand.epoch, Or(role, "not a replica"));
        if !error.is_ok() {
            let is_right = |role: &Role| role.leads() && demand.is_met_by(role) && is_of_topic(role);
            if let Some(replica) = replica
                && ELSEWHERE.contains(&error)
                && !demand.may_refuse
                && !self.is_passed_on(x, &partition, error)
                && replica.role.since() < x.read_at
                && is_right(replica.role.now())
            {
                if error == ErrorCode::NotLeaderOrFollower && hides_storage_error(x) {
                    instrument::sometimes!("storage_error_in_old_version");
                    judge.require_unless(false, Some(DISK_FAILED), OWN_EPOCH, detail);
                } else {
                    let violation = judge.violation(OWN_EPOCH, detail);
                    self.refusals.entry((x.node.id, replica.partition.clone())).or_insert((x.now, violation));
                }
            }
        } else if !ever(&|role| demand.allows_role(role)) {
            judge.require(false, ROLE, detail);
        } else if !ever(&|role| demand.is_met_by(role)) {
            judge.require(false, LEADER_EPOCH, detail);
        } else {
            judge.require(ever(&is_of_topic), TOPIC_ID, detail);
            let leader = replica.filter(|replica| replica.role.now().leads());
            if let Some(since) = leader.and_then(|leader| x.model.outdated_since(x.node, leader)) {
                judge.require(
                    x.clock().is_in_time(x.read_at, since, Duration::ZERO),
                    ENDED_EPOCH,
                    format_args!("{detail}; its metadata has had a newer epoch since {}", Seconds(since.0)),
                );
            }
        }
        replica
    }

    pub fn observe(&mut self, judge: &Judge<'_>, event: &Stamped) {
        match &event.what {
            _ if self.refusals.is_empty() => {}
            Observation::ReplicaRole { partition, .. } => drop(self.refusals.remove(&(event.node, partition.clone()))),
            Observation::HighWatermark { partition, role: ReplicaRole::Leader, leader_epoch, .. } => {
                let key = (event.node, partition.clone());
                let replica = judge.model.replica(event.node, partition);
                let is_proof = |(at, _): &(Time, _)| !judge.is_in_time(judge.now, *at, ROLE_REPORTED_WITHIN);
                if replica.is_some_and(|replica| replica.role.now().epoch == *leader_epoch)
                    && self.refusals.get(&key).is_some_and(is_proof)
                    && let Some((_, violation)) = self.refusals.remove(&key)
                {
                    judge.record_violation(Guarantee::Valid, violation);
                }
            }
            _ => {}
        }
    }
}

/// Whether the disk has failed in the window of a request whose version does not know KAFKA_STORAGE_ERROR.
fn hides_storage_error(x: &Exchange<'_>) -> bool {
    matches!((x.request.frame.api, x.request.version), (ApiKey::Fetch, ..=5) | (ApiKey::Produce, ..=3))
        && x.clock().failing_until() > x.read_at
}
