//! Groups that change their protocol while they have members, and classic members of consumer groups.

use std::time::Duration;

use coordinator::config::Migration;
use coordinator::{Config, Event, Record, Request, Response};
use protocol::messages::consumer_protocol_assignment::TopicPartition;
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerProtocolAssignment, ConsumerProtocolSubscription, GroupMetadataValue,
    JoinGroupRequest, Message, consumer_protocol_subscription,
};
use protocol::{Bytes, Decoder, Encoder, ErrorCode, Str};

use crate::groups::classic::join_request;
use crate::groups::client::Client;
use crate::groups::host::{Host, caller, commit, commit_errors, image};

const SECOND: Duration = Duration::from_secs(1);

/// The bytes of a message behind its version.
fn embedded(message: &impl Message, version: i16) -> Bytes {
    let mut out = Encoder::new();
    out.i16(version);
    message.encode(&mut out, version).expect("a small message");
    out.finish().into_contiguous()
}

/// The bytes in which a leader assigns partitions of `t0`.
pub fn assigned(partitions: &[i32]) -> Bytes {
    let topic = TopicPartition { topic: "t0".into(), partitions: partitions.to_vec(), ..Default::default() };
    embedded(&ConsumerProtocolAssignment { assigned_partitions: vec![topic], ..Default::default() }, 3)
}

/// A classic consumer of `t0` that gives partitions up only when it must (KIP-429).
pub struct Classic {
    pub id: Str,
    pub instance: Option<Str>,
    pub generation: i32,
    pub owned: Vec<i32>,
}

impl Classic {
    pub fn new() -> Self {
        Self { id: Str::EMPTY, instance: None, generation: -1, owned: Vec::new() }
    }

    pub fn request(&self) -> JoinGroupRequest {
        let owned = consumer_protocol_subscription::TopicPartition {
            topic: "t0".into(),
            partitions: self.owned.clone(),
            ..Default::default()
        };
        let subscription = ConsumerProtocolSubscription {
            topics: vec!["t0".into()],
            owned_partitions: vec![owned],
            generation_id: self.generation,
            ..Default::default()
        };
        let metadata = embedded(&subscription, 3);
        let protocol = JoinGroupRequestProtocol { name: "range".into(), metadata, ..Default::default() };
        let instance = self.instance.as_deref();
        JoinGroupRequest { protocols: vec![protocol], ..join_request(&self.id, instance) }
    }

    /// Joins a consumer group and asks for its assignment.
    fn join(&mut self, host: &mut Host) {
        for _ in 0..2 {
            let Response::Join(response) = host.call(Request::Join(caller(9), self.request())) else {
                panic!("no response to a join")
            };
            self.id = response.member_id;
            if response.error_code != ErrorCode::MemberIdRequired.code() {
                assert_eq!((response.error_code, response.members.len()), (0, 0));
                self.generation = response.generation_id;
                break;
            }
        }
        self.sync(host);
    }

    fn sync(&mut self, host: &mut Host) {
        let sync = host.sync(&self.id, self.generation, &[]);
        let Response::Sync(response) = host.response(sync) else { panic!("no response to a sync") };
        assert_eq!(response.error_code, 0);
        self.take(&response.assignment);
    }

    fn take(&mut self, assignment: &Bytes) {
        let mut input = Decoder::from(assignment.clone());
        let version = input.i16().expect("a version");
        let assignment = ConsumerProtocolAssignment::decode(&mut input, version).expect("an assignment");
        self.owned = assignment.assigned_partitions.into_iter().flat_map(|topic| topic.partitions).collect();
    }

    /// A heartbeat, and what follows from its response.
    fn round(&mut self, host: &mut Host) -> ErrorCode {
        let error = host.beat(&self.id, self.generation);
        if error == ErrorCode::RebalanceInProgress {
            self.join(host);
        }
        error
    }
}

