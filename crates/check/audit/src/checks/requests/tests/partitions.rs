//! The rules of Produce, of requests for offsets and metadata, of the ISR and of checkpoints.

use protocol::batch::{BatchBuilder, Codec};
use protocol::messages::{DeleteRecordsRequest, DeleteRecordsResponse, ProduceRequest, ProduceResponse};
use protocol::{ErrorCode, LeaderEpoch, Offset};
use runtime::observation::{ProducerBatch, ReplicaRole};
use runtime::{Fact, Hindrance, Observation};

use crate::checks::requests::tests::fetch::{Fetch, records};
use crate::checks::requests::tests::lab::{
    Lab, ORDERS, ORDERS_ID, TIMEOUT, batch, exempted, ids, marker, one_record, partition, pick, rule, timed,
};

/// A request for a batch of this producer epoch, which gets offset 0.
pub fn produce(acks: i16, epoch: i16, error: ErrorCode) -> (ProduceRequest, ProduceResponse) {
    let partition_data =
        vec![m!(produce_request::PartitionProduceData { records: Some(batch(epoch, 0, false).bytes) })];
    let topic_data = vec![m!(produce_request::TopicProduceData { topic_id: ORDERS_ID, partition_data })];
    let partition_responses = vec![m!(produce_response::PartitionProduceResponse { error_code: error.code() })];
    let responses = vec![m!(produce_response::TopicProduceResponse { topic_id: ORDERS_ID, partition_responses })];
    (m!(ProduceRequest { acks, timeout_ms: 500, topic_data }), m!(ProduceResponse { responses }))
}

#[test]
fn only_a_forced_response_is_passed_over() {
    rule("valid-accepted/produce-timeout", |lab, wrong| {
        lab.orders(0);
        for is_forced in [true, !wrong] {
            lab.is_forced = is_forced;
            lab.call(produce(-1, 0, ErrorCode::RequestTimedOut));
        }
    });
}

#[test]
fn only_a_batch_that_does_not_expand_may_get_an_unknown_error() {
    for sound in [Codec::None, Codec::Lz4] {
        rule("valid-accepted/unknown-error", |lab, wrong| {
            lab.orders(0);
            let mut sent = one_record(BatchBuilder::new(pick(wrong, sound, Codec::None)), None, None);
            sent.header.attributes = sent.header.attributes.with_codec(pick(wrong, sound, Codec::Lz4));
            let (mut request, response) = produce(1, 0, ErrorCode::UnknownServerError);
            let bytes = [&sent.header.to_bytes()[..], &sent.body().to_vec()].concat();
            request.topic_data[0].partition_data[0].records = Some(bytes.into());
            lab.call((request, response));
        });
    }
}

#[test]
fn a_batch_is_acknowledged_when_it_is_safe() {
    rule("committed-first/ack-before-write", |lab, wrong| {
        lab.orders(pick(wrong, 0, 1));
        lab.call(produce(1, 0, ErrorCode::None));
    });
    rule("committed-first/ack-before-commit", |lab, wrong| {
        lab.orders(0);
        lab.append(ORDERS, batch(0, 0, false));
        lab.call(produce(pick(wrong, -1, 1), 0, ErrorCode::None));
    });
    rule("answered-in-time/waiting-produce", |lab, wrong| {
        let (request, response) = produce(-1, 0, ErrorCode::None);
        let commit = |lab: &mut Lab| {
            lab.orders(1);
            lab.wait(pick(wrong, 51, 49));
        };
        lab.serve(&request, commit, &response);
    });
    rule("valid-accepted/produce-timeout", |lab, wrong| {
        lab.orders(0);
        let (request, response) = produce(-1, 0, ErrorCode::RequestTimedOut);
        lab.serve(&request, |lab| lab.wait(pick(wrong, 498, 500)), &response);
    });
}

#[test]
fn a_repeated_batch_is_acknowledged_when_its_request_has_memory() {
    let repeat = |lab: &mut Lab, correlation_id: i32, ms: u64| {
        lab.orders(1);
        let (request, response) = produce(-1, 0, ErrorCode::None);
        let queue = |lab: &mut Lab| {
            lab.wait(200);
            lab.fact(Fact::RequestGotMemory { client_id: None, correlation_id });
            lab.wait(ms);
        };
        lab.serve(&request, queue, &response);
    };
    let claim = "answered-in-time/waiting-produce";
    timed(claim, |lab, wrong| repeat(lab, 1, pick(wrong, 51, 49)));
    rule(claim, |lab, wrong| repeat(lab, pick(wrong, 2, 1), 0));
}

