//! Opens, updates and removes the partitions of a shard, as the metadata assigns them.

use std::sync::Arc;

use instrument::inject;
use metadata::{Change, Image, PartitionRegistration, ResourceKind, TopicImage};
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{Str, TopicIdPartition, TopicPartition, Uuid};
use rand::Rng;
use replication::{BrokerState, Event, FetcherEvent, Partition, PartitionState};
use runtime::Observation;
use storage::{FoundPartition, OpenError, Redundancy};
use tokio::sync::oneshot;

use super::checkpoint::Report;
use super::copying::source::address;
use super::message::{Opened, owner};
use super::opening::{Disposal, Opening, Removal, delete_after};
use super::partition::state::HostedPartition;
use super::rules;
use super::state::{MoveStage, ReplicaMove, Shard, Slot};
use crate::exit_cause::DiskFailure;
use crate::image::ImageChanged;

impl Shard {
    /// Applies a new metadata image: first brokers and configurations, then deleted topics, then partitions.
    pub(crate) fn image_changed(&mut self, changed: &ImageChanged) {
        if self.stopping.is_some() {
            return;
        }

        let image = Arc::clone(&changed.image);
        let before = self.image.replace(Arc::clone(&image));
        let is_first = before.is_none();
        // A new `metadata.version` may be the first that stores the directories of replicas.
        if before.is_some_and(|before| before.version() != image.version()) {
            self.sync_directory_assignments();
        }

        // The first image tells which of the logs found at startup belong to this broker.
        if is_first {
            self.ctx.directories.configure(&image, &self.ctx.config);
            self.choose_copies(&image);
            for directory in 0..self.ctx.directories.all.len() {
                self.remove_stray_logs(&image, directory);
            }
        }

        if is_first || changed.delta.brokers().next().is_some() {
            self.brokers_changed(&image);
        }

        if changed.delta.changes.iter().any(|changed| matches!(changed.change, Change::Config { .. })) {
            self.configs_changed(&image);
            self.ctx.directories.configure(&image, &self.ctx.config);
            if self.ctx.directories.is_cordoned(0) {
                self.sync_directory_assignments();
            }
            inject!(defaults_replace_overrides if !is_first, {
                // From the second change of a broker configuration on, open logs lose their topics' overrides.
                let of_brokers = changed.delta.changes.iter().any(|it| match &it.change {
                    Change::Config { resource, .. } => resource.kind == ResourceKind::Broker,
                    _ => false,
                });
                if of_brokers && std::mem::replace(&mut self.ctx.past.has_new_defaults, true) {
                    for slot in self.slots.values_mut() {
                        let Slot::Open(hosted, _) = slot else { continue };
                        hosted.log.configure(rules::log_config(&image, &self.ctx.config, &Str::EMPTY));
                        let config = rules::partition_config(&image, &self.ctx.config, &Str::EMPTY);
                        hosted.run(&mut self.ctx, Event::Configured(config));
                    }
                }
            });
        }

        // A new partition may be throttled, too, because a topic can list its throttled replicas as `*`.
        if changed
            .delta
            .changes
            .iter()
            .any(|it| matches!(it.change, Change::Config { .. } | Change::Partition { old: None, .. }))
        {
            self.ctx.leader_throttle.configure(&image, &self.ctx.config);
            // Kafka checks the quota before each fetch, so a throttled partition resumes once its limit is relaxed.
            for partition in self.ctx.follower_throttle.configure(&image, &self.ctx.config) {
                for source in self.sources.values_mut() {
                    source.fetcher.wake(partition);
                }
            }
        }

        for (topic_id, name, partitions) in changed.delta.removed_topics() {
            for partition in partitions.keys() {
                let id = TopicIdPartition { topic_id, partition: *partition };
                self.placement.requested_moves.remove(&id);
                self.remove(id, name);
            }
        }

        // Coordinators need the new image, too, for example to drop the offsets of deleted topics.
        let mut removed: Vec<_> = changed.delta.removed_topics().map(|(id, name, _)| (id, name.clone())).collect();
        inject!(offsets_of_deleted_topic_stay, removed.clear());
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

        // A leader may have registered with a new address.
        for ((node, _), source) in &self.sources {
            source.moved(address(image, &self.ctx.config, *node));
        }
    }

