//! Loads share-partitions, carries out the effects of their state machines, and unloads them.

use std::ops::Range;
use std::sync::Arc;

use collections::SortedSet;
use config::share::GroupSettings;
use coordinator::share_partition::{Acquired, Effect, Event, Limits, SharePartition, Token, Write};
use protocol::{Chunks, ErrorCode, LeaderEpoch, Offset, Str, TopicIdPartition};
use runtime::{ShareLimits, ShareStep};

use super::message::{LoadId, LoadedState, PartitionEvent};
use super::state::{HostedPartition, LeaderTask, PartitionIdentity, WorkItem};

impl LeaderTask {
    pub(crate) fn find_partition(&self, group: &Str, partition: TopicIdPartition) -> Option<LoadId> {
        self.groups.get(group)?.get(&partition).copied()
    }

    /// Returns a group's share-partition, and starts to load it if necessary. Fails if this broker is not the leader.
    pub(crate) fn find_or_load(&mut self, group: &Str, partition: TopicIdPartition) -> Result<LoadId, ErrorCode> {
        if let Some(id) = self.find_partition(group, partition) {
            return Ok(id);
        }

        let leader_epoch = self.local_leader_epoch(partition)?;
        let topic = self.image.topic(partition.topic_id).ok_or(ErrorCode::UnknownTopicId)?;
        let shard = self.broker.shards.owner(&topic.name, partition.partition);
        let identity = PartitionIdentity { group: group.clone(), partition, leader_epoch, shard };
        let settings = GroupSettings::of(&self.image, &self.broker.config, group);
        let reset = settings.offset_reset;
        let broker = self.broker.clone();

        self.last_id += 1;
        let id = LoadId(self.last_id);
        let hosted = HostedPartition {
            identity: identity.clone(),
            settings,
            machine: None,
            state_epoch: 0,
            coordinator_task: self
                .spawn_partition_task(id, async move { PartitionEvent::Loaded(broker.load(&identity, reset).await) }),
            deadline: None,
            reading: None,
            watch: None,
            readable_end: None,
            bytes_per_offset: None,
            waiting: SortedSet::new(),
            waiting_for_more: SortedSet::new(),
        };
        self.partitions.insert(id, hosted);
        self.groups.entry(group.clone()).or_default().insert(partition, id);
        Ok(id)
    }

