//! Periodic work of a shard: retention, expiry of producers, checkpoints.

use std::sync::Arc;
use std::time::Duration;

use config::Config;
use config::values::BrokerValues;
use instrument::inject;
use metadata::Image;
use protocol::{Offset, TopicIdPartition};

use super::checkpoint::{LogOffsets, Report};
use super::cleaning::request::LogId;
use super::partition::state::HostedPartition;
use super::rules;
use super::state::{Shard, Slot};

impl Shard {
    /// Forgets producers that have written nothing for `producer.id.expiration.ms`.
    pub fn expire_producers(&mut self) {
        let now = self.ctx.now;
        if now.mono < self.next_expiry {
            return;
        }
        self.next_expiry = now.mono + self.expiry_interval();
        let Some(image) = &self.image else { return };
        let age = rules::producer_expiration(image, &self.ctx.config);
        for slot in self.slots.values_mut() {
            if let Slot::Open(hosted, _) = slot {
                hosted.expire_producers(&self.ctx, age);
            }
        }
    }

    /// Applies retention to all logs every `log.retention.check.interval.ms`.
    pub(crate) fn apply_retention_if_due(&mut self) {
        let now = self.ctx.now.mono;
        if now < self.next_retention {
            return;
        }
        self.next_retention = now + self.retention_interval();
        if self.stopping.is_some() {
            return;
        }
        for slot in self.slots.values_mut() {
            if let Slot::Open(hosted, _) = slot {
                hosted.apply_retention(&mut self.ctx);
            }
        }
    }

    /// The time until the first retention check: `log.initial.task.delay.ms`.
    pub(crate) fn first_retention_delay(&self) -> Duration {
        Config::ms(self.ctx.config.numbers.log_initial_task_delay_ms)
    }

    /// The time until the first checkpoint of recovery points: `log.initial.task.delay.ms` if that is set.
    pub(crate) fn first_recovery_point_delay(&self) -> Duration {
        self.ctx.config.chosen("log.initial.task.delay.ms").map_or_else(|| self.recovery_point_interval(), Config::ms)
    }

    /// `log.segment.delete.delay.ms`: how long the directory of a deleted partition stays.
    pub fn delete_delay(&self) -> Duration {
        let config = &self.ctx.config;
        let in_force = |image: &Arc<Image>| BrokerValues::new(image, config).number("log.segment.delete.delay.ms");
        Config::ms(self.image.as_ref().map_or(config.numbers.log_segment_delete_delay_ms, in_force))
    }

    /// Sends the offsets of all logs to the checkpoint writers. Logs that are switching directories are left out.
    pub(crate) fn checkpoint_offsets(&mut self, recovery_points: bool) {
        let mut by_directory = vec![Vec::new(); self.checkpoints.len()];
        for slot in self.slots.values_mut() {
            let Slot::Open(hosted, _) = slot else { continue };
            inject!(follower_not_checkpointed if hosted.view.role == replication::Role::Follower, continue);
            if !hosted.is_switching {
                by_directory[hosted.place.directory].push(hosted.offsets_to_checkpoint(recovery_points));
            }
        }

        for (writer, offsets) in self.checkpoints.iter().zip(by_directory) {
            if !offsets.is_empty() {
                writer.post(Report::LogOffsets { offsets, shard: self.ctx.shard_sender.clone() });
            }
        }
    }

    /// Sends new log start offsets to the checkpoint writers, and the logs whose first dirty offset was lowered.
    /// `lowered` has each log with its log directory.
    pub(crate) fn checkpoint_changes(&mut self, lowered: &[(usize, LogId)]) {
        if !lowered.is_empty() {
            self.checkpoint_offsets(true);
        }
        for (directory, writer) in self.checkpoints.iter().enumerate() {
            let logs: Vec<_> = lowered.iter().filter(|(of, _)| *of == directory).map(|(_, log)| *log).collect();
            if !logs.is_empty() {
                writer.post(Report::Lowered { logs, shard: self.ctx.shard_sender.clone() });
            }
            let starts: Vec<_> = self.ctx.starts.extract_if(.., |start| start.directory == directory).collect();
            if !starts.is_empty() {
                writer.post(Report::Starts { starts, shard: self.ctx.shard_sender.clone() });
            }
        }
    }

    /// Tells the logs of a directory that these recovery points are durable in its checkpoint.
    pub fn checkpointed(&mut self, directory: usize, points: Vec<(TopicIdPartition, Offset)>) {
        for (partition, point) in points {
            if let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&partition)
                && hosted.place.directory == directory
                && !hosted.is_switching
            {
                hosted.log.recovery_point_checkpointed(point);
                hosted.process_pending_events(&mut self.ctx);
            }
        }
    }

    pub(crate) fn expiry_interval(&self) -> Duration {
        let interval = self.ctx.config.numbers.producer_id_expiration_check_interval_ms;
        Config::ms(interval).max(Duration::from_millis(1))
    }

    fn retention_interval(&self) -> Duration {
        Config::ms(self.ctx.config.numbers.log_retention_check_interval_ms).max(Duration::from_millis(1))
    }

    pub fn high_watermark_interval(&self) -> Duration {
        Config::ms(self.ctx.config.numbers.replica_high_watermark_checkpoint_interval_ms).max(Duration::from_millis(1))
    }

    pub(crate) fn recovery_point_interval(&self) -> Duration {
        Config::ms(self.ctx.config.numbers.log_flush_offset_checkpoint_interval_ms).max(Duration::from_millis(1))
    }
}

impl HostedPartition {
    /// The offsets of this log for the checkpoints.
    pub(crate) fn offsets_to_checkpoint(&mut self, recovery_points: bool) -> LogOffsets {
        LogOffsets {
            partition: self.id,
            name: self.name.clone(),
            high_watermark: self.view.high_watermark,
            cleaned: self.cleaning.first_dirty_offset,
            checksums: recovery_points.then(|| self.log.index_checksums()),
            recovery_point: recovery_points.then(|| {
                // Recovery treats a log start offset as corrupt if the leader epoch checkpoint does not have it yet.
                let start =
                    if self.log.has_stored_log_start() { self.log.log_start_offset() } else { self.start.stored };
                let implied = start <= self.log.first_segment_on_disk();
                (self.log.recovery_point_to_checkpoint(), if implied { Offset::NONE } else { start })
            }),
        }
    }
}