    /// Applies the current topic and broker configurations to all open partitions.
    pub(crate) fn configs_changed(&mut self, image: &Image) {
        for slot in self.slots.values_mut() {
            if let Slot::Open(hosted, _) = slot {
                let topic = hosted.name.topic.clone();
                let mut log_config = rules::log_config(image, &self.ctx.config, &topic);
                inject!(log_keeps_configuration, log_config = hosted.log.config().clone());
                hosted.log.configure(log_config);
                if hosted.log.config().compacted {
                    self.cleaner.configure(image);
                }
                hosted.upkeep = rules::log_upkeep(image, &self.ctx.config, &topic);
                hosted.start_flush_timer(self.ctx.now.mono);
                let config = rules::partition_config(image, &self.ctx.config, &topic);
                hosted.run(&mut self.ctx, Event::Configured(config));
            }
        }
    }

    /// Opens, updates or removes this broker's replica to match the partition's new state.
    pub(crate) fn partition_changed(
        &mut self,
        id: TopicIdPartition,
        topic: &Str,
        registration: &PartitionRegistration,
    ) {
        if owner(topic, id.partition, self.count) != self.index {
            return;
        }
        if !registration.replicas.contains(&self.ctx.node) {
            self.remove(id, topic);
            return;
        }
        inject!(leads_on_in_shutdown if registration.leader != self.ctx.node, {
            let own = self.brokers.get(&self.ctx.node);
            if own.is_some_and(|own| own.shutting_down && own.epoch == self.ctx.lifecycle.broker_epoch()) {
                return;
            }
        });

        match self.slots.get_mut(&id) {
            _ if self.placement.missing.contains(&id) => {
                self.update_missing(id, TopicPartition::new(topic.clone(), id.partition), registration);
            }
            Some(Slot::Open(hosted, _)) => {
                inject!(leaderless_state_ignored if registration.leader.is_none(), {
                    if hosted.view.role == replication::Role::Follower {
                        return self.sync_directory_assignment(id);
                    }
                });
                hosted.log.set_redundancy(redundancy(registration));

                // A follower on a failed log directory cannot join the ISR, so the high watermark must not wait for it.
                for node in registration.replicas.iter().filter(|node| !registration.isr.contains(node)) {
                    let is_offline =
                        self.image.as_ref().is_some_and(|image| image.is_in_offline_directory(*node, registration));
                    if is_offline && !self.ctx.config.conduct().is_kafka() {
                        if let Some(end) = hosted.machine.follower_end(*node)
                            && hosted.machine.may_wait_for(self.ctx.now, *node)
                            && self.image.as_ref().is_some_and(|image| image.live_broker(*node).is_some())
                        {
                            hosted.arm_guard("failed-disk", end);
                        }
                        hosted.machine.note_offline(*node);
                    }
                }

                hosted.machine.note_elr(&registration.elr);
                hosted.run(&mut self.ctx, Event::Metadata(partition_state(registration)));
            }
            Some(Slot::Opening { .. } | Slot::Failed) => {}
            None => self.open(id, TopicPartition::new(topic.clone(), id.partition)),
        }

        self.sync_directory_assignment(id);
    }

    /// Starts to open or create the log of a replica. [`Self::on_log_opened`] gets the result.
    pub fn open(&mut self, id: TopicIdPartition, name: TopicPartition) {
        self.openings += 1;
        let opening = self.openings;

        // An earlier log of the same name must be renamed first. `on_directory_released` then calls this again.
        if let Some(removal) = self.pending_removals.get_mut(&name) {
            removal.waiting = Some(id);
            self.slots.insert(id, Slot::Opening { opening, name, place: None, waiting: Vec::new() });
            return;
        }

        let directory = self.directory_for(id, &name);
        if self.ctx.directories.is_offline(directory) {
            return self.take_offline(id, &name);
        }
        let place = self.ctx.directories.place_in(directory);
        self.slots
            .insert(id, Slot::Opening { opening, name: name.clone(), place: Some(place.clone()), waiting: Vec::new() });

        let image = self.image.as_ref().expect("an image assigned the partition");
        let future = self.placement.promotions.get(&name).cloned();
        let after_repair = self.reopenings.get(&id).map(|reopening| reopening.opening.clone());
        let has_topic_id =
            self.admission.is_stored(&name, directory, id.topic_id) || future.is_some() || after_repair.is_some();
        let existed_at_startup =
            has_topic_id || self.recovered_topic_ids.contains(&name) && !self.removed_names.contains(&name);
        let config = rules::log_config(image, &self.ctx.config, &name.topic);
        if self.admission.admit(Opening {
            partition: id,
            name: name.clone(),
            opening,
            config,
            existed_at_startup,
            has_topic_id,
            place,
            future,
            redundancy: image.partition(id).map_or(Redundancy::OnlyReplica, |state| redundancy(state)),
            after_repair,
        }) {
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
            opening.start(&self.ctx.env, &self.ctx.directories, self.ctx.shard_sender.clone());
        }
    }

