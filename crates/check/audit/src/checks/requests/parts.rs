//! Lists the partitions of requests and responses in one form, whatever their fields are called.

use std::fmt;

use protocol::messages::{
    self as m, alter_partition_request, alter_partition_response, delete_records_request, delete_records_response,
    fetch_request, fetch_response, list_offsets_request, list_offsets_response, offset_commit_request,
    offset_commit_response, offset_for_leader_epoch_request, offset_for_leader_epoch_response, produce_request,
    produce_response, txn_offset_commit_request, txn_offset_commit_response,
};
use protocol::{Str, TopicPartition, Uuid};

use crate::checks::requests::judge::Judge;
use crate::model::Model;
use crate::model::node::client_topic;
use crate::model::replica::Replica;

/// A partition as a message names it: by the id of its topic, or else by the name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    pub id: Uuid,
    pub partition: i32,
    pub name: Str,
}

impl Key {
    pub fn new(name: &Str, id: Uuid, partition: i32) -> Self {
        Self { id, partition, name: name.clone() }
    }

    /// The partition with the name that clients use; `None` for an id that no topic is known to have.
    pub fn resolve(&self, model: &Model) -> Option<TopicPartition> {
        let name = if self.id.is_zero() { self.name.clone() } else { client_topic(model.topics.get(&self.id)?) };
        Some(TopicPartition::new(name, self.partition))
    }

    /// The replica that the checked node has under this partition's name.
    pub fn replica<'a>(&self, judge: &Judge<'a>) -> Option<&'a Replica> {
        judge.replica(&self.resolve(judge.model)?)
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let topic: &dyn fmt::Display = if self.id.is_zero() { &self.name } else { &self.id };
        write!(f, "{topic}/{}", self.partition)
    }
}

/// A message with topics that have partitions.
pub trait Partitioned {
    type Part;

    fn parts(&self) -> impl Iterator<Item = (Key, &Self::Part)>;
}

/// Each line has a message, its list of topics, their fields with name and id, their list of partitions, the field with
/// the number of a partition, and the type of a partition.
macro_rules! partitioned {
    ($($message:ident $topics:ident [$($name:ident)?; $($id:ident)?] $parts:ident $index:ident $part:ty;)*) => {$(
        impl Partitioned for m::$message {
            type Part = $part;

            fn parts(&self) -> impl Iterator<Item = (Key, &$part)> {
                self.$topics.iter().flat_map(|topic| {
                    topic.$parts.iter().map(move |part| {
                        let name = None$(.or(Some(topic.$name.clone())))?.unwrap_or(Str::EMPTY);
                        let id = None$(.or(Some(topic.$id)))?.unwrap_or(Uuid::ZERO);
                        (Key { id, partition: part.$index, name }, part)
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
