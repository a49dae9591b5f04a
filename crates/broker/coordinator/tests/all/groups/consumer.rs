//! Consumer groups whose coordinator assigns the partitions (KIP-848).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use coordinator::{Config, Event, Record, Request, Response};
use protocol::messages::ConsumerGroupHeartbeatRequest;
use protocol::messages::config_record::ConfigRecord;
use protocol::{ErrorCode, LeaderEpoch, Str};

use crate::groups::client::{Client, partition};
use crate::groups::host::{Host, caller, commit, commit_errors, fetch, image, offsets, topic_id};

const SECOND: Duration = Duration::from_secs(1);

/// The types of the records from this batch on: the numbers at the beginning of their keys.
fn kinds(host: &Host, from: usize) -> Vec<i16> {
    let records = host.log[from..].iter().flat_map(|batch| batch.records().expect("a good batch"));
    let keys = records.map(|record| record.expect("a good record").key.expect("a key"));
    keys.map(|key| i16::from_be_bytes([key[0], key[1]])).collect()
}

/// Two members that share the eight partitions of `t0` and `t1`.
pub fn pair(host: &mut Host) -> (Client, Client) {
    let mut a = Client::new("a", &["t0", "t1"]);
    let mut b = Client::new("b", &["t0", "t1"]);
    host.settle(&mut [&mut a, &mut b]);
    assert_eq!((a.owned.len(), b.owned.len()), (4, 4));
    assert!(a.owned.is_disjoint(&b.owned));
    (a, b)
}

#[test]
fn the_first_member_gets_everything_at_once() {
    let mut host = Host::new(Config::default());
    let mut a = Client::new("a", &["t0", "t1"]);
    assert_eq!(host.round(&mut a), ErrorCode::None);
    assert_eq!((a.epoch, a.owned.len()), (2, 8));
    // Subscription, group epoch, target, target epoch, assignment: in Kafka's order and in one batch.
    assert_eq!((host.log.len(), kinds(&host, 0)), (1, vec![5, 3, 7, 6, 8]));
    assert_eq!(host.group_state(), "Stable");
    let end = host.end;
    host.round(&mut a);
    host.round(&mut a);
    assert_eq!(host.end, end, "a heartbeat without news writes nothing");
}

#[test]
fn a_partition_changes_hands_when_its_owner_has_given_it_up() {
    let mut host = Host::new(Config::default());
    let mut a = Client::new("a", &["t0", "t1"]);
    let mut b = Client::new("b", &["t0", "t1"]);
    host.round(&mut a);
    host.pass(SECOND);
    host.round(&mut b);
    assert_eq!((b.epoch, b.owned.len()), (3, 0), "everything has an owner");

    let response = host.heartbeat(a.request());
    a.receive(&response);
    assert_eq!((a.epoch, a.wanted.len(), a.owned.len()), (2, 4, 8), "it keeps its epoch until it has obeyed");
    host.round(&mut b);
    assert_eq!(b.owned.len(), 0, "the other may still read");
    assert_eq!(host.group_state(), "Reconciling");

    a.adopt();
    host.round(&mut a);
    host.round(&mut b);
    assert_eq!((a.epoch, b.epoch, b.owned.len()), (3, 3, 4));
    assert!(a.owned.is_disjoint(&b.owned));
    assert_eq!(host.group_state(), "Stable");
}

#[test]
fn a_partition_that_comes_back_to_its_owner_is_not_free() {
    let mut host = Host::new(Config::default());
    let [mut a, mut b, mut c] = ["a", "b", "c"].map(|id| Client::new(id, &["t0"]));
    host.round(&mut a);
    host.pass(SECOND);
    host.round(&mut b);
    let response = host.heartbeat(a.request());
    a.receive(&response);
    assert_eq!(a.wanted.len(), 2, "it must give up two");
    host.heartbeat(ConsumerGroupHeartbeatRequest { member_epoch: -1, ..b.request() });
    host.pass(SECOND);
    // It gives them up, and gets them back with the next assignment.
    a.adopt();
    host.round(&mut a);
    host.round(&mut a);
    assert_eq!(a.owned.len(), 4);
    host.pass(SECOND);
    host.round(&mut c);
    assert_eq!(c.owned.len(), 0, "everything has an owner");
}

