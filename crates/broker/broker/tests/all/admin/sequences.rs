//! Admin requests that are repeated, cancelled, reversed and overlapped get the responses that Apache Kafka gave.
//!
//! `tests/golden/README.md` describes the recording.

use std::collections::BTreeSet;
use std::time::Duration;

use broker::{Config, Release};
use protocol::messages::*;
use protocol::{Bytes, Decoder, Message, Request};
use serde_json::Value;
use world::{Stop, World};

use super::cluster::Cluster;
use crate::quick::QUICK;

const RECORDING: &str = include_str!("../../../../../../tests/golden/admin-sequences.jsonl");

/// The sequences that differ from Kafka on purpose. `docs/broker/compatibility.md` says how, and the controller's tests
/// check our behaviour.
const DIFFERENT: [&str; 4] = ["descending", "extended", "kept", "reversed"];

/// Fields whose values are random, or depend on timing or on the machine.
const IGNORED: &[&str] = &["error_message", "topic_id", "partition_size", "offset_lag", "total_bytes", "usable_bytes"];

fn config(id: i32) -> Config {
    let mut own = vec![
        ("node.id", id.to_string()),
        ("log.dirs", ["a", "b", "c"].map(|disk| format!("/tmp/sequences/{id}{disk}")).join(",")),
    ];
    if id <= 2 {
        let voters = "1@b1:9093:AQEBAQEBAQEBAQEBAQEBAQ,2@b2:9093:AgICAgICAgICAgICAgICAg";
        own.push(("wavetank.initial.controllers", voters.to_owned()));
        own.push(("listeners", format!("PLAINTEXT://b{id}:9092,CONTROLLER://b{id}:9093")));
    } else {
        own.push(("process.roles", "broker".to_owned()));
        own.push(("listeners", format!("PLAINTEXT://b{id}:9092")));
    }
    let common = [
        ("cluster.id", "AAAAAAAAAAAAAAAAAAAABA"),
        ("controller.quorum.bootstrap.servers", "b1:9093,b2:9093"),
        ("controller.quorum.voters", ""),
        ("auto.leader.rebalance.enable", "false"),
        ("replica.fetch.max.bytes", "100"),
        ("replica.fetch.wait.max.ms", "200"),
        ("replica.fetch.backoff.ms", "100"),
        ("wavetank.eligible.leader.replicas.version", "1"),
    ];
    let own = own.iter().map(|(name, value)| (*name, value.as_str()));
    let mut config = Config::from_properties(own.chain(common).chain(QUICK)).expect("a good configuration");
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    config.given.insert("authorizer.class.name".into(), authorizer.into());
    config.given.insert("super.users".into(), "User:ANONYMOUS".into());
    config
}

fn version(line: &Value) -> i16 {
    line["version"].as_i64().expect("a version") as i16
}

fn decode<M: Message>(line: &Value, field: &str) -> M {
    let hex = line[field].as_str().expect("a message");
    let bytes = (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).expect("hex"));
    M::decode_exact(Decoder::from(Bytes::from_iter(bytes)), version(line)).expect("a valid message")
}

/// A response as one line, without the ignored fields.
fn show(response: &impl std::fmt::Debug) -> String {
    let mut shown = String::new();
    let mut ignored_depth = None;
    for line in format!("{response:#?}").lines() {
        let text = line.trim_start();
        let depth = line.len() - text.len();
        if ignored_depth.is_none() && text.split_once(':').is_some_and(|(field, _)| IGNORED.contains(&field)) {
            ignored_depth = Some(depth);
        }
        if ignored_depth.is_none() {
            shown += text;
        } else if ignored_depth == Some(depth) && text.ends_with(',') {
            ignored_depth = None;
        }
    }
    shown
}

/// Our response and Kafka's.
async fn responses<R: Request>(cluster: &Cluster, line: &Value, request: R) -> [R::Response; 2] {
    let connection = cluster.channels[0].connection().await.expect("broker 1 is up");
    let ours = connection.send_version(&request, version(line)).await.expect("a response");
    [ours, decode(line, "response")]
}

async fn replay(cluster: &Cluster, line: &Value) -> [String; 2] {
    if line["key"] == AddRaftVoterRequest::KEY.code() {
        let mut request: AddRaftVoterRequest = decode(line, "request");
        request.listeners[0].host = format!("b{}", request.voter_id).into();
        request.listeners[0].port = 9093;
        return responses(cluster, line, request).await.map(|it| show(&it));
    }
    if line["key"] == DescribeTopicPartitionsRequest::KEY.code() {
        let mut both = responses::<DescribeTopicPartitionsRequest>(cluster, line, decode(line, "request")).await;
        // The ISR is a set.
        for partition in both.iter_mut().flat_map(|it| &mut it.topics).flat_map(|it| &mut it.partitions) {
            partition.isr_nodes.sort_unstable();
        }
        return both.map(|it| show(&it));
    }
    macro_rules! replay_as {
        ($($request:ident),*) => {$(
            if line["key"] == $request::KEY.code() {
                return responses::<$request>(cluster, line, decode(line, "request")).await.map(|it| show(&it));
            }
        )*};
    }
    replay_as! {
        AlterClientQuotasRequest, AlterPartitionReassignmentsRequest, AlterReplicaLogDirsRequest,
        AlterUserScramCredentialsRequest, CreateAclsRequest, CreatePartitionsRequest, CreateTopicsRequest,
        DeleteAclsRequest, DeleteRecordsRequest, DeleteTopicsRequest, DescribeAclsRequest, DescribeClientQuotasRequest,
        DescribeConfigsRequest, DescribeLogDirsRequest, DescribeUserScramCredentialsRequest, ElectLeadersRequest,
        IncrementalAlterConfigsRequest, ListPartitionReassignmentsRequest, ProduceRequest, RemoveRaftVoterRequest,
        UpdateFeaturesRequest
    }
    panic!("an unknown request: {line}");
}

#[test]
fn sequences_of_admin_requests_get_kafkas_responses() {
    World::run(1, |world| async move {
        let cluster = Cluster::launch(world, Release::current(), (1..=4).map(config).collect());
        cluster.until_all_serve().await;

        let mut different = BTreeSet::new();
        let mut report = Vec::new();
        for (number, line) in (1..).zip(RECORDING.lines()) {
            let line: Value = serde_json::from_str(line).expect("JSON");
            if let Some(id) = line["stop"].as_i64() {
                cluster.stop(id as i32);
                cluster.world.sleep(Duration::from_secs(3)).await;
                cluster.world.stop(cluster.hosts[id as usize - 1], Stop::Exit);
            } else if let Some(id) = line["start"].as_i64() {
                cluster.start(id as i32);
                cluster.world.sleep(Duration::from_secs(3)).await;
            } else {
                let step = line["step"].as_str().expect("a step");
                let (sequence, _) = step.split_once(':').expect("the name of a sequence");
                let [ours, kafkas] = replay(&cluster, &line).await;
                if ours != kafkas {
                    different.insert(sequence.to_owned());
                    if !DIFFERENT.contains(&sequence) {
                        report.push(format!("line {number}, {step}\n  ours:  {ours}\n  Kafka: {kafkas}"));
                    }
                }
                cluster.world.sleep(Duration::from_millis(500)).await;
            }
        }
        assert_eq!(Vec::from_iter(different), DIFFERENT, "\n{}", report.join("\n"));
    });
}
