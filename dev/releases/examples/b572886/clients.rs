//! The administrator, producers and consumers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use wavetank::client::{
    Acks, Admin, AdminError, Assignor, AutoOffsetReset, Bytes, ClientConfig, Codec, Commit, CommitOutcome, Consumer,
    ConsumerEvent, Delivered, ErrorCode, GroupConsumer, GroupEvent, GroupProtocol, IsolationLevel, ListedOffset,
    Membership, Metadata, NewTopic, NodeId, Offset, OffsetSpec, Outcome, Partitioner, Producer, ProducerRecord, Record,
    RecordHeader, SendError, Start, Str, Timestamp, TopicPartition, TransactionError, TransactionalProducer,
};
use wavetank::{Address, Env, Monotonic};

fn config() -> ClientConfig {
    let mut config = ClientConfig {
        acks: Acks::All,
        linger: Duration::from_millis(5),
        compression: Codec::Zstd,
        partitioner: Partitioner::RoundRobin,
        auto_offset_reset: AutoOffsetReset::Earliest,
        isolation_level: IsolationLevel::ReadCommitted,
        group_id: "billing".into(),
        group_protocol: GroupProtocol::Classic,
        partition_assignment_strategy: Assignor::CooperativeSticky,
        ..ClientConfig::new("app", vec![Address::new("b1", 9092)])
    };
    config.set("transactional.id", "app").expect("a property");
    assert!(config.is_idempotent());
    config
}

async fn administer(env: &Env, partition: TopicPartition, node: NodeId) -> Result<(), AdminError> {
    let admin = Admin::new(env, ClientConfig::fast("admin", Vec::new()));
    let topic: Str = Str::from_static("orders");
    let topics = [topic.clone()];
    let created = admin.create_topics(&[NewTopic::new("orders", 1, 3).with_config("retention.ms", "-1")]).await;
    let _: Arc<Metadata> = admin.wait_for_leaders(&topics).await?;
    let metadata: Arc<Metadata> = admin.metadata(&topics).await?;
    let _: &BTreeMap<NodeId, Address> = &metadata.brokers;
    let _: Option<NodeId> = metadata.leader(topic.as_str(), 0).map(|(leader, _)| leader);
    admin.describe_cluster().await?;

    let asked = [(partition.clone(), OffsetSpec::Timestamp(Timestamp(0)))];
    let listed: BTreeMap<TopicPartition, ListedOffset> = admin.list_offsets(&asked).await?;
    let offset: Offset = listed[&partition].offset.plus(1);
    admin.set_group_offset("billing", &partition, offset).await?;
    let _: Option<Offset> = admin.group_offset("billing", &partition).await?;
    let _: BTreeSet<Str> = admin.list_groups().await?;
    admin.remove_group(&Str::from("billing")).await?;

    admin.alter_topic(&topic, &BTreeMap::from([("retention.ms".to_owned(), None)])).await?;
    admin.grow_topic(&topic, 2).await?;
    admin.reassign(&topic, &BTreeMap::from([(0, vec![node])])).await?;
    admin.cancel_reassignments(&topic, &[0]).await?;
    admin.elect_preferred_leaders(&topic, vec![0]).await?;
    admin.elect_unclean_leaders(&topic, vec![0]).await?;
    admin.upgrade_feature(&Str::from("group.version"), 1).await?;
    let _: BTreeMap<TopicPartition, Offset> = admin.delete_records(&[(partition, offset)]).await?;
    for id in created.into_values() {
        admin.delete_topic(id?).await?;
    }
    Ok(())
}

fn explain(error: AdminError) -> String {
    match error {
        AdminError::Code { code, message } => format!("{} ({}): {message}", code.name(), code.code()),
        AdminError::TimedOut(what) => what,
    }
}

async fn produce(env: &Env) -> Result<Offset, SendError> {
    let header = RecordHeader { key: Bytes::from_static(b"origin"), value: None };
    let record = ProducerRecord { headers: vec![header], ..ProducerRecord::new("orders", "tea").keyed("one").to(0) };
    let with_sink = Producer::with_sink(env, config(), |delivered: Delivered| assert!(delivered.offset().is_some()));
    with_sink.submit(ProducerRecord::new("orders", "tea"), 1)?;
    with_sink.flush().await;
    let _: usize = with_sink.pending();

    let delivered: Delivered = Producer::new(env, config()).like_java(true).send(record).await;
    let _: Monotonic = delivered.done;
    let _: u32 = delivered.attempts;
    match delivered.outcome {
        Outcome::Ok { offset, .. } => Ok(offset),
        Outcome::Failed { error } | Outcome::Unknown { error } => Err(error),
    }
}

fn is_retriable(error: &SendError) -> bool {
    match error {
        SendError::Code(code) => code.is_retriable(),
        SendError::Connection(_) | SendError::TimedOut | SendError::BufferFull => true,
        SendError::TooLarge | SendError::NoSuchPartition | SendError::Closed => false,
    }
}

async fn transact(env: &Env, offsets: &[(TopicPartition, Offset)]) -> Result<(), TransactionError> {
    let mut producer = TransactionalProducer::init(env, config(), Box::new(|_| {})).await?;
    let _: (i64, i16) = producer.identity();
    producer.submit(ProducerRecord::new("orders", "tea"), 0).await?;
    producer.send_offsets(&Membership::none("billing"), offsets).await?;
    producer.flush().await;
    match producer.commit().await {
        Err(TransactionError::Abortable(_)) => producer.abort().await,
        ended @ (Ok(()) | Err(TransactionError::Fatal(_))) => ended,
    }
}

async fn consume(env: &Env) -> Result<Vec<Record>, ErrorCode> {
    let partition = TopicPartition::new("orders", 0);
    let mut consumer = Consumer::new(env, config(), [(partition.clone(), Start::Earliest)]);
    loop {
        let event: ConsumerEvent = consumer.next().await;
        let _: &[Record] = event.records();
        let _: [Option<Offset>; 2] = [consumer.position(event.partition()), consumer.high_watermark(&partition)];
        match event {
            ConsumerEvent::Records { records, .. } => return Ok(records),
            ConsumerEvent::Failed { error, .. } => return Err(error),
            ConsumerEvent::Truncated { to, .. } => consumer.seek(&partition, Start::At(to)),
            ConsumerEvent::OutOfRange { .. } => consumer.seek(&partition, Start::Latest),
            ConsumerEvent::Corrupt { .. } => consumer.unassign(&partition),
            ConsumerEvent::Positioned { .. } => {}
        }
    }
}

async fn consume_in_a_group(env: &Env) -> Result<(), ErrorCode> {
    let mut member = GroupConsumer::new(env, config(), [Str::from("orders")])
        .with_max_poll_records(10)
        .with_commit_sink(|commit: &Commit| assert!(!commit.offsets.is_empty()));
    loop {
        match member.next().await {
            GroupEvent::Read(first) => {
                let _: Vec<ConsumerEvent> = member.poll(first);
                let _: Option<Membership> = member.membership();
                let _: bool = member.keep_alive(env.mono()).await;
                member.commit();
            }
            GroupEvent::Committed(commit) => match commit.outcome {
                CommitOutcome::Done | CommitOutcome::Unknown => member.leave(),
                CommitOutcome::Refused(error) => return Err(error),
            },
            GroupEvent::Left => return Ok(()),
            GroupEvent::Failed { error } => return Err(error),
            GroupEvent::Assigned { .. } | GroupEvent::Revoked { .. } | GroupEvent::Lost { .. } => {}
        }
    }
}
