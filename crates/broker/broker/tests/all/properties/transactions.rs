//! Properties of transactions.

use protocol::ErrorCode;
use protocol::messages::{DescribeTransactionsRequest, InitProducerIdRequest};
use world::{Link, NetworkFault};

use super::groups::own_value;
use super::rig::{Rig, effects};
use crate::admin::transactions::{ID, Producer};

effects! {
    max_timeout: "transaction.max.timeout.ms", init_with_70_seconds,
        ["70000" => ErrorCode::None, "69999" => ErrorCode::InvalidTransactionTimeout];
    abort_checks: "transaction.abort.timed.out.transaction.cleanup.interval.ms", is_open_after_its_timeout,
        ["1000" => false, "600000" => true];
    id_expiration: "transactional.id.expiration.ms", idle_id,
        ["1000" => ErrorCode::TransactionalIdNotFound, "600000" => ErrorCode::None];
    expiration_checks: "transaction.remove.expired.transaction.cleanup.interval.ms", idle_id,
        ["1000" => ErrorCode::TransactionalIdNotFound, "600000" => ErrorCode::None];
    verification: "transaction.partition.verification.enable", write_without_adding,
        ["true" => Err(_), "false" => Ok(0)];
    hold: "add.partitions.to.txn.retry.backoff.max.ms", ms_behind_a_stuck_commit,
        ["100" => 100..150, "2000" => 2000..2050];

    topic_partitions: "transaction.state.log.num.partitions", state_topic, ["2" => ((2, _), ..), "5" => ((5, _), ..)];
    topic_replicas: "transaction.state.log.replication.factor", state_topic, ["2" => ((_, 2), ..), "3" => ((_, 3), ..)];
    topic_min_isr: "transaction.state.log.min.isr", state_topic, ["1" => (_, 1, _), "2" => (_, 2, _)];
    topic_segments: "transaction.state.log.segment.bytes", state_topic,
        ["2000000" => (.., 2_000_000), "3000000" => (.., 3_000_000)];
}

/// A producer whose transactions may take a minute.
async fn producer(rig: &Rig) -> Producer<'_> {
    Producer::new(rig, rig.topic_id(), 1, true).await
}

async fn init(rig: &Rig, at: i32, transaction_timeout_ms: i32) -> ErrorCode {
    let request =
        InitProducerIdRequest { transactional_id: Some(ID.into()), transaction_timeout_ms, ..Default::default() };
    ErrorCode::from_code(rig.ask(at, &request).await.error_code)
}

/// The error for the transactional id, and whether its transaction is open.
async fn state(rig: &Rig) -> (ErrorCode, bool) {
    let request = DescribeTransactionsRequest { transactional_ids: vec![ID.into()], ..Default::default() };
    let state = rig.ask(1, &request).await.transaction_states.remove(0);
    (ErrorCode::from_code(state.error_code), state.transaction_state.as_str() == "Ongoing")
}

async fn init_with_70_seconds(rig: &Rig) -> ErrorCode {
    rig.one(&[]).await;
    producer(rig).await;
    init(rig, 1, 70_000).await
}

async fn is_open_after_its_timeout(rig: &Rig) -> bool {
    rig.one(&[]).await;
    producer(rig).await.produce(1).await.expect("a transaction begins");
    rig.sleep(62_000).await;
    state(rig).await.1
}

async fn idle_id(rig: &Rig) -> ErrorCode {
    let checks = ("transaction.remove.expired.transaction.cleanup.interval.ms", "1000");
    rig.one(&[("transactional.id.expiration.ms", "1000"), checks]).await;
    producer(rig).await;
    rig.sleep(3_000).await;
    state(rig).await.0
}

/// An older producer writes to a partition that it has not added to its transaction.
async fn write_without_adding(rig: &Rig) -> Result<i64, ErrorCode> {
    rig.one(&[]).await;
    Producer::new(rig, rig.topic_id(), 1, false).await.produce(1).await
}

/// How long a request waits while the markers of a commit cannot be replicated.
async fn ms_behind_a_stuck_commit(rig: &Rig) -> u128 {
    rig.three(&[]).await;
    let mut producer = producer(rig).await;
    producer.produce(2).await.expect("a transaction begins");
    rig.world.apply(NetworkFault::Cut(Link::between(rig.host(2), rig.host(3))));
    assert_eq!(producer.end(true).await, ErrorCode::None);
    rig.time(init(rig, producer.coordinator, 60_000)).await
}

/// The partition count, replication factor, `min.insync.replicas` and segment size of the transaction state topic.
async fn state_topic(rig: &Rig) -> ((usize, usize), i64, i64) {
    const NAME: &str = "__transaction_state";
    rig.three(&[("transaction.state.log.replication.factor", "2")]).await;
    producer(rig).await;
    (
        rig.shape(NAME).await,
        own_value(rig, NAME, "min.insync.replicas").await,
        own_value(rig, NAME, "segment.bytes").await,
    )
}
