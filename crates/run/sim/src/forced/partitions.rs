//! Forced responses about partitions and their leaders.

use protocol::messages::*;
use protocol::{ApiKey, Chunks, ErrorCode, Message};
use world::StandIn;

use crate::forced::refusal::{ForcedError, each};

/// The response to a request of this family.
pub fn response(refusal: &ForcedError<'_>) -> Option<Chunks> {
    match refusal.request.frame.api {
        ApiKey::Produce => refusal.of(produce),
        ApiKey::Fetch => refusal.unless(fetch),
        ApiKey::ListOffsets => refusal.of(list_offsets),
        ApiKey::OffsetForLeaderEpoch => refusal.of(offset_for_leader_epoch),
        ApiKey::DeleteRecords => refusal.of(delete_records),
        ApiKey::DescribeProducers => refusal.of(describe_producers),
        _ => None,
    }
}

fn produce(request: &ProduceRequest, error_code: i16) -> ProduceResponse {
    let responses = each(&request.topic_data, |topic| {
        let partition_responses = each(&topic.partition_data, |it| {
            m!(produce_response::PartitionProduceResponse { index: it.index, base_offset: -1, error_code })
        });
        m!(produce_response::TopicProduceResponse {
            name: topic.name.clone(),
            topic_id: topic.topic_id,
            partition_responses
        })
    });
    m!(ProduceResponse { responses })
}

fn list_offsets(request: &ListOffsetsRequest, error_code: i16) -> ListOffsetsResponse {
    let topics = each(&request.topics, |topic| {
        let partitions = each(&topic.partitions, |it| {
            m!(list_offsets_response::ListOffsetsPartitionResponse { partition_index: it.partition_index, error_code })
        });
        m!(list_offsets_response::ListOffsetsTopicResponse { name: topic.name.clone(), partitions })
    });
    m!(ListOffsetsResponse { topics })
}

fn offset_for_leader_epoch(request: &OffsetForLeaderEpochRequest, error_code: i16) -> OffsetForLeaderEpochResponse {
    let topics = each(&request.topics, |topic| {
        let partitions = each(&topic.partitions, |it| {
            m!(offset_for_leader_epoch_response::EpochEndOffset { partition: it.partition, error_code })
        });
        m!(offset_for_leader_epoch_response::OffsetForLeaderTopicResult { topic: topic.topic.clone(), partitions })
    });
    m!(OffsetForLeaderEpochResponse { topics })
}

fn delete_records(request: &DeleteRecordsRequest, error_code: i16) -> DeleteRecordsResponse {
    let topics = each(&request.topics, |topic| {
        let partitions = each(&topic.partitions, |it| {
            m!(delete_records_response::DeleteRecordsPartitionResult {
                partition_index: it.partition_index,
                low_watermark: -1,
                error_code
            })
        });
        m!(delete_records_response::DeleteRecordsTopicResult { name: topic.name.clone(), partitions })
    });
    m!(DeleteRecordsResponse { topics })
}

fn describe_producers(request: &DescribeProducersRequest, error_code: i16) -> DescribeProducersResponse {
    let topics = each(&request.topics, |topic| {
        let partitions = each(&topic.partition_indexes, |it| {
            m!(describe_producers_response::PartitionResponse { partition_index: *it, error_code })
        });
        m!(describe_producers_response::TopicResponse { name: topic.name.clone(), partitions })
    });
    m!(DescribeProducersResponse { topics })
}

/// The response ends the fetch session, since the broker has not seen this request of it.
fn fetch(request: &FetchRequest, error_code: i16) -> Option<FetchResponse> {
    use ErrorCode::{FetchSessionIdNotFound, FetchSessionTopicIdError, InvalidFetchSessionEpoch};
    if let FetchSessionIdNotFound | InvalidFetchSessionEpoch | FetchSessionTopicIdError =
        ErrorCode::from_code(error_code)
    {
        return (request.session_epoch > 0).then(|| m!(FetchResponse { error_code }));
    }
    let responses = each(&request.topics, |topic| {
        let partitions = each(&topic.partitions, |it| {
            let partition_index = it.partition;
            let records = Some(Chunks::new());
            m!(fetch_response::PartitionData { partition_index, high_watermark: -1, records, error_code })
        });
        m!(fetch_response::FetchableTopicResponse { topic: topic.topic.clone(), topic_id: topic.topic_id, partitions })
    });
    (!request.topics.is_empty()).then(|| m!(FetchResponse { responses }))
}

/// The response has the true brokers. Its stand-in asks for all topics, which creates none.
pub fn metadata(refusal: &ForcedError<'_>) -> Option<StandIn> {
    let version = refusal.version();
    let error_code = refusal.error.code();
    let all = (version == 0).then(Default::default);
    let asked =
        Some(&refusal.request.decode::<MetadataRequest>()?.topics).filter(|asked| **asked != all).cloned().flatten();
    if asked.as_ref().is_some_and(|asked| asked.is_empty()) {
        return None;
    }
    let body = m!(MetadataRequest { topics: all }).to_chunks(version).ok()?;
    let respond = move |real: &Chunks| {
        let real = MetadataResponse::decode_exact(real.clone(), version).expect("a broker's response");
        let topic = |name: &Option<_>, topic_id| {
            let name = name.clone().or_else(|| (version < 12).then(Default::default));
            m!(metadata_response::MetadataResponseTopic { name, topic_id, error_code })
        };
        let topics = match &asked {
            Some(asked) => each(asked, |it| topic(&it.name, it.topic_id)),
            None => each(&real.topics, |it| topic(&it.name, it.topic_id)),
        };
        MetadataResponse { topics, ..real }.to_chunks(version).expect("the fields of this version")
    };
    Some(StandIn { api: ApiKey::Metadata, version, body, respond: Box::new(respond) })
}
