//! Groups of one member that makes one mistake, and requests for the group without a name.

use std::time::Duration;

use ErrorCode as E;
use protocol::messages::consumer_protocol_subscription::TopicPartition as Owned;
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupHeartbeatRequest, ConsumerProtocolAssignment,
    ConsumerProtocolSubscription, JoinGroupRequest, OffsetCommitRequest, OffsetDeleteRequest, OffsetFetchRequest,
    SyncGroupRequest,
};
use protocol::run_time::Time;
use protocol::{Bytes, ErrorCode, Str, versioned};
use rand::RngExt;
use runtime::surprise::Excuse;
use scenario::{node, timers};

use super::outcome::{Outcome, RARE_ERROR};
use crate::caller::{Caller, To};
use crate::topics::Topic;
use crate::verdict::{COMMITTED, IN_MEMORY, Unless, among, default};

const CONSUMER: &str = "consumer";

/// Valid expressions of RE2 with its rarer parts.
const PATTERNS: &[&str] = &[
    r"(?mU)(?-i:.*x|.*y|.*z|.*)-rare\a?\f?\r?\t?\v?",
    r"(\pL|\pL-|\p{Zl}|[[:a]|\d|-){0,60}rare",
    "[^\\x00-\\x{10FFFF}]",
];

/// A member's id, and its generation or epoch.
type Member = (Str, i32);

/// A new group.
struct Group<'a> {
    name: Str,
    topic: &'a Topic,
    since: Time,
    /// Each timeout of its members, in ms.
    timeout_ms: i32,
}

pub async fn ask(caller: &mut Caller, topic: &Topic) -> Outcome {
    match caller.rng.random_range(0..12) {
        0 => Some((caller.ask(To::Anybody, OffsetDeleteRequest::default()).await?.error_code, vec![E::InvalidGroupId])),
        1 => {
            let request = ConsumerGroupDescribeRequest { group_ids: vec![Str::EMPTY], ..default() };
            let code = caller.ask(To::Anybody, request).await?.groups.pop()?.error_code;
            Some((code, vec![E::InvalidGroupId, E::UnsupportedVersion]))
        }
        // A search for a coordinator would create a topic of 50 partitions.
        _ if !node::properties(caller.scenario(), "b1").contains_key("offsets.topic.num.partitions") => None,
        kind => {
            let timeout_ms = timers::number(caller.scenario(), "group.consumer.session.timeout.ms").try_into().ok()?;
            let group = Group { name: caller.new_name("group"), topic, since: caller.now(), timeout_ms };
            caller.subject.group = Some(group.name.clone());
            caller.subject.partitions.clear();
            let (code, errors) =
                if kind < 7 { group.of_classic(caller).await } else { group.of_consumer(caller).await }?;
            let due = group.since + group.timeout();
            if caller.span.heard >= due {
                return None;
            }
            let early = Excuse::FastTimer { from_ns: group.since.0, due_ns: due.0, seen_ns: caller.span.heard.0 };
            let verdict = among(caller.definite(code)?, &errors, RARE_ERROR).unless(COMMITTED, group.since);
            caller.judge(verdict.or_after(IN_MEMORY).or_after(&[early]));
            None
        }
    }
}