    /// Retries the postponed log that has waited longest.
    pub(crate) fn open_postponed(&mut self) {
        while let Some((id, name)) = self.admission.next_postponed(self.ctx.now.mono) {
            if matches!(self.slots.get(&id), Some(Slot::Failed)) && !self.placement.offline.contains(&id) {
                return self.open(id, name);
            }
        }
    }

    /// Handles the result of opening a log. On success the replica takes up its role as leader or follower.
    pub fn on_log_opened(&mut self, opened: Opened) {
        let Opened { partition: id, opening, result } = opened;
        self.admission.finish_opening();
        self.start_openings();

        let (name, place, waiting) = match self.slots.get_mut(&id) {
            Some(Slot::Opening { opening: current, name, place: Some(place), waiting }) if *current == opening => {
                (name.clone(), place.clone(), std::mem::take(waiting))
            }
            // The partition was removed while its log was being opened.
            _ => {
                drop(result);
                self.admission.release(opening);
                if let Some(name) = self.removed_while_opening.remove(&id) {
                    self.remove_log(name.clone(), false);
                    self.on_directory_released(&name, None);
                }
                return;
            }
        };

        let directory = place.directory;
        let (mut log, high_watermark) = match result {
            _ if self.ctx.directories.is_offline(directory) => {
                self.admission.release(opening);
                self.take_offline(id, &name);
                return self.retry_waiting_requests(waiting);
            }
            Ok(opened) => opened,
            Err(error) => {
                self.admission.release(opening);
                self.on_open_failed(id, name, directory, &error);
                return self.retry_waiting_requests(waiting);
            }
        };

        log.limit_files(&self.ctx.file_limits.descriptors);
        self.admission.forget_stored_log(&name, directory);
        self.placement.promotions.remove(&name);
        self.report_place(id, &name, directory);

        let image = Arc::clone(self.image.as_ref().expect("an image assigned the partition"));
        let config = rules::partition_config(&image, &self.ctx.config, &name.topic);
        let upkeep = rules::log_upkeep(&image, &self.ctx.config, &name.topic);
        let node = self.ctx.node;
        let brokers = Arc::clone(&self.brokers);
        let make = |facts| Partition::new(node, config, brokers, facts);
        let mut hosted = HostedPartition::new(id, name, opening, (log, place), upkeep, make, high_watermark);
        let how = self.ctx.directories.all[directory].storage.startup.how(&hosted.name);
        hosted.assess_opened_log(&how, image.version());
        // The configuration may have changed while the log was being opened.
        hosted.log.configure(rules::log_config(&image, &self.ctx.config, &hosted.name.topic));

        // Restore the progress of compaction: from before a repair, or else from the cleaner's checkpoint.
        if let Some(reopening) = self.reopenings.remove(&id) {
            hosted.cleaning.first_dirty_offset = reopening.first_dirty_offset;
            hosted.machine.note_dropped_below(reopening.dropped_below);
            hosted.resume_repair(&self.ctx);
        } else if !self.removed_names.contains(&hosted.name) {
            let cleaned = self.ctx.directories.all[directory].storage.startup.cleaned.as_ref();
            let cleaned = cleaned.and_then(|cleaned| cleaned.offsets.get(&hosted.name)).copied();
            let active = hosted.log.segment_bases().last().expect("a log has a segment");
            let record = hosted.log.compaction_record();
            let dropped_below = hosted.cleaning.restore(cleaned, record, hosted.log.log_start_offset(), active);
            hosted.machine.note_dropped_below(dropped_below);
        }
        if hosted.log.config().compacted {
            self.cleaner.configure(&image);
        }

        hosted.machine.note_elr(image.partition(id).map_or(&[], |registration| &registration.elr));
        self.slots.insert(id, Slot::Open(Box::new(hosted), waiting));
        if let Some(stopping) = &mut self.stopping {
            return stopping.close(id);
        }

        if let Some(registration) = image.partition(id) {
            self.notify(id, Event::Metadata(partition_state(registration)));
        }
        self.sync_directory_assignment(id);
        self.start_requested_move(id);

        // Resources may be free for postponed logs, too. Two retries per success soon get them opening in parallel.
        self.open_postponed();
        self.open_postponed();
    }

