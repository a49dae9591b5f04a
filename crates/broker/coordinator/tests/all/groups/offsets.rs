//! Committed offsets.

use std::time::Duration;

use coordinator::{Config, Event, Request, Response};
use protocol::messages::OffsetDeleteRequest;
use protocol::messages::offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use protocol::{ErrorCode, Offset, Str};

use crate::groups::classic::Pair;
use crate::groups::host::{Host, commit, commit_errors, fetch, image, offsets, topic_id};

const DAY: Duration = Duration::from_secs(86_400);

#[test]
fn a_committed_offset_is_returned_for_ever() {
    let mut host = Host::new(Config::default());
    assert_eq!(commit_errors(host.call(commit("g", "", -1, 0, 7))), [0]);
    assert_eq!(commit_errors(host.call(commit("g", "", -1, 1, 8))), [0]);
    assert_eq!(commit_errors(host.call(commit("g", "", -1, 0, 3))), [0], "a consumer may go back");
    assert_eq!(offsets(host.call(fetch("g", &[0, 1, 2], false))), [3, 8, -1]);
    host.fail_over();
    assert_eq!(offsets(host.call(fetch("g", &[0, 1, 2], true))), [3, 8, -1]);
    assert_eq!(offsets(host.call(fetch("other", &[0], false))), [-1]);
}

#[test]
fn a_commit_is_visible_once_it_is_committed() {
    let mut host = Host::new(Config::default());
    host.call(commit("g", "", -1, 0, 1));
    host.commits = false;
    let late = host.send(commit("g", "", -1, 0, 2));
    assert!(host.is_waiting(late));
    assert_eq!(offsets(host.call(fetch("g", &[0], false))), [1]);
    let newest = host.send(fetch("g", &[0], true));
    assert!(host.is_waiting(newest), "it has seen what is not committed");
    host.commit();
    assert_eq!(commit_errors(host.response(late)), [0]);
    let response = host.response(newest);
    assert_eq!(offsets(response), [2]);
}

#[test]
fn a_commit_that_the_log_refuses_has_not_happened() {
    let mut host = Host::new(Config::default());
    host.call(commit("g", "", -1, 0, 1));
    host.commits = false;
    let kept = host.end;
    let refused = host.send(commit("g", "", -1, 0, 2));
    host.apply(Event::AppendFailed { from: kept });
    host.end = kept;
    host.commits = true;
    host.log.pop();
    assert_eq!(commit_errors(host.response(refused)), [ErrorCode::CoordinatorNotAvailable.code()]);
    assert_eq!(offsets(host.call(fetch("g", &[0], true))), [1]);
    host.call(commit("g", "", -1, 0, 3));
    assert_eq!(offsets(host.call(fetch("g", &[0], false))), [3]);
}

#[test]
fn a_group_of_members_refuses_commits_of_others() {
    let mut host = Host::new(Config::default());
    let Pair { leader: a, generation, .. } = host.pair();
    let unknown = ErrorCode::UnknownMemberId.code();
    assert_eq!(commit_errors(host.call(commit("g", "", -1, 0, 1))), [unknown]);
    assert_eq!(commit_errors(host.call(commit("g", "x", generation, 0, 1))), [unknown]);
    assert_eq!(commit_errors(host.call(commit("g", &a, generation - 1, 0, 1))), [ErrorCode::IllegalGeneration.code()]);
    assert_eq!(commit_errors(host.call(commit("new", "x", 1, 0, 1))), [ErrorCode::GroupIdNotFound.code()]);
    assert_eq!(offsets(host.call(fetch("g", &[0], false))), [-1]);
}

#[test]
fn long_metadata_refuses_one_partition_only() {
    let mut host = Host::new(Config::default());
    let Request::Commit(caller, mut request) = commit("g", "", -1, 0, 1) else { panic!("a commit") };
    let mut long = request.topics[0].partitions[0].clone();
    // Kafka counts UTF-16 units: this has 4,096 of them and twice as many bytes.
    request.topics[0].partitions[0].committed_metadata = Some("é".repeat(4096).into());
    long.partition_index = 1;
    long.committed_metadata = Some("x".repeat(4097).into());
    request.topics[0].partitions.push(long);
    let errors = commit_errors(host.call(Request::Commit(caller, request)));
    assert_eq!(errors, [0, ErrorCode::OffsetMetadataTooLarge.code()]);
    assert_eq!(offsets(host.call(fetch("g", &[0, 1], false))), [1, -1]);
}

#[test]
fn offsets_expire_a_week_after_their_last_commit() {
    let mut host = Host::new(Config::default());
    host.call(commit("g", "", -1, 0, 1));
    host.pass(4 * DAY);
    host.call(commit("g", "", -1, 1, 2));
    host.pass(4 * DAY);
    assert_eq!(offsets(host.call(fetch("g", &[0, 1], false))), [-1, 2]);
    host.pass(4 * DAY);
    assert_eq!(offsets(host.call(fetch("g", &[0, 1], false))), [-1, -1]);
    let Response::List(Ok(groups)) = host.call(Request::List { states: vec![], types: vec![] }) else {
        panic!("a list")
    };
    assert!(groups.is_empty(), "a group without offsets and members is gone: {groups:?}");
}