impl Group<'_> {
    fn timeout(&self) -> Duration {
        Duration::from_millis(self.timeout_ms.unsigned_abs().into())
    }

    /// A subscription that claims a partition.
    fn subscription(&self) -> Option<Bytes> {
        let topic = self.topic.name.clone();
        let owned_partitions = vec![Owned { topic: topic.clone(), partitions: vec![0], ..default() }];
        versioned::write(&ConsumerProtocolSubscription { topics: vec![topic], owned_partitions, ..default() }, 1).ok()
    }

    /// A classic member joins, in a version that needs no id for that.
    async fn join(&self, caller: &mut Caller, protocol_type: &str, metadata: Bytes) -> Option<Member> {
        let request = JoinGroupRequest {
            group_id: self.name.clone(),
            session_timeout_ms: self.timeout_ms,
            rebalance_timeout_ms: self.timeout_ms,
            protocol_type: protocol_type.into(),
            protocols: vec![JoinGroupRequestProtocol { name: "range".into(), metadata, ..default() }],
            ..default()
        };
        caller.patience = self.timeout();
        let joined = caller.ask_in(To::Group(&self.name), 1..=3, request).await;
        caller.patience = Duration::ZERO;
        let joined = joined?;
        caller.definite(joined.error_code)?.is_ok().then_some((joined.member_id, joined.generation_id))
    }

    fn sync(&self, (member_id, generation_id): Member) -> SyncGroupRequest {
        SyncGroupRequest { group_id: self.name.clone(), member_id, generation_id, ..default() }
    }

    async fn sync_with_other_protocol(&self, caller: &mut Caller, member: Member) -> Outcome {
        let protocol_type = Some(CONSUMER.into());
        let protocol_name = Some("other".into());
        let request = SyncGroupRequest { protocol_type, protocol_name, ..self.sync(member) };
        let code = caller.ask_in(To::Group(&self.name), 5..=i16::MAX, request).await?.error_code;
        Some((code, vec![E::InconsistentGroupProtocol]))
    }

    /// Commits in a version that has no member epochs.
    async fn commit(&self, caller: &mut Caller, (member_id, generation): Member, error: ErrorCode) -> Outcome {
        let partitions = vec![OffsetCommitRequestPartition::default()];
        let request = OffsetCommitRequest {
            group_id: self.name.clone(),
            member_id,
            generation_id_or_member_epoch: generation,
            topics: vec![OffsetCommitRequestTopic { name: self.topic.name.clone(), partitions, ..default() }],
            ..default()
        };
        let mut response = caller.ask_in(To::Group(&self.name), 2..=8, request).await?;
        Some((response.topics.pop()?.partitions.pop()?.error_code, vec![error]))
    }

    /// The request with which a member of KIP-848 joins.
    fn heartbeat(&self, caller: &Caller, pattern: &str) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest {
            group_id: self.name.clone(),
            member_id: caller.new_name("member"),
            rebalance_timeout_ms: self.timeout_ms,
            subscribed_topic_regex: Some(pattern.into()),
            topic_partitions: Some(Vec::new()),
            ..default()
        }
    }

    /// A classic member comes first.
    async fn of_classic(&self, caller: &mut Caller) -> Outcome {
        let garbage = Bytes::from_static(b"?");
        let (protocol_type, metadata) =
            caller.pick(&[(CONSUMER, self.subscription()?), (CONSUMER, garbage.clone()), ("connect", garbage.clone())]);
        let member = self.join(caller, protocol_type, metadata).await?;
        match caller.rng.random_range(0..4) {
            0 => self.sync_with_other_protocol(caller, member).await,
            1 => self.commit(caller, member, E::RebalanceInProgress).await,
            // The group cannot change its protocol: at least the data of its assignor would be lost.
            _ => {
                let assignment = ConsumerProtocolAssignment { user_data: Some(garbage), ..default() };
                let assignment = versioned::write(&assignment, 0).ok()?;
                let assignments =
                    vec![SyncGroupRequestAssignment { member_id: member.0.clone(), assignment, ..default() }];
                let to = To::Group(&self.name);
                let synced = caller.ask_in(to, 0..=4, SyncGroupRequest { assignments, ..self.sync(member) }).await?;
                if !caller.definite(synced.error_code)?.is_ok() {
                    return None;
                }
                let code = caller.ask(to, self.heartbeat(caller, ".*")).await?.error_code;
                Some((code, vec![E::GroupIdNotFound, E::UnsupportedVersion]))
            }
        }
    }

    /// A member of KIP-848 comes first.
    async fn of_consumer(&self, caller: &mut Caller) -> Outcome {
        let to = To::Group(&self.name);
        let deep = ["(".repeat(201), format!("{}a{}", "(".repeat(150), ")*a".repeat(150))];
        let (pattern, error) = if caller.one_in(4) {
            (caller.pick(&["(?P<a>.)(?P<a>.)", &deep[0], &deep[1]]), E::InvalidRegularExpression)
        } else {
            (caller.pick(PATTERNS), E::None)
        };
        let joined = caller.ask(to, self.heartbeat(caller, pattern)).await?;
        caller
            .expect(joined.error_code, &[error, E::UnsupportedVersion], RARE_ERROR)
            .filter(|()| joined.error_code == 0)?;
        let member = (joined.member_id?, joined.member_epoch);
        match caller.rng.random_range(0..3) {
            0 => self.commit(caller, member, E::UnsupportedVersion).await,
            1 => {
                let own = OffsetFetchRequestGroup {
                    group_id: self.name.clone(),
                    member_id: Some(member.0),
                    member_epoch: member.1 + 1_000,
                    ..default()
                };
                let mut response =
                    caller.ask_in(to, 9..=i16::MAX, OffsetFetchRequest { groups: vec![own], ..default() }).await?;
                Some((response.groups.pop()?.error_code, vec![E::StaleMemberEpoch]))
            }
            _ => {
                let classic = self.join(caller, CONSUMER, self.subscription()?).await?;
                self.sync_with_other_protocol(caller, classic).await
            }
        }
    }
}