#[test]
fn a_leader_takes_the_next_batch_of_a_producer_and_no_other() {
    rule("valid-accepted/producer-fenced", |lab, wrong| {
        lab.orders(0);
        lab.append(ORDERS, batch(1, 0, false));
        lab.call(produce(-1, pick(wrong, 1, 0), ErrorCode::InvalidProducerEpoch));
    });
    rule("valid-accepted/next-batch", |lab, wrong| {
        lab.orders(2);
        let batch = ProducerBatch { id: 7, epoch: 0, base_sequence: pick(wrong, 2, 3) };
        lab.event(Observation::OutOfOrder { partition: partition(ORDERS), batch, next: Offset(2) });
    });
    rule("stale-refused/producer-epoch", |lab, wrong| {
        lab.orders(0);
        lab.append(ORDERS, batch(1, 0, false));
        lab.append(ORDERS, batch(pick(wrong, 0, 1), 1, false));
    });
    rule("stale-refused/sequence", |lab, wrong| {
        lab.orders(2);
        lab.append(ORDERS, batch(0, pick(wrong, 3, 2), false));
    });
    rule("stale-refused/coordinator-epoch", |lab, wrong| {
        lab.orders(0);
        lab.append(ORDERS, marker(0, 5));
        lab.append(ORDERS, marker(0, pick(wrong, 4, 5)));
    });
}

#[test]
fn a_producer_is_forgotten_with_its_last_batch_only() {
    rule("stale-refused/sequence", |lab, wrong| {
        lab.orders(2);
        lab.event(Observation::LogStart {
            partition: partition(ORDERS),
            from: Offset(0),
            to: Offset(pick(wrong, 1, 2)),
        });
        lab.append(ORDERS, batch(0, 9, false));
    });
}

#[test]
fn batches_that_were_truncated_do_not_count() {
    rule("stale-refused/sequence", |lab, wrong| {
        lab.orders(1);
        lab.append(ORDERS, batch(0, 1, false));
        lab.role(ORDERS, ReplicaRole::Follower, 2);
        lab.event(Observation::Truncating { partition: partition(ORDERS), to: Offset(1) });
        lab.lead(ORDERS, 3);
        lab.append(ORDERS, batch(0, pick(wrong, 2, 1), false));
    });
}

fn list_latest(lab: &mut Lab, offset: i64, error: ErrorCode) {
    list(lab, (-1, 0), offset, error);
}

fn list(lab: &mut Lab, (timestamp, isolation_level): (i64, i8), offset: i64, error: ErrorCode) {
    let partitions = vec![m!(list_offsets_request::ListOffsetsPartition { timestamp })];
    let topics = vec![m!(list_offsets_request::ListOffsetsTopic { name: ORDERS.into(), partitions })];
    let request = m!(ListOffsetsRequest { replica_id: -1, isolation_level, topics });
    let partitions = vec![m!(list_offsets_response::ListOffsetsPartitionResponse { offset, error_code: error.code() })];
    let topics = vec![m!(list_offsets_response::ListOffsetsTopicResponse { name: ORDERS.into(), partitions })];
    lab.call((request, m!(ListOffsetsResponse { topics })));
}

#[test]
fn a_lookup_by_time_finds_only_what_may_be_read() {
    for (isolation_level, end) in [(0, 2), (1, 1)] {
        rule("committed-first/lookup-by-time", |lab, wrong| {
            lab.orders(1);
            lab.confirm(ORDERS, 0);
            lab.append(ORDERS, batch(0, 1, true));
            lab.commit(ORDERS);
            list(lab, (0, isolation_level), pick(wrong, end, end - 1), ErrorCode::None);
        });
    }
}

#[test]
fn compaction_exempts_a_lookup_only_if_it_has_reached_the_open_transaction() {
    rule("committed-first/lookup-by-time", |lab, wrong| {
        lab.orders(2);
        lab.confirm(ORDERS, 0);
        lab.append(ORDERS, batch(0, 2, true));
        lab.commit(ORDERS);
        lab.event(Observation::LogCleaned { partition: partition(ORDERS), end: Offset(pick(wrong, 1, 3)) });
        list(lab, (0, 1), 2, ErrorCode::None);
    });
}

