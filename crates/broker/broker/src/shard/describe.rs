//! Describes the partitions of a shard: their producers, their sizes and their state.

use protocol::messages::describe_producers_response::ProducerState;
use protocol::{ErrorCode, TopicIdPartition};

use super::requests::describe::LogSize;
use super::requests::directories::PlacedLog;
use super::state::{MoveStage, Shard, Slot};
use super::vitals::{PartitionVitals, ShardVitals};

impl Shard {
    pub fn producers(&self, partition: TopicIdPartition) -> Result<Vec<ProducerState>, ErrorCode> {
        let Some(Slot::Open(hosted, _)) = self.slots.get(&partition) else {
            return Err(self.unavailable_error(partition));
        };
        let described = |(id, state): (i64, &log::ProducerState)| ProducerState {
            producer_id: id,
            producer_epoch: i32::from(state.epoch),
            last_sequence: state.last_sequence(),
            last_timestamp: state.last_timestamp.0,
            coordinator_epoch: state.coordinator_epoch,
            current_txn_start_offset: state.transaction_start.0,
            ..ProducerState::default()
        };
        Ok(hosted.log.producers().iter().map(described).collect())
    }

    pub(crate) fn log_sizes(&self) -> Vec<LogSize> {
        let size = |slot: &Slot| match slot {
            Slot::Open(hosted, _) => {
                let lag = hosted.view.high_watermark.0 - hosted.view.log_end_offset.0;
                Some(LogSize { name: hosted.name.clone(), bytes: hosted.log.size(), lag: lag.max(0) })
            }
            Slot::Opening { name, .. } => Some(LogSize { name: name.clone(), bytes: 0, lag: -1 }),
            Slot::Failed => None,
        };
        self.slots.values().filter_map(size).collect()
    }

    /// Lists the logs and future logs with their log directories, for DescribeLogDirs.
    pub(crate) fn placed_logs(&self) -> Vec<PlacedLog> {
        let mut logs = Vec::new();
        for size in self.log_sizes() {
            // A log that waits for an earlier log of its name to be removed has no directory yet, unless the broker has
            // only one.
            let only = (self.ctx.directories.all.len() == 1).then_some(0);
            if let Some(directory) = self.placement.places.get(&size.name).copied().or(only) {
                logs.push(PlacedLog { directory, is_future: false, size });
            }
        }

        for (id, moving) in &self.placement.moves {
            if let Some(Slot::Open(hosted, _)) = self.slots.get(id)
                && !matches!(moving.stage, MoveStage::Cancelled)
            {
                let (bytes, lag) = moving.disk.progress(&hosted.log);
                let size = LogSize { name: hosted.name.clone(), bytes, lag };
                logs.push(PlacedLog { directory: moving.to, is_future: true, size });
            }
        }
        logs
    }

    /// Collects the metrics of this shard and its partitions.
    pub fn vitals(&self) -> ShardVitals {
        let mut vitals = ShardVitals {
            isr_shrinks: self.ctx.isr_shrinks,
            isr_expands: self.ctx.isr_expands,
            gone: self.gone,
            ..ShardVitals::default()
        };

        // As in Kafka, a transaction is late five minutes after `transaction.max.timeout.ms`.
        let late_before = self.ctx.now.wall.0 - self.ctx.config.numbers.transaction_max_timeout_ms - 300_000;
        for (id, slot) in &self.slots {
            let hosted = match slot {
                Slot::Open(hosted, _) => hosted,
                Slot::Opening { .. } => continue,
                Slot::Failed => {
                    vitals.offline += 1;
                    continue;
                }
            };

            if let Some(coordinator) = &hosted.coordinator {
                vitals.coordinators += 1;
                vitals.groups += &coordinator.machine.census();
            }
            for phase in hosted.transactions.iter().flat_map(|coordinator| coordinator.machine.phases()) {
                vitals.transactions[phase as usize] += 1;
            }

            let mut open = hosted.log.producers().iter().filter(|(_, producer)| !producer.transaction_start.is_none());
            let view = &hosted.view;
            let registered = self.image.as_ref().and_then(|image| image.partition(*id));
            vitals.partitions.push(PartitionVitals {
                name: hosted.name.clone(),
                leads: view.role == replication::Role::Leader,
                leader_epoch: view.leader_epoch,
                log_start_offset: view.log_start_offset,
                log_end_offset: view.log_end_offset,
                high_watermark: view.high_watermark,
                last_stable_offset: view.last_stable_offset,
                has_late_transaction: open.any(|(_, producer)| producer.last_timestamp.0 < late_before),
                isr: view.isr.len(),
                replicas: registered.map_or(view.isr.len(), |partition| partition.replicas.len()),
                min_isr: view.min_isr,
                size: hosted.log.size(),
                segments: hosted.log.segment_bases().count(),
                corrupt_segments: hosted.log.corrupt_segments(),
                traffic: hosted.traffic,
            });
        }
        vitals
    }
}
