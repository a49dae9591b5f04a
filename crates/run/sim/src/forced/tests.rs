//! Every error of every API in every version.

use std::fmt::Debug;

use collections::SortedSet;
use protocol::{ApiKey, Encoder, ErrorCode, Message, Request, Str};
use runtime::{Frame, Outgoing, Route, WireMessage};
use scenario::forced_errors;

use crate::forced::stand_in;

/// The forced response to a request, of which only the fields of this version are sent.
fn forced<R: Request>(request: &R, version: i16, error: ErrorCode) -> Option<R::Response> {
    let mut out = Encoder::refusing(0);
    request.encode(&mut out, version).unwrap();
    let body = out.finish();
    let frame = Frame { api: R::KEY, is_answer: false, bytes: body.len() };
    let message = WireMessage::new(&Outgoing::new(frame, version, 1, &body), Route::default(), 0);
    let real = m!(MetadataResponse { brokers: vec![m!(metadata_response::MetadataResponseBroker { node_id: 7 })] });
    let body = (stand_in(&message, error)?.respond)(&real.to_chunks(version.min(13)).unwrap());
    Some(R::Response::decode_exact(body, version).unwrap())
}

/// The codes of a response that are not 0, and whether it has the name of the samples.
fn codes(response: &impl Debug) -> (Vec<i16>, bool) {
    let text = format!("{response:?}");
    let codes = text.split("error_code: ").skip(1).map(|rest| rest.split(',').next().unwrap().parse().unwrap());
    (codes.filter(|code| *code != 0).collect(), text.contains("sample"))
}

fn name() -> Str {
    "sample".into()
}

/// Tries a request with one part. In its newest version every error must stand as it is.
fn try_all<R: Request<Response: Debug>>(request: R) -> ApiKey {
    let errors = forced_errors(R::KEY);
    assert_eq!(errors.iter().map(|it| it.code()).collect::<SortedSet<_>>().len(), errors.len(), "{}", R::KEY);
    for error in errors {
        for version in R::KEY.versions() {
            let codes = forced(&request, version, error).map(|response| codes(&response).0);
            let context = format!("{} v{version} {error}: {codes:?}", R::KEY);
            if version == R::KEY.max_version() || error == ErrorCode::UnknownServerError {
                assert_eq!(codes.map(SortedSet::from_iter), Some([error.code()].into()), "{context}");
            } else {
                let is_younger = matches!(error.code(), 70 | 71 | 88 | 106 | 113);
                assert!(codes.map_or(is_younger, |codes| !codes.is_empty()), "{context}");
            }
        }
    }
    R::KEY
}

/// A list of one topic with one partition.
macro_rules! topics {
    ($module:ident: $topic:ident { $list:ident: $partition:ident }) => {
        vec![m!($module::$topic { $list: vec![m!($module::$partition {})] })]
    };
    ($module:ident: $topic:ident { $list:ident }) => {
        vec![m!($module::$topic { $list: vec![0] })]
    };
}