#[test]
fn the_latest_offset_is_the_high_watermark_once_that_is_certain() {
    let elect = |lab: &mut Lab, is_certain: bool| {
        lab.orders(2);
        if !is_certain {
            lab.append(ORDERS, batch(0, 2, false));
        }
        lab.lead(ORDERS, 2);
    };
    rule("responses-match-state/list-offsets", |lab, wrong| {
        elect(lab, true);
        list_latest(lab, pick(wrong, 1, 2), ErrorCode::None);
    });
    rule("committed-first/end-of-new-leader", |lab, wrong| {
        elect(lab, !wrong);
        list_latest(lab, 2, ErrorCode::None);
    });
    rule("valid-accepted/log-end-withheld", |lab, wrong| {
        elect(lab, wrong);
        list_latest(lab, -1, ErrorCode::OffsetNotAvailable);
    });
}

fn delete(offset: i64, error: ErrorCode) -> (DeleteRecordsRequest, DeleteRecordsResponse) {
    let partitions = vec![m!(delete_records_request::DeleteRecordsPartition { offset })];
    let topics = vec![m!(delete_records_request::DeleteRecordsTopic { name: ORDERS.into(), partitions })];
    let request = m!(DeleteRecordsRequest { topics });
    let partitions = vec![m!(delete_records_response::DeleteRecordsPartitionResult { error_code: error.code() })];
    let topics = vec![m!(delete_records_response::DeleteRecordsTopicResult { name: ORDERS.into(), partitions })];
    (request, m!(DeleteRecordsResponse { topics }))
}

#[test]
fn committed_records_are_deleted_on_all_replicas_in_sync() {
    rule("valid-accepted/delete-records", |lab, wrong| {
        lab.orders(2);
        lab.call(delete(pick(wrong, 2, 3), ErrorCode::OffsetOutOfRange));
    });
    rule("committed-first/delete-records", |lab, wrong| {
        lab.orders(2);
        lab.isr(ORDERS, 0, &[1, 2], &[1, 2]);
        for (node, to) in [(2, pick(wrong, 1, 2)), (1, 2)] {
            lab.node = node;
            lab.event(Observation::LogStart { partition: partition(ORDERS), from: Offset(0), to: Offset(to) });
        }
        lab.call(delete(2, ErrorCode::None));
    });
}

#[test]
fn metadata_names_the_leader_that_the_broker_knows() {
    let describe = |lab: &mut Lab, leader_id: i32, leader_epoch: i32| {
        lab.orders(0);
        let partitions = vec![m!(metadata_response::MetadataResponsePartition { leader_id, leader_epoch })];
        let topics = vec![m!(metadata_response::MetadataResponseTopic { topic_id: ORDERS_ID, partitions })];
        lab.call((m!(MetadataRequest {}), m!(MetadataResponse { topics })));
    };
    rule("epoch-steps/metadata-leader-epoch", |lab, wrong| describe(lab, 1, pick(wrong, 0, 1)));
    rule("responses-match-state/metadata-leader", |lab, wrong| describe(lab, pick(wrong, 2, 1), 1));
}

#[test]
fn a_checkpoint_follows_its_replica() {
    for (file, reached) in [
        ("replication-offset-checkpoint", 2),
        ("recovery-point-offset-checkpoint", 1),
        ("log-start-offset-checkpoint", 0),
    ] {
        rule("committed-first/checkpoint", |lab, wrong| {
            lab.orders(2);
            lab.event(Observation::LogFlushed { partition: partition(ORDERS), end: Offset(1) });
            let offsets = [(partition(ORDERS), Offset(reached + i64::from(wrong)))].into();
            lab.fact(Fact::CheckpointWritten { file, offsets });
        });
    }
}

#[test]
fn a_leader_keeps_its_isr_until_the_controller_decides() {
    rule("epoch-steps/partition-epoch", |lab, wrong| {
        lab.orders(0);
        lab.isr(ORDERS, 5, &[1], &[1]);
        lab.isr(ORDERS, pick(wrong, 4, 5), &[1], &[1, 2]);
    });
    rule("committed-first/maximal-isr", |lab, wrong| {
        lab.orders(0);
        lab.isr(ORDERS, 5, &[1], &[1, 2]);
        lab.isr(ORDERS, pick(wrong, 5, 6), &[1], &[1]);
    });
}