#[test]
fn a_member_that_gives_up_nothing_is_removed() {
    let mut host = Host::new(Config::default());
    let mut a = Client::new("a", &["t0"]);
    let mut b = Client::new("b", &["t0"]);
    host.round(&mut a);
    host.pass(SECOND);
    host.round(&mut b);
    for _ in 0..13 {
        host.heartbeat(ConsumerGroupHeartbeatRequest { topic_partitions: None, ..a.request() });
        host.round(&mut b);
        host.pass(5 * SECOND);
    }
    assert_eq!(host.round(&mut a), ErrorCode::UnknownMemberId);
    host.round(&mut b);
    assert_eq!(b.owned.len(), 4);
}

#[test]
fn a_silent_member_is_removed_when_its_session_ends() {
    let mut host = Host::new(Config::default());
    let (mut a, mut b) = pair(&mut host);
    for _ in 0..10 {
        host.pass(5 * SECOND);
        host.round(&mut a);
    }
    assert_eq!(a.owned.len(), 8);
    assert_eq!(host.round(&mut b), ErrorCode::UnknownMemberId);
    host.settle(&mut [&mut a, &mut b]);
    assert_eq!((a.owned.len(), b.owned.len()), (4, 4));
}

#[test]
fn members_leave_an_empty_group_behind() {
    let mut host = Host::new(Config::default());
    let (mut a, b) = pair(&mut host);
    let leave = |client: &Client| ConsumerGroupHeartbeatRequest { member_epoch: -1, ..client.request() };
    let epoch = a.epoch;
    assert_eq!(host.heartbeat(leave(&b)).member_epoch, -1);
    host.pass(SECOND);
    host.round(&mut a);
    assert_eq!((a.epoch, a.owned.len()), (epoch + 1, 8));
    let from = host.log.len();
    host.heartbeat(leave(&a));
    assert_eq!(kinds(&host, from), [8, 7, 5, 3]);
    assert_eq!(host.group_state(), "Empty");
    assert_eq!(host.heartbeat(leave(&a)).error_code, ErrorCode::UnknownMemberId.code());
    let from = host.log.len();
    assert_eq!(host.call(Request::Delete("g".into())), Response::Delete(ErrorCode::None));
    assert_eq!(kinds(&host, from), [6, 4, 3]);
    assert_eq!(host.call(Request::Delete("g".into())), Response::Delete(ErrorCode::GroupIdNotFound));
}

#[test]
fn a_clock_that_was_set_back_delays_no_assignment() {
    let mut host = Host::new(Config::default());
    let mut a = Client::new("a", &["t0"]);
    let mut b = Client::new("b", &["t0"]);
    host.settle(&mut [&mut a]);
    host.now.wall.0 -= 3_600_000;
    host.settle(&mut [&mut a, &mut b]);
    assert_eq!((a.owned.len(), b.owned.len()), (2, 2));
}

#[test]
fn a_static_member_returns_without_a_rebalance() {
    let mut host = Host::new(Config::default());
    let mut a = Client::fixed("a", "one", &["t0", "t1"]);
    let mut b = Client::new("b", &["t0", "t1"]);
    host.settle(&mut [&mut a, &mut b]);
    let epoch = a.epoch;
    let owned = a.owned.clone();
    let mut c = Client::fixed("c", "one", &["t0", "t1"]);
    assert_eq!(host.round(&mut c), ErrorCode::UnreleasedInstanceId, "its place is not free");

    let away = ConsumerGroupHeartbeatRequest { member_epoch: -2, ..a.request() };
    assert_eq!(host.heartbeat(away).member_epoch, -2);
    host.round(&mut b);
    assert_eq!((b.epoch, b.owned.len()), (epoch, 4), "nobody else gets its partitions");
    assert_eq!(host.round(&mut c), ErrorCode::None);
    assert_eq!((c.epoch, &c.owned), (epoch, &owned));
    assert_eq!(host.round(&mut a), ErrorCode::FencedInstanceId);
    assert_eq!(host.group_state(), "Stable");

    host.heartbeat(ConsumerGroupHeartbeatRequest { member_epoch: -2, ..c.request() });
    for _ in 0..10 {
        host.pass(5 * SECOND);
        host.round(&mut b);
    }
    assert_eq!(b.owned.len(), 8, "it stayed away too long");
}

