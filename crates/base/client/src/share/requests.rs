//! Decides which leader gets a ShareFetch or a ShareAcknowledge, and when to ask for metadata.

use collections::{SortedMap, SortedSet, StableSort};
use protocol::{ErrorCode, Monotonic, NodeId};

use super::session::PartitionId;
use super::{Event, ShareConsumer};
use crate::group::milliseconds;
use crate::metadata::Metadata;
use crate::wake::Wake;

fn leader_of(metadata: &Metadata, partition: PartitionId) -> Option<NodeId> {
    let (leader, _) = metadata.leader(metadata.topic_of(partition.topic_id)?, partition.index)?;
    metadata.brokers.contains_key(&leader).then_some(leader)
}

impl ShareConsumer {
    /// Sends every ShareFetch and ShareAcknowledge request that can be sent. Returns the next wake-up time.
    pub(super) fn send_leader_requests(&mut self, now: Monotonic, wants_records: bool) -> Wake {
        let metadata = self.cluster.metadata();
        let mut wake_at = Wake::NEVER;
        let mut wanted: SortedMap<NodeId, SortedSet<PartitionId>> = SortedMap::new();
        if wants_records {
            for (partition, attempts) in &self.assigned {
                let Some(leader) = leader_of(&metadata, *partition) else {
                    self.refresh.wanted = true;
                    continue;
                };
                let not_before = attempts.not_before.max(self.sessions.entry(leader).or_default().attempts.not_before);
                if not_before.at > now {
                    wake_at = wake_at.min(not_before);
                } else {
                    wanted.entry(leader).or_default().insert(*partition);
                }
            }
        }

        let mut ready = Vec::new();
        for (node, session) in &self.sessions {
            let has_work = self.is_closing || !session.due.is_empty() || wanted.contains_key(node);
            if has_work && session.in_flight.is_none() {
                ready.push(*node);
            }
        }

        // Start after the leader that was fetched from last, so that all leaders take turns.
        ready.stable_sort_by_key(|node| *node <= self.last_fetched);
        for node in ready {
            self.fail_unsendable_acknowledgements(node, &metadata);
            self.send_leader_request(node, wanted.remove(&node).unwrap_or_default());
        }
        wake_at
    }

    /// Fails the acknowledgements whose locks are gone, because the share session has ended or the leader has changed.
    fn fail_unsendable_acknowledgements(&mut self, node: NodeId, metadata: &Metadata) {
        let session = self.sessions.entry(node).or_default();
        let is_open = session.is_open();
        for (partition, due) in std::mem::take(&mut session.due) {
            if !is_open {
                self.report_failed_acknowledgements(partition, &due, ErrorCode::ShareSessionNotFound);
            } else if leader_of(metadata, partition) != Some(node) {
                self.report_failed_acknowledgements(partition, &due, ErrorCode::NotLeaderOrFollower);
            } else {
                self.sessions.entry(node).or_default().due.insert(partition, due);
            }
        }
    }

    fn send_leader_request(&mut self, node: NodeId, wanted: SortedSet<PartitionId>) {
        let session = self.sessions.entry(node).or_default();
        let Some(channel) = self.cluster.channel(node) else { return session.reset() };
        let config = self.cluster.config();
        let post = self.post.clone();

        // Use ShareAcknowledge if there is nothing to fetch, or if a lock is being renewed.
        if wanted.is_empty() || session.has_renewals() {
            if !session.due.is_empty() || self.is_closing && session.is_open() {
                let mut request = session.build_acknowledge(self.is_closing);
                request.group_id = Some(config.group_id.clone());
                request.member_id = Some(self.id.clone());
                channel.submit(request, move |result| post.post(Event::Acknowledged(node, result)));
            }
            return;
        }

        // The record limit applies to all leaders together, so only one request at a time may acquire records.
        let acquires = !(self.has_record_limit && self.is_fetching);
        if !acquires && session.due.is_empty() && session.partitions == wanted {
            return;
        }

        let mut request = session.build_fetch(wanted);
        request.group_id = Some(config.group_id.clone());
        request.member_id = Some(self.id.clone());
        request.share_acquire_mode = i8::from(self.has_record_limit);
        request.max_bytes = 0;
        if acquires {
            request.max_wait_ms = milliseconds(config.fetch_max_wait);
            request.min_bytes = config.fetch_min_bytes;
            request.max_bytes = config.fetch_max_bytes;
            request.max_records = i32::try_from(self.max_poll_records).unwrap_or(i32::MAX);
            request.batch_size = request.max_records;
            self.last_fetched = node;
            self.is_fetching = true;
        }
        channel.submit(request, move |result| post.post(Event::Fetched(node, result)));
    }

    /// Sends a Metadata request if one is due. Returns the next wake-up time.
    pub(super) fn request_metadata(&mut self, now: Monotonic) -> Wake {
        let due = self.refresh.due(self.cluster.config().metadata_max_age);
        if due.at > now {
            return due;
        }
        self.refresh.begin();
        let topics = self.topics.clone();
        let cluster = self.cluster.clone();
        let post = self.post.clone();
        self.cluster.env().spawn_detached("consumer-metadata", async move {
            let has_failed = cluster.refresh(&topics).await.is_err();
            post.post(Event::Refreshed { has_failed });
        });
        Wake::NEVER
    }

    pub(super) fn on_refreshed(&mut self, has_failed: bool) {
        let metadata = self.cluster.metadata();
        let lacks_leader = self.assigned.keys().any(|partition| leader_of(&metadata, *partition).is_none());
        let now = self.now();
        self.refresh.wanted |= has_failed;
        self.refresh.done(has_failed || lacks_leader, now, self.cluster.config().backoff(), &mut self.random);
    }
}
