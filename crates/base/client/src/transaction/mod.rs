//! A producer whose records and offsets become visible atomically (KIP-98).
//!
//! A transaction begins with its first record or offset. In transaction version 2 (KIP-890) the brokers add partitions
//! to the transaction, and EndTxn bumps the producer epoch. In version 1 the producer sends AddPartitionsToTxn, and
//! bumps the epoch only after a failure (KIP-360).

mod coordinator;

use collections::SortedSet;
use protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use protocol::messages::txn_offset_commit_request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic};
use protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, ApiVersionsRequest, EndTxnRequest, InitProducerIdRequest,
    TxnOffsetCommitRequest,
};
use protocol::{ApiKey, ErrorCode, LeaderEpoch, Offset, Str, TopicPartition};
use runtime::Env;

use crate::cluster::{Cluster, Coordinated};
use crate::config::{Acks, ClientConfig};
use crate::group::Membership;
use crate::murmur2::partition_of_key;
use crate::older;
use crate::producer::{Delivered, Producer, ProducerCounters, ProducerLimits, ProducerRecord, SendError};
use coordinator::Coordinator;

/// Why a step of a transaction has failed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TransactionError {
    /// The transaction cannot be committed. The producer can continue after [`TransactionalProducer::abort`].
    #[error("the transaction must be aborted: {0}")]
    Abortable(SendError),
    /// The producer cannot continue: it is fenced, or does not know how its transaction ended. A new producer with the
    /// same transactional id completes any open transaction.
    #[error("the producer has a fatal error: {0}")]
    Fatal(SendError),
}

/// Writes records and a group's offsets atomically. A transaction begins with its first record or offset. The calls are
/// not cancel-safe: if the future of a call is dropped, the producer must be dropped too.
#[derive(Debug)]
pub struct TransactionalProducer {
    producer: Producer,
    coordinator: Coordinator,
    /// The coordinator of the group whose offsets were sent last.
    group: Option<Coordinator>,
    identity: (i64, i16),
    /// Whether the coordinator may know of the current transaction.
    has_begun: bool,
    /// In transaction version 1, the partitions of the current transaction.
    added_partitions: SortedSet<TopicPartition>,
    error: Option<TransactionError>,
    /// Selects the partition for records without a key, so that it changes with each transaction.
    ended_transactions: u32,
}

impl TransactionalProducer {
    /// Takes over `transactional.id`: fences its earlier producers and ends their transaction. `sink` gets the outcomes
    /// of records, as with [`Producer::with_sink`].
    pub async fn init(
        env: &Env,
        mut config: ClientConfig,
        sink: Box<dyn FnMut(Delivered) + Send>,
    ) -> Result<Self, TransactionError> {
        let id = config.transactional_id.clone().unwrap_or_default();
        config.acks = Acks::All;
        config.enable_idempotence = true;
        config.max_in_flight_requests_per_connection = config.max_in_flight_requests_per_connection.min(5);

        // Use transaction version 2 only if the cluster supports it.
        let mut coordinator = None;
        if config.epoch_per_transaction {
            let mut candidate =
                Coordinator::new(&Cluster::new(env, config.clone()), Coordinated::Transaction, id.clone());
            config.epoch_per_transaction =
                fetch_transaction_version(&mut candidate).await.map_err(TransactionError::Fatal)? >= 2;
            if config.epoch_per_transaction {
                coordinator = Some(candidate);
            }
        }

        let producer = Producer::with_sink(env, config, sink);
        let coordinator =
            coordinator.unwrap_or_else(|| Coordinator::new(producer.cluster(), Coordinated::Transaction, id));
        let mut new = Self {
            producer,
            coordinator,
            group: None,
            identity: (-1, -1),
            has_begun: false,
            added_partitions: SortedSet::new(),
            error: None,
            ended_transactions: 0,
        };
        new.init_producer_id().await.map_err(TransactionError::Fatal)?;
        Ok(new)
    }

    /// Enables Java-compatible mode; see [`Producer::like_java`]. Requests to coordinators also use Java's back-offs.
    #[must_use]
    pub fn like_java(mut self, is_like_java: bool) -> Self {
        self.coordinator.is_like_java = is_like_java;
        Self { producer: self.producer.like_java(is_like_java), ..self }
    }

    /// See [`Producer::with_limits`].
    #[must_use]
    pub fn with_limits(self, limits: ProducerLimits) -> Self {
        Self { producer: self.producer.with_limits(limits), ..self }
    }

    /// See [`Producer::sticky_partition`].
    pub fn sticky_partition(&self, topic: &Str, size: usize, count: i32) -> i32 {
        self.producer.sticky_partition(topic, size, count)
    }

    /// See [`Producer::cluster`].
    pub fn cluster(&self) -> &Cluster {
        self.producer.cluster()
    }

    /// The producer id and current epoch.
    pub const fn identity(&self) -> (i64, i16) {
        self.identity
    }

    /// Whether the producer uses transaction version 2.
    pub fn has_epoch_per_transaction(&self) -> bool {
        self.producer.cluster().config().epoch_per_transaction
    }