#[test]
fn a_static_member_that_leaves_while_it_revokes_stays_for_its_session() {
    let mut host = Host::new(Config::default());
    let mut a = Client::fixed("a", "one", &["t0"]);
    let mut b = Client::new("b", &["t0"]);
    let joined = host.heartbeat(ConsumerGroupHeartbeatRequest { rebalance_timeout_ms: 5_000, ..a.request() });
    a.receive(&joined);
    a.adopt();
    host.pass(SECOND);
    host.round(&mut b);
    let told = host.heartbeat(ConsumerGroupHeartbeatRequest { rebalance_timeout_ms: -1, ..a.request() });
    a.receive(&told);
    assert_eq!(a.wanted.len(), 2, "it must give up two");
    host.heartbeat(ConsumerGroupHeartbeatRequest { member_epoch: -2, ..a.request() });
    let mut owned_after = |seconds: u32| {
        for _ in 0..seconds {
            host.pass(SECOND);
            host.round(&mut b);
        }
        b.owned.len()
    };
    assert_eq!([owned_after(44), owned_after(3)], [2, 4]);
}

#[test]
fn a_member_that_missed_a_response_may_repeat_its_request() {
    let mut host = Host::new(Config::default());
    let mut a = Client::new("a", &["t0"]);
    host.round(&mut a);
    host.round(&mut a);
    host.pass(SECOND);
    a.topics = vec!["t0".into(), "t1".into()];
    a.is_unsure = true;
    let lost = host.heartbeat(a.request());
    assert_eq!((lost.member_epoch, a.epoch), (3, 2));
    assert_eq!(host.round(&mut a), ErrorCode::None);
    assert_eq!((a.epoch, a.owned.len()), (3, 8));
    a.epoch = 2;
    a.owned.insert(partition(1, 9));
    a.is_unsure = true;
    a.has_news = true;
    assert_eq!(host.round(&mut a), ErrorCode::FencedMemberEpoch, "it owns what nobody gave it");
    assert_eq!(host.round(&mut a), ErrorCode::None);
    assert_eq!(a.owned.len(), 8);
}

#[test]
fn requests_are_refused_for_their_reasons() {
    let mut config = Config::default();
    config.consumer.size_max = 2;
    let mut host = Host::new(config);
    let join = Client::new("x", &["t0"]).request();
    let mut refused = |version: i16, change: &dyn Fn(&mut ConsumerGroupHeartbeatRequest)| {
        let mut request = join.clone();
        change(&mut request);
        let Response::ConsumerHeartbeat(response) = host.call(Request::ConsumerHeartbeat(caller(version), request))
        else {
            panic!("no response to a heartbeat")
        };
        assert_eq!(response.error_code == 0, response.error_message.is_none());
        ErrorCode::from_code(response.error_code)
    };
    let invalid = ErrorCode::InvalidRequest;
    assert_eq!(refused(1, &|it| it.member_id = " ".into()), invalid);
    assert_eq!(refused(1, &|it| it.group_id = "".into()), invalid);
    assert_eq!(refused(1, &|it| it.instance_id = Some("".into())), invalid);
    assert_eq!(refused(1, &|it| it.rack_id = Some("".into())), invalid);
    assert_eq!(refused(1, &|it| it.rebalance_timeout_ms = -1), invalid);
    assert_eq!(refused(1, &|it| it.topic_partitions = None), invalid);
    assert_eq!(refused(1, &|it| it.subscribed_topic_names = None), invalid);
    assert_eq!(refused(1, &|it| it.member_epoch = -2), invalid);
    assert_eq!(refused(1, &|it| it.member_epoch = -3), invalid);
    assert_eq!(refused(1, &|it| it.server_assignor = Some("mine".into())), ErrorCode::UnsupportedAssignor);
    assert_eq!(refused(1, &|it| it.member_epoch = 1), ErrorCode::GroupIdNotFound);
    assert_eq!(refused(1, &|it| it.member_epoch = -1), ErrorCode::GroupIdNotFound);
    let regex = |it: &mut ConsumerGroupHeartbeatRequest| it.subscribed_topic_regex = Some("(".into());
    assert_eq!(refused(1, &regex), ErrorCode::InvalidRegularExpression);
    // An old client gets an id.
    assert_eq!(refused(0, &|it| it.member_id = "".into()), ErrorCode::None);
    assert_eq!(refused(1, &|_| {}), ErrorCode::None);
    assert_eq!(refused(1, &|it| it.member_id = "y".into()), ErrorCode::GroupMaxSizeReached);
    assert_eq!(refused(1, &|it| it.member_epoch = 9), ErrorCode::FencedMemberEpoch);
    assert_eq!(
        refused(1, &|it| {
            it.member_epoch = 1;
            it.instance_id = Some("i".into());
        }),
        ErrorCode::UnknownMemberId
    );
    let mut off = Config::default();
    off.consumer.enabled = false;
    assert_eq!(Host::new(off).round(&mut Client::new("a", &["t0"])), ErrorCode::UnsupportedVersion);
}