    /// Retries later if the disk is full. Any other disk error fails the log directory, and all other errors fail only
    /// this replica.
    fn on_open_failed(&mut self, id: TopicIdPartition, name: TopicPartition, directory: usize, error: &OpenError) {
        self.slots.insert(id, Slot::Failed);
        if matches!(error, OpenError::Disk(error) if error.is_full()) {
            instrument::sometimes!("log_open_full");
            if self.stopping.is_none() {
                self.admission.postpone(self.ctx.now.mono, id, name, error);
            }
        } else if matches!(error, OpenError::Disk(error) if error.is_of_disk()) {
            tracing::error!(partition = %name, %error, "log not opened");
            self.ctx.fail_directory(directory, error.to_fatal_of("log", &name));
            if self.ctx.directories.is_offline(directory) {
                self.take_offline(id, &name);
            }
        } else {
            tracing::error!(
                partition = %name,
                "offline, the other partitions are served: {error}\n  repair it and start again, or move the directory away if other replicas have \
                 the partition"
            );
            self.fail_replica(id, &name);
        }
    }

    /// Fails a replica until the next start. A broker with several log directories survives the failure of one, so it
    /// must also tell the controller that this replica cannot lead.
    fn fail_replica(&mut self, id: TopicIdPartition, name: &TopicPartition) {
        self.slots.insert(id, Slot::Failed);
        if self.ctx.directories.are_several {
            self.take_offline(id, name);
        }
    }

    /// Renames as a stray every log in this log directory that the metadata does not assign to this broker, or that has
    /// the wrong topic id. Also resumes deletions that the previous process did not finish.
    pub(crate) fn remove_stray_logs(&mut self, image: &Image, directory: usize) {
        let storage = self.ctx.directories.all[directory].storage.clone();
        for found in &storage.startup.partitions {
            let is_chosen = self.placement.places.get(&found.partition) == Some(&directory);
            if !is_chosen || self.placement.promotions.contains_key(&found.partition) {
                continue;
            }

            let is_here = |topic: &&Arc<TopicImage>| {
                let registration = topic.partitions.get(&found.partition.partition);
                registration.is_some_and(|registration| registration.replicas.contains(&self.ctx.node))
            };
            let assigned = image.topic_named(&found.partition.topic).filter(is_here).map(|topic| topic.id);
            inject!(nameless_log_stops_start if found.is_nameless && found.damage.is_none(), {
                let why = format!("log of {}: it has no topic id", found.partition);
                self.ctx.fatal.get_or_insert(runtime::FatalError::new(why).about_logs([found.partition.clone()]));
                continue;
            });
            inject!(strays_inverted, {
                if assigned.is_some() {
                    self.remove_log(found.partition.clone(), true);
                }
                continue;
            });

            match assigned {
                Some(topic_id) if found.is_nameless => self.recover_topic_id(image, found, topic_id),
                Some(_) if assigned == found.topic_id => {}
                _ => {
                    inject!(stray_log_adopted if assigned.is_some(), continue);
                    inject!(unassigned_log_stays if assigned.is_none(), continue);
                    let why = match assigned {
                        Some(_) => "it does not have the current topic id",
                        None => "the metadata does not assign it to this broker",
                    };
                    tracing::warn!(partition = %found.partition, "log renamed as a stray: {why}");
                    self.remove_log(found.partition.clone(), true);
                }
            }
        }

        // One shard deletes the `-delete` directories for all shards.
        if self.index == 0 {
            for dir in storage.startup.to_delete.clone() {
                if self.may_prove_unseen_copy(image, &dir) {
                    instrument::sometimes!("retired_original_kept_at_start");
                } else {
                    self.delete_later(directory, dir);
                }
            }
        }
    }

    /// Deletes an already renamed partition directory after `log.segment.delete.delay.ms`.
    pub(crate) fn delete_later(&self, directory: usize, dir: String) {
        let log_dir = self.ctx.directories.dir(directory).clone();
        let file_limits = self.ctx.file_limits.clone();
        let delay = file_limits.delete_delay(directory, self.delete_delay());
        let deletion = delete_after(self.ctx.env.clone(), log_dir, dir, delay, file_limits);
        self.ctx.env.spawn_detached("remove-deleted", deletion);
    }