#[test]
fn a_former_process_of_a_follower_is_not_served() {
    rule("stale-refused/follower-broker-epoch", |lab, wrong| {
        lab.orders(2);
        register(lab, true, 7);
        lab.event(Observation::ImageApplied { offset: Offset(8), digest: 0 });
        lab.wait(51);
        let mut fetch = Fetch::new(|_, _| {});
        fetch.request.replica_state =
            m!(fetch_request::ReplicaState { replica_id: 2, replica_epoch: pick(wrong, 6, 7) });
        fetch.play(lab);
    });
}

#[test]
fn a_follower_leaves_the_isr_when_it_lags() {
    let fall_behind = |lab: &mut Lab, ms: u64| {
        lab.orders(2);
        lab.isr(ORDERS, 0, &[1, 2], &[1, 2]);
        lab.wait(2 * TIMEOUT);
        let mut fetch = Fetch::new(|_, _| {});
        fetch.request.replica_state.replica_id = 2;
        fetch.play(lab);
        lab.append(ORDERS, batch(0, 2, false));
        lab.wait(ms);
    };
    rule("valid-accepted/follower-removed", |lab, wrong| {
        fall_behind(lab, pick(wrong, TIMEOUT - 51, TIMEOUT));
        lab.fact(Fact::IsrProposed { partition: partition(ORDERS), isr: ids(&[1]) });
    });
    rule("answered-in-time/isr-shrink", |lab, wrong| fall_behind(lab, pick(wrong, 1_551, 1_549)));
    // Outside: too late, or the response is about an earlier state.
    for outside in [(1, 51), (0, 49)] {
        timed("answered-in-time/isr-shrink", |lab, wrong| {
            let (partition_epoch, late_ms) = pick(wrong, outside, (1, 49));
            fall_behind(lab, 0);
            lab.isr(ORDERS, 1, &[1, 2], &[1, 2]);
            lab.fact(Fact::IsrProposed { partition: partition(ORDERS), isr: ids(&[1, 2, 3]) });
            lab.wait(3 * TIMEOUT);
            let partitions = vec![m!(alter_partition_request::PartitionData { partition_epoch })];
            let topics = vec![m!(alter_partition_request::TopicData { topic_id: ORDERS_ID, partitions })];
            let request = m!(AlterPartitionRequest { topics });
            let error_code = ErrorCode::IneligibleReplica.code();
            let partitions = vec![m!(alter_partition_response::PartitionData { error_code })];
            let topics = vec![m!(alter_partition_response::TopicData { topic_id: ORDERS_ID, partitions })];
            lab.receive((request, m!(AlterPartitionResponse { topics })));
            lab.isr(ORDERS, 1, &[1, 2], &[1, 2]);
            lab.wait(TIMEOUT / 2 + late_ms);
        });
    }
    // After a change that was made, the bound is the usual one.
    rule("answered-in-time/isr-shrink", |lab, wrong| {
        fall_behind(lab, 0);
        lab.fact(Fact::IsrProposed { partition: partition(ORDERS), isr: ids(&[1, 2, 3]) });
        lab.isr(ORDERS, 1, &[1, 2, 3], &[1, 2, 3]);
        lab.wait(pick(wrong, 1_551, 1_549));
    });
    // Only the metadata shows the refusal. Only a leader that has waited has time until its next look.
    for (is_joining, is_late) in [(false, false), (false, true), (true, false), (true, true)] {
        timed("answered-in-time/isr-shrink", |lab, wrong| {
            fall_behind(lab, 1_400);
            let has_waited = is_late || !wrong;
            if has_waited && is_joining {
                lab.isr(ORDERS, 0, &[1, 2], &[1, 2, 3]);
            } else if has_waited {
                lab.fact(Fact::IsrProposed { partition: partition(ORDERS), isr: ids(&[1]) });
            }
            lab.isr(ORDERS, 1, &[1, 2], &[1, 2]);
            lab.wait(TIMEOUT / 2 + pick(wrong && is_late, 51, 49));
        });
    }
    rule("committed-first/follower-fetch", |lab, wrong| {
        lab.orders(pick(wrong, 1, 2));
        lab.role(ORDERS, ReplicaRole::Follower, 2);
        lab.send(&Fetch::new(|asked, _| asked.current_leader_epoch = 2).request);
    });
}