#[test]
fn many_members_that_join_together_cost_one_assignment() {
    let mut host = Host::new(Config::default());
    let mut clients: Vec<Client> = (0..50).map(|number| Client::new(&format!("m{number}"), &["t0", "t1"])).collect();
    for client in clients.iter_mut() {
        assert_eq!(host.round(client), ErrorCode::None);
    }
    let assignments = |host: &Host| kinds(host, 0).iter().filter(|kind| **kind == 6).count();
    assert_eq!(assignments(&host), 1, "the assignment of the first member");
    assert_eq!(host.group_state(), "Assigning");
    host.pass(SECOND);
    host.settle(&mut clients.iter_mut().collect::<Vec<_>>());
    assert_eq!(assignments(&host), 2);
    assert_eq!(clients.iter().map(|client| client.owned.len()).max(), Some(1));
}

#[test]
fn a_group_follows_its_topics() {
    let mut host = Host::new(Config::default());
    let mut a = Client::new("a", &["t0", "t1", "t2"]);
    host.round(&mut a);
    assert_eq!(a.owned.len(), 8, "t2 does not exist");
    let change = |host: &mut Host, partitions: &[i32], removed: Vec<_>| {
        host.image = image(partitions);
        let image = Arc::clone(&host.image);
        host.apply(Event::Metadata { image, removed });
        host.flush();
        host.pass(SECOND);
    };
    change(&mut host, &[4, 6, 1], Vec::new());
    host.settle(&mut [&mut a]);
    assert_eq!((a.epoch, a.owned.len()), (3, 11));
    let epochs = host.end;
    change(&mut host, &[4, 6, 1], Vec::new());
    host.round(&mut a);
    assert_eq!(host.end, epochs, "nothing has changed that matters to the group");
    change(&mut host, &[4, 6], vec![(topic_id(2), Str::from("t2"))]);
    host.settle(&mut [&mut a]);
    assert_eq!((a.epoch, a.owned.len()), (4, 10));
}

#[test]
fn a_group_has_times_of_its_own_within_the_bounds() {
    let mut host = Host::new(Config::default());
    let mut a = Client::new("a", &["t0"]);
    assert_eq!(host.heartbeat(a.request()).heartbeat_interval_ms, 5_000);
    let set = |(name, value): (&str, &str)| {
        let resource_type = 32;
        let resource_name = "g".into();
        let name = name.into();
        let value = Some(value.into());
        ConfigRecord { resource_type, resource_name, name, value, ..Default::default() }.into()
    };
    let values = [
        ("consumer.heartbeat.interval.ms", "7000"),
        ("consumer.session.timeout.ms", "1000"),
        ("consumer.assignment.interval.ms", "0"),
    ];
    let next = host.image.offset().plus(1);
    let image = Arc::new(host.image.apply(next, LeaderEpoch(1), &values.map(set)).0);
    host.apply(Event::Metadata { image, removed: Vec::new() });
    assert_eq!(host.heartbeat(a.request()).heartbeat_interval_ms, 7_000);
    host.round(&mut a);
    // The assignment follows at once. A session lasts 45 s at least.
    a.topics = vec!["t0".into(), "t1".into()];
    a.is_unsure = true;
    host.round(&mut a);
    assert_eq!(a.owned.len(), 8);
    host.pass(44 * SECOND);
    assert_eq!(host.round(&mut a), ErrorCode::None);
    host.pass(46 * SECOND);
    assert_eq!(host.round(&mut a), ErrorCode::UnknownMemberId);
}

#[test]
fn a_group_survives_its_coordinator() {
    let mut host = Host::new(Config::default());
    let (mut a, mut b) = pair(&mut host);
    let before = (a.clone().owned, b.clone().owned, host.end);
    host.fail_over();
    assert_eq!((host.round(&mut a), host.round(&mut b)), (ErrorCode::None, ErrorCode::None));
    assert_eq!((a.owned.clone(), b.owned.clone(), host.end), before);
    // A member that died with the coordinator is removed after a full session.
    for _ in 0..9 {
        host.round(&mut a);
        host.pass(5 * SECOND);
    }
    host.round(&mut a);
    assert_eq!(a.owned.len(), 8);
}

