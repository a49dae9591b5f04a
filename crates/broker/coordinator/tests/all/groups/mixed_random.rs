//! Random requests of both protocols to one group, from members that obey nothing. The group changes its protocol again
//! and again, every request gets a response, and a new coordinator knows what the old one did.

use std::time::Duration;

use coordinator::{Config, Event, Request, Response, Token};
use proptest::prelude::*;
use protocol::Str;
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::{ConsumerGroupHeartbeatRequest, HeartbeatRequest};

use crate::groups::client::{Client, listed, partition};
use crate::groups::host::{Host, caller, commit};
use crate::groups::migration::{Classic, assigned};

/// One of six members. Their ids are the same in both protocols; the first three are static.
#[derive(Clone, Copy, Debug)]
struct Who(usize);

#[derive(Clone, Debug)]
enum Op {
    Join {
        who: Who,
        knows_id: bool,
        owned: Vec<i32>,
    },
    Sync {
        who: Who,
        assigned: Vec<i32>,
    },
    Beat(Who),
    Leave(Who),
    /// A heartbeat of the new protocol, in the member's epoch or in another.
    Consumer {
        who: Who,
        epoch: Option<i32>,
        owned: Option<Vec<i32>>,
    },
    Commit {
        who: Who,
        partition: i32,
    },
    Pass(u64),
    FailOver,
    Delete,
}

fn op() -> impl Strategy<Value = Op> {
    let who = || (0..6_usize).prop_map(Who);
    let partitions = || prop::collection::btree_set(0..4_i32, 0..4).prop_map(|it| it.into_iter().collect::<Vec<_>>());
    prop_oneof![
        6 => (who(), any::<bool>(), partitions()).prop_map(|(who, knows_id, owned)| Op::Join { who, knows_id, owned }),
        6 => (who(), partitions()).prop_map(|(who, assigned)| Op::Sync { who, assigned }),
        3 => who().prop_map(Op::Beat),
        2 => who().prop_map(Op::Leave),
        5 => who().prop_map(|who| Op::Consumer { who, epoch: Some(0), owned: Some(Vec::new()) }),
        6 => (who(), prop::option::of(partitions())).prop_map(|(who, owned)| Op::Consumer { who, epoch: None, owned }),
        3 => (who(), -2..3_i32).prop_map(|(who, epoch)| Op::Consumer { who, epoch: Some(epoch), owned: None }),
        2 => (who(), 0..4_i32).prop_map(|(who, partition)| Op::Commit { who, partition }),
        5 => (0..5_000_u64).prop_map(Op::Pass),
        1 => (0..90_000_u64).prop_map(Op::Pass),
        1 => Just(Op::FailOver),
        1 => Just(Op::Delete),
    ]
}

/// What a member knows of itself.
#[derive(Clone, Debug)]
struct Known {
    id: Str,
    instance: Option<Str>,
    epoch: i32,
}

fn step(host: &mut Host, members: &mut [Known], sent: &mut Vec<(usize, Token)>, op: Op) {
    match op {
        Op::Join { who: Who(who), knows_id, owned } => {
            let Known { id, instance, epoch } = members[who].clone();
            let id = if knows_id { id } else { Str::EMPTY };
            let join = Classic { id, instance, generation: epoch, owned }.request();
            sent.push((who, host.send(Request::Join(caller(9), join))));
        }
        Op::Sync { who: Who(who), assigned: partitions } => {
            let id = members[who].id.clone();
            let epoch = members[who].epoch;
            sent.push((who, host.sync_with(&id, epoch, assigned(&partitions))));
        }
        Op::Beat(Who(who)) => {
            let Known { id, instance, epoch } = members[who].clone();
            let request = HeartbeatRequest {
                group_id: "g".into(),
                member_id: id,
                group_instance_id: instance,
                generation_id: epoch,
                ..Default::default()
            };
            host.call(Request::Heartbeat(request));
        }
        Op::Leave(Who(who)) => {
            let member = MemberIdentity { member_id: members[who].id.clone(), ..Default::default() };
            host.call(Request::Leave { group: "g".into(), members: vec![member] });
        }
        Op::Consumer { who: Who(who), epoch, owned } => {
            let known = &members[who];
            let client = Client { instance: known.instance.clone(), ..Client::new(&known.id, &["t0"]) };
            let owned = owned.map(|owned| listed(&owned.into_iter().map(|number| partition(0, number)).collect()));
            let epoch = epoch.unwrap_or(known.epoch);
            let full = client.request();
            let request = ConsumerGroupHeartbeatRequest { member_epoch: epoch, topic_partitions: owned, ..full };
            let response = host.heartbeat(request);
            if response.error_code == 0 {
                members[who].epoch = response.member_epoch;
            }
        }
        Op::Commit { who: Who(who), partition } => {
            host.call(commit("g", &members[who].id, members[who].epoch, partition, 1));
        }
        Op::Pass(milliseconds) => host.pass(Duration::from_millis(milliseconds)),
        Op::FailOver => {
            let before = host.call(Request::DescribeConsumers("g".into()));
            host.fail_over();
            assert_eq!(host.call(Request::DescribeConsumers("g".into())), before, "the log tells another story");
        }
        Op::Delete => drop(host.call(Request::Delete("g".into()))),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn a_group_of_both_protocols_keeps_its_invariants(ops in prop::collection::vec(op(), 1..80)) {
        let mut config = Config::default();
        config.classic.initial_rebalance_delay = Duration::from_secs(1);
        let mut host = Host::new(config);
        let member = |number: usize| Known {
            id: Str::from(format!("m{number}")),
            instance: (number < 3).then(|| Str::from(format!("i{number}"))),
            epoch: -1,
        };
        let mut members: Vec<Known> = (0..6).map(member).collect();
        let mut sent = Vec::new();
        for op in ops {
            step(&mut host, &mut members, &mut sent, op);
            sent.retain(|(who, token)| match host.replies.remove(token) {
                None => true,
                Some(Response::Join(response)) => {
                    if !response.member_id.is_empty() {
                        members[*who].id = response.member_id;
                    }
                    if response.error_code == 0 {
                        members[*who].epoch = response.generation_id;
                    }
                    false
                }
                Some(_) => false,
            });
        }
        host.apply(Event::Lost);
        prop_assert!(sent.iter().all(|(_, token)| host.replies.contains_key(token)), "a request was forgotten");
    }
}
