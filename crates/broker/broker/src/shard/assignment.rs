//! Opens, updates and removes the partitions of a shard, as the metadata assigns them.

use std::sync::Arc;

use metadata::{Change, Image, PartitionRegistration, ResourceKind, TopicImage};
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{Offset, Str, TopicIdPartition, TopicPartition, Uuid};
use rand::Rng;
use replication::{BrokerState, Event, FetcherEvent, Partition, PartitionState};
use runtime::Observation;
use storage::{FoundPartition, OpenError};
use tokio::sync::oneshot;

use super::checkpoint::Report;
use super::copying::source::address;
use super::message::{Opened, owner};
use super::opening::{Opening, Removal, delete_after};
use super::partition::state::HostedPartition;
use super::rules;
use super::state::{Shard, Slot};
use crate::image::ImageChanged;
use crate::quorum::METADATA_TOPIC;

impl Shard {
    pub fn image_changed(&mut self, changed: &ImageChanged) {
        if self.stopping.is_some() {
            return;
        }
        let image = Arc::clone(&changed.image);
        let first = self.image.replace(Arc::clone(&image)).is_none();
        if first {
            self.sweep(&image);
        }
        if first || changed.delta.brokers().next().is_some() {
            self.brokers_changed(&image);
        }
        if changed.delta.changes.iter().any(|changed| matches!(changed.change, Change::Config { .. })) {
            self.configs_changed(&image);
            if instrument::planted!(defaults_replace_overrides) && !first {
                self.forget_overrides(changed);
            }
        }
        if changed
            .delta
            .changes
            .iter()
            .any(|it| matches!(it.change, Change::Config { .. } | Change::Partition { old: None, .. }))
        {
            self.ctx.leader_throttle.configure(&image, &self.ctx.config);
            self.ctx.follower_throttle.configure(&image, &self.ctx.config);
        }
        for (topic_id, name, partitions) in changed.delta.removed_topics() {
            for partition in partitions.keys() {
                self.remove(TopicIdPartition { topic_id, partition: *partition }, name);
            }
        }
        let mut removed: Vec<_> = changed.delta.removed_topics().map(|(id, name, _)| (id, name.clone())).collect();
        if instrument::planted!(offsets_of_deleted_topic_stay) {
            removed.clear();
        }
        for topic in [OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_GROUPS_TOPIC]
            .into_iter()
            .filter_map(|name| image.topic_named(name))
        {
            for partition in topic.partitions.keys() {
                let id = TopicIdPartition { topic_id: topic.id, partition: *partition };
                if let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&id) {
                    hosted.image_for_coordinator(&mut self.ctx, &image, &removed);
                }
            }
        }
        // Leaders are updated before followers.
        let changes = changed.delta.partitions();
        for leads in [true, false] {
            for (partition, (topic, registration)) in &changes {
                if (registration.leader == self.ctx.node) == leads {
                    self.partition_changed(*partition, topic, registration);
                }
            }
        }
    }

    pub fn brokers_changed(&mut self, image: &Image) {
        let state = |broker: &metadata::BrokerRegistration| BrokerState {
            epoch: broker.epoch,
            fenced: broker.fenced,
            shutting_down: broker.in_controlled_shutdown,
        };
        self.brokers = Arc::new(image.brokers().map(|broker| (broker.id, state(broker))).collect());
        for slot in self.slots.values_mut() {
            if let Slot::Open(hosted, _) = slot {
                hosted.run(&mut self.ctx, Event::Brokers(Arc::clone(&self.brokers)));
            }
        }
        for (node, source) in &self.sources {
            source.moved(address(image, &self.ctx.config, *node));
        }
    }

    /// The planted bug `defaults_replace_overrides`: from the second change of the brokers' values on, open logs get
    /// the configuration of a topic without values of its own.
    fn forget_overrides(&mut self, changed: &ImageChanged) {
        let of_brokers = changed.delta.changes.iter().any(|it| match &it.change {
            Change::Config { resource, .. } => resource.kind == ResourceKind::Broker,
            _ => false,
        });
        if !of_brokers || !std::mem::replace(&mut self.ctx.past.has_new_defaults, true) {
            return;
        }
        for slot in self.slots.values_mut() {
            if let Slot::Open(hosted, _) = slot {
                hosted.log.configure(rules::log_config(&changed.image, &self.ctx.config, &Str::EMPTY));
                let config = rules::partition_config(&changed.image, &self.ctx.config, &Str::EMPTY);
                hosted.run(&mut self.ctx, Event::Configured(config));
            }
        }
    }

    pub fn configs_changed(&mut self, image: &Image) {
        for slot in self.slots.values_mut() {
            if let Slot::Open(hosted, _) = slot {
                let topic = hosted.name.topic.clone();
                if !instrument::planted!(log_keeps_configuration) {
                    hosted.log.configure(rules::log_config(image, &self.ctx.config, &topic));
                }
                if hosted.log.config().compacted {
                    self.cleaner.configure(image);
                }
                hosted.upkeep = rules::log_upkeep(image, &self.ctx.config, &topic);
                hosted.unflushed(self.ctx.now.mono);
                let config = rules::partition_config(image, &self.ctx.config, &topic);
                hosted.run(&mut self.ctx, Event::Configured(config));
            }
        }
    }

    pub fn partition_changed(&mut self, id: TopicIdPartition, topic: &Str, registration: &PartitionRegistration) {
        if owner(topic, id.partition, self.count) != self.index {
            return;
        }
        if !registration.replicas.contains(&self.ctx.node) {
            self.remove(id, topic);
            return;
        }
        let is_stopping = |own: &BrokerState| own.shutting_down && own.epoch == self.ctx.lifecycle.broker_epoch();
        if instrument::planted!(leads_on_in_shutdown)
            && registration.leader != self.ctx.node
            && self.brokers.get(&self.ctx.node).is_some_and(is_stopping)
        {
            return;
        }
        match self.slots.get_mut(&id) {
            Some(Slot::Open(hosted, _))
                if instrument::planted!(leaderless_state_ignored)
                    && registration.leader.is_none()
                    && hosted.view.role == replication::Role::Follower => {}
            Some(Slot::Open(hosted, _)) => hosted.run(&mut self.ctx, Event::Metadata(state(registration))),
            Some(Slot::Opening { .. } | Slot::Failed) => {}
            None => self.open(id, TopicPartition::new(topic.clone(), id.partition)),
        }
    }

    pub fn open(&mut self, id: TopicIdPartition, name: TopicPartition) {
        self.openings += 1;
        let opening = self.openings;
        self.slots.insert(id, Slot::Opening { opening, name: name.clone(), waiting: Vec::new() });
        if let Some(waits) = self.leaving.get_mut(&name) {
            *waits = Some(id);
            return;
        }
        let image = self.image.as_ref().expect("an image assigned the partition");
        let is_named = self.admission.is_stored(&name, id.topic_id);
        let found = is_named || self.named.contains(&name) && !self.spent.contains(&name);
        let config = rules::log_config(image, &self.ctx.config, &name.topic);
        if self.admission.admit(Opening { partition: id, name: name.clone(), opening, config, found, is_named }) {
            return self.start_openings();
        }
        let limit = self.ctx.config.descriptors_max;
        let why = format_args!(
            "replicas and connections use up the limit of {limit} open files; raise it (`ulimit -Hn`, `LimitNOFILE`) and \
             start again, close connections, or delete or move partitions"
        );
        self.admission.postpone(self.ctx.now.mono, id, name, why);
        self.slots.insert(id, Slot::Failed);
    }

    fn start_openings(&mut self) {
        while let Some(opening) = self.admission.next_opening() {
            opening.start(&self.ctx.env, &self.storage, self.ctx.post.clone());
        }
    }

    /// Tries again to open the postponed log that has waited longest.
    pub fn open_postponed(&mut self) {
        while let Some((id, name)) = self.admission.next_postponed(self.ctx.now.mono) {
            if matches!(self.slots.get(&id), Some(Slot::Failed)) {
                return self.open(id, name);
            }
        }
    }

    pub fn opened(&mut self, opened: Opened) {
        let Opened { partition: id, opening, result } = opened;
        self.admission.ended();
        self.start_openings();
        let (name, waiting) = match self.slots.get_mut(&id) {
            Some(Slot::Opening { opening: current, name, waiting }) if *current == opening => {
                (name.clone(), std::mem::take(waiting))
            }
            // The partition was removed while its log was being opened.
            _ => {
                drop(result);
                self.admission.release(opening);
                if let Some(name) = self.doomed.remove(&id) {
                    self.take_out(name, false);
                }
                return;
            }
        };
        let (mut log, high_watermark) = match result {
            Ok(opened) => opened,
            Err(error) => {
                self.admission.release(opening);
                self.not_opened(id, name, &error);
                return self.again(waiting);
            }
        };
        log.limit_files(&self.ctx.allowance.descriptors);
        self.admission.taken_over(&name);
        let image = Arc::clone(self.image.as_ref().expect("an image assigned the partition"));
        let config = rules::partition_config(&image, &self.ctx.config, &name.topic);
        let upkeep = rules::log_upkeep(&image, &self.ctx.config, &name.topic);
        let node = self.ctx.node;
        let brokers = Arc::clone(&self.brokers);
        let make = |facts| Partition::new(node, config, brokers, facts);
        let mut hosted = HostedPartition::new(id, name, opening, log, upkeep, make, high_watermark);
        // The configuration may have changed since the opening began.
        hosted.log.configure(rules::log_config(&image, &self.ctx.config, &hosted.name.topic));
        if !self.spent.contains(&hosted.name) {
            let cleaned = self.storage.startup.cleaned.as_ref();
            let cleaned = cleaned.and_then(|cleaned| cleaned.offsets.get(&hosted.name)).copied();
            let active = hosted.log.segment_bases().last().expect("a log has a segment");
            hosted.cleaning.restore(cleaned, hosted.log.log_start_offset(), active);
            // What former processes have dropped is not stored. It lies in the part that they have cleaned.
            hosted.machine.note_dropped_below(hosted.cleaning.cleaned.unwrap_or(Offset::ZERO));
        }
        if hosted.log.config().compacted {
            self.cleaner.configure(&image);
        }
        self.slots.insert(id, Slot::Open(Box::new(hosted), waiting));
        if let Some(stopping) = &mut self.stopping {
            return stopping.close(id);
        }
        if let Some(registration) = image.partition(id) {
            self.notify(id, Event::Metadata(state(registration)));
        }
        // There may be room for others, too. With two for each success they soon open side by side.
        self.open_postponed();
        self.open_postponed();
    }

    fn not_opened(&mut self, id: TopicIdPartition, name: TopicPartition, error: &OpenError) {
        self.slots.insert(id, Slot::Failed);
        if matches!(error, OpenError::Disk(error) if error.is_full()) {
            instrument::sometimes!("log_open_full");
            if self.stopping.is_none() {
                self.admission.postpone(self.ctx.now.mono, id, name, error);
            }
        } else if of_disk(error) {
            tracing::error!(partition = %name, %error, "log not opened");
            self.ctx.fatal.get_or_insert(format!("log of {name}: {error}"));
        } else {
            tracing::error!(
                partition = %name,
                "offline, the other partitions are served: {error}\n  repair it and start again, or move the directory away if other replicas have \
                 the partition"
            );
        }
    }

    /// Puts out of service every directory that the metadata does not assign to this broker.
    pub fn sweep(&mut self, image: &Image) {
        let storage = self.storage.clone();
        for found in &storage.startup.partitions {
            if owner(&found.partition.topic, found.partition.partition, self.count) != self.index {
                continue;
            }
            // The metadata log of the quorum lies in the same directory and belongs to no shard.
            if found.partition.topic == METADATA_TOPIC {
                continue;
            }
            let is_here = |topic: &&Arc<TopicImage>| {
                let registration = topic.partitions.get(&found.partition.partition);
                registration.is_some_and(|registration| registration.replicas.contains(&self.ctx.node))
            };
            let assigned = image.topic_named(&found.partition.topic).filter(is_here).map(|topic| topic.id);
            match assigned {
                _ if instrument::planted!(nameless_log_stops_start) && found.is_nameless && found.damage.is_none() => {
                    self.ctx.fatal.get_or_insert(format!("log of {}: it has no topic id", found.partition));
                }
                Some(_) if instrument::planted!(strays_inverted) => self.take_out(found.partition.clone(), true),
                None if instrument::planted!(strays_inverted) => {}
                Some(topic_id) if found.is_nameless => self.name(image, found, topic_id),
                Some(_) if assigned == found.topic_id || instrument::planted!(stray_log_adopted) => {}
                None if instrument::planted!(unassigned_log_stays) => {}
                _ => {
                    let why = match assigned {
                        Some(_) => "it lacks the id of today's topic",
                        None => "the metadata does not assign it to this broker",
                    };
                    tracing::warn!(partition = %found.partition, "log set aside as a stray: {why}");
                    self.take_out(found.partition.clone(), true);
                }
            }
        }
        if self.index == 0 {
            for dir in storage.startup.to_delete.clone() {
                let allowance = self.ctx.allowance.clone();
                let deletion =
                    delete_after(self.ctx.env.clone(), storage.dir.clone(), dir, self.delete_delay(), allowance);
                self.ctx.env.spawn_detached("remove-deleted", deletion);
            }
        }
    }

    /// Handles a log whose `partition.metadata` does not say to which topic it belongs. If this node was in sync last,
    /// its records belong to the present topic. Otherwise they may belong to an older topic of the same name, whose
    /// epochs would be taken for those of the new one: the log is set aside if other replicas have the records, and
    /// otherwise the partition stays offline until the operator decides. (Kafka always sets such a log aside, and
    /// serves an empty one.)
    pub fn name(&mut self, image: &Image, found: &FoundPartition, topic_id: Uuid) {
        let FoundPartition { dir, partition: name, damage, .. } = found;
        let why = damage.as_deref().unwrap_or("it is missing");
        let id = TopicIdPartition { topic_id, partition: name.partition };
        let Some(registration) = image.partition(id) else { return };
        let PartitionRegistration { isr, elr, last_known_elr, .. } = &**registration;
        if isr.iter().chain(elr).chain(last_known_elr).any(|node| *node == self.ctx.node) {
            tracing::warn!(%topic_id, "{dir}/partition.metadata is written anew, as the metadata has it: {why}");
            self.named.insert(name.clone());
        } else if !isr.is_empty() || !elr.is_empty() {
            tracing::warn!(
                partition = %name,
                "log set aside as a stray and copied anew: {dir}/partition.metadata does not say of which topic it is: {why}"
            );
            self.take_out(name.clone(), true);
        } else {
            tracing::error!(
                partition = %name,
                "offline, the other partitions are served: {dir}/partition.metadata does not say of which topic its records are: {why}\n  \
                 if of today's, write it with the lines `version: 0` and `topic_id: {topic_id}`, and start again; else move the \
                 directory away"
            );
            self.slots.insert(id, Slot::Failed);
        }
    }

    pub fn remove(&mut self, id: TopicIdPartition, topic: &Str) {
        let name = TopicPartition::new(topic.clone(), id.partition);
        match self.slots.remove(&id) {
            None => {}
            Some(Slot::Failed) => self.take_out(name, false),
            Some(Slot::Opening { waiting, .. }) => {
                match self.leaving.get_mut(&name) {
                    // This partition waited for its name to become free, and waits no longer.
                    Some(waits) => *waits = None,
                    // The directory is removed once its log is open.
                    None => {
                        self.leaving.insert(name.clone(), None);
                        self.doomed.insert(id, name);
                    }
                }
                self.again(waiting);
            }
            Some(Slot::Open(mut hosted, waiting)) => {
                self.gone += hosted.traffic;
                hosted.run(&mut self.ctx, Event::Deleted);
                hosted.forget_deletions();
                hosted.refuse_reads(&mut self.ctx);
                self.ctx.past.has_removal = true;
                if let Some(source) = hosted.following.and_then(|from| self.sources.get_mut(&from)) {
                    source.step(self.ctx.now, FetcherEvent::Unfollow { partition: id });
                }
                if let Some(at) = hosted.timer {
                    self.timers.remove(&(at, id));
                }
                self.admission.release(hosted.opening);
                drop(hosted);
                self.take_out(name, false);
                self.again(waiting);
            }
        }
    }

    pub fn take_out(&mut self, name: TopicPartition, stray: bool) {
        self.ctx.env.observe(Observation::LogRemoved { partition: name.clone() });
        let (done, forgotten) = oneshot::channel();
        self.checkpoints.post(Report::Gone(name.clone(), done));
        self.leaving.entry(name.clone()).or_insert(None);
        self.spent.insert(name.clone());
        self.admission.taken_over(&name);
        let mut id = [0; 16];
        self.random.fill_bytes(&mut id);
        let delay = (!stray).then(|| self.delete_delay());
        let removal = Removal { name, id: Uuid(id), delay, forgotten };
        removal.start(&self.ctx.env, &self.storage, self.ctx.allowance.clone(), self.ctx.post.clone());
    }

    pub fn removed(&mut self, name: &TopicPartition, error: Option<storage::DiskError>) {
        if let Some(error) = error {
            self.ctx.fatal.get_or_insert(format!("directory of {name}: {error}"));
        }
        if let Some(Some(id)) = self.leaving.remove(name)
            && let Some(Slot::Opening { waiting, .. }) = self.slots.remove(&id)
        {
            if self.stopping.is_none() {
                self.open(id, name.clone());
            }
            self.again(waiting);
        }
    }
}

/// Whether the error may concern the whole disk rather than one file.
fn of_disk(error: &OpenError) -> bool {
    use std::io::ErrorKind as Kind;
    let OpenError::Disk(error) = error else { return false };
    !matches!(
        error.source.kind(),
        Kind::NotFound | Kind::PermissionDenied | Kind::InvalidData | Kind::UnexpectedEof | Kind::IsADirectory
    )
}

fn state(registration: &PartitionRegistration) -> PartitionState {
    PartitionState {
        leader: registration.leader,
        leader_epoch: registration.leader_epoch,
        partition_epoch: registration.partition_epoch,
        isr: registration.isr.clone(),
        replicas: registration.replicas.clone(),
    }
}
