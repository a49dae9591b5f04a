//! Periodic work of a shard: retention, expiry of producers, checkpoints.

use std::sync::Arc;
use std::time::Duration;

use config::Config;
use config::values::BrokerValues;
use metadata::Image;
use protocol::Offset;

use super::checkpoint::{Ends, Report};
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
    pub fn retain(&mut self) {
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
                hosted.retain(&mut self.ctx);
            }
        }
    }

    /// The time until the first retention (`log.initial.task.delay.ms`), which is shorter.
    pub fn first_retention(&self) -> Duration {
        Config::ms(self.ctx.config.numbers.log_initial_task_delay_ms)
    }

    /// The time until the first checkpoint of recovery points: `log.initial.task.delay.ms` if that is set.
    pub fn first_recovery_points(&self) -> Duration {
        self.ctx.config.chosen("log.initial.task.delay.ms").map_or_else(|| self.recovery_point_interval(), Config::ms)
    }

    /// `log.segment.delete.delay.ms`: how long the directory of a deleted partition stays.
    pub fn delete_delay(&self) -> Duration {
        let config = &self.ctx.config;
        let in_force = |image: &Arc<Image>| BrokerValues::new(image, config).number("log.segment.delete.delay.ms");
        Config::ms(self.image.as_ref().map_or(config.numbers.log_segment_delete_delay_ms, in_force))
    }

    /// Reports the offsets of all logs to the checkpoints.
    pub fn report(&mut self, recovery_points: bool) {
        let ends: Vec<_> = self
            .slots
            .values_mut()
            .filter_map(|slot| match slot {
                Slot::Open(hosted, _)
                    if instrument::planted!(follower_not_checkpointed)
                        && hosted.view.role == replication::Role::Follower =>
                {
                    None
                }
                Slot::Open(hosted, _) => Some(hosted),
                _ => None,
            })
            .map(|hosted| Ends {
                partition: hosted.id,
                name: hosted.name.clone(),
                high_watermark: hosted.view.high_watermark,
                cleaned: hosted.cleaning.cleaned,
                checksums: recovery_points.then(|| hosted.log.index_checksums()),
                recovery_point: recovery_points.then(|| {
                    let start = hosted.log.log_start_offset();
                    let implied = start <= hosted.log.first_segment_on_disk();
                    (hosted.log.recovery_point_to_checkpoint(), if implied { Offset::NONE } else { start })
                }),
            })
            .collect();
        if !ends.is_empty() {
            self.checkpoints.post(Report::Ends { ends, shard: self.ctx.post.clone() });
        }
    }

    pub fn expiry_interval(&self) -> Duration {
        let interval = self.ctx.config.numbers.producer_id_expiration_check_interval_ms;
        Config::ms(interval).max(Duration::from_millis(1))
    }

    fn retention_interval(&self) -> Duration {
        Config::ms(self.ctx.config.numbers.log_retention_check_interval_ms).max(Duration::from_millis(1))
    }

    pub fn high_watermark_interval(&self) -> Duration {
        Config::ms(self.ctx.config.numbers.replica_high_watermark_checkpoint_interval_ms).max(Duration::from_millis(1))
    }

    pub fn recovery_point_interval(&self) -> Duration {
        Config::ms(self.ctx.config.numbers.log_flush_offset_checkpoint_interval_ms).max(Duration::from_millis(1))
    }
}
