//! What a member of a group does after each error of its coordinator, in both protocols.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::fake::{FakeCluster, config, with_fake_cluster};
use client::{AutoOffsetReset, ClientConfig, ConsumerEvent, GroupConsumer, GroupEvent, GroupProtocol};
use protocol::{ApiKey, ErrorCode};
use runtime::Env;

/// What a member went through until it had committed everything.
#[derive(Debug, Default, PartialEq, Eq)]
struct MemberHistory {
    /// Every record in the order of reading.
    read: Vec<i64>,
    /// How often the group removed the member.
    lost: usize,
    /// The fatal error, if any.
    failed: Option<ErrorCode>,
}

/// Reads two records, one after the other, while each of these requests is refused once. The second record is written
/// when the first is committed.
async fn run_member(
    env: Env,
    fake: FakeCluster,
    protocol: GroupProtocol,
    refusals: &[(ApiKey, ErrorCode)],
) -> MemberHistory {
    fake.with(|state| {
        let (topic, _) = state.topics["t"];
        state.group.topic = topic;
        state.group.partitions = vec![0];
        for (key, error) in refusals {
            state.group.refusals.entry(*key).or_default().push_back(*error);
        }
    });
    fake.log("t", 0, |log| log.write(&["a"]));
    let config = ClientConfig {
        group_id: "g".into(),
        group_protocol: protocol,
        auto_offset_reset: AutoOffsetReset::Earliest,
        ..config(1)
    };
    let mut member = GroupConsumer::new(&env, config, ["t".into()]);
    let mut history = MemberHistory::default();
    let committed = |fake: &FakeCluster| fake.with(|state| state.group.committed.get(&0).copied().unwrap_or(0));
    let deadline = env.mono() + Duration::from_secs(60);
    while committed(&fake) < 2 {
        let event = env.timeout_at(deadline, member.next()).await;
        match event.unwrap_or_else(|_| panic!("the member goes on after {refusals:?}: {history:?}")) {
            GroupEvent::Read(ConsumerEvent::Records { records, .. }) => {
                history.read.extend(records.iter().map(|record| record.offset.0));
            }
            GroupEvent::Lost { .. } => history.lost += 1,
            GroupEvent::Failed { error } => {
                history.failed = Some(error);
                return history;
            }
            _ => {}
        }
        if committed(&fake) == 1 && fake.log("t", 0, |log| log.end()) == 1 {
            fake.log("t", 0, |log| log.write(&["b"]));
        }
    }
    history
}

/// Runs a member whose first request of this API fails with this error.
fn run_with_error(protocol: GroupProtocol, key: ApiKey, error: ErrorCode) -> MemberHistory {
    with_fake_cluster(1, move |env, fake| async move { run_member(env, fake, protocol, &[(key, error)]).await })
}

#[test]
fn classic_member_continues_after_retriable_errors() {
    use ErrorCode as E;
    let retriable = [
        (ApiKey::FindCoordinator, E::CoordinatorNotAvailable),
        (ApiKey::JoinGroup, E::CoordinatorLoadInProgress),
        (ApiKey::JoinGroup, E::CoordinatorNotAvailable),
        (ApiKey::JoinGroup, E::NotCoordinator),
        (ApiKey::JoinGroup, E::RebalanceInProgress),
        (ApiKey::SyncGroup, E::CoordinatorLoadInProgress),
        (ApiKey::SyncGroup, E::NotCoordinator),
        (ApiKey::SyncGroup, E::RebalanceInProgress),
        (ApiKey::Heartbeat, E::CoordinatorLoadInProgress),
        (ApiKey::Heartbeat, E::NotCoordinator),
        (ApiKey::Heartbeat, E::RebalanceInProgress),
        (ApiKey::OffsetFetch, E::CoordinatorLoadInProgress),
        (ApiKey::OffsetFetch, E::NotCoordinator),
        (ApiKey::OffsetFetch, E::UnstableOffsetCommit),
        (ApiKey::OffsetCommit, E::CoordinatorLoadInProgress),
        (ApiKey::OffsetCommit, E::NotCoordinator),
        (ApiKey::OffsetCommit, E::RequestTimedOut),
    ];
    for (key, error) in retriable {
        let history = run_with_error(GroupProtocol::Classic, key, error);
        assert_eq!(history, MemberHistory { read: vec![0, 1], ..MemberHistory::default() }, "{key:?} with {error:?}");
    }
}

