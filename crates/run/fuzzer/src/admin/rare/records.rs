//! Writes and reads that no producer and no consumer would try, and the deletion of all records.

use ErrorCode as E;
use protocol::batch::{BatchBuilder, Codec};
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use protocol::messages::describe_producers_request::TopicRequest;
use protocol::messages::fetch_request::FetchPartition;
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::{DeleteRecordsRequest, DescribeProducersRequest, FetchRequest, ListOffsetsRequest};
use protocol::topics::OFFSETS_TOPIC;
use protocol::{Chunks, ErrorCode, Uuid};
use rand::RngExt;
use runtime::surprise::Excuse;
use scenario::timers;

use super::outcome::{Outcome, RARE_ERROR};
use crate::admin::topic::NO_BROKER;
use crate::batches::{ProducePart, fetch_topic, produce, produced};
use crate::caller::{Caller, To};
use crate::topics::{TIMEOUT_MS, Topic};
use crate::verdict::{COMMITTED, Unless, default, demand, same};

history_checks::rules! {
    SESSION_NAME = "api-conduct/session-name", "a broker created a fetch session for an invalid topic name";
    DELETE_ALL_RECORDS = "api-conduct/delete-all-records",
        "DeleteRecords up to the high watermark left a record in the log";
}

/// A batch of one record with so many zeros.
fn zeros(caller: &Caller, codec: Codec, bytes: usize) -> Option<Chunks> {
    let mut builder = BatchBuilder::new(codec);
    builder.append(caller.cluster().env().now().wall, None, Some(vec![0; bytes].into()), &[]);
    Some(builder.build().ok()?.bytes)
}

pub async fn write(caller: &mut Caller, topic: &Topic) -> Outcome {
    let to = To::Leader(&topic.name, 0);
    let small = zeros(caller, Codec::None, 1);
    let segment = usize::try_from(timers::number(caller.scenario(), "log.segment.bytes")).ok()?;
    let internal = Topic { name: OFFSETS_TOPIC.into(), id: Uuid::ZERO };
    let (parts, errors) = match caller.rng.random_range(0..5) {
        0 => (vec![ProducePart::new(&internal, 0, small)], vec![E::InvalidTopicException]),
        // The last batch for a partition counts.
        1 => (vec![ProducePart::new(topic, 0, None), ProducePart::new(topic, 0, small)], vec![E::None]),
        2 if segment < 1 << 15 => (
            vec![ProducePart::new(topic, 0, zeros(caller, Codec::None, segment))],
            vec![E::RecordListTooLarge, E::MessageTooLarge],
        ),
        // It is validated on another thread.
        3 if caller.one_in(4) => {
            (vec![ProducePart::new(topic, 0, zeros(caller, Codec::Zstd, 3 << 20))], vec![E::None, E::MessageTooLarge])
        }
        _ => {
            let mut request =
                produce(vec![ProducePart::new(topic, 0, small.clone()), ProducePart::new(topic, 1, small)]);
            request.acks = 0;
            let node = caller.route(to).await?;
            caller.connect(node, None).await?.send_unanswered(&request).ok()?;
            caller.hang_up(node);
            return None;
        }
    };
    let written = parts[0].topic;
    // These versions have zstd, and name their topics.
    let response = caller.ask_in(to, 7..=12, produce(parts)).await?;
    Some((
        response.responses.iter().find(|it| it.name == written.name)?.partition_responses.first()?.error_code,
        errors,
    ))
}

pub async fn read(caller: &mut Caller, topic: &Topic) -> Outcome {
    let name = topic.name.clone();
    let has_own_limits = caller.recorder().0.has_own_limits();
    match caller.rng.random_range(0..5) {
        0 | 1 => {
            let (name, times, error) =
                caller.pick(&[("a b".into(), 1, E::InvalidTopicException), (name, 20, E::InvalidRequest)]);
            let topics = vec![TopicRequest { name, partition_indexes: vec![0; times], ..default() }];
            let mut response = caller.ask(To::Anybody, DescribeProducersRequest { topics, ..default() }).await?;
            let mut permitted = vec![error];
            permitted.extend((times > 1 && !has_own_limits).then_some(E::None));
            Some((response.topics.pop()?.partitions.pop()?.error_code, permitted))
        }
        2 => {
            let endless = Topic { name: "x".repeat(300).into(), id: Uuid::ZERO };
            let topics = vec![fetch_topic(&endless, vec![default()])];
            let request = FetchRequest { session_epoch: 0, topics, ..default() };
            let response = caller.ask_in(To::Anybody, 7..=12, request).await?;
            if has_own_limits {
                caller.judge(same(&response.session_id, &0, SESSION_NAME))?;
            }
            Some((response.responses.first()?.partitions.first()?.error_code, vec![E::UnknownTopicOrPartition]))
        }
        3 => {
            let topics = vec![fetch_topic(topic, vec![FetchPartition::default()])];
            let request = FetchRequest { replica_id: NO_BROKER, topics, ..default() };
            let mut response = caller.ask_in(To::Leader(&name, 0), 4..=12, request).await?;
            Some((response.responses.pop()?.partitions.pop()?.error_code, vec![E::NotLeaderOrFollower]))
        }
        _ => {
            // Also a follower responds to the replica id of debugging tools.
            let partitions = vec![ListOffsetsPartition { timestamp: -2, ..default() }];
            let topics = vec![ListOffsetsTopic { name, partitions, ..default() }];
            let mut response =
                caller.ask(To::Anybody, ListOffsetsRequest { replica_id: -2, topics, ..default() }).await?;
            Some((response.topics.pop()?.partitions.pop()?.error_code, vec![E::None]))
        }
    }
}

/// Writes a record, and deletes everything below the high watermark.
pub(crate) async fn delete_all(caller: &mut Caller, topic: &Topic) -> Outcome {
    let to = To::Leader(&topic.name, 0);
    let since = caller.now();
    let response = caller.ask(to, produce(vec![ProducePart::new(topic, 0, zeros(caller, Codec::None, 1))])).await?;
    let written = produced(caller, &response, topic, 0)?;
    caller.expect(written.error_code, &[E::None], RARE_ERROR)?;
    let partitions = vec![DeleteRecordsPartition { offset: -1, ..default() }];
    let topics = vec![DeleteRecordsTopic { name: topic.name.clone(), partitions, ..default() }];
    let mut response = caller.ask(to, DeleteRecordsRequest { topics, timeout_ms: TIMEOUT_MS, ..default() }).await?;
    let deleted = response.topics.pop()?.partitions.pop()?;
    caller.expect(deleted.error_code, &[E::None], RARE_ERROR)?;
    let start = deleted.low_watermark;
    let offset = written.base_offset;
    let verdict = demand(start > offset, DELETE_ALL_RECORDS, format_args!("a log start offset above {offset}"));
    caller.judge(verdict.unless(COMMITTED, since).or_after(&[Excuse::NewLeader]));
    None
}