    /// The number of requests to coordinators that got no response and may still arrive.
    pub fn unanswered(&self) -> u64 {
        self.coordinator.unanswered + self.group.as_ref().map_or(0, |group| group.unanswered)
    }

    /// The counters so far.
    pub fn counters(&self) -> ProducerCounters {
        self.producer.counters()
    }

    /// Sends a record in the current transaction. After an error it is not sent, and the sink is not called.
    pub async fn submit(&mut self, mut record: ProducerRecord, tag: u64) -> Result<(), TransactionError> {
        self.check_error()?;
        self.has_begun = true;
        let added = if self.has_epoch_per_transaction() { Ok(()) } else { self.add_partition(&mut record).await };
        added
            .and_then(|()| self.producer.submit(record, tag))
            .map_err(|error| self.fail(TransactionError::Abortable(error)))
    }

    /// Waits until every record so far has an outcome.
    pub async fn flush(&self) {
        self.producer.flush().await;
    }

    /// Commits the offsets of a group as part of the current transaction.
    pub async fn send_offsets(
        &mut self,
        member: &Membership,
        offsets: &[(TopicPartition, Offset)],
    ) -> Result<(), TransactionError> {
        let with_epochs: Vec<_> =
            offsets.iter().map(|(partition, offset)| (partition.clone(), *offset, LeaderEpoch::NONE)).collect();
        self.send_offsets_with_epochs(member, &with_epochs).await
    }

    /// Like [`Self::send_offsets`], with each offset's leader epoch, which lets the next consumer detect a stale
    /// leader.
    pub async fn send_offsets_with_epochs(
        &mut self,
        member: &Membership,
        offsets: &[(TopicPartition, Offset, LeaderEpoch)],
    ) -> Result<(), TransactionError> {
        self.check_error()?;
        if offsets.is_empty() {
            return Ok(());
        }
        self.has_begun = true;

        let partition =
            |(partition, offset, epoch): &(TopicPartition, Offset, LeaderEpoch)| TxnOffsetCommitRequestPartition {
                partition_index: partition.partition,
                committed_offset: offset.0,
                committed_leader_epoch: epoch.0,
                ..Default::default()
            };
        let topics = offsets.chunk_by(|a, b| a.0.topic == b.0.topic).map(|of_topic| TxnOffsetCommitRequestTopic {
            name: of_topic[0].0.topic.clone(),
            partitions: of_topic.iter().map(partition).collect(),
            ..Default::default()
        });
        let topics = topics.collect();
        self.commit_offsets(member, topics).await.map_err(|error| self.fail(TransactionError::Abortable(error)))
    }

    /// Waits for the records of the transaction, and commits it.
    pub async fn commit(&mut self) -> Result<(), TransactionError> {
        self.flush().await;
        self.check_error()?;
        self.end_transaction(true).await.map_err(|error| self.fail(TransactionError::Fatal(error)))
    }

    /// Waits for the records of the transaction, and aborts it.
    pub async fn abort(&mut self) -> Result<(), TransactionError> {
        self.flush().await;
        let has_failed = match self.check_error() {
            Err(fatal @ TransactionError::Fatal(_)) => return Err(fatal),
            checked => checked.is_err(),
        };
        self.error = None;
        let mut result = self.end_transaction(false).await;

        // A failed record may have left a gap in the sequence numbers, so version 1 needs an explicit epoch bump.
        // INVALID_TXN_STATE is harmless here: if no partition was added, the coordinator has nothing to abort.
        if has_failed
            && !self.has_epoch_per_transaction()
            && matches!(result, Ok(()) | Err(SendError::Code(ErrorCode::InvalidTxnState)))
        {
            result = self.init_producer_id().await;
        }
        result.map_err(|error| self.fail(TransactionError::Fatal(error)))
    }

    fn check_error(&self) -> Result<(), TransactionError> {
        self.error.clone().or_else(|| self.producer.failure().map(TransactionError::Abortable)).map_or(Ok(()), Err)
    }

    fn fail(&mut self, error: TransactionError) -> TransactionError {
        self.error.insert(error).clone()
    }

    fn begin_epoch(&mut self, identity: (i64, i16)) {
        self.identity = identity;
        self.producer.begin_epoch(identity);
    }

