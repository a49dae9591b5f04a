//! Loads share-partitions, carries out their effects, and drops them.

use std::ops::Range;
use std::sync::Arc;

use collections::SortedSet;
use config::share::GroupSettings;
use coordinator::share_partition::{Acquired, Effect, Event, Limits, SharePartition, Token, Write};
use protocol::{Chunks, ErrorCode, LeaderEpoch, Offset, Str, TopicIdPartition};
use runtime::{ShareLimits, ShareStep};

use super::message::{LoadId, Loaded, News};
use super::state::{Hosted, Identity, Leader, Subject};

impl Leader {
    pub fn find(&self, group: &Str, partition: TopicIdPartition) -> Option<LoadId> {
        self.groups.get(group)?.get(&partition).copied()
    }

    pub fn find_or_load(&mut self, group: &Str, partition: TopicIdPartition) -> Result<LoadId, ErrorCode> {
        if let Some(id) = self.find(group, partition) {
            return Ok(id);
        }
        let leader_epoch = self.own_epoch(partition)?;
        let topic = self.image.topic(partition.topic_id).ok_or(ErrorCode::UnknownTopicId)?;
        let shard = self.node.shards.owner(&topic.name, partition.partition);
        let identity = Identity { group: group.clone(), partition, leader_epoch, shard };
        let settings = GroupSettings::of(&self.image, &self.node.config, group);
        let reset = settings.offset_reset;
        let node = self.node.clone();
        self.serial += 1;
        let id = LoadId(self.serial);
        let hosted = Hosted {
            identity: identity.clone(),
            settings,
            machine: None,
            state_epoch: 0,
            call: self.await_news(id, async move { News::Loaded(node.load(&identity, reset).await) }),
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

    /// The epoch in which this broker leads a partition.
    fn own_epoch(&self, partition: TopicIdPartition) -> Result<LeaderEpoch, ErrorCode> {
        let known = self.image.partition(partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        if known.leader == self.node.config.node_id {
            Ok(known.leader_epoch)
        } else {
            Err(ErrorCode::NotLeaderOrFollower)
        }
    }

    pub fn loaded(&mut self, id: LoadId, Loaded { state_epoch, start, ranges }: Loaded) {
        let Some(hosted) = self.partitions.get_mut(&id) else { return };
        hosted.machine = Some(SharePartition::load(limits(&hosted.settings), start, &ranges));
        hosted.state_epoch = state_epoch;
        let leader_epoch = hosted.identity.leader_epoch;
        hosted.report(&self.node.env, || ShareStep::Loaded { leader_epoch, state_epoch, start: Offset(start) });
        self.changed.push_back(Subject::Partition(id));
    }

    /// Takes the newest image. It is called before each step, so nothing is decided by an older one.
    pub fn follow_image(&mut self) {
        let image = self.node.image.load();
        if Arc::ptr_eq(&image, &self.image) {
            return;
        }
        self.image = image;
        let is_enabled = config::share::is_enabled(&self.image);
        if !is_enabled {
            self.sessions.clear();
        }
        for (group, partitions) in self.groups.clone() {
            let settings = GroupSettings::of(&self.image, &self.node.config, &group);
            for (partition, id) in partitions {
                match self.own_epoch(partition) {
                    Ok(epoch) if is_enabled && epoch == self.partitions[&id].identity.leader_epoch => {
                        self.configure(id, settings);
                    }
                    Ok(_) => self.drop_partition(id, ErrorCode::NotLeaderOrFollower),
                    Err(error) => self.drop_partition(id, error),
                }
            }
        }
    }

    fn configure(&mut self, id: LoadId, settings: GroupSettings) {
        if let Some(hosted) = self.partitions.get_mut(&id)
            && hosted.settings != settings
        {
            hosted.settings = settings;
            // The isolation level decides what is readable.
            hosted.readable_end = None;
            self.step(id, Event::Configured(limits(&settings)));
        }
    }

    pub fn step(&mut self, id: LoadId, event: Event<'_>) {
        self.step_with(id, event, Vec::new());
    }

    /// `offered` has the bytes of the batches of an [`Event::Offer`].
    pub fn step_with(&mut self, id: LoadId, event: Event<'_>, mut offered: Vec<Chunks>) {
        self.changed.push_back(Subject::Partition(id));
        let Some(hosted) = self.partitions.get_mut(&id) else { return };
        let Some(machine) = &mut hosted.machine else { return };
        let mut effects = Vec::new();
        let is_last = matches!(event, Event::Dropped(_));
        machine.step(self.now, event, &mut effects);
        if let Some(deadline) = hosted.deadline.take() {
            self.deadlines.remove(&(deadline, Subject::Partition(id)));
        }
        if !is_last {
            machine.check_invariants();
            hosted.deadline = machine.deadline();
            self.deadlines.extend(hosted.deadline.map(|deadline| (deadline, Subject::Partition(id))));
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
                Effect::Answer { token, error } => self.answer(token, partition, error),
                Effect::Write(write) => self.write(id, write),
            }
        }
    }

    fn deliver(&mut self, id: LoadId, token: Token, acquired: Vec<Acquired>, records: Chunks) {
        let hosted = &self.partitions[&id];
        let fetch = self.fetches.get_mut(&token).expect("records are offered to a fetch");
        let GroupSettings { lock_duration, delivery_limit, record_locks_max, reads_committed, .. } = hosted.settings;
        for entry in &acquired {
            fetch.terms.demand.records -= entry.offsets.end - entry.offsets.start;
            hosted.report(&self.node.env, || ShareStep::Acquired {
                member: fetch.terms.demand.member.clone(),
                offsets: typed(&entry.offsets),
                delivery_count: entry.deliveries,
                limits: ShareLimits::new(lock_duration, delivery_limit, record_locks_max, reads_committed),
            });
        }
        fetch.bytes += records.len();
        let pending = self.requests.get_mut(&token).expect("a fetch has no response yet");
        let answer = pending.answer.partitions.entry(hosted.identity.partition).or_default();
        assert!(answer.acquired.is_empty(), "a fetch acquires twice in {:?}", hosted.identity);
        answer.acquired = acquired;
        answer.records = records;
    }

    /// Gives a request the outcome of its acknowledgements for a partition.
    pub fn answer(&mut self, token: Token, partition: TopicIdPartition, error: ErrorCode) {
        let pending = self.requests.get_mut(&token).expect("a request waits for its acknowledgements");
        pending.answer.partitions.entry(partition).or_default().acknowledge_error = Some(error);
        pending.unanswered -= 1;
        self.changed.push_back(Subject::Request(token));
    }

    fn write(&mut self, id: LoadId, write: Write) {
        let hosted = &self.partitions[&id];
        let offsets = write.ranges.iter().map(|range| typed(&range.offsets));
        hosted.report(&self.node.env, || ShareStep::WriteBegan { offsets: offsets.collect() });
        let node = self.node.clone();
        let identity = hosted.identity.clone();
        let state_epoch = hosted.state_epoch;
        let call = self.await_news(id, async move { News::Written(node.store(&identity, state_epoch, write).await) });
        self.hosted(id).call = call;
    }

    pub fn written(&mut self, id: LoadId, outcome: Result<(), ErrorCode>) {
        self.partitions[&id].report(&self.node.env, || ShareStep::WriteEnded { is_stored: outcome.is_ok() });
        match outcome {
            Ok(()) | Err(ErrorCode::CoordinatorNotAvailable) => self.step(id, Event::Written(outcome)),
            // Another leader has the state, or an administrator has changed or deleted it.
            Err(error) => self.drop_partition(id, error),
        }
    }

    /// Forgets a share-partition. The requests that wait for it get the error, and the next fetch loads it again.
    pub fn drop_partition(&mut self, id: LoadId, error: ErrorCode) {
        // Members name no leader epoch, so errors about one mean nothing to them.
        let is_of_epoch = matches!(error, ErrorCode::FencedLeaderEpoch | ErrorCode::UnknownLeaderEpoch);
        let error = if is_of_epoch { ErrorCode::NotLeaderOrFollower } else { error };
        self.step(id, Event::Dropped(error));
        let Some(mut hosted) = self.partitions.remove(&id) else { return };
        hosted.report(&self.node.env, || ShareStep::Dropped);
        hosted.call.abort();
        hosted.unwatch(&self.node.shards);
        let Identity { group, partition, .. } = hosted.identity;
        if let Some(partitions) = self.groups.get_mut(&group) {
            partitions.remove(&partition);
            if partitions.is_empty() {
                self.groups.remove(&group);
            }
        }
        for (token, fetch) in &mut self.fetches {
            if fetch.partitions.remove(&id) {
                fetch.reading.take_if(|reading| *reading == id);
                let pending = self.requests.get_mut(token).expect("a fetch has no response yet");
                let answer = pending.answer.partitions.entry(partition).or_default();
                if answer.acquired.is_empty() {
                    answer.fetch_error = Some(error);
                }
                self.changed.push_back(Subject::Request(*token));
            }
        }
    }
}

const fn limits(settings: &GroupSettings) -> Limits {
    Limits::new(settings.lock_duration, settings.delivery_limit, settings.record_locks_max, settings.may_renew)
}

const fn typed(offsets: &Range<i64>) -> Range<Offset> {
    Offset(offsets.start)..Offset(offsets.end)
}