#[test]
fn removed_classic_member_rejoins_and_resumes_at_the_committed_offset() {
    use ErrorCode as E;
    let removals = [
        (ApiKey::JoinGroup, E::UnknownMemberId, 0),
        (ApiKey::SyncGroup, E::UnknownMemberId, 0),
        (ApiKey::SyncGroup, E::IllegalGeneration, 0),
        (ApiKey::Heartbeat, E::UnknownMemberId, 1),
        (ApiKey::Heartbeat, E::IllegalGeneration, 1),
        (ApiKey::OffsetCommit, E::UnknownMemberId, 1),
        (ApiKey::OffsetCommit, E::IllegalGeneration, 1),
    ];
    for (key, error, lost) in removals {
        let history = run_with_error(GroupProtocol::Classic, key, error);
        assert_eq!((history.lost, history.failed), (lost, None), "{key:?} with {error:?}");
        // Nothing was committed when it was removed, so the first record comes twice if it had been read.
        let again = if lost > 0 { vec![0, 0, 1] } else { vec![0, 1] };
        assert_eq!(history.read, again, "{key:?} with {error:?}");
    }
}

#[test]
fn member_reports_failure_after_a_fatal_error() {
    use ErrorCode as E;
    let classic = [
        (ApiKey::FindCoordinator, E::GroupAuthorizationFailed),
        (ApiKey::JoinGroup, E::GroupAuthorizationFailed),
        (ApiKey::JoinGroup, E::InconsistentGroupProtocol),
        (ApiKey::JoinGroup, E::InvalidSessionTimeout),
        (ApiKey::JoinGroup, E::GroupMaxSizeReached),
        (ApiKey::JoinGroup, E::FencedInstanceId),
        (ApiKey::SyncGroup, E::GroupAuthorizationFailed),
        (ApiKey::SyncGroup, E::FencedInstanceId),
        (ApiKey::Heartbeat, E::GroupAuthorizationFailed),
        (ApiKey::Heartbeat, E::FencedInstanceId),
        (ApiKey::OffsetCommit, E::FencedInstanceId),
    ];
    let modern = [
        (ApiKey::ConsumerGroupHeartbeat, E::GroupAuthorizationFailed),
        (ApiKey::ConsumerGroupHeartbeat, E::UnsupportedAssignor),
        (ApiKey::ConsumerGroupHeartbeat, E::UnreleasedInstanceId),
        (ApiKey::ConsumerGroupHeartbeat, E::GroupMaxSizeReached),
    ];
    let classic = classic.map(|it| (GroupProtocol::Classic, it));
    for (protocol, (key, error)) in classic.into_iter().chain(modern.map(|it| (GroupProtocol::Consumer, it))) {
        assert_eq!(run_with_error(protocol, key, error).failed, Some(error), "{key:?}");
    }
}

#[test]
fn consumer_protocol_member_continues_after_retriable_errors() {
    use ErrorCode as E;
    let retriable = [
        (ApiKey::ConsumerGroupHeartbeat, E::CoordinatorLoadInProgress),
        (ApiKey::ConsumerGroupHeartbeat, E::NotCoordinator),
        (ApiKey::OffsetFetch, E::StaleMemberEpoch),
        (ApiKey::OffsetCommit, E::StaleMemberEpoch),
        (ApiKey::OffsetCommit, E::NotCoordinator),
    ];
    for (key, error) in retriable {
        let history = run_with_error(GroupProtocol::Consumer, key, error);
        assert_eq!(history, MemberHistory { read: vec![0, 1], ..MemberHistory::default() }, "{key:?} with {error:?}");
    }
}

#[test]
fn fenced_consumer_protocol_member_rejoins() {
    for error in [ErrorCode::FencedMemberEpoch, ErrorCode::UnknownMemberId] {
        // The first two heartbeats join and confirm the partition.
        let history = with_fake_cluster(1, move |env, fake| async move {
            let key = ApiKey::ConsumerGroupHeartbeat;
            let refusals = [(key, ErrorCode::None), (key, ErrorCode::None), (key, error)];
            run_member(env, fake, GroupProtocol::Consumer, &refusals).await
        });
        assert_eq!((history.lost, history.failed), (1, None), "{error:?}");
        assert_eq!(history.read, [0, 0, 1], "{error:?}: it goes on at the committed offset");
    }
}

#[test]
fn members_with_the_same_client_id_get_different_member_ids() {
    let ids = with_fake_cluster(1, |env, fake| async move {
        fake.with(|state| {
            state.group.topic = state.topics["t"].0;
            state.group.partitions = vec![0];
        });
        let config = ClientConfig { group_id: "g".into(), group_protocol: GroupProtocol::Consumer, ..config(1) };
        let mut ids = BTreeSet::new();
        for _ in 0..3 {
            let mut member = GroupConsumer::new(&env, config.clone(), ["t".into()]);
            while member.membership().is_none() {
                member.next().await;
            }
            ids.extend(member.membership().map(|membership| membership.member));
        }
        ids
    });
    assert_eq!(ids.len(), 3, "{ids:?}");
}