/// A stable classic group with one member, which owns all of `t0`.
pub fn classic_group(host: &mut Host) -> Classic {
    let mut member = Classic::new();
    let Response::Join(response) = host.call(Request::Join(caller(9), member.request())) else { panic!("no response") };
    member.id = response.member_id;
    let join = host.send(Request::Join(caller(9), member.request()));
    host.pass(4 * SECOND);
    member.generation = host.joined(join).generation_id;
    let sync = host.sync_with(&member.id, member.generation, assigned(&[0, 1, 2, 3]));
    let Response::Sync(response) = host.response(sync) else { panic!("no response to a sync") };
    member.take(&response.assignment);
    assert_eq!(member.owned, [0, 1, 2, 3]);
    member
}

/// The group after a consumer of the new protocol has joined and both have two partitions.
pub fn mixed(host: &mut Host) -> (Classic, Client) {
    let mut old = classic_group(host);
    let mut new = Client::new("new", &["t0"]);
    assert_eq!(host.round(&mut new), ErrorCode::None);
    for _ in 0..5 {
        host.pass(SECOND);
        old.round(host);
        host.round(&mut new);
    }
    assert_eq!((old.owned.len(), new.owned.len()), (2, 2));
    assert!(new.owned.iter().all(|partition| !old.owned.contains(&partition.partition)));
    assert_eq!(host.group_state(), "Stable");
    (old, new)
}

#[test]
fn a_group_is_listed_and_described_as_classic_until_its_upgrade_is_committed() {
    let mut host = Host::new(Config::default());
    classic_group(&mut host);
    host.commits = false;
    host.send_heartbeat(Client::new("new", &["t0"]).request());
    for (kind, members) in [("classic", 1), ("consumer", 0)] {
        let Response::List(Ok(groups)) = host.call(Request::List { states: vec![], types: vec![] }) else {
            panic!("no list")
        };
        assert_eq!(groups.iter().map(|it| &*it.group_type).collect::<Vec<_>>(), [kind]);
        let Response::Describe(group) = host.call(Request::Describe("g".into())) else { panic!("no description") };
        assert_eq!(group.members.len(), members);
        host.commit();
    }
}

#[test]
fn a_classic_group_takes_a_new_consumer_and_goes_on() {
    let mut host = Host::new(Config::default());
    let (mut old, mut new) = mixed(&mut host);
    // Both commit, each in its epoch.
    assert_eq!(commit_errors(host.call(commit("g", &old.id, old.generation, old.owned[0], 5))), [0]);
    let stale = commit("g", &old.id, old.generation + 1, old.owned[0], 5);
    assert_eq!(commit_errors(host.call(stale)), [ErrorCode::IllegalGeneration.code()]);
    host.fail_over();
    assert_eq!((old.round(&mut host), host.round(&mut new)), (ErrorCode::None, ErrorCode::None));
    // Another classic member joins at any time.
    let mut third = Classic::new();
    third.join(&mut host);
    for _ in 0..5 {
        host.pass(SECOND);
        old.round(&mut host);
        host.round(&mut new);
        third.round(&mut host);
    }
    let mut owned: Vec<i32> = new.owned.iter().map(|it| it.partition).chain(old.owned).chain(third.owned).collect();
    owned.sort_unstable();
    assert_eq!(owned, [0, 1, 2, 3]);
}

#[test]
fn a_group_becomes_classic_when_its_last_new_consumer_leaves() {
    let mut host = Host::new(Config::default());
    let (old, new) = mixed(&mut host);
    host.heartbeat(ConsumerGroupHeartbeatRequest { member_epoch: -1, ..new.request() });
    let Response::Describe(group) = host.call(Request::Describe("g".into())) else { panic!("no description") };
    assert_eq!((group.error_code, &*group.group_state), (0, "PreparingRebalance"));
    let join = host.send(Request::Join(caller(9), old.request()));
    let response = host.joined(join);
    assert_eq!((response.error_code, response.members.len()), (0, 1));
    host.fail_over();
    assert_eq!(host.group_state(), "");
}

/// The partitions that DescribeGroups shows for a member.
fn described(host: &mut Host, member: &Classic) -> Vec<i32> {
    let Response::Describe(group) = host.call(Request::Describe("g".into())) else { panic!("no description") };
    let mut shown = Classic::new();
    shown.take(&group.members.iter().find(|it| it.member_id == member.id).expect("a member").member_assignment);
    shown.owned
}

