//! Commits the offsets of processed records, and fetches the committed offsets of newly assigned partitions.

use std::collections::BTreeMap;

use collections::SortedMap;
use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use protocol::messages::{OffsetCommitRequest, OffsetCommitResponse, OffsetFetchRequest, OffsetFetchResponse};
use protocol::{ErrorCode, LeaderEpoch, Monotonic, Offset, Str, TopicPartition, Uuid};

use super::subscription::by_topic;
use super::{Commit, CommitOutcome, Event, GroupConsumer, GroupEvent, NO_EPOCH, OwnedPartition, Phase, RpcResult};
use crate::config::{AutoOffsetReset, GroupProtocol};
use crate::consumer::Start;
use crate::older;
use crate::wake::Wake;

impl GroupConsumer {
    /// Sends OffsetCommit and OffsetFetch if they are due. Returns the next wake-up time.
    pub(super) fn send_offset_requests(&mut self, now: Monotonic) -> Wake {
        let mut wake_at = Wake::NEVER;
        if self.config().enable_auto_commit && !self.owned.is_empty() {
            if self.commit_at.at <= now {
                self.commit_at = Wake::unnamed(now + self.config().auto_commit_interval);
                self.commit_wanted = true;
            }
            wake_at = self.commit_at;
        }

        if self.commit_wanted && self.committing.is_none() {
            wake_at = wake_at.min(self.commit_offsets(now));
        }
        if !self.awaiting_offsets.is_empty() && !self.is_fetching_offsets {
            wake_at = wake_at.min(self.fetch_offsets(now));
        }
        wake_at
    }

    pub(super) fn commit_offsets(&mut self, now: Monotonic) -> Wake {
        let positions = self.owned.iter().filter_map(|(partition, owned)| Some((partition.clone(), owned.processed?)));
        let positions: BTreeMap<TopicPartition, (Offset, LeaderEpoch)> = positions.collect();
        if positions.is_empty() || self.epoch == NO_EPOCH {
            self.commit_wanted = false;
            return Wake::NEVER;
        }

        // Wait for the rebalance to finish: the old generation is over, and the member has no new one yet.
        if self.phase != Phase::Member {
            if self.leaving {
                instrument::guards::acted("leaving-commit", &format_args!("group {}", self.config().group_id));
            }
            return Wake::NEVER;
        }

        if self.commit_retries.not_before.at > now {
            return self.commit_retries.not_before;
        }
        let channel = match self.coordinator_channel(now) {
            Ok(channel) => channel,
            Err(wake_at) => return wake_at,
        };

        let partition = |topic: &Str, index: &i32| {
            let (offset, epoch) = positions[&TopicPartition::new(topic.clone(), *index)];
            OffsetCommitRequestPartition {
                partition_index: *index,
                committed_offset: offset.0,
                committed_leader_epoch: epoch.0,
                committed_metadata: Some(Str::EMPTY),
                ..Default::default()
            }
        };
        let topics = by_topic(positions.keys()).into_iter().map(|(name, partitions)| OffsetCommitRequestTopic {
            topic_id: self.topic_id(&name),
            partitions: partitions.iter().map(|index| partition(&name, index)).collect(),
            name,
            ..Default::default()
        });
        let request = OffsetCommitRequest {
            topics: topics.collect(),
            group_id: self.config().group_id.clone(),
            generation_id_or_member_epoch: self.epoch,
            member_id: self.id.clone(),
            group_instance_id: self.config().group_instance_id.clone(),
            ..Default::default()
        };

        let offsets = positions.into_iter().map(|(partition, (offset, _))| (partition, offset)).collect();
        let commit = Commit { offsets, epoch: self.epoch, sent: now, outcome: CommitOutcome::Unknown };
        if let Some(sink) = &self.commit_sink {
            sink(&commit);
        }

        self.commit_wanted = false;
        self.committing = Some(commit.clone());
        let events = self.events.clone();
        let id = self.id.clone();
        channel.submit(request, move |result| events.post(Event::Committed(commit, id, result)));
        Wake::NEVER
    }

    fn topic_id(&self, name: &str) -> Uuid {
        self.cluster().metadata().topics.get(name).map_or(Uuid::ZERO, |topic| topic.id)
    }