    /// Gets the next producer epoch from the coordinator.
    async fn init_producer_id(&mut self) -> Result<(), SendError> {
        let timeout = self.producer.cluster().config().transaction_timeout;
        let request = InitProducerIdRequest {
            transactional_id: Some(self.coordinator.key.clone()),
            transaction_timeout_ms: i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX),
            producer_id: self.identity.0,
            producer_epoch: self.identity.1,
            ..Default::default()
        };
        let response = self.coordinator.call_translated(request, older::INIT_PRODUCER_ID, |it| it.error_code).await?;
        self.begin_epoch((response.producer_id, response.producer_epoch));
        Ok(())
    }

    async fn end_transaction(&mut self, committed: bool) -> Result<(), SendError> {
        if !std::mem::take(&mut self.has_begun) {
            return Ok(());
        }

        self.added_partitions.clear();
        self.ended_transactions = self.ended_transactions.wrapping_add(1);
        let transactional_id = self.coordinator.key.clone();
        let (producer_id, producer_epoch) = self.identity;
        let request = EndTxnRequest { transactional_id, producer_id, producer_epoch, committed, ..Default::default() };
        let response = self.coordinator.call(request, |response| response.error_code).await?;
        if self.has_epoch_per_transaction() {
            self.begin_epoch((response.producer_id, response.producer_epoch));
        }
        Ok(())
    }

    /// Chooses the partition of a record that specifies none. Within a transaction, all records without a key go to the
    /// same partition.
    async fn choose_partition(&self, record: &ProducerRecord) -> Result<i32, SendError> {
        let cluster = self.producer.cluster();
        let count =
            || cluster.metadata().topics.get(record.topic.as_str()).map_or(0, |topic| topic.partitions.len() as u32);
        if count() == 0 {
            cluster.refresh(std::slice::from_ref(&record.topic)).await?;
        }
        match (count(), &record.key) {
            (0, _) => Err(SendError::NoSuchPartition),
            (count, Some(key)) => Ok(partition_of_key(key, count.cast_signed())),
            (count, None) => Ok((self.ended_transactions % count).cast_signed()),
        }
    }

    async fn add_partition(&mut self, record: &mut ProducerRecord) -> Result<(), SendError> {
        let index = match record.partition {
            Some(index) => index,
            None => self.choose_partition(record).await?,
        };
        record.partition = Some(index);
        if !self.added_partitions.insert(TopicPartition::new(record.topic.clone(), index)) {
            return Ok(());
        }

        let topic =
            AddPartitionsToTxnTopic { name: record.topic.clone(), partitions: vec![index], ..Default::default() };
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.coordinator.key.clone(),
            v3_and_below_producer_id: self.identity.0,
            v3_and_below_producer_epoch: self.identity.1,
            v3_and_below_topics: vec![topic],
            ..Default::default()
        };
        let response = self.coordinator.call(request, |response| {
            let mut results = response.results_by_topic_v3_and_below.iter().flat_map(|it| &it.results_by_partition);
            results.next().map_or(-1, |result| result.partition_error_code)
        });
        response.await.map(drop)
    }

    async fn commit_offsets(
        &mut self,
        member: &Membership,
        topics: Vec<TxnOffsetCommitRequestTopic>,
    ) -> Result<(), SendError> {
        let id = self.coordinator.key.clone();
        let (producer_id, producer_epoch) = self.identity;
        if !self.has_epoch_per_transaction() {
            let transactional_id = id.clone();
            let group_id = member.group.clone();
            let request = AddOffsetsToTxnRequest {
                transactional_id,
                producer_id,
                producer_epoch,
                group_id,
                ..Default::default()
            };
            self.coordinator.call(request, |response| response.error_code).await?;
        }

        let request = TxnOffsetCommitRequest {
            transactional_id: id,
            group_id: member.group.clone(),
            producer_id,
            producer_epoch,
            generation_id: member.epoch,
            member_id: member.member.clone(),
            group_instance_id: member.instance.clone(),
            topics,
            ..Default::default()
        };

        if let Some(other) = self.group.take_if(|group| group.key != member.group) {
            self.coordinator.unanswered += other.unanswered;
        }
        let new = || Coordinator::new(self.producer.cluster(), Coordinated::Group, member.group.clone());
        let group = self.group.get_or_insert_with(new);
        group.is_like_java = self.coordinator.is_like_java;
        let response = group.call_translated(request, older::TXN_OFFSET_COMMIT, |response| {
            let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
            partitions.map(|partition| partition.error_code).find(|code| *code != 0).unwrap_or(0)
        });
        response.await.map(drop)
    }
}

/// The lowest API versions that transaction version 2 needs.
const VERSION_2_MIN_API_VERSIONS: [(ApiKey, i16); 3] =
    [(ApiKey::Produce, 12), (ApiKey::EndTxn, 5), (ApiKey::TxnOffsetCommit, 5)];

/// The cluster's finalized `transaction.version`, or 0 if the APIs of version 2 are missing, as behind an old proxy.
async fn fetch_transaction_version(coordinator: &mut Coordinator) -> Result<i16, SendError> {
    let request = ApiVersionsRequest {
        client_software_name: Str::from_static("wavetank"),
        client_software_version: Str::from_static(env!("CARGO_PKG_VERSION")),
        ..Default::default()
    };
    let response = coordinator.call(request, |response| response.error_code).await?;
    for (api, min_version) in VERSION_2_MIN_API_VERSIONS {
        if !response.api_keys.iter().any(|it| it.api_key == api.code() && it.max_version >= min_version) {
            return Ok(0);
        }
    }
    let features = response.finalized_features;
    Ok(features.iter().find(|it| it.name == "transaction.version").map_or(0, |it| it.max_version_level))
}