#[test]
fn a_downgraded_group_describes_the_target_assignment_of_a_member_that_owned_nothing() {
    enum Exit {
        Leaves,
        IsRemoved,
        SessionExpires,
        DoesNotRevoke,
    }

    for exit in [Exit::Leaves, Exit::IsRemoved, Exit::SessionExpires, Exit::DoesNotRevoke] {
        let mut host = Host::new(Config::default());
        let mut new = Client::new("new", &["t0"]);
        host.settle(&mut [&mut new]);
        host.pass(SECOND);
        let mut old = Classic::new();
        old.join(&mut host);
        assert!(old.owned.is_empty());

        for _ in 0..400 {
            match exit {
                Exit::Leaves => {
                    host.heartbeat(ConsumerGroupHeartbeatRequest { member_epoch: -1, ..new.request() });
                }
                Exit::IsRemoved => {
                    let members = vec![MemberIdentity { member_id: new.id.clone(), ..Default::default() }];
                    host.call(Request::Leave { group: "g".into(), members });
                }
                Exit::SessionExpires => {}
                Exit::DoesNotRevoke => {
                    host.heartbeat(new.request());
                }
            }
            host.pass(SECOND);
            if host.beat(&old.id, old.generation) == ErrorCode::RebalanceInProgress {
                break;
            }
        }

        let partitions = described(&mut host, &old);
        assert_eq!(partitions.len(), 2);
        host.fail_over();
        assert_eq!(described(&mut host, &old), partitions);
    }
}

#[test]
fn a_downgrade_leaves_a_partition_with_the_member_that_has_not_revoked_it() {
    let mut host = Host::new(Config::default());
    let owner = classic_group(&mut host);
    let mut new = Client::new("new", &["t0"]);
    host.round(&mut new);
    host.pass(2 * SECOND);
    let mut waiting = Classic::new();
    waiting.join(&mut host);

    host.heartbeat(ConsumerGroupHeartbeatRequest { member_epoch: -1, ..new.request() });
    assert_eq!(described(&mut host, &owner), [0, 1, 2, 3]);
    assert!(described(&mut host, &waiting).is_empty());
}

#[test]
fn a_static_member_may_change_its_protocol_both_ways() {
    let mut host = Host::new(Config::default());
    let mut new = Client::fixed("new", "one", &["t0"]);
    host.settle(&mut [&mut new]);
    // The old consumer takes the place of the last new one: the group is classic and its assignment holds.
    let mut old = Classic { instance: Some("one".into()), ..Classic::new() };
    old.join(&mut host);
    assert_eq!((old.generation, old.owned.len()), (new.epoch, 4));
    let Response::Describe(group) = host.call(Request::Describe("g".into())) else { panic!("no description") };
    let subscription = Classic::new().request().protocols.remove(0).metadata;
    assert_eq!((&*group.group_state, &group.members[0].member_metadata), ("Stable", &subscription));
    assert_eq!(host.beat(&old.id, old.generation), ErrorCode::None);
    let mut again = Client::fixed("again", "one", &["t0"]);
    host.pass(SECOND);
    host.settle(&mut [&mut again]);
    assert_eq!(again.owned.len(), 4);
    assert_eq!(host.beat(&old.id, old.generation), ErrorCode::UnknownMemberId);
}

#[test]
fn a_group_that_becomes_classic_before_its_members_have_their_partitions_rebalances() {
    let mut host = Host::new(Config::default());
    host.settle(&mut [&mut Client::fixed("new", "one", &["t0"])]);
    host.pass(SECOND);
    let mut waiting = Classic::new();
    waiting.join(&mut host);
    assert!(waiting.owned.is_empty());
    host.send(Request::Join(caller(9), Classic { instance: Some("one".into()), ..Classic::new() }.request()));
    assert_eq!(host.beat(&waiting.id, waiting.generation), ErrorCode::RebalanceInProgress);
}

