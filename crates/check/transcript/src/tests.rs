//! What a line says of a message, and what it must not say.

use protocol::messages::fetch_response::{EpochEndOffset, FetchableTopicResponse, PartitionData};
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::metadata_response::{MetadataResponsePartition, MetadataResponseTopic};
use protocol::messages::{
    EndTxnRequest, FetchResponse, IncrementalAlterConfigsRequest, MetadataResponse, SaslAuthenticateRequest,
};
use protocol::{ApiKey, Bytes, Chunks, ErrorCode, LeaderEpoch, Message, TopicPartition, Uuid};
use runtime::Frame;

use crate::content::Content;
use crate::entries::{Moment, Transcript, Written, own_frames};
use crate::layout::{APIS, Field, Role, Type};
use crate::read;

const ORDERS: Uuid = Uuid::from_halves(7, 7);

fn of_bytes(api: ApiKey, is_answer: bool, version: i16, body: &Chunks) -> Content {
    read::message(Frame { api, is_answer, bytes: 0 }, version, body, &[(ORDERS, "orders".into())].into())
}

fn content<M: Message>(api: ApiKey, version: i16, message: &M) -> Content {
    of_bytes(api, M::NAME.ends_with("Response"), version, &message.to_chunks(version).unwrap())
}

#[test]
fn a_response_names_its_partitions_offsets_and_errors() {
    let diverging_epoch = EpochEndOffset { epoch: 2, end_offset: 17, ..EpochEndOffset::default() };
    let error_code = ErrorCode::FencedLeaderEpoch.code();
    let partitions = vec![
        PartitionData { high_watermark: 20, diverging_epoch, ..PartitionData::default() },
        PartitionData { partition_index: 3, error_code, high_watermark: -1, ..PartitionData::default() },
    ];
    let topic = FetchableTopicResponse { topic: "orders".into(), topic_id: ORDERS, partitions, ..Default::default() };
    let response = FetchResponse { responses: vec![topic], ..FetchResponse::default() };
    for version in [12, 17] {
        let content = content(ApiKey::Fetch, version, &response);
        let expected = "orders/0 high watermark 20, diverging epoch 2, end offset 17; orders/3 FENCED_LEADER_EPOCH";
        assert_eq!(content.text(&[]), expected);
        assert_eq!(content.text(&[TopicPartition::new("orders", 3)]), "orders/3 FENCED_LEADER_EPOCH");
        assert_eq!(content.error(&[TopicPartition::new("orders", 0)]), None);
    }
}

#[test]
fn an_error_before_a_partitions_number_belongs_to_that_partition() {
    let error_code = ErrorCode::LeaderNotAvailable.code();
    let partitions = vec![MetadataResponsePartition { error_code, leader_id: -1, ..Default::default() }];
    let topics = vec![MetadataResponseTopic { name: Some("orders".into()), partitions, ..Default::default() }];
    let content = content(ApiKey::Metadata, 9, &MetadataResponse { topics, ..MetadataResponse::default() });
    assert_eq!(content.text(&[]), "orders/0 LEADER_NOT_AVAILABLE, leader nobody");
}

#[test]
fn a_request_that_is_cut_off_shows_what_it_has() {
    let request =
        EndTxnRequest { transactional_id: "pay".into(), producer_id: 4, producer_epoch: 1, ..Default::default() };
    assert_eq!(content(ApiKey::EndTxn, 4, &request).text(&[]), "transaction pay, producer 4 epoch 1, abort");
    let cut = request.to_chunks(4).unwrap().slice(0, 6);
    assert_eq!(of_bytes(ApiKey::EndTxn, false, 4, &cut).text(&[]), "transaction pay, malformed");
}

#[test]
fn secrets_are_not_shown() {
    let login = SaslAuthenticateRequest { auth_bytes: Bytes::from_static(b"\0ann\0secret"), ..Default::default() };
    assert_eq!(content(ApiKey::SaslAuthenticate, 2, &login).text(&[]), "");
    let config =
        AlterableConfig { name: "ssl.key.password".into(), value: Some("secret".into()), ..Default::default() };
    let resource = AlterConfigsResource {
        resource_type: 4,
        resource_name: "1".into(),
        configs: vec![config],
        ..Default::default()
    };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() };
    assert_eq!(content(ApiKey::IncrementalAlterConfigs, 1, &request).text(&[]), "resource type 4, resource name 1");
}

#[test]
fn no_api_shows_bytes_values_or_messages() {
    fn check(field: &Field, ty: &Type) {
        match ty {
            Type::Struct(fields) => {
                for field in *fields {
                    check(field, &field.ty);
                }
            }
            Type::Array(element) => check(field, element),
            Type::Bytes => assert!(field.role != Role::Plain, "{}", field.label),
            Type::String if field.role != Role::Hidden => {
                assert!(
                    ["value", "message", "token", "metadata"].iter().all(|it| !field.label.contains(it)),
                    "{}",
                    field.label
                );
            }
            _ => {}
        }
    }
    for field in APIS.iter().flat_map(|layout| layout.fields) {
        check(field, &field.ty);
    }
}

#[test]
fn an_offset_is_reused_if_two_leaders_have_committed_it() {
    let record = |offset, epoch, is_committed: bool| Written {
        at: Moment::default(),
        host: "b1".into(),
        partition: TopicPartition::new("__consumer_offsets", 0),
        leader_epoch: LeaderEpoch(epoch),
        offset,
        kind: "OffsetCommit",
        key: Bytes::new(),
        content: Content::default(),
        producer: None,
        marker: None,
        committed: is_committed.then(Moment::default),
        lost: None,
    };
    let written = vec![record(70, 3, true), record(71, 3, false), record(70, 4, true), record(71, 4, true)];
    let transcript = Transcript { written, ..Transcript::default() };

    assert!(transcript.is_offset_reused(&transcript.written[2]));
    assert!(!transcript.is_offset_reused(&transcript.written[3]));
}

#[test]
fn a_backtrace_has_the_own_frames_without_the_machines_paths() {
    let backtrace = "   0: world::executor::install_panic_hook::{closure#0}
             at /home/ann/wavetank/crates/base/world/src/executor.rs:260:30
   1: core::panicking::panic_fmt
   2: log::cleaning::range::dirty
             at /home/ann/wavetank/crates/broker/log/src/cleaning/range.rs:80:5
   3: <broker::shard::Shard<fn() -> u8>>::run::<core::option::Option<u8>>::{closure#0}
   4: <unknown>";
    let expected =
        ["log::cleaning::range::dirty (crates/broker/log/src/cleaning/range.rs:80:5)", "broker::shard::Shard::run"];
    assert_eq!(own_frames(backtrace), expected);
}
