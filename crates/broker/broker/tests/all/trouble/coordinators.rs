//! Coordinators that are loading, offline or without followers, and transactional requests sent to the wrong
//! coordinator.

use protocol::batch::{BatchBuilder, Codec};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::txn_offset_commit_request::TxnOffsetCommitRequestTopic;
use protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use protocol::messages::{
    FetchRequest, InitProducerIdRequest, ListGroupsRequest, ListTransactionsRequest, ProduceRequest,
    TxnOffsetCommitRequest, WriteTxnMarkersRequest,
};
use protocol::topics::OFFSETS_TOPIC;
use protocol::{ErrorCode, Timestamp, Uuid};
use world::ProcessFault;

use super::reads::produce;
use super::rig::{Rig, code, run};
use crate::admin::cluster::TOPIC;
use crate::admin::coordinators::{commit, committed, write};
use crate::admin::groups::{self, GROUP};
use crate::admin::transactions::{self, ID};

impl Rig {
    /// A producer commits an offset of the group in its transaction.
    async fn commit_for(&self, at: i32, producer_id: i64, version: i16) -> ErrorCode {
        let partitions = vec![Default::default()];
        let topics = vec![TxnOffsetCommitRequestTopic { name: TOPIC.into(), partitions, ..Default::default() }];
        let request = TxnOffsetCommitRequest {
            transactional_id: ID.into(),
            group_id: GROUP,
            producer_id,
            topics,
            ..Default::default()
        };
        code(self.send(at, &request, version).await.await.expect("an answer").topics[0].partitions[0].error_code)
    }

    /// Returns the coordinator of a transactional id, and the id of its producer.
    async fn init(&self, id: &str) -> (i32, i64) {
        transactions::coordinator(self, 1).await;
        self.sleep(500).await;
        let transactional_id = Some(id.into());
        let request = InitProducerIdRequest { transactional_id, transaction_timeout_ms: 60_000, ..Default::default() };
        for at in 1..=3 {
            let response = self.ask(at, &request).await;
            if response.error_code == 0 {
                return (at, response.producer_id);
            }
        }
        panic!("no broker coordinates {id}");
    }
}

#[test]
fn old_txn_offset_commit_versions_get_error_codes_that_they_support() {
    run(1, &[], async |rig| {
        rig.create(&[1]).await;
        let (_, producer) = rig.init(ID).await;
        assert_eq!(rig.commit_for(2, producer, 3).await, ErrorCode::NotCoordinator, "there are no offsets yet");
        rig.place_coordinators().await;
        assert_eq!(rig.commit_for(2, producer, 3).await, ErrorCode::NotCoordinator);
        // The producer has not added the offsets to its transaction.
        assert_eq!(rig.commit_for(3, producer, 4).await, ErrorCode::TransactionAbortable);
        assert_eq!(rig.commit_for(3, producer, 3).await, ErrorCode::InvalidTxnState);
    });
    run(1, &[("transaction.partition.verification.enable", "false")], async |rig| {
        rig.create(&[1]).await;
        rig.place_coordinators().await;
        assert_eq!(rig.commit_for(3, 7, 3).await, ErrorCode::None);
        rig.shut_down(3).await;
        rig.slow(3, "__consumer_offsets-*/*.log", 1_000);
        rig.restart(3, &[], true);
        rig.until(async || rig.commit_for(3, 7, 2).await == ErrorCode::CoordinatorLoadInProgress).await;
        assert_eq!(rig.commit_for(3, 7, 1).await, ErrorCode::CoordinatorNotAvailable);
    });
}

#[test]
fn list_transactions_is_refused_while_loading_and_then_applies_an_expensive_pattern() {
    run(1, &[], async |rig| {
        let id = "x".repeat(2_000);
        let (at, _) = rig.init(&id).await;
        rig.slow(at, "__transaction_state-*/*.log", 1_000);
        rig.restart(at, &[], true);
        let transactional_id_pattern = Some("((.?){100}){10}x*".into());
        let request = ListTransactionsRequest { transactional_id_pattern, ..Default::default() };
        rig.until(async || code(rig.ask(at, &request).await.error_code) == ErrorCode::CoordinatorLoadInProgress).await;
        rig.until(async || rig.ask(at, &request).await.transaction_states.len() == 1).await;
    });
}

#[test]
fn a_broker_lists_no_groups_or_transactions_for_logs_that_it_cannot_open() {
    run(1, &[], async |rig| {
        let slow = rig.slow(2, "__*s*-?*", 300);
        futures_util::future::join(groups::coordinator(rig, 1), transactions::coordinator(rig, 3)).await;
        rig.until(async || rig.metadata(2).await.topics.len() == 2).await;
        rig.fill(2, 0);
        rig.sleep(1_000).await;
        rig.world.heal(slow);
        rig.sleep(1_000).await;
        assert_eq!(rig.ask(2, &ListGroupsRequest::default()).await, Default::default());
        assert_eq!(rig.ask(2, &ListTransactionsRequest::default()).await, Default::default());
    });
}