#[test]
fn every_error_has_its_place_in_every_version() {
    let added = || topics!(add_partitions_to_txn_request: AddPartitionsToTxnTopic { partitions });
    let fetched = Some(topics!(offset_fetch_request: OffsetFetchRequestTopics { partition_indexes }));
    let tried = [
        try_all(m!(ProduceRequest {
            topic_data: topics!(produce_request: TopicProduceData { partition_data: PartitionProduceData })
        })),
        try_all(m!(FetchRequest {
            session_epoch: 1,
            topics: topics!(fetch_request: FetchTopic { partitions: FetchPartition })
        })),
        try_all(m!(ListOffsetsRequest {
            topics: topics!(list_offsets_request: ListOffsetsTopic { partitions: ListOffsetsPartition })
        })),
        try_all(m!(OffsetForLeaderEpochRequest {
            topics: topics!(offset_for_leader_epoch_request: OffsetForLeaderTopic { partitions: OffsetForLeaderPartition })
        })),
        try_all(m!(DeleteRecordsRequest {
            topics: topics!(delete_records_request: DeleteRecordsTopic { partitions: DeleteRecordsPartition })
        })),
        try_all(m!(DescribeProducersRequest {
            topics: topics!(describe_producers_request: TopicRequest { partition_indexes })
        })),
        try_all(metadata()),
        try_all(m!(FindCoordinatorRequest { coordinator_keys: vec![name()] })),
        try_all(m!(ShareGroupHeartbeatRequest {})),
        try_all(m!(ShareFetchRequest {})),
        try_all(m!(ShareAcknowledgeRequest {})),
        try_all(m!(JoinGroupRequest {})),
        try_all(m!(SyncGroupRequest {})),
        try_all(m!(HeartbeatRequest {})),
        try_all(m!(LeaveGroupRequest { members: vec![Default::default()] })),
        try_all(m!(ConsumerGroupHeartbeatRequest {})),
        try_all(m!(OffsetCommitRequest {
            topics: topics!(offset_commit_request: OffsetCommitRequestTopic { partitions: OffsetCommitRequestPartition })
        })),
        try_all(m!(OffsetFetchRequest {
            topics: Some(topics!(offset_fetch_request: OffsetFetchRequestTopic { partition_indexes })),
            groups: vec![m!(offset_fetch_request::OffsetFetchRequestGroup { topics: fetched })],
            require_stable: true,
        })),
        try_all(m!(OffsetDeleteRequest {
            topics: topics!(offset_delete_request: OffsetDeleteRequestTopic { partitions: OffsetDeleteRequestPartition })
        })),
        try_all(m!(DeleteGroupsRequest { groups_names: vec![name()] })),
        try_all(m!(DescribeGroupsRequest { groups: vec![name()] })),
        try_all(m!(ConsumerGroupDescribeRequest { group_ids: vec![name()] })),
        try_all(m!(ListGroupsRequest {})),
        try_all(m!(InitProducerIdRequest {})),
        try_all(m!(AddPartitionsToTxnRequest {
            v3_and_below_topics: added(),
            transactions: vec![m!(add_partitions_to_txn_request::AddPartitionsToTxnTransaction { topics: added() })],
        })),
        try_all(m!(AddOffsetsToTxnRequest {})),
        try_all(m!(EndTxnRequest {})),
        try_all(m!(TxnOffsetCommitRequest {
            topics: topics!(txn_offset_commit_request: TxnOffsetCommitRequestTopic { partitions: TxnOffsetCommitRequestPartition })
        })),
        try_all(m!(DescribeTransactionsRequest { transactional_ids: vec![name()] })),
        try_all(m!(ListTransactionsRequest {})),
        try_all(m!(CreateTopicsRequest { topics: vec![Default::default()] })),
        try_all(m!(DeleteTopicsRequest { topics: vec![Default::default()], topic_names: vec![name()] })),
        try_all(m!(CreatePartitionsRequest { topics: vec![Default::default()] })),
        try_all(m!(DescribeTopicPartitionsRequest { topics: vec![Default::default()] })),
        try_all(m!(DescribeConfigsRequest { resources: vec![Default::default()] })),
        try_all(m!(AlterConfigsRequest { resources: vec![Default::default()] })),
        try_all(m!(IncrementalAlterConfigsRequest { resources: vec![Default::default()] })),
        try_all(m!(DescribeClusterRequest {})),
        try_all(m!(ElectLeadersRequest {
            topic_partitions: Some(topics!(elect_leaders_request: TopicPartitions { partitions }))
        })),
        try_all(m!(AlterPartitionReassignmentsRequest {})),
        try_all(m!(ListPartitionReassignmentsRequest {})),
        try_all(m!(AlterPartitionRequest {})),
        try_all(m!(BrokerHeartbeatRequest {})),
        try_all(m!(BrokerRegistrationRequest {})),
        try_all(m!(AllocateProducerIdsRequest {})),
        try_all(m!(EnvelopeRequest {})),
        try_all(m!(WriteTxnMarkersRequest {
            markers: vec![m!(write_txn_markers_request::WritableTxnMarker {
                topics: topics!(write_txn_markers_request: WritableTxnMarkerTopic { partition_indexes })
            })]
        })),
    ];
    let untried = ApiKey::ALL.iter().filter(|api| !tried.contains(api) && !forced_errors(**api).is_empty());
    assert_eq!(untried.count(), 0);
}

fn metadata() -> protocol::messages::MetadataRequest {
    m!(MetadataRequest { topics: Some(vec![m!(metadata_request::MetadataRequestTopic { name: Some(name()) })]) })
}

#[test]
fn metadata_keeps_its_brokers() {
    for version in ApiKey::Metadata.versions() {
        let response = forced(&metadata(), version, ErrorCode::LeaderNotAvailable).unwrap();
        assert_eq!((response.brokers[0].node_id, codes(&response)), (7, (vec![5], true)));
    }
}

#[test]
fn an_old_version_gets_the_error_that_it_knows() {
    let error = |version| forced(&m!(EndTxnRequest {}), version, ErrorCode::ProducerFenced).unwrap().error_code;
    assert_eq!([error(1), error(2)], [ErrorCode::InvalidProducerEpoch.code(), ErrorCode::ProducerFenced.code()]);
}

#[test]
fn a_request_without_a_place_for_the_error_is_passed_over() {
    assert_eq!(forced(&m!(FetchRequest { session_epoch: 3 }), 12, ErrorCode::NotLeaderOrFollower), None);
    assert_eq!(forced(&m!(FetchRequest { session_epoch: 0 }), 12, ErrorCode::FetchSessionIdNotFound), None);
    assert_eq!(forced(&m!(MetadataRequest { topics: Some(Vec::new()) }), 12, ErrorCode::LeaderNotAvailable), None);
}
