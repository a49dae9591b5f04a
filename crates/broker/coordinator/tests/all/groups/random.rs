//! Random sequences of requests keep the invariants, and the state is the fold of the log.

use std::time::Duration;

use coordinator::{Config, Event, Request, Response};
use proptest::prelude::*;
use protocol::Str;
use protocol::messages::leave_group_request::MemberIdentity;

use crate::groups::host::{Host, commit, commit_errors, fetch, offsets};

#[derive(Clone, Debug)]
enum Op {
    Arrive { instance: Option<u8> },
    JoinAgain(usize),
    Sync(usize),
    Beat(usize),
    Leave(usize),
    Commit { member: usize, partition: i32 },
    Pass(u64),
    FailOver,
    Delete,
}

fn op() -> impl Strategy<Value = Op> {
    prop_oneof![
        3 => prop::option::of(0..3_u8).prop_map(|instance| Op::Arrive { instance }),
        4 => any::<usize>().prop_map(Op::JoinAgain),
        5 => any::<usize>().prop_map(Op::Sync),
        2 => any::<usize>().prop_map(Op::Beat),
        1 => any::<usize>().prop_map(Op::Leave),
        3 => (any::<usize>(), 0..3_i32).prop_map(|(member, partition)| Op::Commit { member, partition }),
        4 => (0..20_000_u64).prop_map(Op::Pass),
        1 => Just(Op::FailOver),
        1 => Just(Op::Delete),
    ]
}

/// What the test knows of a member.
struct Known {
    id: Str,
    instance: Option<String>,
    generation: i32,
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn classic_groups_keep_their_invariants(ops in prop::collection::vec(op(), 1..80)) {
        let mut host = Host::new(Config::default());
        let mut members: Vec<Known> = Vec::new();
        let mut joins = Vec::new();
        // The last accepted commit of each partition.
        let mut committed = [-1_i64; 3];
        for (number, op) in (0_i64..).zip(ops) {
            let pick = |index: usize| index % members.len().max(1);
            match op {
                Op::Arrive { instance } => {
                    let instance = instance.map(|number| format!("i{number}"));
                    let token = host.join(&Str::EMPTY, instance.as_deref());
                    joins.push((token, instance));
                }
                Op::JoinAgain(index) if !members.is_empty() => {
                    let member = &members[pick(index)];
                    let token = host.join(&member.id, member.instance.as_deref());
                    joins.push((token, member.instance.clone()));
                }
                Op::Sync(index) if !members.is_empty() => {
                    let member = &members[pick(index)];
                    host.sync(&member.id, member.generation, &[(&member.id, "all")]);
                }
                Op::Beat(index) if !members.is_empty() => {
                    let member = &members[pick(index)];
                    host.beat(&member.id, member.generation);
                }
                Op::Leave(index) if !members.is_empty() => {
                    let member = members.swap_remove(pick(index));
                    let identity = MemberIdentity { member_id: member.id, ..Default::default() };
                    host.send(Request::Leave { group: "g".into(), members: vec![identity] });
                }
                Op::Commit { member, partition } => {
                    let request = match members.get(pick(member)) {
                        Some(known) => commit("g", &known.id, known.generation, partition, number),
                        None => commit("g", "", -1, partition, number),
                    };
                    if commit_errors(host.call(request)) == [0] {
                        committed[partition as usize] = number;
                    }
                }
                Op::Pass(milliseconds) => host.pass(Duration::from_millis(milliseconds)),
                Op::FailOver => host.fail_over(),
                Op::Delete => {
                    let result = host.call(Request::Delete("g".into()));
                    if result == Response::Delete(protocol::ErrorCode::None) {
                        committed = [-1; 3];
                    }
                }
                _ => {}
            }
            joins.retain(|(token, instance)| match host.replies.remove(token) {
                None => true,
                Some(Response::Join(response)) => {
                    if !response.member_id.is_empty() {
                        members.retain(|member| member.id != response.member_id);
let id = response.member_id; let generation = response.generation_id;
                        members.push(Known { id, instance: instance.clone(), generation });
                    }
                    false
                }
                Some(other) => panic!("no response to a join: {other:?}"),
            });
            prop_assert_eq!(offsets(host.call(fetch("g", &[0, 1, 2], true))), committed);
        }
        // Every request is answered in the end.
        host.apply(Event::Lost);
        prop_assert!(joins.iter().all(|(token, _)| host.replies.contains_key(token)), "a join was forgotten");
    }
}