#[test]
fn a_member_keeps_what_it_owns_through_two_changes_of_protocol() {
    let mut host = Host::new(Config::default());
    classic_group(&mut host);
    let mut first = Client::new("first", &["t0"]);
    host.round(&mut first);
    host.heartbeat(ConsumerGroupHeartbeatRequest { member_epoch: -1, ..first.request() });
    let mut second = Client::new("second", &["t0"]);
    host.round(&mut second);
    assert!(second.owned.is_empty());
}

#[test]
fn each_name_of_a_policy_allows_its_directions() {
    for (name, allowed) in [
        ("Bidirectional", [true, true]),
        ("upgrade", [true, false]),
        ("downgrade", [false, true]),
        ("disabled", [false, false]),
    ] {
        let policy = Migration::named(name).unwrap();
        assert_eq!([policy.allows_upgrade(), policy.allows_downgrade()], allowed, "{name}");
    }
}

// reaches: group_upgraded_in_rebalance
#[test]
fn a_group_whose_partitions_lack_owners_is_assigned_again_when_it_changes_its_protocol() {
    let mut host = Host::new(Config::default());
    let mut old = classic_group(&mut host);
    let join = host.send(Request::Join(caller(9), old.request()));
    old.generation = host.joined(join).generation_id;
    // This consumer wants no topic, so it is no reason for a new assignment.
    let mut idle = Client::new("idle", &[]);
    host.round(&mut idle);
    assert_eq!(idle.epoch, old.generation + 1);
}

#[test]
fn a_classic_member_gets_no_assignment_of_an_older_target() {
    let mut host = Host::new(Config::default());
    let (old, _) = mixed(&mut host);
    host.pass(SECOND);
    host.round(&mut Client::new("third", &["t0"]));
    let sync = host.sync(&old.id, old.generation, &[]);
    let Response::Sync(response) = host.response(sync) else { panic!("no response to a sync") };
    assert_eq!(response.error_code, ErrorCode::RebalanceInProgress.code());
}

#[test]
fn the_policy_decides_who_may_change_a_group() {
    let with = |migration| {
        let mut config = Config::default();
        config.consumer.migration = migration;
        Host::new(config)
    };
    let mut host = with(Migration::Downgrade);
    let mut old = classic_group(&mut host);
    assert_eq!(host.round(&mut Client::new("new", &["t0"])), ErrorCode::GroupIdNotFound);
    assert_eq!(old.round(&mut host), ErrorCode::None, "nothing has happened to the group");

    let mut host = with(Migration::Upgrade);
    let (mut old, new) = mixed(&mut host);
    host.heartbeat(ConsumerGroupHeartbeatRequest { member_epoch: -1, ..new.request() });
    assert_eq!(host.group_state(), "Assigning", "it stays a consumer group");
    let mut third = Classic::new();
    host.pass(SECOND);
    third.join(&mut host);
    for _ in 0..4 {
        host.pass(SECOND);
        old.round(&mut host);
        third.round(&mut host);
    }
    assert_eq!((old.owned.len(), third.owned.len()), (2, 2));

    let mut host = with(Migration::Disabled);
    host.settle(&mut [&mut Client::new("new", &["t0"])]);
    let Response::Join(response) = host.call(Request::Join(caller(9), Classic::new().request())) else {
        panic!("no response to a join")
    };
    assert_eq!(response.error_code, ErrorCode::InconsistentGroupProtocol.code());
}

#[test]
fn a_group_with_a_foreign_assignment_stays_classic() {
    let mut host = Host::new(Config::default());
    host.pair();
    assert_eq!(
        host.round(&mut Client::new("new", &["t0"])),
        ErrorCode::GroupIdNotFound,
        "its assignment is not Kafka's"
    );
}

#[test]
fn classic_members_of_a_consumer_group_keep_its_times() {
    let mut host = Host::new(Config::default());
    let (mut old, mut new) = mixed(&mut host);
    // A classic member that learns of a rebalance and does not join again in time.
    let mut third = Client::new("third", &["t0"]);
    host.round(&mut third);
    for _ in 0..14 {
        host.pass(5 * SECOND);
        host.beat(&old.id, old.generation);
        host.round(&mut new);
        host.round(&mut third);
    }
    assert_eq!(old.round(&mut host), ErrorCode::UnknownMemberId);
    assert_eq!(new.owned.len() + third.owned.len(), 4);
}