#[test]
fn members_hear_of_partitions_only_when_that_is_committed() {
    let mut host = Host::new(Config::default());
    let (mut a, mut b) = pair(&mut host);
    host.commits = false;
    let leaves = host.send_heartbeat(ConsumerGroupHeartbeatRequest { member_epoch: -1, ..b.request() });
    host.pass(SECOND);
    let gets = host.send_heartbeat(a.request());
    assert!(host.is_waiting(leaves) && host.is_waiting(gets));
    host.commit();
    let Response::ConsumerHeartbeat(response) = host.response(gets) else { panic!("no response to a heartbeat") };
    a.receive(&response);
    assert_eq!(a.wanted.len(), 8);

    // A heartbeat without news promises nothing that the log could lose.
    a.adopt();
    host.round(&mut a);
    host.commits = false;
    let other = host.send(commit("other", "", -1, 0, 1));
    assert_eq!(host.round(&mut a), ErrorCode::None);
    assert!(host.is_waiting(other));
    host.commits = true;
    b.restart();
    host.settle(&mut [&mut a, &mut b]);
}

#[test]
fn heartbeats_of_a_coordinator_like_kafkas_wait_for_the_commits_of_others() {
    let mut host = Host::new(Config::default());
    host.machine = host.machine.like_kafka();
    let (a, _) = pair(&mut host);
    host.commits = false;
    host.send(commit("other", "", -1, 0, 1));
    let beat = host.send_heartbeat(a.request());
    assert!(host.is_waiting(beat));
    host.commit();
    assert!(!host.is_waiting(beat));
}

#[test]
fn too_large_an_assignment_is_refused_and_changes_nothing() {
    let mut host = Host::new(Config { batch_max: 500, ..Config::default() });
    let mut a = Client::new("a", &["t0"]);
    assert_eq!(host.round(&mut a), ErrorCode::None);
    let long = "x".repeat(500);
    assert_eq!(host.round(&mut Client::new(&long, &["t0"])), ErrorCode::UnknownServerError);
    assert_eq!(host.round(&mut a), ErrorCode::None);
    assert_eq!((a.epoch, a.owned.len()), (2, 4));
}

#[test]
fn an_older_epoch_commits_what_the_member_has_kept() {
    let mut host = Host::new(Config::default());
    let mut a = Client::new("a", &["t0"]);
    let mut b = Client::new("b", &["t0"]);
    host.settle(&mut [&mut a]);
    let old = a.epoch;
    host.settle(&mut [&mut a, &mut b]);
    assert!(a.epoch > old);
    let kept: Vec<i32> = a.owned.iter().map(|it| it.partition).collect();
    let lost: Vec<i32> = b.owned.iter().map(|it| it.partition).collect();
    let stale = ErrorCode::StaleMemberEpoch.code();
    assert_eq!(commit_errors(host.call(commit("g", "a", old, kept[0], 7))), [0]);
    assert_eq!(commit_errors(host.call(commit("g", "a", old, lost[0], 7))), [stale]);
    assert_eq!(commit_errors(host.call(commit("g", "a", a.epoch + 1, kept[0], 7))), [stale]);
    assert_eq!(commit_errors(host.call(commit("g", "b", old, lost[0], 7))), [stale], "it did not have it then");
    assert_eq!(commit_errors(host.call(commit("g", "b", b.epoch, lost[0], 8))), [0]);
    assert_eq!(commit_errors(host.call(commit("g", "x", 1, 0, 7))), [ErrorCode::UnknownMemberId.code()]);
    assert_eq!(commit_errors(host.call(commit("g", "", -1, 0, 7))), [ErrorCode::UnknownMemberId.code()]);
    let Request::Commit(_, request) = commit("g", "b", b.epoch, lost[0], 9) else { panic!("a commit") };
    let unsupported = ErrorCode::UnsupportedVersion.code();
    assert_eq!(commit_errors(host.call(Request::Commit(caller(8), request))), [unsupported]);
    assert_eq!(offsets(host.call(fetch("g", &[kept[0], lost[0]], true))), [7, 8]);
}

#[test]
fn a_member_fetches_offsets_in_its_present_epoch() {
    let mut host = Host::new(Config::default());
    let (a, _) = pair(&mut host);
    for stable in [false, true] {
        let mut asked = |member: Option<&str>, epoch: i32| {
            let Request::FetchOffsets { mut group, .. } = fetch("g", &[0], stable) else { panic!("a fetch") };
            group.member_id = member.map(Str::from);
            group.member_epoch = epoch;
            match host.call(Request::FetchOffsets { group, require_stable: stable }) {
                Response::Offsets(response) => ErrorCode::from_code(response.error_code),
                other => panic!("no response to a fetch: {other:?}"),
            }
        };
        assert_eq!((asked(None, -1), asked(Some("a"), a.epoch)), (ErrorCode::None, ErrorCode::None));
        assert_eq!(asked(Some("a"), a.epoch - 1), ErrorCode::StaleMemberEpoch);
        assert_eq!(asked(Some("x"), 1), ErrorCode::UnknownMemberId);
    }
}

