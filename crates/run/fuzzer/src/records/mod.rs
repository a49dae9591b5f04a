//! A client that writes and reads a topic with two partitions in all ways that the protocol has, right and wrong.

pub(crate) mod fetch;
mod invalid;
pub(crate) mod log;
pub(crate) mod offsets;
mod partition;
pub(crate) mod produce;

use std::time::Duration;

use protocol::batch::TimestampType;
use rand::RngExt;

use super::caller::Caller;
use super::topics;
use super::verdict::default;
use fetch::Session;
use partition::Partition;

/// How often a client asks the replicas for offsets after a failure.
const RETRIES: u32 = 3;

/// The time between two of these requests.
const RETRY_PAUSE: Duration = Duration::from_millis(10);

#[derive(Clone, Copy)]
enum Operation {
    Produce,
    ProduceBesideInvalid,
    ProduceOddly,
    InOrder,
    Pipeline,
    Repeat,
    OutOfOrder,
    NewEpoch,
    Fetch,
    FetchOddly,
    Session,
    MisuseSession,
    ListOffsets,
    EndOfEpoch,
    DeleteRecords,
    DescribeProducer,
    /// Not an act of its own: after a failure the client asks all replicas at once, one of which is about to lead.
    RetryListOffsets,
}

const ACTS: &[Operation] = &[
    Operation::Produce,
    Operation::ProduceBesideInvalid,
    Operation::ProduceOddly,
    Operation::Pipeline,
    Operation::Repeat,
    Operation::Repeat,
    Operation::OutOfOrder,
    Operation::NewEpoch,
    Operation::FetchOddly,
    Operation::Session,
    Operation::Session,
    Operation::Session,
    Operation::MisuseSession,
    Operation::ListOffsets,
    Operation::ListOffsets,
    Operation::EndOfEpoch,
    Operation::DeleteRecords,
    Operation::DescribeProducer,
    Operation::RetryListOffsets,
];

pub async fn run(mut caller: Caller) {
    let (timestamps, word) = if caller.one_in(4) {
        (TimestampType::LogAppendTime, "LogAppendTime")
    } else {
        (TimestampType::CreateTime, "CreateTime")
    };
    let codec =
        if caller.one_in(3) { caller.pick(&["uncompressed", "gzip", "snappy", "lz4", "zstd"]) } else { "producer" };
    let batch_max = invalid::BATCH_MAX.to_string();
    let configs = [("message.timestamp.type", word), ("compression.type", codec), ("max.message.bytes", &batch_max)];
    let Some(topic) = topics::create(&mut caller, "records", 2, &configs).await else { return };
    let mut partitions = [0, 1].map(|index| Partition {
        topic: topic.clone(),
        index,
        timestamps,
        log: default(),
        writer: None,
        numbered: 0,
    });
    let acts = caller.acts(&[Operation::InOrder, Operation::Fetch], ACTS);
    let retries = acts.iter().any(|act| matches!(act, Operation::RetryListOffsets));
    let mut session = None;
    while !caller.is_ended() {
        caller.pace().await;
        partitions.swap(0, caller.rng.random_range(0..2));
        caller.subject.partitions = vec![topic.partition(partitions[0].index)];
        let act = caller.pick(&acts);
        carry_out(&mut caller, &mut partitions, &mut session, act).await;
        for _ in 0..if retries && caller.has_doubts() { RETRIES } else { 0 } {
            caller.subject.partitions = vec![topic.partition(partitions[0].index)];
            partitions[0].list_offsets(&mut caller, false).await;
            caller.sleep(RETRY_PAUSE).await;
        }
        if caller.take_violation() {
            for partition in &mut partitions {
                partition.log = partition.log.anew(caller.now());
                partition.writer = None;
            }
        }
    }
}

/// Acts on the first partition.
async fn carry_out(
    caller: &mut Caller,
    partitions: &mut [Partition; 2],
    session: &mut Option<Session>,
    act: Operation,
) -> Option<()> {
    let [partition, other] = partitions;
    match act {
        Operation::Produce => partition.produce_beside(caller, None).await,
        Operation::ProduceBesideInvalid => partition.produce_beside(caller, Some(other)).await,
        Operation::ProduceOddly => partition.produce_oddly(caller).await,
        Operation::InOrder => partition.produce_in_order(caller, 1).await,
        Operation::Pipeline => {
            let depth = caller.rng.random_range(2..=8);
            partition.produce_in_order(caller, depth).await
        }
        Operation::Repeat => partition.repeat(caller).await,
        Operation::OutOfOrder => partition.produce_out_of_order(caller).await,
        Operation::NewEpoch => caller.one_in(3).then(|| partition.renew_writer(caller)),
        Operation::Fetch => partition.fetch(caller, false).await,
        Operation::FetchOddly => partition.fetch(caller, true).await,
        Operation::MisuseSession if session.is_some() => {
            let open = session.take()?;
            *session = open.misuse(caller).await.map(|()| open);
            Some(())
        }
        Operation::Session | Operation::MisuseSession => {
            let mut open = match session.take() {
                Some(open) => open,
                None => Session::new(caller, partition).await?,
            };
            *session = open.fetch(caller, partitions).await.map(|()| open);
            Some(())
        }
        Operation::ListOffsets | Operation::RetryListOffsets => partition.list_offsets(caller, true).await,
        Operation::EndOfEpoch => partition.end_of_epoch(caller).await,
        Operation::DeleteRecords => partition.delete_records(caller).await,
        Operation::DescribeProducer => partition.describe_producer(caller).await,
    }
}
