//! Requests that are large, or costly for their size.

use std::time::Duration;

use coordinator::{Config, Event, Request};
use protocol::messages::JoinGroupRequest;
use protocol::messages::offset_commit_request::OffsetCommitRequestPartition;
use protocol::{ErrorCode, Str};

use crate::groups::classic::join_request;
use crate::groups::client::Client;
use crate::groups::host::{Host, caller, commit, commit_errors, fetch, image, offsets};

const SECOND: Duration = Duration::from_secs(1);

/// Commits the offset 7 for the first partitions of `t0`.
fn commit_many(group: &str, partitions: i32) -> Request {
    let Request::Commit(caller, mut request) = commit(group, "", -1, 0, 7) else { unreachable!() };
    let first = request.topics[0].partitions.remove(0);
    let partition = |partition_index| OffsetCommitRequestPartition { partition_index, ..first.clone() };
    request.topics[0].partitions = (0..partitions).map(partition).collect();
    Request::Commit(caller, request)
}

#[test]
fn a_commit_fits_if_its_batch_does() {
    const GROUP: &str = "a-group-with-a-name-of-32-bytes.";
    let mut host = Host::new(Config::default());
    assert_eq!(commit_errors(host.call(commit_many(GROUP, 10_000))), [0; 10_000]);
    let size = host.log[0].bytes.len();
    assert_eq!(host.machine.take_oversized(), None);

    host.machine.configure(Config { batch_max: size - 1, ..Config::default() });
    assert_eq!(commit_errors(host.call(commit_many(GROUP, 10_000))), [-1; 10_000]);
    let oversized = host.machine.take_oversized().expect("a refusal");
    assert_eq!((&*oversized.name, oversized.size, oversized.limit), (GROUP, size, size - 1));
    host.machine.configure(Config { batch_max: size, ..Config::default() });
    assert_eq!(commit_errors(host.call(commit_many(GROUP, 10_000))), [0; 10_000]);
}

#[test]
fn a_long_name_is_not_copied_for_each_partition() {
    let mut host = Host::new(Config::default());
    let group = "g".repeat(32_000);
    assert_eq!(commit_errors(host.call(commit_many(&group, 2_000))), [-1; 2_000]);
    assert!(host.machine.take_oversized().is_some_and(|it| it.size < it.limit + 33_000));
    let many = fetch(&group, &[0; 50_000], false);
    assert_eq!(host.call(many.clone()), many.refused(ErrorCode::InvalidRequest));
}

#[test]
fn offsets_stay_while_their_tombstones_do_not_fit() {
    let mut host = Host::new(Config { offsets_retention: SECOND, ..Config::default() });
    host.call(commit("g", "", -1, 0, 7));
    host.machine.configure(Config { batch_max: 0, ..host.config.clone() });
    host.pass(601 * SECOND);
    assert_eq!(offsets(host.call(fetch("g", &[0], false))), [7]);
    host.machine.configure(host.config.clone());
    host.pass(601 * SECOND);
    assert_eq!(offsets(host.call(fetch("g", &[0], false))), [-1]);
}

#[test]
fn a_member_may_repeat_a_protocol_and_have_the_longest_name() {
    let mut host = Host::new(Config::default());
    let plain = join_request(&Str::EMPTY, Some(&"i".repeat(32_767)));
    let with = |count| JoinGroupRequest { protocols: vec![plain.protocols[0].clone(); count], ..plain.clone() };
    let refused = host.send(Request::Join(caller(9), with(1_001)));
    assert_eq!(host.joined(refused).error_code, ErrorCode::InvalidRequest.code());
    let join = host.send(Request::Join(caller(9), with(1_000)));
    host.pass(7 * SECOND);
    let joined = host.joined(join);
    assert_eq!(joined.protocol_name.as_deref(), Some("range"));
    host.sync(&joined.member_id, joined.generation_id, &[]);
    assert_eq!(host.changes.last().map(|change| change.state.name()), Some("Stable"));
}

#[test]
fn a_costly_expression_is_resolved_in_turns_with_those_of_other_groups() {
    let mut host = Host::new(Config::default());
    host.checks = false;
    host.apply(Event::Metadata { image: image(&[1; 2_000]), removed: Vec::new() });
    let client = |regex: &str| Client { regex: Some(regex.into()), ..Client::new("a", &[]) };
    let other = client("((.?){100}){10}7").request();
    let other = protocol::messages::ConsumerGroupHeartbeatRequest { group_id: "other".into(), ..other };
    host.call(Request::ConsumerHeartbeat(caller(1), other));
    let mut member = client(r"((x?){100}){4}t1?7\d\d");
    host.round(&mut member);
    host.round(&mut member);
    assert_eq!(member.owned.len(), 0, "one turn is not enough");

    let epoch = |host: &Host, group: &str| host.changes.iter().rfind(|it| it.group == *group).map(|it| it.generation);
    host.pass(SECOND / 20);
    assert_eq!((epoch(&host, "g"), epoch(&host, "other")), (Some(2), Some(1)));
    host.pass(2 * SECOND);
    assert_eq!(epoch(&host, "other"), Some(2));
    host.settle(&mut [&mut member]);
    assert_eq!(member.owned.len(), 200);
}