#[test]
fn regular_expressions_follow_the_topics() {
    let mut host = Host::new(Config::default());
    let mut a = Client { regex: Some("t[0-9]".into()), ..Client::new("a", &[]) };
    host.round(&mut a);
    assert_eq!((a.epoch, a.owned.len()), (1, 0));
    // The subscription and the assignment; then the topics and the new epoch.
    assert_eq!(kinds(&host, 0), [5, 8, 16, 3]);
    host.round(&mut a);
    assert_eq!((a.epoch, a.owned.len()), (2, 8));
    host.image = image(&[4, 4, 2]);
    let image = Arc::clone(&host.image);
    host.apply(Event::Metadata { image, removed: Vec::new() });
    host.round(&mut a);
    host.pass(11 * SECOND);
    host.settle(&mut [&mut a]);
    assert_eq!(a.owned.len(), 10);
    // The group gives up the expression with its last member.
    a.regex = Some("".into());
    a.topics = vec!["t0".into()];
    a.is_unsure = true;
    host.settle(&mut [&mut a]);
    assert_eq!(a.owned, BTreeSet::from([0, 1, 2, 3].map(|number| partition(0, number))));
    host.fail_over();
    host.settle(&mut [&mut a]);
}

#[test]
fn a_described_group_shows_targets_and_owners() {
    let mut host = Host::new(Config::default());
    let mut a = Client { assignor: Some("range".into()), ..Client::fixed("a", "one", &["t0"]) };
    host.round(&mut a);
    let Response::DescribeConsumers(group) = host.call(Request::DescribeConsumers("g".into())) else {
        panic!("no description")
    };
    assert_eq!((group.group_epoch, group.assignment_epoch, &*group.assignor_name), (2, 2, "range"));
    let member = &group.members[0];
    assert_eq!((&*member.member_id, member.instance_id.as_deref(), member.member_type), ("a", Some("one"), 1));
    assert_eq!(member.assignment, member.target_assignment);
    assert_eq!(&*member.assignment.topic_partitions[0].topic_name, "t0");
    assert_eq!(member.assignment.topic_partitions[0].partitions, [0, 1, 2, 3]);
    let Response::List(Ok(groups)) = host.call(Request::List { states: vec!["stable".into()], types: vec![] }) else {
        panic!("a list")
    };
    assert_eq!((groups.len(), &*groups[0].group_type, &*groups[0].protocol_type), (1, "consumer", "consumer"));
    let Response::Describe(classic) = host.call(Request::Describe("g".into())) else { panic!("no description") };
    assert_eq!((classic.error_code, &*classic.group_state), (ErrorCode::GroupIdNotFound.code(), "Dead"));
}

#[test]
fn offsets_of_unsubscribed_topics_expire() {
    let mut host = Host::new(Config::default());
    let mut a = Client::new("a", &["t1"]);
    host.call(commit("g", "", -1, 0, 5));
    host.settle(&mut [&mut a]);
    host.now.wall.0 += 8 * 86_400_000;
    for _ in 0..130 {
        host.pass(5 * SECOND);
        host.round(&mut a);
    }
    assert_eq!(offsets(host.call(fetch("g", &[0], false))), [-1]);
    assert_eq!(host.group_state(), "Stable");
}

#[test]
fn a_newer_state_of_a_member_is_given_up() {
    let mut host = Host::new(Config::default());
    let mut a = Client::new("a", &["t0"]);
    host.round(&mut a);
    // A newer version has written a state that this one does not know.
    let records = host.log[0].records().expect("a good batch").map(|record| record.expect("a good record"));
    let mut records: Vec<_> = records
        .map(|it| Record::decode(it.key.expect("a key"), it.value).expect("a good record").expect("a known type"))
        .collect();
    for record in &mut records {
        if let Record::Assignment(_, Some(value)) = record {
            value.state = 99;
        }
    }
    host.replace_log(&records);
    host.fail_over();
    a.has_news = true;
    assert_eq!(host.round(&mut a), ErrorCode::FencedMemberEpoch);
    host.settle(&mut [&mut a]);
    assert_eq!(a.owned.len(), 4);
}