#[test]
fn an_administrator_removes_members_of_both_protocols() {
    let mut host = Host::new(Config::default());
    let (old, new) = mixed(&mut host);
    let member = |id: &Str| MemberIdentity { member_id: id.clone(), ..Default::default() };
    let members = vec![member(&old.id), member(&new.id), member(&"x".into())];
    let Response::Leave(Ok(left)) = host.call(Request::Leave { group: "g".into(), members }) else {
        panic!("no list of members")
    };
    let errors: Vec<_> = left.iter().map(|member| member.error_code).collect();
    assert_eq!(errors, [0, 0, ErrorCode::UnknownMemberId.code()]);
    assert_eq!(host.group_state(), "Empty");
}

#[test]
fn of_two_protocols_in_a_log_without_its_tombstones_the_later_one_counts() {
    for is_classic_later in [true, false] {
        let mut host = Host::new(Config::default());
        host.round(&mut Client::new("a", &["t0"]));
        let records = host.log[0].records().unwrap().map(Result::unwrap);
        let mut records: Vec<_> =
            records.map(|it| Record::decode(it.key.unwrap(), it.value).unwrap().unwrap()).collect();
        let classic = Record::Classic("g".into(), Some(GroupMetadataValue::default()));
        records.insert(if is_classic_later { records.len() } else { 0 }, classic);
        host.replace_log(&records);
        host.fail_over();
        let Response::Describe(described) = host.call(Request::Describe("g".into())) else { panic!("no description") };
        assert_eq!(described.error_code == 0, is_classic_later);
    }
}

#[test]
fn classic_members_get_new_assignments_when_they_are_alone_in_a_consumer_group() {
    let mut config = Config::default();
    config.consumer.migration = Migration::Upgrade;
    let mut host = Host::new(config);
    let (mut old, new) = mixed(&mut host);
    host.heartbeat(ConsumerGroupHeartbeatRequest { member_epoch: -1, ..new.request() });
    for partitions in [4, 6] {
        host.apply(Event::Metadata { image: image(&[partitions]), removed: Vec::new() });
        host.pass(SECOND);
        assert_eq!(old.round(&mut host), ErrorCode::RebalanceInProgress);
        assert_eq!((old.owned.len(), old.round(&mut host)), (partitions as usize, ErrorCode::None));
    }
}

#[test]
fn a_classic_member_that_has_not_given_up_its_partitions_must_join_again() {
    let mut host = Host::new(Config::default());
    let mut old = classic_group(&mut host);
    host.round(&mut Client::new("new", &["t0"]));
    host.pass(2 * SECOND);
    // It joins with all four partitions, and learns that it keeps two.
    old.join(&mut host);
    assert_eq!(old.owned.len(), 2);
    assert_eq!(old.round(&mut host), ErrorCode::RebalanceInProgress);
}

#[test]
fn a_classic_member_must_give_up_a_topic_that_it_has_left_before_there_is_a_new_target() {
    let mut host = Host::new(Config::default());
    let mut old = classic_group(&mut host);
    host.round(&mut Client::new("new", &["t1"]));
    old.round(&mut host);
    let mut request = old.request();
    let mut subscription = Decoder::from(request.protocols[0].metadata.slice(2..));
    let subscription = ConsumerProtocolSubscription::decode(&mut subscription, 3).expect("its own subscription");
    request.protocols[0].metadata = embedded(&ConsumerProtocolSubscription { topics: vec![], ..subscription }, 3);
    let Response::Join(joined) = host.call(Request::Join(caller(9), request)) else { panic!("no response") };
    old.generation = joined.generation_id;
    old.sync(&mut host);
    assert_eq!((old.owned.len(), host.beat(&old.id, old.generation)), (0, ErrorCode::RebalanceInProgress));
}