#[test]
fn a_transaction_marker_for_the_offsets_topic_times_out_if_it_is_not_replicated() {
    run(1, &[("request.timeout.ms", "500")], async |rig| {
        rig.place_coordinators().await;
        rig.place(Rig::of_offsets(0), &[2, 3]).await;
        rig.world.apply(ProcessFault::Pause(rig.host(3)));
        let partition_indexes = vec![Rig::of_offsets(0)];
        let topics =
            vec![WritableTxnMarkerTopic { name: OFFSETS_TOPIC.into(), partition_indexes, ..Default::default() }];
        let markers = vec![WritableTxnMarker { producer_id: 7, topics, ..Default::default() }];
        let response = rig.ask(2, &WriteTxnMarkersRequest { markers, ..Default::default() }).await;
        assert_eq!(code(response.markers[0].topics[0].partitions[0].error_code), ErrorCode::RequestTimedOut);
    });
}

#[test]
fn an_unreadable_record_in_the_offsets_topic_disables_its_coordinator_but_not_the_broker() {
    run(1, &[], async |rig| {
        rig.place_coordinators().await;
        write(rig, 3, Rig::of_offsets(0), vec![0, 1, 0, 9], None).await;
        rig.until(async || committed(rig, 3).await == Err(ErrorCode::NotCoordinator)).await;
        assert_eq!(rig.failure(), None);
    });
}

#[test]
fn an_offset_commit_larger_than_a_segment_fails_and_keeps_the_previous_offset() {
    run(1, &[], async |rig| {
        let topic = rig.create(&[1]).await;
        rig.place_coordinators().await;
        assert_eq!(commit(rig, 3, topic, 7).await, ErrorCode::None);
        assert_eq!(rig.configure(1, 2, OFFSETS_TOPIC, "internal.segment.bytes", Some("100")).await, ErrorCode::None);
        rig.sleep(100).await;
        assert_ne!(commit(rig, 3, topic, 8).await, ErrorCode::None);
        assert_eq!(committed(rig, 3).await, Ok(7));
    });
}

fn transactional(topic_id: Uuid, producer_id: i64, epoch: i16) -> ProduceRequest {
    let mut batch = BatchBuilder::new(Codec::None).transactional().producer(producer_id, epoch, 0);
    batch.append(Timestamp(1), None, None, &[]);
    ProduceRequest { transactional_id: Some(ID.into()), ..produce(topic_id, batch.build().expect("a small batch")) }
}

#[test]
fn a_fetch_session_returns_an_open_transaction_once_it_reads_uncommitted() {
    const READ_UNCOMMITTED: i8 = 0;
    const READ_COMMITTED: i8 = 1;

    run(1, &[], async |rig| {
        let topic_id = rig.create(&[2]).await;
        let (_, producer) = rig.init(ID).await;
        let written = rig.send(2, &transactional(topic_id, producer, 0), 13).await.await.expect("an answer");
        assert_eq!(written.responses[0].partition_responses[0].error_code, 0);

        let partitions = vec![FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() }];
        let topics = vec![FetchTopic { topic_id, partitions, ..Default::default() }];
        let full = FetchRequest { session_epoch: 0, isolation_level: READ_COMMITTED, topics, ..Default::default() };
        let session_id = rig.ask(2, &full).await.session_id;
        let incremental = |session_epoch, isolation_level| FetchRequest {
            session_id,
            session_epoch,
            isolation_level,
            ..Default::default()
        };

        let committed = rig.ask(2, &incremental(1, READ_COMMITTED)).await;
        assert_eq!((committed.error_code, committed.responses.len()), (0, 0));

        let uncommitted = rig.ask(2, &incremental(2, READ_UNCOMMITTED)).await;
        let topic = uncommitted.responses.first().expect("the response has the partition");
        assert!(topic.partitions[0].records.as_ref().is_some_and(|records| !records.is_empty()));
    });
}

#[test]
fn transactional_batches_with_an_unknown_producer_id_or_a_stale_epoch_are_refused() {
    run(1, &[], async |rig| {
        let id = rig.create(&[2]).await;
        let (_, producer) = rig.init(ID).await;
        let send = async |producer, epoch| rig.send(2, &transactional(id, producer, epoch), 13).await;
        let error = |response: Result<protocol::messages::ProduceResponse, _>| {
            code(response.expect("an answer").responses[0].partition_responses[0].error_code)
        };
        // The second batch arrives while the coordinator is verifying the first.
        let _first = send(producer, 1).await;
        let second = send(producer, 0).await;
        assert_eq!(error(second.await), ErrorCode::InvalidProducerEpoch);
        for stranger in 5_000..6_100 {
            assert_eq!(error(send(stranger, 0).await.await), ErrorCode::InvalidProducerIdMapping);
        }
        assert_eq!(error(send(producer, 0).await.await), ErrorCode::None);
    });
}
