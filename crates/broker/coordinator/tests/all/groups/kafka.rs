//! The records of groups that Apache Kafka 4.3.1 left in its log open here, and its members stay.
//!
//! The log begins with classic groups. From offset 18 on `consumer-1` has a dynamic member, then a static one that
//! leaves for a while, and from offset 46 on `consumer-re` has a member with a regular expression.

use coordinator::{Record, Request, Response};
use protocol::messages::consumer_group_describe_response::DescribedGroup;
use protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use protocol::{Bytes, ErrorCode, Str};
use serde_json::Value;

use crate::groups::host::Host;
use crate::groups::records::bytes;

const DYNAMIC: &str = "GWLoIvOnSb-ekBnX5GOkUA";
const STATIC: &str = "qIFjnFsATP6aKhH-uW-xDA";

/// A coordinator that has loaded Kafka's log below this offset.
fn loaded(end: i64) -> Host {
    let table = include_str!("../../../../../../tests/golden/tables/group_log.jsonl");
    let rows = table.lines().map(|line| serde_json::from_str::<Value>(line).expect("a row"));
    let rows = rows.take_while(|row| row["offset"].as_i64().expect("an offset") < end);
    let records = rows.filter(|row| row["producer"].is_null()).filter_map(|row| {
        let value = |name: &str| row[name].as_str().map(bytes);
        let key: Bytes = value("key").expect("a key");
        let value: Option<Bytes> = value("value");
        let record = Record::decode(key.clone(), value.clone()).expect("a good record")?;
        assert_eq!(record.encode().expect("what was read"), (key, value), "{row}");
        Some(record)
    });
    let records: Vec<Record> = records.collect();
    let mut host = Host::new(coordinator::Config::default());
    host.replace_log(&records);
    host.fail_over();
    host
}

fn described(host: &mut Host, group: &str) -> DescribedGroup {
    match host.call(Request::DescribeConsumers(group.into())) {
        Response::DescribeConsumers(group) => group,
        other => panic!("no description: {other:?}"),
    }
}

fn beat(host: &mut Host, member: &str, epoch: i32) -> ConsumerGroupHeartbeatResponse {
    let group_id = Str::from_static("consumer-1");
    let member_id = member.into();
    host.heartbeat(ConsumerGroupHeartbeatRequest { group_id, member_id, member_epoch: epoch, ..Default::default() })
}

#[test]
fn every_part_of_kafkas_log_can_be_loaded() {
    for end in 0..=119 {
        loaded(end);
    }
}

#[test]
fn kafkas_groups_are_as_kafka_left_them() {
    let summary = |end: i64, group: &str| {
        let group = described(&mut loaded(end), group);
        let epochs: Vec<i32> = group.members.iter().map(|member| member.member_epoch).collect();
        (group.group_state.to_string(), group.group_epoch, group.assignment_epoch, epochs)
    };
    assert_eq!(summary(23, "consumer-1"), ("Stable".into(), 2, 2, vec![2]));
    assert_eq!(summary(35, "consumer-1"), ("Reconciling".into(), 3, 3, vec![2, 3]));
    assert_eq!(summary(39, "consumer-1"), ("Stable".into(), 3, 3, vec![3, 3]));
    assert_eq!(summary(46, "consumer-1"), ("Reconciling".into(), 3, 3, vec![3, -2]));
    // A group whose epoch was never written.
    assert_eq!(summary(48, "consumer-re"), ("Stable".into(), 1, 1, vec![1]));
    assert_eq!(summary(50, "consumer-re"), ("Assigning".into(), 2, 1, vec![1]));
    assert_eq!(summary(53, "consumer-re"), ("Stable".into(), 2, 2, vec![2]));
    assert_eq!(summary(64, "consumer-re"), ("Empty".into(), 3, 2, vec![]));
    assert_eq!(described(&mut loaded(87), "consumer-re").error_code, ErrorCode::GroupIdNotFound.code());
}

#[test]
fn kafkas_members_stay_in_their_groups() {
    let mut host = loaded(39);
    for member in [DYNAMIC, STATIC] {
        let response = beat(&mut host, member, 3);
        assert_eq!((response.error_code, response.member_id.as_deref()), (0, Some(member)));
    }
    assert_eq!(beat(&mut host, DYNAMIC, 9).error_code, ErrorCode::FencedMemberEpoch.code());
}
