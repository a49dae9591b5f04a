//! The requests of a transactional producer, under its own identity or under a wrong one.

use std::ops::RangeInclusive;

use collections::{SortedMap, SortedSet};
use load::renaming::Renaming;
use protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use protocol::messages::txn_offset_commit_request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic};
use protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, InitProducerIdRequest, ProduceRequest,
    TxnOffsetCommitRequest,
};
use protocol::run_time::Time;
use protocol::{ErrorCode, Str, TopicPartition};

use super::model::{Position, TransactionModel};
use crate::batches::{self, ProducePart, Producer, produce};
use crate::caller::{Caller, To};
use crate::offsets::{Offsets, Part, Stored};
use crate::topics::Topic;
use crate::verdict::default;

/// A producer id and an epoch.
pub type Identity = (i64, i16);

/// A transaction that the producer has begun.
#[derive(Default)]
pub struct Open {
    /// Its number in the model.
    pub number: usize,
    /// When its first request was about to be sent.
    pub began: Time,
    /// The partitions that have joined it, each with the sequence number of its next record.
    pub joined: SortedMap<i32, i32>,
    pub has_offsets: bool,
    /// The offsets that it will commit.
    pub offsets: SortedMap<TopicPartition, Stored>,
    /// The partitions with an acknowledged batch.
    pub written: SortedSet<i32>,
}

pub struct Transactor {
    pub renaming: Renaming,
    pub caller: Caller,
    pub topic: Topic,
    pub id: Str,
    pub offsets: Offsets,
    pub model: TransactionModel,
    /// What the coordinator has given it last, and when it asked for that.
    pub identity: Identity,
    pub since: Time,
    /// Whether it has an epoch for each transaction (KIP-890).
    pub is_version_2: bool,
    pub timeout_ms: i32,
    /// Where it reads each partition next.
    pub positions: [Position; 2],
    /// For each partition: a former id of the producer, until a read shows that it has left no transaction open there.
    pub former_ids: [Option<Str>; 2],
}

impl Transactor {
    /// The versions of an API for the producer's protocol, given the first one of version 2.
    const fn versions(&self, first_of_2: i16) -> RangeInclusive<i16> {
        if self.is_version_2 { first_of_2..=i16::MAX } else { 0..=first_of_2 - 1 }
    }

    /// Returns a definite code with the identity in the response.
    pub(crate) async fn init_as(
        &mut self,
        (producer_id, producer_epoch): Identity,
        timeout_ms: i32,
    ) -> Option<(ErrorCode, Identity)> {
        let transactional_id = Some(self.id.clone());
        let request = InitProducerIdRequest {
            transactional_id,
            transaction_timeout_ms: timeout_ms,
            producer_id,
            producer_epoch,
            ..default()
        };
        let response = self.caller.ask(To::Transaction(&self.id), request).await?;
        Some((self.caller.definite(response.error_code)?, (response.producer_id, response.producer_epoch)))
    }

    /// Returns the code of each partition.
    pub async fn add_as(&mut self, (id, epoch): Identity, partitions: &[i32]) -> Option<Vec<i16>> {
        let topic =
            AddPartitionsToTxnTopic { name: self.topic.name.clone(), partitions: partitions.to_vec(), ..default() };
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.id.clone(),
            v3_and_below_producer_id: id,
            v3_and_below_producer_epoch: epoch,
            v3_and_below_topics: vec![topic],
            ..default()
        };
        let response = self.caller.ask(To::Transaction(&self.id), request).await?;
        let results = || response.results_by_topic_v3_and_below.iter().flat_map(|topic| &topic.results_by_partition);
        let code = |index: &i32| {
            Some(self.caller.only(results().filter(|it| it.partition_index == *index))?.partition_error_code)
        };
        partitions.iter().map(code).collect()
    }

    pub(crate) async fn add_offsets_as(&mut self, (producer_id, producer_epoch): Identity) -> Option<ErrorCode> {
        let group_id = self.offsets.group.clone();
        // The coordinator of the transaction needs the topic of the groups, which a search for the group creates.
        self.caller.route(To::Group(&group_id)).await?;
        let request = AddOffsetsToTxnRequest {
            transactional_id: self.id.clone(),
            producer_id,
            producer_epoch,
            group_id,
            ..default()
        };
        let code = self.caller.ask(To::Transaction(&self.id), request).await?.error_code;
        self.caller.definite(code)
    }

    /// Commits offsets, some of which may be invalid. Returns the code of the valid ones, with those.
    pub(crate) async fn commit_offsets_as(
        &mut self,
        (producer_id, producer_epoch): Identity,
    ) -> Option<(ErrorCode, Vec<(TopicPartition, Stored)>)> {
        let (topic, parts) = self.offsets.draw(&mut self.caller);
        let partition = |part: &Part| TxnOffsetCommitRequestPartition {
            partition_index: part.index,
            committed_offset: part.stored.offset,
            committed_leader_epoch: part.stored.leader_epoch.unwrap_or(-1),
            committed_metadata: Some(part.stored.metadata.clone()),
            ..default()
        };
        let request = TxnOffsetCommitRequest {
            transactional_id: self.id.clone(),
            group_id: self.offsets.group.clone(),
            producer_id,
            producer_epoch,
            topics: vec![TxnOffsetCommitRequestTopic {
                name: topic.name.clone(),
                partitions: parts.iter().map(partition).collect(),
                ..default()
            }],
            ..default()
        };
        let versions = self.versions(5);
        let response = self.caller.ask_in(To::Group(&self.offsets.group), versions, request).await?;
        let results =
            response.topics.iter().flat_map(|it| &it.partitions).map(|it| (it.partition_index, it.error_code));
        let code = Offsets::outcome(&mut self.caller, &parts, &results.collect::<Vec<_>>())?;
        let has_epoch = self.caller.version >= 2;
        let valid = parts.into_iter().filter(|part| part.is_valid).map(|part| {
            let leader_epoch = if has_epoch { part.stored.leader_epoch } else { Some(-1) };
            (topic.partition(part.index), Stored { leader_epoch, ..part.stored })
        });
        Some((code, valid.collect()))
    }

    /// Returns a definite code with the identity for the next transaction.
    pub(crate) async fn end_as(&mut self, identity: Identity, committed: bool) -> Option<(ErrorCode, Identity)> {
        let (producer_id, producer_epoch) = identity;
        let request =
            EndTxnRequest { transactional_id: self.id.clone(), producer_id, producer_epoch, committed, ..default() };
        let versions = self.versions(5);
        let response = self.caller.ask_in(To::Transaction(&self.id), versions, request).await?;
        let next = if self.is_version_2 { (response.producer_id, response.producer_epoch) } else { identity };
        Some((self.caller.definite(response.error_code)?, next))
    }

    /// A request with a batch of one record, and the versions that may carry it.
    pub fn batch(
        &mut self,
        partition: i32,
        number: u64,
        producer: Producer,
        is_transactional: bool,
    ) -> (RangeInclusive<i16>, ProduceRequest) {
        let batch = batches::batch(&mut self.caller, number..number + 1, Some(producer), is_transactional);
        let of_codec = batches::versions_for(&batch);
        let own = self.versions(12);
        let request = produce(vec![ProducePart::new(&self.topic, partition, Some(batch.bytes))]);
        (
            *of_codec.start().max(own.start())..=*own.end(),
            ProduceRequest { transactional_id: Some(self.id.clone()), ..request },
        )
    }
}
