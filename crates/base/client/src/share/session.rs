//! A member's share session with one broker, and the requests in it.

use std::mem::take;

use collections::{SortedMap, SortedSet};
use protocol::Uuid;
use protocol::messages::share_acknowledge_request::{self, AcknowledgePartition, AcknowledgeTopic};
use protocol::messages::share_fetch_request::{self, FetchPartition, FetchTopic, ForgottenTopic};
use protocol::messages::{ShareAcknowledgeRequest, ShareFetchRequest};

use super::acknowledgements::{Acknowledgements, Batch};
use crate::backoff::Attempts;

/// The epochs of the first and of the last request of a session.
const INITIAL_EPOCH: i32 = 0;
const FINAL_EPOCH: i32 = -1;

/// A partition as share requests name it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct PartitionId {
    pub topic_id: Uuid,
    pub index: i32,
}

pub(super) type PartitionAcknowledgements = SortedMap<PartitionId, Acknowledgements>;

#[derive(Default)]
pub(super) struct ShareSession {
    /// The session epoch of the next request.
    epoch: i32,
    /// The partitions in the broker's session.
    pub partitions: SortedSet<PartitionId>,
    /// The acknowledgements that wait for the application's next poll or commit.
    pub uncommitted: PartitionAcknowledgements,
    /// The acknowledgements to send with the next request.
    pub due: PartitionAcknowledgements,
    /// The acknowledgements in the in-flight request; `None` if no request is in flight.
    pub in_flight: Option<PartitionAcknowledgements>,
    pub attempts: Attempts,
}

impl ShareSession {
    pub const fn is_open(&self) -> bool {
        self.epoch != INITIAL_EPOCH
    }

    /// Forgets the session, so that the next request opens a new one.
    pub fn reset(&mut self) {
        self.epoch = INITIAL_EPOCH;
        self.partitions.clear();
    }

    pub fn commit(&mut self) {
        for (partition, uncommitted) in take(&mut self.uncommitted) {
            self.due.entry(partition).or_default().append(uncommitted);
        }
    }

    pub fn has_renewals(&self) -> bool {
        self.due.values().any(Acknowledgements::has_renewals)
    }

    pub fn is_committing(&self) -> bool {
        !self.due.is_empty() || self.in_flight.as_ref().is_some_and(|sent| !sent.is_empty())
    }

    /// Moves the due acknowledgements into flight, and returns the session epoch for their request.
    fn begin_request(&mut self) -> i32 {
        assert!(self.in_flight.is_none(), "a session has one request at a time");
        assert!(self.is_open() || self.due.is_empty(), "the first request of a session acknowledges nothing");
        self.in_flight = Some(take(&mut self.due));
        let epoch = self.epoch;
        self.epoch = epoch.checked_add(1).unwrap_or(1);
        epoch
    }

    /// Builds an incremental ShareFetch that changes the session's partitions to `wanted` and carries the due
    /// acknowledgements.
    pub fn build_fetch(&mut self, wanted: SortedSet<PartitionId>) -> ShareFetchRequest {
        let mut request = ShareFetchRequest::default();
        let named = SortedSet::from_iter(wanted.difference(&self.partitions).chain(self.due.keys()).copied());
        for (topic_id, indexes) in by_topic(&named) {
            let mut partitions = Vec::new();
            for index in indexes {
                let mut partition = FetchPartition { partition_index: index, ..Default::default() };
                for batch in self.due_batches(PartitionId { topic_id, index }) {
                    partition.acknowledgement_batches.push(share_fetch_request::AcknowledgementBatch {
                        first_offset: batch.first,
                        last_offset: batch.last,
                        acknowledge_types: batch.types,
                        ..Default::default()
                    });
                }
                partitions.push(partition);
            }
            request.topics.push(FetchTopic { topic_id, partitions, ..Default::default() });
        }

        // Forget the unwanted partitions. That includes those listed only for their acknowledgements, which the broker
        // would otherwise add to the session.
        for (topic_id, partitions) in by_topic(self.partitions.union(&named).filter(|it| !wanted.contains(it))) {
            request.forgotten_topics_data.push(ForgottenTopic { topic_id, partitions, ..Default::default() });
        }

        self.partitions = wanted;
        request.share_session_epoch = self.begin_request();
        request
    }

    /// Builds a ShareAcknowledge with the due acknowledgements.
    pub fn build_acknowledge(&mut self, closes: bool) -> ShareAcknowledgeRequest {
        let mut request = ShareAcknowledgeRequest::default();
        for (topic_id, indexes) in by_topic(self.due.keys()) {
            let mut partitions = Vec::new();
            for index in indexes {
                let mut partition = AcknowledgePartition { partition_index: index, ..Default::default() };
                for batch in self.due_batches(PartitionId { topic_id, index }) {
                    partition.acknowledgement_batches.push(share_acknowledge_request::AcknowledgementBatch {
                        first_offset: batch.first,
                        last_offset: batch.last,
                        acknowledge_types: batch.types,
                        ..Default::default()
                    });
                }
                partitions.push(partition);
            }
            request.topics.push(AcknowledgeTopic { topic_id, partitions, ..Default::default() });
        }

        request.is_renew_ack = self.has_renewals();
        request.share_session_epoch = self.begin_request();
        if closes {
            request.share_session_epoch = FINAL_EPOCH;
            self.reset();
        }
        request
    }

    fn due_batches(&mut self, partition: PartitionId) -> Vec<Batch> {
        self.due.get_mut(&partition).map(Acknowledgements::batches).unwrap_or_default()
    }
}

fn by_topic<'a>(partitions: impl IntoIterator<Item = &'a PartitionId>) -> SortedMap<Uuid, Vec<i32>> {
    let mut topics: SortedMap<Uuid, Vec<i32>> = SortedMap::new();
    for partition in partitions {
        topics.entry(partition.topic_id).or_default().push(partition.index);
    }
    topics
}