    /// Whether a topic's id must still be looked up. If the cluster describes a topic without an error and without an
    /// id, it does not support topic ids.
    fn lacks_topic_id(&self, name: &str) -> bool {
        self.cluster().metadata().topics.get(name).is_none_or(|topic| topic.id.is_zero() && !topic.error.is_ok())
    }

    pub(super) fn on_commit_response(&mut self, commit: Commit, id: &Str, result: RpcResult<OffsetCommitResponse>) {
        self.committing = None;
        let is_current_membership = commit.epoch == self.epoch && *id == self.id && self.phase == Phase::Member;
        let mut by_code: SortedMap<i16, Vec<(TopicPartition, Offset)>> = SortedMap::new();
        let mut should_retry = false;
        match result {
            Ok(response) => {
                let metadata = self.cluster().metadata();
                let offsets: SortedMap<&TopicPartition, Offset> =
                    commit.offsets.iter().map(|(it, at)| (it, *at)).collect();
                for topic in &response.topics {
                    // Since version 10, responses identify topics by id instead of name.
                    let name =
                        if topic.name.is_empty() { metadata.topic_of(topic.topic_id) } else { Some(&topic.name) };
                    let Some(name) = name.map(Str::detached) else { continue };
                    for entry in &topic.partitions {
                        let partition = TopicPartition::new(name.clone(), entry.partition_index);
                        if let Some(offset) = offsets.get(&partition) {
                            by_code.entry(entry.error_code).or_default().push((partition, *offset));
                        }
                    }
                }
            }
            Err(error) => {
                should_retry = true;
                if error.is_disconnect() {
                    self.mark_coordinator_unknown();
                }
                if error.may_have_been_sent() {
                    self.ready.push_back(GroupEvent::Committed(commit.clone()));
                }
            }
        }

        for (code, offsets) in by_code {
            let code = ErrorCode::from_code(code);
            let outcome = commit_outcome(code);
            self.ready.push_back(GroupEvent::Committed(Commit { offsets, outcome, ..commit.clone() }));
            should_retry |= self.on_commit_error(code, is_current_membership);
        }

        if should_retry && self.epoch != NO_EPOCH {
            let now = self.now();
            let backoff = self.config().backoff();
            self.commit_retries.failed(now, backoff, &mut self.random);
            self.commit_wanted = true;
        } else {
            self.commit_retries.succeeded();
        }
    }

    /// Handles an error code of a commit, and returns whether to retry. Membership errors are ignored if the member's
    /// id or epoch has changed since the commit was sent.
    fn on_commit_error(&mut self, error: ErrorCode, is_current_membership: bool) -> bool {
        use ErrorCode as E;
        match error {
            E::NotCoordinator | E::CoordinatorNotAvailable | E::RequestTimedOut => {
                self.mark_coordinator_unknown();
                return true;
            }

            // After STALE_MEMBER_EPOCH, the next heartbeat brings the new epoch.
            E::CoordinatorLoadInProgress | E::StaleMemberEpoch => return true,
            E::RebalanceInProgress if is_current_membership => self.request_rejoin(),
            E::UnknownMemberId | E::IllegalGeneration | E::FencedMemberEpoch | E::GroupIdNotFound
                if is_current_membership =>
            {
                self.on_fenced(error);
            }
            E::FencedInstanceId if is_current_membership => self.fail(error),
            _ => {}
        }
        false
    }