#[test]
fn a_follower_joins_the_isr_with_all_that_may_be_committed() {
    for is_new_epoch in [false, true] {
        rule("committed-first/isr-join", |lab, wrong| {
            lab.orders(2);
            if is_new_epoch {
                lab.append(ORDERS, batch(0, 2, false));
                lab.lead(ORDERS, 2);
            }
            lab.isr(ORDERS, 0, &[1], &[1]);
            let offset = 2 + i64::from(is_new_epoch) - i64::from(wrong);
            let mut fetch = Fetch::new(|asked, _| asked.fetch_offset = offset);
            fetch.request.replica_state.replica_id = 2;
            lab.read(&fetch.request);
            lab.fact(Fact::IsrProposed { partition: partition(ORDERS), isr: ids(&[1, 2]) });
        });
    }
}

/// A record at this offset of the metadata says whether broker 2 is fenced in its epoch 7.
fn register(lab: &mut Lab, fenced: bool, offset: i64) {
    register_in(lab, 7, fenced, offset);
}

fn register_in(lab: &mut Lab, epoch: i64, fenced: bool, offset: i64) {
    let broker = protocol::NodeId(2);
    let epoch = protocol::BrokerEpoch(epoch);
    lab.event(Observation::BrokerCommitted { broker, epoch, fenced, offset: Offset(offset) });
}

/// Broker 2 is outside the ISR, and its leader knows that it is unfenced. After `before` it fetches at the leader's
/// end, and `meanwhile` happens.
fn catch_up(lab: &mut Lab, before: &dyn Fn(&mut Lab, &mut Fetch), meanwhile: impl FnOnce(&mut Lab)) {
    lab.orders(2);
    lab.isr(ORDERS, 0, &[1], &[1]);
    register(lab, true, 7);
    register(lab, false, 8);
    lab.event(Observation::ImageApplied { offset: Offset(8), digest: 0 });
    lab.wait(51);
    let mut fetch = Fetch::new(|_, _| {});
    fetch.request.replica_state = m!(fetch_request::ReplicaState { replica_id: 2, replica_epoch: 7 });
    fetch.request.max_wait_ms = 500;
    before(lab, &mut fetch);
    lab.serve(&fetch.request, meanwhile, &fetch.response);
}

const STAYS_OUT: &str = "answered-in-time/isr-expand";

#[test]
fn a_follower_whose_log_cannot_be_compared_need_not_join() {
    for outside in [(1, 1, 0), (2, -1, 0), (2, 2, 0), (2, 1, 2)] {
        exempted(STAYS_OUT, "follower-below-log-start", |lab, wrong| {
            let (deleted, last_epoch, start) = pick(wrong, outside, (2, 1, 0));
            let before = |lab: &mut Lab, fetch: &mut Fetch| {
                lab.lead(ORDERS, 2);
                lab.isr(ORDERS, 0, &[1], &[1]);
                lab.event(Observation::LogStart { partition: partition(ORDERS), from: Offset(0), to: Offset(deleted) });
                lab.wait(1);
                let asked = &mut fetch.request.topics[0].partitions[0];
                asked.current_leader_epoch = 2;
                asked.last_fetched_epoch = last_epoch;
                asked.log_start_offset = start;
                fetch.response.responses[0].partitions[0].log_start_offset = deleted;
            };
            catch_up(lab, &before, |lab| lab.wait(51));
        });
    }
}

#[test]
fn a_follower_that_has_caught_up_joins_the_isr_at_once() {
    rule(STAYS_OUT, |lab, wrong| catch_up(lab, &|_, _| {}, |lab| lab.wait(pick(wrong, 51, 49))));
    rule(STAYS_OUT, |lab, wrong| {
        catch_up(lab, &|_, _| {}, |lab| {
            if !wrong {
                lab.fact(Fact::IsrProposed { partition: partition(ORDERS), isr: ids(&[1, 2]) });
                lab.isr(ORDERS, 0, &[1], &[1, 2]);
            }
            lab.wait(100);
        });
    });
    // Requests that are answered at once add up.
    rule(STAYS_OUT, |lab, wrong| {
        let fetches_before = |lab: &mut Lab, fetch: &mut Fetch| {
            lab.call((fetch.request.clone(), fetch.response.clone()));
            lab.wait(pick(wrong, 51, 49));
        };
        catch_up(lab, &fetches_before, |_| {});
    });
}

