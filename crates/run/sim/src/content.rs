//! Looks into messages, so that faults can choose them by their content.

use protocol::batch::{BatchHeader, HEADER_SIZE};
use protocol::messages as m;
use protocol::{ApiKey, Str, Uuid};
use runtime::WireMessage;
use scenario::Content;

/// A partition as a message names it: by the name of its topic or by the id, depending on the version.
pub struct NamedPartition {
    pub topic: Str,
    pub id: Uuid,
    pub index: i32,
}

/// Whether two mentions mean the same partition.
pub fn is_same(one: &NamedPartition, other: &NamedPartition) -> bool {
    let has_same_name = !one.topic.is_empty() && one.topic == other.topic;
    let has_same_id = one.id != Uuid::default() && one.id == other.id;
    one.index == other.index && (has_same_name || has_same_id)
}

/// Whether a message has this content.
pub fn has(message: &WireMessage, content: Content) -> bool {
    content.apis(message.frame.is_answer).contains(&message.frame.api) && search(message, content) == Some(true)
}

/// `None` if the message is malformed. It must be of a kind that may have the content.
fn search(message: &WireMessage, content: Content) -> Option<bool> {
    let fetched = || Some(message.decode::<m::FetchResponse>()?.responses.iter().flat_map(|it| &it.partitions));
    let commits = content == Content::Commit;
    Some(match (content, message.frame.api) {
        (Content::Error, _) => has_error(message)?,
        (Content::Records, ApiKey::ShareFetch) => {
            let topics = &message.decode::<m::ShareFetchResponse>()?.responses;
            topics.iter().flat_map(|it| &it.partitions).any(|it| !it.acquired_records.is_empty())
        }
        (Content::Records, _) => fetched()?.any(|it| it.records.as_ref().is_some_and(|records| !records.is_empty())),
        (Content::DivergingEpoch, _) => fetched()?.any(|it| it.diverging_epoch.end_offset >= 0),
        (Content::SnapshotId, _) => fetched()?.any(|it| it.snapshot_id.end_offset >= 0),
        (Content::Vote, _) => {
            message.decode::<m::VoteResponse>()?.topics.iter().flat_map(|it| &it.partitions).any(|it| it.vote_granted)
        }
        (Content::Commit | Content::Abort, ApiKey::EndTxn) => {
            message.decode::<m::EndTxnRequest>()?.committed == commits
        }
        (Content::Commit | Content::Abort, _) => {
            message.decode::<m::WriteTxnMarkersRequest>()?.markers.iter().any(|it| it.transaction_result == commits)
        }
        (Content::Assignment, ApiKey::SyncGroup) => !message.decode::<m::SyncGroupResponse>()?.assignment.is_empty(),
        (Content::Assignment, _) => message.decode::<m::ConsumerGroupHeartbeatResponse>()?.assignment.is_some(),
        (Content::Shutdown, _) if message.frame.is_answer => {
            message.decode::<m::BrokerHeartbeatResponse>()?.should_shut_down
        }
        (Content::Shutdown, _) => message.decode::<m::BrokerHeartbeatRequest>()?.want_shut_down,
    })
}

/// Whether there is an error code in a value: `a > b > code` looks at the `code` of each `b` of each `a`.
macro_rules! fails {
    ($value:expr, $code:ident) => { $value.$code != 0 };
    ($value:expr, $list:ident > $($rest:ident)>+) => { $value.$list.iter().any(|it| fails!(it, $($rest)>+)) };
}

fn has_error(message: &WireMessage) -> Option<bool> {
    macro_rules! at {
        ($response:ident: $($($path:ident)>+),+) => {{
            let response = message.decode::<m::$response>()?;
            $(fails!(response, $($path)>+))||+
        }};
    }
    Some(match message.frame.api {
        ApiKey::Produce => at!(ProduceResponse: responses > partition_responses > error_code),
        ApiKey::Fetch => at!(FetchResponse: error_code, responses > partitions > error_code),
        ApiKey::AlterPartition => at!(AlterPartitionResponse: error_code, topics > partitions > error_code),
        ApiKey::BrokerHeartbeat => at!(BrokerHeartbeatResponse: error_code),
        ApiKey::BrokerRegistration => at!(BrokerRegistrationResponse: error_code),
        ApiKey::AllocateProducerIds => at!(AllocateProducerIdsResponse: error_code),
        ApiKey::Vote => at!(VoteResponse: error_code, topics > partitions > error_code),
        ApiKey::BeginQuorumEpoch => at!(BeginQuorumEpochResponse: error_code, topics > partitions > error_code),
        ApiKey::EndQuorumEpoch => at!(EndQuorumEpochResponse: error_code, topics > partitions > error_code),
        ApiKey::FetchSnapshot => at!(FetchSnapshotResponse: error_code, topics > partitions > error_code),
        ApiKey::InitProducerId => at!(InitProducerIdResponse: error_code),
        ApiKey::AddPartitionsToTxn => at!(AddPartitionsToTxnResponse: error_code,
            results_by_transaction > topic_results > results_by_partition > partition_error_code,
            results_by_topic_v3_and_below > results_by_partition > partition_error_code),
        ApiKey::AddOffsetsToTxn => at!(AddOffsetsToTxnResponse: error_code),
        ApiKey::TxnOffsetCommit => at!(TxnOffsetCommitResponse: topics > partitions > error_code),
        ApiKey::EndTxn => at!(EndTxnResponse: error_code),
        ApiKey::WriteTxnMarkers => at!(WriteTxnMarkersResponse: markers > topics > partitions > error_code),
        ApiKey::JoinGroup => at!(JoinGroupResponse: error_code),
        ApiKey::SyncGroup => at!(SyncGroupResponse: error_code),
        ApiKey::Heartbeat => at!(HeartbeatResponse: error_code),
        ApiKey::LeaveGroup => at!(LeaveGroupResponse: error_code, members > error_code),
        ApiKey::ConsumerGroupHeartbeat => at!(ConsumerGroupHeartbeatResponse: error_code),
        ApiKey::OffsetCommit => at!(OffsetCommitResponse: topics > partitions > error_code),
        ApiKey::OffsetFetch => at!(OffsetFetchResponse: error_code, topics > partitions > error_code,
            groups > error_code, groups > topics > partitions > error_code),
        _ => false,
    })
}