    /// Handles a log whose `partition.metadata` has no valid topic id. Its records may belong to an older topic of the
    /// same name, whose leader epochs would be mistaken for those of the current topic.
    ///
    /// 1. If this node is in the ISR, the ELR or the last known ELR, the log belongs to the current topic.
    /// 2. Otherwise, if other replicas have the records, the log is renamed as a stray and replicated again.
    /// 3. Otherwise the partition stays offline until the operator decides.
    ///
    /// Kafka always renames such a log as a stray, and serves an empty one.
    pub(crate) fn recover_topic_id(&mut self, image: &Image, found: &FoundPartition, topic_id: Uuid) {
        let FoundPartition { dir, partition: name, damage, .. } = found;
        let why = damage.as_deref().unwrap_or("it is missing");
        let id = TopicIdPartition { topic_id, partition: name.partition };
        let Some(registration) = image.partition(id) else { return };
        let PartitionRegistration { isr, elr, last_known_elr, .. } = &**registration;

        if isr.iter().chain(elr).chain(last_known_elr).any(|node| *node == self.ctx.node) {
            tracing::warn!(%topic_id, "rewrote {dir}/partition.metadata from the cluster metadata: {why}");
            if isr.iter().chain(elr).all(|node| *node == self.ctx.node) {
                instrument::guards::acted("missing-topic-id", name);
            }
            self.recovered_topic_ids.insert(name.clone());
        } else if !isr.is_empty() || !elr.is_empty() {
            tracing::warn!(
                partition = %name,
                "log renamed as a stray and replicated again: {dir}/partition.metadata has no valid topic id: {why}"
            );
            self.remove_log(name.clone(), true);
        } else {
            tracing::error!(
                partition = %name,
                "offline, the other partitions are served: {dir}/partition.metadata has no valid topic id: {why}\n \
                 if the log belongs to the current topic, write the lines `version: 0` and `topic_id: {topic_id}` to \
                 that file and restart; otherwise move the directory away"
            );
            self.fail_replica(id, name);
        }
    }

    /// Removes a replica and its log, because the topic was deleted or the partition was reassigned.
    pub fn remove(&mut self, id: TopicIdPartition, topic: &Str) {
        let name = TopicPartition::new(topic.clone(), id.partition);
        let Some(slot) = self.slots.remove(&id) else { return };
        self.placement.offline.remove(&id);
        self.placement.missing.remove(&id);
        self.placement.copying.remove(&id);
        self.placement.requested_moves.remove(&id);
        if self.reopenings.remove(&id).is_some() {
            self.ctx.lifecycle.report_corruption(id, false);
        }
        self.cancel_move(id);

        match slot {
            Slot::Failed => self.remove_log_after_move(id, name),
            Slot::Opening { waiting, place: None, .. } => {
                // The partition was waiting for an earlier log of the same name to be renamed, so it has no open log.
                self.pending_removals.entry(name.clone()).or_default().waiting = None;
                let is_in_use = || {
                    self.placement.moves.values().any(|it| it.name == name)
                        || self.removed_while_opening.values().any(|it| *it == name)
                };
                if self.placement.places.contains_key(&name) && !is_in_use() {
                    self.remove_log(name, false);
                }
                self.retry_waiting_requests(waiting);
            }
            Slot::Opening { waiting, .. } => {
                // The task that opens the log still uses the directory, which is removed when that task ends.
                self.pending_removals.entry(name.clone()).or_default().tasks += 1;
                self.removed_while_opening.insert(id, name);
                self.retry_waiting_requests(waiting);
            }
            Slot::Open(mut hosted, waiting) => {
                self.shut_down_partition(&mut hosted, Event::Deleted);
                self.ctx.past.has_removal = true;
                drop(hosted);
                self.remove_log_after_move(id, name);
                self.retry_waiting_requests(waiting);
            }
        }
    }

