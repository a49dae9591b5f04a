//! Iterates over the partitions of any request or response, although each API names these fields differently.

use std::fmt;

use protocol::messages::{
    self as m, alter_partition_request, alter_partition_response, delete_records_request, delete_records_response,
    fetch_request, fetch_response, list_offsets_request, list_offsets_response, offset_commit_request,
    offset_commit_response, offset_for_leader_epoch_request, offset_for_leader_epoch_response, produce_request,
    produce_response, txn_offset_commit_request, txn_offset_commit_response,
};
use protocol::{Str, TopicPartition, Uuid};

use crate::model::Model;
use crate::model::node::client_topic;
use crate::model::replica::Replica;
use crate::protocol_rule::context::RuleContext;

/// A partition as a message identifies it: by topic id, or by topic name if the id is zero.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PartitionKey {
    pub id: Uuid,
    pub partition: i32,
    pub name: Str,
}

impl PartitionKey {
    pub fn new(name: &Str, id: Uuid, partition: i32) -> Self {
        Self { id, partition, name: name.clone() }
    }

    /// The partition with the topic name that clients use. `None` if no known topic has the id.
    pub(crate) fn resolve(&self, model: &Model) -> Option<TopicPartition> {
        let name = if self.id.is_zero() { self.name.clone() } else { client_topic(model.topics.get(&self.id)?) };
        Some(TopicPartition::new(name, self.partition))
    }

    /// The replica of this partition on the node that is being checked.
    pub(crate) fn replica<'a>(&self, context: &RuleContext<'a>) -> Option<&'a Replica> {
        context.replica(&self.resolve(context.model)?)
    }
}

impl fmt::Display for PartitionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let topic: &dyn fmt::Display = if self.id.is_zero() { &self.name } else { &self.id };
        write!(f, "{topic}/{}", self.partition)
    }
}

/// A message with a list of topics, each of which has a list of partitions.
pub trait Partitioned {
    /// The message's entry for one partition.
    type Part;

    fn parts(&self) -> impl Iterator<Item = (PartitionKey, &Self::Part)>;
}

/// Implements [`Partitioned`]. Each row has the form
/// `Message topics_field [topic_name_field; topic_id_field] partitions_field partition_index_field PartitionType;`.
macro_rules! partitioned {
    ($($message:ident $topics:ident [$($name:ident)?; $($id:ident)?] $parts:ident $index:ident $part:ty;)*) => {$(
        impl Partitioned for m::$message {
            type Part = $part;

            fn parts(&self) -> impl Iterator<Item = (PartitionKey, &$part)> {
                self.$topics.iter().flat_map(|topic| {
                    topic.$parts.iter().map(move |part| {
                        let name = None$(.or(Some(topic.$name.clone())))?.unwrap_or(Str::EMPTY);
                        let id = None$(.or(Some(topic.$id)))?.unwrap_or(Uuid::ZERO);
                        (PartitionKey { id, partition: part.$index, name }, part)
                    })
                })
            }
        }
    )*};
}

partitioned! {
    ProduceRequest topic_data [name; topic_id] partition_data index produce_request::PartitionProduceData;
    ProduceResponse responses [name; topic_id] partition_responses index produce_response::PartitionProduceResponse;
    FetchRequest topics [topic; topic_id] partitions partition fetch_request::FetchPartition;
    FetchResponse responses [topic; topic_id] partitions partition_index fetch_response::PartitionData;
    ListOffsetsRequest topics [name;] partitions partition_index list_offsets_request::ListOffsetsPartition;
    ListOffsetsResponse topics [name;] partitions partition_index list_offsets_response::ListOffsetsPartitionResponse;
    OffsetForLeaderEpochRequest topics [topic;] partitions partition
        offset_for_leader_epoch_request::OffsetForLeaderPartition;
    OffsetForLeaderEpochResponse topics [topic;] partitions partition offset_for_leader_epoch_response::EpochEndOffset;
    DeleteRecordsRequest topics [name;] partitions partition_index delete_records_request::DeleteRecordsPartition;
    DeleteRecordsResponse topics [name;] partitions partition_index
        delete_records_response::DeleteRecordsPartitionResult;
    OffsetCommitRequest topics [name; topic_id] partitions partition_index
        offset_commit_request::OffsetCommitRequestPartition;
    OffsetCommitResponse topics [name; topic_id] partitions partition_index
        offset_commit_response::OffsetCommitResponsePartition;
    TxnOffsetCommitRequest topics [name;] partitions partition_index
        txn_offset_commit_request::TxnOffsetCommitRequestPartition;
    TxnOffsetCommitResponse topics [name;] partitions partition_index
        txn_offset_commit_response::TxnOffsetCommitResponsePartition;
    AlterPartitionRequest topics [; topic_id] partitions partition_index alter_partition_request::PartitionData;
    AlterPartitionResponse topics [; topic_id] partitions partition_index alter_partition_response::PartitionData;
}
