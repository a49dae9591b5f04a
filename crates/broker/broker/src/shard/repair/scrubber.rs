//! The scrubber slowly and continuously verifies the logs of a shard. Nothing else reads a follower's log, so its
//! corruption would go unnoticed until the other copies are lost.

use std::time::Duration;

use config::Config;
use instrument::inject;
use protocol::{Monotonic, Offset, TopicIdPartition, Uuid};
use rand::RngExt;
use storage::Scrubbed;

use crate::shard::cleaning::request::LogId;
use crate::shard::message::ShardMessage;
use crate::shard::state::{Shard, Slot};

/// A step counts as at least this many bytes, because it opens a file and seeks.
const MIN_STEP_BYTES: u64 = 64 << 10;
const FIRST_PARTITION: TopicIdPartition = TopicIdPartition { topic_id: Uuid::ZERO, partition: 0 };

impl Shard {
    /// Schedules the next pass, unless the scrubber is off.
    pub(crate) fn schedule_scrub_pass(&mut self) {
        inject!(nothing_scrubs, return);
        let config = &self.ctx.config;
        // Kafka has no scrubber, so a simulation that predicts Kafka must not have its disk load.
        let is_simulated = self.ctx.directories.dir(0).disk().0.root().is_none();
        let predicts_kafka = is_simulated && config.conduct().is_kafka();
        if config.numbers.log_scrub_bytes_per_second > 0 && !predicts_kafka {
            self.scrub.next_at = self.ctx.now.mono + Config::ms(config.numbers.log_scrub_pause_ms.max(1));
        }
    }

    /// Starts the next step if it is due.
    pub(crate) fn scrub_if_due(&mut self) {
        if self.ctx.now.mono < self.scrub.next_at {
            return;
        }
        self.scrub.next_at = Monotonic::NEVER;
        if self.stopping.is_some() {
            return;
        }

        let (current, from) = self.scrub.position.unwrap_or_else(|| (self.draw_first_partition(), Offset::ZERO));
        for (&id, slot) in self.slots.range(current..) {
            let Slot::Open(hosted, _) = slot else { continue };
            let from = if id == current { from } else { Offset::ZERO };
            let Some(plan) = hosted.log.plan_scrub(from, self.ctx.now.wall) else { continue };

            let step = plan.run(hosted.place.disk.clone());
            let log = (id, hosted.opening);
            let env = self.ctx.env.clone();
            let shard = self.ctx.shard_sender.clone();
            self.ctx.env.spawn_detached("scrub", async move {
                shard.post(ShardMessage::Scrubbed(log, env.in_background(step).await));
            });
            return;
        }

        self.scrub.position = Some((FIRST_PARTITION, Offset::ZERO));
        self.schedule_scrub_pass();
    }

    /// Chooses where the first pass begins. If a pass takes an hour or more, that is a random log, because a broker
    /// that always restarts before the end of a pass would otherwise never reach its last logs.
    fn draw_first_partition(&mut self) -> TopicIdPartition {
        let sizes =
            self.slots.values().map(|slot| if let Slot::Open(hosted, _) = slot { hosted.log.size() } else { 0 });
        if self.scrub_time(sizes.sum()) < Duration::from_hours(1) {
            return FIRST_PARTITION;
        }
        let index = self.random.random_range(0..self.slots.len());
        *self.slots.keys().nth(index).expect("the index is in range")
    }

    /// How long scrubbing `bytes` takes at this shard's share of the broker's scrub rate.
    fn scrub_time(&self, bytes: u64) -> Duration {
        let rate = self.ctx.config.numbers.log_scrub_bytes_per_second as f64 / self.count as f64;
        Duration::from_secs_f64(bytes as f64 / rate)
    }

    pub(crate) fn finish_scrub_step(&mut self, (id, opening): LogId, scrubbed: &Scrubbed) {
        self.scrub.position = Some((id, scrubbed.next));
        self.scrub.next_at = self.ctx.now.mono + self.scrub_time(scrubbed.bytes.max(MIN_STEP_BYTES));

        let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&id) else { return };
        let Some(error) = &scrubbed.error else { return };
        if hosted.opening != opening {
            return;
        }
        if error.is_of_disk() {
            tracing::warn!(partition = %hosted.name, %error, "the scrubber cannot read a segment; check this disk");
        }
        instrument::sometimes!("scrubber_found_error");
        hosted.log.finish_scrub(scrubbed);
        hosted.process_pending_events(&mut self.ctx);
    }
}
