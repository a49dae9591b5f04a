//! Reports guards: the situations in which this broker is deliberately safer than Apache Kafka. `probe::GUARDS`
//! describes each one.

use instrument::guards;
use protocol::batch::{AnyBatch, AnyBatches};
use protocol::{Chunks, Offset};
use replication::{AlterResponse, Event, Role, View};

use super::state::HostedPartition;
use crate::shard::context::Context;

impl HostedPartition {
    /// Reports a situation at `offset` in which Kafka would depend on luck. See [`guards::armed`].
    pub(crate) fn arm_guard(&self, guard: &'static str, offset: Offset) {
        guards::armed(guard, &self.name.topic, self.name.partition, offset.0);
    }

    /// Reports that the controller rejected an ISR shrink because `min.insync.replicas` was raised. The shrink only
    /// counts if the leader considers the smaller ISR sufficient, because only then would it have committed records.
    /// The controller also rejects a leader that knows the new minimum but has not sent a heartbeat since.
    pub(super) fn report_refused_shrink(&self, event: &Event) {
        if let Event::Altered { partition_epoch, answer: AlterResponse::NotDone, .. } = event
            && let Some(request) = self.machine.pending_isr_change()
            && request.partition_epoch == *partition_epoch
            && (self.view.min_isr..self.view.isr.len()).contains(&request.isr.len())
        {
            guards::acted("raised-min-isr", &self.name);
        }
    }

    /// Reports the retry of the batch that ends at `end`. Kafka would not recognize it as a duplicate after loading a
    /// producer snapshot that has a later batch.
    pub(super) fn report_retry(&self, producer_id: i64, end: Offset) {
        if let Some(producer) = self.log.producers().get(producer_id)
            && let Some(next) = producer.window().iter().find(|span| span.base >= end)
        {
            self.arm_guard("forgotten-batch", next.base);
        }
    }

    /// Reports the fetched batches that do not fit into a segment.
    pub(super) fn report_large_batches(&self, records: &Chunks) {
        let limit = self.log.config().segment_bytes;
        let is_too_large = |batch| matches!(batch, Ok(AnyBatch::Now(batch)) if batch.bytes.len() as u64 > limit);
        if records.len() as u64 > limit && AnyBatches::new(records.clone()).any(is_too_large) {
            guards::acted("batch-above-segment", &self.name);
        }
    }

    /// Whether `event` is the tick at which the leader checks for lagging followers.
    pub(super) fn is_isr_check(&self, ctx: &Context, event: &Event) -> bool {
        matches!(event, Event::Tick) && self.machine.deadline().is_some_and(|at| at <= ctx.now.mono)
    }

    /// Reports that the check for lagging followers has advanced the high watermark.
    pub(super) fn report_isr_check(&self, after: &View) {
        if after.role == Role::Leader && after.high_watermark > self.view.high_watermark {
            guards::acted("stale-high-watermark", &self.name);
        }
    }
}