    fn fetch_offsets(&mut self, now: Monotonic) -> Wake {
        if self.offset_fetch_retries.not_before.at > now {
            return self.offset_fetch_retries.not_before;
        }

        // The request identifies topics by id, and only the leader of a classic group has already looked them up.
        if self.awaiting_offsets.iter().any(|partition| self.lacks_topic_id(&partition.topic)) {
            let backoff = self.config().backoff();
            self.offset_fetch_retries.failed(now, backoff, &mut self.random);
            self.request_metadata(self.topics.clone());
            return self.offset_fetch_retries.not_before;
        }

        let channel = match self.coordinator_channel(now) {
            Ok(channel) => channel,
            Err(wake_at) => return wake_at,
        };

        let topics = by_topic(&self.awaiting_offsets).into_iter().map(|(name, partition_indexes)| {
            OffsetFetchRequestTopics { topic_id: self.topic_id(&name), name, partition_indexes, ..Default::default() }
        });
        let validates_member = self.config().group_protocol == GroupProtocol::Consumer;
        let group = OffsetFetchRequestGroup {
            topics: Some(topics.collect()),
            group_id: self.config().group_id.clone(),
            member_id: validates_member.then(|| self.id.clone()),
            member_epoch: if validates_member { self.epoch } else { NO_EPOCH },
            ..Default::default()
        };

        // Require stable offsets, because an open transaction of the previous owner may still commit one.
        let request = OffsetFetchRequest { groups: vec![group], require_stable: true, ..Default::default() };

        self.is_fetching_offsets = true;
        let events = self.events.clone();
        let epoch = self.epoch;
        let done = move |result| events.post(Event::OffsetsFetched(now, epoch, result));
        channel.submit_translated(request, older::OFFSET_FETCH, done);
        Wake::NEVER
    }

    pub(super) fn on_offset_fetch_response(
        &mut self,
        asked: Monotonic,
        epoch: i32,
        result: RpcResult<OffsetFetchResponse>,
    ) {
        self.is_fetching_offsets = false;

        // Discard the response after an epoch change: another member may have owned a partition and committed since.
        if epoch != self.epoch {
            return;
        }

        let metadata = self.cluster().metadata();
        let mut partitions = Vec::new();
        match result.as_ref().map(|response| response.groups.first()) {
            Ok(Some(group)) if group.error_code == 0 => {
                for topic in &group.topics {
                    let name =
                        if topic.name.is_empty() { metadata.topic_of(topic.topic_id) } else { Some(&topic.name) };
                    let Some(name) = name.map(Str::detached) else { continue };
                    for found in topic.partitions.iter().filter(|found| found.error_code == 0) {
                        let partition = TopicPartition::new(name.clone(), found.partition_index);
                        if self.awaiting_offsets.remove(&partition) {
                            let offset = found.committed_offset;
                            let epoch = found.committed_leader_epoch;
                            let known = if offset >= 0 { Some((Offset(offset), LeaderEpoch(epoch))) } else { None };
                            self.start_reading(&partition, known);
                            partitions.push((partition, known.map(|(offset, _)| offset)));
                        }
                    }
                }
            }
            Ok(Some(group)) => {
                let error = ErrorCode::from_code(group.error_code);
                if matches!(error, ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable) {
                    self.mark_coordinator_unknown();
                }
            }
            Ok(None) => {}
            Err(_) => self.mark_coordinator_unknown(),
        }

        if !partitions.is_empty() {
            self.ready.push_back(GroupEvent::Assigned { partitions, epoch, asked });
        }
        if self.awaiting_offsets.is_empty() {
            self.offset_fetch_retries.succeeded();
        } else {
            let now = self.now();
            let backoff = self.config().backoff();
            self.offset_fetch_retries.failed(now, backoff, &mut self.random);
        }
    }

    /// Starts to read a partition at its committed offset, or as `auto.offset.reset` says.
    fn start_reading(&mut self, partition: &TopicPartition, committed: Option<(Offset, LeaderEpoch)>) {
        match (committed, self.config().auto_offset_reset) {
            (Some((offset, epoch)), _) => self.consumer.resume(partition, offset, epoch),
            (None, AutoOffsetReset::Earliest) => self.consumer.seek(partition, Start::Earliest),
            (None, AutoOffsetReset::Latest) => self.consumer.seek(partition, Start::Latest),
            (None, AutoOffsetReset::None) => {}
        }
        self.owned.insert(partition.clone(), OwnedPartition { processed: committed });
    }
}

/// The outcome of a commit with this error code. A coordinator that times out or loses its `__consumer_offsets`
/// partition may still have written the offsets.
fn commit_outcome(code: ErrorCode) -> CommitOutcome {
    use ErrorCode as E;
    match code {
        E::None => CommitOutcome::Done,
        E::NotCoordinator | E::CoordinatorNotAvailable | E::RequestTimedOut | E::UnknownServerError => {
            CommitOutcome::Unknown
        }
        code => CommitOutcome::Refused(code),
    }
}