    /// The partition's leader epoch, or an error if this broker is not its leader.
    fn local_leader_epoch(&self, partition: TopicIdPartition) -> Result<LeaderEpoch, ErrorCode> {
        let registration = self.image.partition(partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        if registration.leader == self.broker.config.node_id {
            Ok(registration.leader_epoch)
        } else {
            Err(ErrorCode::NotLeaderOrFollower)
        }
    }

    /// Creates the state machine from the loaded state, and lets the waiting fetches continue.
    pub(crate) fn finish_load(&mut self, id: LoadId, LoadedState { state_epoch, start, ranges }: LoadedState) {
        let Some(hosted) = self.partitions.get_mut(&id) else { return };
        hosted.machine = Some(SharePartition::load(to_limits(&hosted.settings), start, &ranges));
        hosted.state_epoch = state_epoch;
        let leader_epoch = hosted.identity.leader_epoch;
        hosted.report(&self.broker.env, || ShareStep::Loaded { leader_epoch, state_epoch, start: Offset(start) });
        self.work_queue.push_back(WorkItem::Partition(id));
    }

    /// Switches to the newest metadata image. Applies changed group settings, and unloads the share-partitions whose
    /// leadership has changed. This runs before each message, so no decision is based on an older image.
    pub(crate) fn apply_latest_image(&mut self) {
        let image = self.broker.image.load();
        if Arc::ptr_eq(&image, &self.image) {
            return;
        }
        self.image = image;

        let is_enabled = config::share::is_enabled(&self.image);
        if !is_enabled {
            self.sessions.clear();
        }

        for (group, partitions) in self.groups.clone() {
            let settings = GroupSettings::of(&self.image, &self.broker.config, &group);
            for (partition, id) in partitions {
                match self.local_leader_epoch(partition) {
                    Ok(epoch) if is_enabled && epoch == self.partitions[&id].identity.leader_epoch => {
                        self.apply_settings(id, settings);
                    }
                    Ok(_) => self.drop_partition(id, ErrorCode::NotLeaderOrFollower),
                    Err(error) => self.drop_partition(id, error),
                }
            }
        }
    }

    fn apply_settings(&mut self, id: LoadId, settings: GroupSettings) {
        if let Some(hosted) = self.partitions.get_mut(&id)
            && hosted.settings != settings
        {
            hosted.settings = settings;
            // The isolation level may have changed, and it determines how far the log is readable.
            hosted.readable_end = None;
            self.step_partition(id, Event::Configured(to_limits(&settings)));
        }
    }

    pub(crate) fn step_partition(&mut self, id: LoadId, event: Event<'_>) {
        self.step_partition_with_batches(id, event, Vec::new());
    }

    /// Passes an event to a share-partition's state machine, and carries out the effects. For an [`Event::Offer`],
    /// `offered` has the bytes of each batch.
    pub(crate) fn step_partition_with_batches(&mut self, id: LoadId, event: Event<'_>, mut offered: Vec<Chunks>) {
        self.work_queue.push_back(WorkItem::Partition(id));
        let Some(hosted) = self.partitions.get_mut(&id) else { return };
        let Some(machine) = &mut hosted.machine else { return };

        let mut effects = Vec::new();
        let is_last = matches!(event, Event::Dropped(_));
        machine.step(self.now, event, &mut effects);

        // Replace the share-partition's timer. One that is being unloaded gets no new timer.
        if let Some(deadline) = hosted.deadline.take() {
            self.deadlines.remove(&(deadline, WorkItem::Partition(id)));
        }
        if !is_last {
            machine.check_invariants();
            hosted.deadline = machine.deadline();
            self.deadlines.extend(hosted.deadline.map(|deadline| (deadline, WorkItem::Partition(id))));
        }

        let partition = hosted.identity.partition;
        for effect in effects {
            match effect {
                Effect::Deliver { token, acquired, batches } => {
                    let mut records = Chunks::new();
                    for index in batches {
                        records.append(std::mem::take(&mut offered[index]));
                    }
                    self.deliver(id, token, acquired, records);
                }
                Effect::Answer { token, error } => self.complete_acknowledgement(token, partition, error),
                Effect::Write(write) => self.start_write(id, write),
            }
        }
    }

    /// Adds acquired records to the result of a fetch, and subtracts them from what the fetch may still acquire.
    fn deliver(&mut self, id: LoadId, token: Token, acquired: Vec<Acquired>, records: Chunks) {
        let hosted = &self.partitions[&id];
        let fetch = self.fetches.get_mut(&token).expect("records are offered to a fetch");
        let GroupSettings { lock_duration, delivery_limit, record_locks_max, reads_committed, .. } = hosted.settings;
        for entry in &acquired {
            fetch.params.demand.records -= entry.offsets.end - entry.offsets.start;
            hosted.report(&self.broker.env, || ShareStep::Acquired {
                member: fetch.params.demand.member.clone(),
                offsets: to_offsets(&entry.offsets),
                delivery_count: entry.deliveries,
                limits: ShareLimits::new(lock_duration, delivery_limit, record_locks_max, reads_committed),
            });
        }

        fetch.bytes += records.len();
        let pending = self.requests.get_mut(&token).expect("a fetch has no response yet");
        let result = pending.result.partitions.entry(hosted.identity.partition).or_default();
        assert!(result.acquired.is_empty(), "a fetch acquires twice in {:?}", hosted.identity);
        result.acquired = acquired;
        result.records = records;
    }

    /// Stores the result of a request's acknowledgements for one partition.
    pub(crate) fn complete_acknowledgement(&mut self, token: Token, partition: TopicIdPartition, error: ErrorCode) {
        let pending = self.requests.get_mut(&token).expect("a request waits for its acknowledgements");
        pending.result.partitions.entry(partition).or_default().acknowledge_error = Some(error);
        pending.outstanding_acks -= 1;
        self.work_queue.push_back(WorkItem::Request(token));
    }

    /// Starts a write to the share coordinator.
    fn start_write(&mut self, id: LoadId, write: Write) {
        let hosted = &self.partitions[&id];
        let offsets = write.ranges.iter().map(|range| to_offsets(&range.offsets));
        hosted.report(&self.broker.env, || ShareStep::WriteBegan { offsets: offsets.collect() });

        let broker = self.broker.clone();
        let identity = hosted.identity.clone();
        let state_epoch = hosted.state_epoch;
        let coordinator_task = self.spawn_partition_task(id, async move {
            PartitionEvent::Written(broker.store(&identity, state_epoch, write).await)
        });
        self.hosted_mut(id).coordinator_task = coordinator_task;
    }

    pub(crate) fn finish_write(&mut self, id: LoadId, outcome: Result<(), ErrorCode>) {
        self.partitions[&id].report(&self.broker.env, || ShareStep::WriteEnded { is_stored: outcome.is_ok() });
        match outcome {
            Ok(()) | Err(ErrorCode::CoordinatorNotAvailable) => self.step_partition(id, Event::Written(outcome)),
            // The cached state is invalid: another leader has taken over, or an administrator has changed or deleted
            // the state.
            Err(error) => self.drop_partition(id, error),
        }
    }

    /// Unloads a share-partition. The requests that wait for it get `error`, and the next fetch loads it again.
    pub(crate) fn drop_partition(&mut self, id: LoadId, error: ErrorCode) {
        // Members do not send a leader epoch, so they cannot act on errors about one.
        let is_epoch_error = matches!(error, ErrorCode::FencedLeaderEpoch | ErrorCode::UnknownLeaderEpoch);
        let error = if is_epoch_error { ErrorCode::NotLeaderOrFollower } else { error };

        self.step_partition(id, Event::Dropped(error));
        let Some(mut hosted) = self.partitions.remove(&id) else { return };
        hosted.report(&self.broker.env, || ShareStep::Dropped);
        hosted.coordinator_task.abort();
        hosted.unwatch(&self.broker.shards);

        let PartitionIdentity { group, partition, .. } = hosted.identity;
        if let Some(partitions) = self.groups.get_mut(&group) {
            partitions.remove(&partition);
            if partitions.is_empty() {
                self.groups.remove(&group);
            }
        }

        // Remove it from the fetches. One that has already acquired records here keeps them, and gets no error.
        for (token, fetch) in &mut self.fetches {
            if fetch.partitions.remove(&id) {
                fetch.reading.take_if(|reading| *reading == id);
                let pending = self.requests.get_mut(token).expect("a fetch has no response yet");
                let result = pending.result.partitions.entry(partition).or_default();
                if result.acquired.is_empty() {
                    result.fetch_error = Some(error);
                }
                self.work_queue.push_back(WorkItem::Request(*token));
            }
        }
    }
}

const fn to_limits(settings: &GroupSettings) -> Limits {
    Limits::new(settings.lock_duration, settings.delivery_limit, settings.record_locks_max, settings.may_renew)
}

const fn to_offsets(offsets: &Range<i64>) -> Range<Offset> {
    Offset(offsets.start)..Offset(offsets.end)
}