#[test]
fn a_follower_that_is_unfenced_again_stays_outside_only_in_the_epoch_of_its_shutdown() {
    for outside in [(false, 7), (true, 10)] {
        exempted(STAYS_OUT, "follower-shutting-down", |lab, wrong| {
            let (shuts_down, epoch) = pick(wrong, outside, (true, 7));
            let before = |lab: &mut Lab, fetch: &mut Fetch| {
                if shuts_down {
                    register(lab, false, 9);
                }
                register_in(lab, epoch, true, 10);
                register_in(lab, epoch, false, 11);
                fetch.request.replica_state.replica_epoch = epoch;
                lab.event(Observation::ImageApplied { offset: Offset(11), digest: 0 });
                lab.wait(51);
            };
            catch_up(lab, &before, |lab| lab.wait(51));
        });
    }
}

#[test]
fn a_follower_stays_outside_the_isr_only_for_a_reason() {
    let reasons: [fn(&mut Lab, &mut Fetch); 6] = [
        |lab, _| register(lab, true, 9),
        // It shuts down.
        |lab, _| register(lab, false, 9),
        |_, fetch| fetch.request.replica_state.replica_epoch = 8,
        |lab, _| lab.isr(ORDERS, 0, &[1], &[1, 3]),
        |lab, _| lab.fact(Fact::Hindered { by: Hindrance::FullDisk, begins: false }),
        // The leader's epoch begins beyond its offset.
        |lab, fetch| {
            fetch.response.responses[0].partitions[0].records = records(&[2]);
            lab.append(ORDERS, batch(0, 2, false));
            lab.lead(ORDERS, 2);
            lab.isr(ORDERS, 0, &[1], &[1]);
        },
    ];
    for reason in reasons {
        rule(STAYS_OUT, |lab, wrong| {
            let before = |lab: &mut Lab, fetch: &mut Fetch| {
                if !wrong {
                    reason(lab, fetch);
                }
                lab.call((fetch.request.clone(), fetch.response.clone()));
                lab.wait(100);
            };
            catch_up(lab, &before, |_| {});
        });
    }
}

#[test]
fn a_request_is_answered_before_its_client_may_give_up() {
    rule("answered-in-time/no-response", |lab, wrong| {
        let request = lab.read(&produce(-1, 0, ErrorCode::None).0);
        lab.wait(pick(wrong, 551, 549));
        lab.fact(Fact::RequestAbandoned(request));
    });
}

#[test]
fn only_an_old_version_sends_a_client_away_from_a_failed_disk() {
    for (version, error) in [(6, true), (5, false)] {
        rule("valid-accepted/own-epoch", |lab, wrong| {
            lab.orders(2);
            lab.version = Some(pick(wrong, version, 5));
            let mut fetch = Fetch::new(|_, data| data.error_code = ErrorCode::NotLeaderOrFollower.code());
            fetch.request.topics[0].topic = ORDERS.into();
            fetch.response.responses[0].topic = ORDERS.into();
            if error || !wrong {
                lab.fact(Fact::Hindered { by: Hindrance::FullDisk, begins: false });
            }
            fetch.play(lab);
            lab.wait(3 * TIMEOUT);
            lab.append(ORDERS, batch(0, 2, false));
            lab.commit(ORDERS);
        });
    }
}

#[test]
fn a_replica_begins_with_a_high_watermark_that_a_leader_had() {
    rule("committed-first/replica-high-watermark", |lab, wrong| {
        lab.orders(2);
        lab.node = 2;
        lab.event(Observation::ReplicaRole {
            partition: partition(ORDERS),
            role: ReplicaRole::Follower,
            leader_epoch: LeaderEpoch(1),
            log_end_offset: Offset(3),
            high_watermark: Offset(pick(wrong, 3, 2)),
            epoch_start: Offset::NONE,
        });
    });
}

#[test]
fn sequence_numbers_go_on_behind_a_marker_of_their_epoch() {
    for (epoch, next) in [(0, 2), (1, 0)] {
        rule("stale-refused/sequence", |lab, wrong| {
            lab.orders(2);
            lab.append(ORDERS, marker(epoch, 0));
            lab.append(ORDERS, batch(epoch, pick(wrong, 2 - next, next), false));
        });
    }
}

#[test]
fn a_leader_passes_on_only_the_refusal_that_a_coordinator_gave_during_the_request() {
    rule("valid-accepted/own-epoch", |lab, wrong| {
        let error = ErrorCode::UnknownTopicOrPartition;
        let (request, response) = produce(-1, 0, error);
        lab.orders(1);
        lab.verify(ORDERS, 0, error);
        lab.serve(&request, |lab| lab.verify(pick(wrong, "audit", ORDERS), 0, error), &response);
        lab.wait(1_001);
        lab.commit(ORDERS);
    });
}