/// The partitions that a message of Produce, Fetch, AlterPartition or WriteTxnMarkers names.
pub fn partitions(message: &WireMessage) -> Vec<NamedPartition> {
    named(message).unwrap_or_default()
}

fn named(message: &WireMessage) -> Option<Vec<NamedPartition>> {
    let mut all = Vec::new();
    let mut add = |name: &Str, id: Uuid, indexes: &mut dyn Iterator<Item = i32>| {
        all.extend(indexes.map(|index| NamedPartition { topic: name.clone(), id, index }));
    };
    let no_name = Str::default();
    let no_id = Uuid::default();
    match (message.frame.api, message.frame.is_answer) {
        (ApiKey::Produce, false) => {
            for topic in &message.decode::<m::ProduceRequest>()?.topic_data {
                add(&topic.name, topic.topic_id, &mut topic.partition_data.iter().map(|it| it.index));
            }
        }
        (ApiKey::Fetch, false) => {
            for topic in &message.decode::<m::FetchRequest>()?.topics {
                add(&topic.topic, topic.topic_id, &mut topic.partitions.iter().map(|it| it.partition));
            }
        }
        (ApiKey::Fetch, true) => {
            for topic in &message.decode::<m::FetchResponse>()?.responses {
                add(&topic.topic, topic.topic_id, &mut topic.partitions.iter().map(|it| it.partition_index));
            }
        }
        (ApiKey::AlterPartition, false) => {
            for topic in &message.decode::<m::AlterPartitionRequest>()?.topics {
                add(&no_name, topic.topic_id, &mut topic.partitions.iter().map(|it| it.partition_index));
            }
        }
        (ApiKey::WriteTxnMarkers, false) => {
            for topic in message.decode::<m::WriteTxnMarkersRequest>()?.markers.iter().flat_map(|it| &it.topics) {
                add(&topic.name, no_id, &mut topic.partition_indexes.iter().copied());
            }
        }
        // Other responses name what their requests do.
        (_, true) => return named(message.request.as_ref()?),
        _ => {}
    }
    Some(all)
}

/// The id and the epoch of the first producer that a request names.
pub fn producer(request: &WireMessage) -> Option<(i64, i16)> {
    macro_rules! of {
        ($value:expr) => {
            $value.map(|it| (it.producer_id, it.producer_epoch))
        };
    }
    match request.frame.api {
        ApiKey::InitProducerId => of!(request.decode::<m::InitProducerIdRequest>()),
        ApiKey::AddOffsetsToTxn => of!(request.decode::<m::AddOffsetsToTxnRequest>()),
        ApiKey::TxnOffsetCommit => of!(request.decode::<m::TxnOffsetCommitRequest>()),
        ApiKey::EndTxn => of!(request.decode::<m::EndTxnRequest>()),
        ApiKey::WriteTxnMarkers => of!(request.decode::<m::WriteTxnMarkersRequest>()?.markers.first()),
        ApiKey::AddPartitionsToTxn => {
            let add = request.decode::<m::AddPartitionsToTxnRequest>()?;
            of!(add.transactions.first()).or(Some((add.v3_and_below_producer_id, add.v3_and_below_producer_epoch)))
        }
        ApiKey::Produce => {
            let first = request.decode::<m::ProduceRequest>()?.topic_data.first()?.partition_data.first()?;
            let mut header = [0; HEADER_SIZE];
            let len = first.records.as_ref()?.copy_to(&mut header);
            of!(BatchHeader::parse(&header[..len]).ok())
        }
        _ => None,
    }
}