    /// Ends all work of a partition that has been taken out of its slot. `event` tells its state machine why.
    pub(crate) fn shut_down_partition(&mut self, hosted: &mut HostedPartition, event: Event) {
        self.gone += hosted.traffic;
        hosted.run(&mut self.ctx, event);
        hosted.end_repair(&self.ctx);
        if hosted.log_report.take().is_some() {
            self.ctx.lifecycle.report_log(hosted.id, None);
        }
        hosted.forget_deletions();
        hosted.refuse_reads(&mut self.ctx);

        if let Some(source) = hosted.following.and_then(|from| self.sources.get_mut(&from)) {
            source.step(self.ctx.now, FetcherEvent::Unfollow { partition: hosted.id });
        }
        if let Some(at) = hosted.timer {
            self.timers.remove(&(at, hosted.id));
        }
        self.admission.release(hosted.opening);
    }

    /// Removes a log. If a move is renaming its directories, the removal waits until the move has ended.
    fn remove_log_after_move(&mut self, id: TopicIdPartition, name: TopicPartition) {
        if let Some(ReplicaMove { stage: MoveStage::Switching { is_removed }, .. }) = self.placement.moves.get_mut(&id)
        {
            *is_removed = true;
            self.pending_removals.entry(name).or_default().tasks += 1;
        } else {
            self.remove_log(name, false);
        }
    }

    /// Renames the log of this name as a stray or for deletion. A log in an offline directory stays until the next
    /// start.
    pub(crate) fn remove_log(&mut self, name: TopicPartition, is_stray: bool) {
        self.removed_names.insert(name.clone());
        self.placement.promotions.remove(&name);
        let disposal = if is_stray { Disposal::Stray } else { Disposal::After(self.delete_delay()) };
        let place = self.placement.places.remove(&name);
        self.ctx.directories.update_replica_counts(place, None);

        // A replica has no known directory if it was unclear which copy is its log. Then all copies are removed.
        let directories = place.map_or(0..self.ctx.directories.all.len(), |place| place..place + 1);
        self.ctx.env.observe(Observation::LogRemoved { partition: name.clone() });
        for directory in directories {
            self.admission.forget_stored_log(&name, directory);
            self.remove_directory(name.clone(), directory, storage::partition_dir(&name), disposal);
        }
    }

    /// Renames `dir` in a log directory, and deletes it as `disposal` says. No log of this name is opened before the
    /// rename.
    pub(crate) fn remove_directory(&mut self, name: TopicPartition, directory: usize, dir: String, disposal: Disposal) {
        let (done, forgotten) = oneshot::channel();
        if self.placement.places.get(&name) != Some(&directory) {
            self.checkpoints[directory].post(Report::Gone(name.clone(), done));
        }
        self.pending_removals.entry(name.clone()).or_default().tasks += 1;
        let removal = Removal { name, id: self.random_id(), directory, dir, disposal, forgotten };
        let directories = Arc::clone(&self.ctx.directories);
        removal.start(&self.ctx.env, directories, self.ctx.file_limits.clone(), self.ctx.shard_sender.clone());
    }

    /// A random id that makes the name of a renamed directory unique.
    pub(crate) fn random_id(&mut self) -> Uuid {
        let mut id = [0; 16];
        self.random.fill_bytes(&mut id);
        Uuid(id)
    }

    /// Records that a task no longer uses a directory of this name. After the last one, a waiting log of the same name
    /// is opened.
    pub(crate) fn on_directory_released(&mut self, name: &TopicPartition, error: Option<storage::DiskError>) {
        if let Some(error) = error {
            self.ctx.fatal.get_or_insert(error.to_fatal_of("directory", name));
        }

        let Some(removal) = self.pending_removals.get_mut(name) else { return };
        removal.tasks -= 1;
        if removal.tasks == 0
            && let Some(id) = self.pending_removals.remove(name).and_then(|removal| removal.waiting)
            && let Some(Slot::Opening { waiting, .. }) = self.slots.remove(&id)
        {
            if self.stopping.is_none() {
                self.open(id, name.clone());
            }
            self.retry_waiting_requests(waiting);
        }
    }
}

fn redundancy(registration: &PartitionRegistration) -> Redundancy {
    if registration.replicas.len() > 1 { Redundancy::OtherReplicas } else { Redundancy::OnlyReplica }
}

fn partition_state(registration: &PartitionRegistration) -> PartitionState {
    PartitionState {
        leader: registration.leader,
        leader_epoch: registration.leader_epoch,
        partition_epoch: registration.partition_epoch,
        isr: registration.isr.clone(),
        replicas: registration.replicas.clone(),
    }
}
