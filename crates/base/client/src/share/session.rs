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
const OPENS: i32 = 0;
const CLOSES: i32 = -1;

/// A partition as share requests name it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct PartitionId {
    pub topic_id: Uuid,
    pub index: i32,
}

pub(super) type ByPartition = SortedMap<PartitionId, Acknowledgements>;

#[derive(Default)]
pub(super) struct Session {
    /// That of the next request.
    epoch: i32,
    /// Those that the broker fetches from.
    pub partitions: SortedSet<PartitionId>,
    /// They wait for the user's next poll or commit.
    pub noted: ByPartition,
    /// They go with the next request.
    pub due: ByPartition,
    /// Those of the request in flight, if there is one.
    pub in_flight: Option<ByPartition>,
    pub attempts: Attempts,
}

impl Session {
    pub const fn is_open(&self) -> bool {
        self.epoch != OPENS
    }

    /// The next request opens a new session.
    pub fn reset(&mut self) {
        self.epoch = OPENS;
        self.partitions.clear();
    }

    pub fn commit(&mut self) {
        for (partition, noted) in take(&mut self.noted) {
            self.due.entry(partition).or_default().append(noted);
        }
    }

    pub fn renews(&self) -> bool {
        self.due.values().any(Acknowledgements::renews)
    }

    pub fn is_committing(&self) -> bool {
        !self.due.is_empty() || self.in_flight.as_ref().is_some_and(|sent| !sent.is_empty())
    }

    /// Returns the epoch of a request that takes the due acknowledgements along.
    fn begin_request(&mut self) -> i32 {
        assert!(self.in_flight.is_none(), "a session has one request at a time");
        assert!(self.is_open() || self.due.is_empty(), "the first request of a session acknowledges nothing");
        self.in_flight = Some(take(&mut self.due));
        let epoch = self.epoch;
        self.epoch = epoch.checked_add(1).unwrap_or(1);
        epoch
    }

    /// A request after which the session has these partitions. It names only the changes.
    pub fn fetch(&mut self, wanted: SortedSet<PartitionId>) -> ShareFetchRequest {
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
        // A partition that is named only for its acknowledgements would join the session.
        for (topic_id, partitions) in by_topic(self.partitions.union(&named).filter(|it| !wanted.contains(it))) {
            request.forgotten_topics_data.push(ForgottenTopic { topic_id, partitions, ..Default::default() });
        }
        self.partitions = wanted;
        request.share_session_epoch = self.begin_request();
        request
    }

    /// A request with the due acknowledgements.
    pub fn acknowledge(&mut self, closes: bool) -> ShareAcknowledgeRequest {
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
        request.is_renew_ack = self.renews();
        request.share_session_epoch = self.begin_request();
        if closes {
            request.share_session_epoch = CLOSES;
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