#[test]
fn a_group_with_members_keeps_the_offsets_of_its_topics() {
    let mut host = Host::new(Config::default());
    let Pair { leader: a, follower: b, generation } = host.pair();
    host.call(commit("g", &a, generation, 0, 1));
    // Heartbeats for eight days would take long: these sessions are renewed by hand.
    host.now.wall.0 += 8 * 86_400_000;
    for _ in 0..200 {
        host.pass(Duration::from_secs(4));
        host.beat(&a, generation);
        host.beat(&b, generation);
    }
    assert_eq!(offsets(host.call(fetch("g", &[0], false))), [1]);
}

#[test]
fn an_administrator_deletes_offsets_and_groups() {
    let mut host = Host::new(Config::default());
    host.call(commit("g", "", -1, 0, 1));
    host.call(commit("g", "", -1, 1, 2));
    let partition = OffsetDeleteRequestPartition { partition_index: 0, ..Default::default() };
    let topic = OffsetDeleteRequestTopic { name: "t0".into(), partitions: vec![partition], ..Default::default() };
    let request = OffsetDeleteRequest { group_id: "g".into(), topics: vec![topic], ..Default::default() };
    let Response::DeleteOffsets(response) = host.call(Request::DeleteOffsets(request.clone())) else {
        panic!("no answer")
    };
    assert_eq!((response.error_code, response.topics[0].partitions[0].error_code), (0, 0));
    assert_eq!(offsets(host.call(fetch("g", &[0, 1], false))), [-1, 2]);
    assert_eq!(host.call(Request::Delete("g".into())), Response::Delete(ErrorCode::None));
    assert_eq!(host.call(Request::Delete("g".into())), Response::Delete(ErrorCode::GroupIdNotFound));
    assert_eq!(offsets(host.call(fetch("g", &[1], false))), [-1]);

    host.pair();
    assert_eq!(host.call(Request::Delete("g".into())), Response::Delete(ErrorCode::NonEmptyGroup));
    let Response::DeleteOffsets(response) = host.call(Request::DeleteOffsets(request)) else { panic!("no answer") };
    assert_eq!(response.topics[0].partitions[0].error_code, ErrorCode::GroupSubscribedToTopic.code());
}

// finds: pending_deletion_hides_offsets
#[test]
fn all_offsets_of_a_group_are_listed_until_its_deletion_is_committed() {
    let list_offsets = |host: &mut Host| {
        let group = OffsetFetchRequestGroup { group_id: "g".into(), topics: None, ..Default::default() };
        let Response::Offsets(all) = host.call(Request::FetchOffsets { group, require_stable: false }) else {
            panic!("expected offsets")
        };
        all.topics.iter().flat_map(|topic| &topic.partitions).map(|it| it.committed_offset).collect::<Vec<_>>()
    };
    let mut host = Host::new(Config::default());
    host.call(commit("g", "", -1, 0, 7));

    host.commits = false;
    let deletion = host.send(Request::Delete("g".into()));
    assert!(host.is_waiting(deletion));
    assert_eq!(list_offsets(&mut host), [7]);

    host.commit();
    assert_eq!(host.response(deletion), Response::Delete(ErrorCode::None));
    assert!(list_offsets(&mut host).is_empty());
}

#[test]
fn a_deleted_topic_takes_its_offsets_along() {
    let mut host = Host::new(Config::default());
    host.call(commit("g", "", -1, 0, 1));
    let removed = vec![(topic_id(0), Str::from("t0"))];
    host.apply(Event::Metadata { image: image(&[]), removed });
    host.flush();
    assert_eq!(offsets(host.call(fetch("g", &[0], false))), [-1]);
}

#[test]
fn all_offsets_of_a_group_are_listed_by_topic() {
    let mut host = Host::new(Config::default());
    for partition in [2, 0] {
        host.call(commit("g", "", -1, partition, 5));
    }
    host.call(commit("h", "", -1, 1, 5));
    let group = OffsetFetchRequestGroup { group_id: "g".into(), topics: None, ..Default::default() };
    let Response::Offsets(all) = host.call(Request::FetchOffsets { group, require_stable: false }) else {
        panic!("offsets")
    };
    let found: Vec<_> = all.topics[0].partitions.iter().map(|it| it.partition_index).collect();
    assert_eq!((all.topics.len(), found), (1, vec![0, 2]));
    assert_eq!(host.end, Offset(3));
}

#[test]
fn a_fetch_of_all_offsets_leaves_out_those_that_are_not_committed() {
    let mut host = Host::new(Config::default());
    host.call(commit("g", "", -1, 0, 5));
    host.commits = false;
    host.send(commit("g", "", -1, 1, 6));
    let Request::FetchOffsets { mut group, require_stable } = fetch("g", &[], false) else { panic!("no fetch") };
    group.topics = None;
    assert_eq!(offsets(host.call(Request::FetchOffsets { group, require_stable })), [5]);
}
