//! Requests that are refused in unusual states of a group or of its log.

use std::time::Duration;

use coordinator::{Config, Coordinator, Event, Record, Request, Response};
use protocol::batch::{AnyBatch, BatchBuilder, Codec};
use protocol::messages::GroupMetadataValue;
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::{Bytes, ErrorCode, LeaderEpoch, Offset, Str};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use crate::groups::classic::{Pair, state};
use crate::groups::client::Client;
use crate::groups::host::{Host, caller, commit, commit_errors, fetch, offsets};
use crate::groups::migration::{Classic, assigned, classic_group, mixed};
use crate::groups::transactions::in_transaction;

const SECOND: Duration = Duration::from_secs(1);

/// A group of two static members that waits for its assignment.
fn completing(host: &mut Host) -> Pair {
    let joins = ["a", "b"].map(|instance| host.join(&Str::EMPTY, Some(instance)));
    host.pass(7 * SECOND);
    let [leader, other] = joins.map(|join| host.joined(join));
    Pair { leader: leader.member_id, follower: other.member_id, generation: leader.generation_id }
}

#[test]
fn a_sync_ends_when_it_is_repeated_or_its_member_is_replaced() {
    let mut host = Host::new(Config::default());
    let Pair { follower: member, generation, .. } = completing(&mut host);
    let [first, second] = [(); 2].map(|()| host.sync(&member, generation, &[]));
    assert_eq!(host.synced(first).error_code, ErrorCode::UnknownMemberId.code());
    assert!(host.is_waiting(second));
    host.join(&Str::EMPTY, Some("b"));
    assert_eq!(host.synced(second).error_code, ErrorCode::FencedInstanceId.code());
}

#[test]
fn an_assignment_that_is_too_large_begins_a_rebalance() {
    let mut host = Host::new(Config { batch_max: 1_000, ..Config::default() });
    let Pair { leader, follower: member, generation } = completing(&mut host);
    let syncs = [host.sync(&member, generation, &[]), host.sync_with(&leader, generation, vec![0; 1_000].into())];
    assert_eq!(syncs.map(|sync| host.synced(sync).error_code), [ErrorCode::UnknownServerError.code(); 2]);
    assert_eq!(state(&mut host), "PreparingRebalance");
}

#[test]
fn an_id_that_was_given_to_a_dynamic_member_is_no_static_one() {
    let mut host = Host::new(Config::default());
    let first = host.join(&Str::EMPTY, None);
    let id = host.joined(first).member_id;
    let second = host.join(&id, Some("a"));
    assert_eq!(host.joined(second).error_code, ErrorCode::UnknownServerError.code());
}

#[test]
fn a_rebalance_waits_as_long_as_only_static_members_are_left() {
    let mut host = Host::new(Config::default());
    let Pair { leader, follower: member, generation } = completing(&mut host);
    let members = vec![MemberIdentity { member_id: leader, ..Default::default() }];
    host.call(Request::Leave { group: "g".into(), members });
    // The rebalance timeout is a minute.
    for _ in 0..30 {
        host.pass(5 * SECOND);
        assert_eq!(host.beat(&member, generation), ErrorCode::RebalanceInProgress);
    }
    let join = host.join(&member, Some("b"));
    assert_eq!(host.joined(join).generation_id, generation + 1);
}

#[test]
fn a_classic_group_that_would_not_be_a_valid_consumer_group_stays() {
    for (size_max, why) in [(1, "more members than"), (9, "a partition to two members")] {
        let mut config = Config::default();
        config.consumer.size_max = size_max;
        let mut host = Host::new(config);
        let joins = [(); 2].map(|()| host.send(Request::Join(caller(3), Classic::new().request())));
        host.pass(7 * SECOND);
        let [leader, other] = joins.map(|join| host.joined(join));
        host.sync_all(&leader.member_id, leader.generation_id, [&leader.member_id, &other.member_id], &assigned(&[0]));
        let response = host.heartbeat(Client::new("new", &["t0"]).request());
        assert!(response.error_message.as_ref().is_some_and(|message| message.contains(why)), "{response:?}");
        assert_eq!(state(&mut host), "Stable");
    }
}

#[test]
fn a_classic_group_stays_if_its_conversion_is_too_large() {
    let mut host = Host::new(Config::default());
    let member = classic_group(&mut host);
    host.machine.configure(Config { batch_max: 100, ..Config::default() });
    assert_eq!(host.round(&mut Client::new("new", &["t0"])), ErrorCode::UnknownServerError);
    assert_eq!((host.beat(&member.id, member.generation), state(&mut host)), (ErrorCode::None, "Stable".into()));
}

#[test]
fn a_producer_commits_for_a_consumer_group_with_a_current_epoch_or_with_none() {
    let mut host = Host::new(Config::default());
    let (_, member) = mixed(&mut host);
    let owned = member.owned.first().expect("two partitions").partition;
    let mut call = |id: &str, epoch| commit_errors(host.call(in_transaction((7, 0), id, epoch, owned, 1)));
    assert_eq!(call("new", member.epoch), [0]);
    assert_eq!(call("new", member.epoch + 1), [ErrorCode::IllegalGeneration.code()]);
    assert_eq!(call("", -1), [0]);
}

#[test]
fn offsets_of_an_empty_group_of_an_old_release_expire_from_their_commit_on() {
    let mut host = Host::new(Config { offsets_retention: 1_000 * SECOND, ..Config::default() });
    let protocol_type = "consumer".into();
    let group = GroupMetadataValue { protocol_type, current_state_timestamp: -1, ..Default::default() };
    // Kafka 4.0 wrote the second record.
    host.replace_log(&[Record::Classic("g".into(), Some(group)), Record::TopicsRemoved("other".into())]);
    host.fail_over();
    host.call(commit("g", "", -1, 0, 7));
    for expected in [7, -1] {
        host.pass(601 * SECOND);
        assert_eq!(offsets(host.call(fetch("g", &[0], false))), [expected]);
    }
}

#[test]
fn a_coordinator_whose_log_cannot_be_loaded_serves_nobody() {
    let mut host = Host::new(Config::default());
    host.machine = Coordinator::new(Config::default(), host.image.clone(), host.now, ChaCha8Rng::seed_from_u64(1));
    let mut batch = BatchBuilder::new(Codec::None);
    batch.append(host.now.wall, Some(Bytes::from_static(&[0, 1, 0, 9])), None, &[]);
    let batches = vec![AnyBatch::Now(batch.build().expect("a small batch"))];
    assert!(host.machine.handle(host.now, Event::Load { batches }.into(), &mut Vec::new()).is_err());
    host.apply(Event::Elected { epoch: LeaderEpoch(2), start: Offset::ZERO, high_watermark: Offset::ZERO });
    assert_eq!(host.call(Request::Delete("g".into())), Response::Delete(ErrorCode::NotCoordinator));
}
