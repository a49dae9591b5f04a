//! The content that every node's metadata log must have, derived from what the nodes report.

use collections::SortedMap;
use protocol::{LeaderEpoch, NodeId, Offset};
use runtime::Observation;

use crate::defaults::OffsetOrZero;
use crate::event::Stamped;

/// A batch of the metadata log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct QuorumBatch {
    pub base: Offset,
    pub last: Offset,
    pub epoch: LeaderEpoch,
    pub crc: u32,
}

impl std::fmt::Display for QuorumBatch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "offsets {}..{} of epoch {} (crc {:08x})", self.base, self.last, self.epoch, self.crc)
    }
}

/// One node's copy of the metadata log.
#[derive(Clone, Debug)]
pub struct NodeLog {
    /// The batches whose append was reported and that were not truncated since, by base offset. Invariant: they do not
    /// overlap.
    batches: SortedMap<Offset, QuorumBatch>,
    pub end: Offset,
    /// The log is durable below this offset.
    pub durable_end: Offset,
    /// The high watermark; [`Offset::NONE`] while it is unknown.
    pub high_watermark: Offset,
}

impl Default for NodeLog {
    fn default() -> Self {
        Self { batches: SortedMap::new(), end: Offset::ZERO, durable_end: Offset::ZERO, high_watermark: Offset::NONE }
    }
}

impl NodeLog {
    /// The batch that holds `offset`, if its append was reported.
    pub fn batch_at(&self, offset: Offset) -> Option<QuorumBatch> {
        let (_, batch) = self.batches.range(..=offset).next_back()?;
        (batch.last >= offset).then_some(*batch)
    }

    /// The batches that begin in `from..to`.
    pub fn between(&self, from: Offset, to: Offset) -> impl Iterator<Item = QuorumBatch> + '_ {
        self.batches.range(from..to.max(from)).map(|(_, batch)| *batch)
    }

    /// Replaces the log by a snapshot that ends at `start`. The offsets in the snapshot count as present and durable.
    fn reset(&mut self, start: Offset) {
        self.batches.clear();
        self.end = start;
        self.durable_end = start;
    }

    fn truncate(&mut self, end: Offset) {
        // Search from the end, because every append calls this function and the log may be long.
        while self.batches.last_key_value().is_some_and(|(_, batch)| batch.last >= end) {
            self.batches.pop_last();
        }
        self.end = end;
        self.durable_end = self.durable_end.min(end);
    }
}

#[derive(Debug, Default)]
pub struct MetadataLogs {
    nodes: SortedMap<NodeId, NodeLog>,
    /// The highest high watermark of any node.
    pub committed: OffsetOrZero,
    /// The end of the committed changes of partitions. From outside, they may be seen before a high watermark.
    pub changes_end: OffsetOrZero,
    /// The batches below `committed` whose appends were reported, by base offset.
    committed_batches: SortedMap<Offset, QuorumBatch>,
}

impl MetadataLogs {
    /// Forgets the log of a node that has lost its metadata disk.
    pub fn remove(&mut self, node: NodeId) {
        self.nodes.remove(&node);
    }

    pub fn observe(&mut self, event: &Stamped) {
        let log = self.nodes.entry(event.node).or_default();
        match &event.what {
            Observation::QuorumOpened { start, end } => {
                // The previous process may have ended while it was replacing the log by a snapshot.
                if start == end {
                    log.reset(*start);
                }
                log.truncate(*end);
                log.high_watermark = Offset::NONE;
            }
            Observation::QuorumAppended { base, last, epoch, crc } => {
                log.truncate(*base);
                log.batches.insert(*base, QuorumBatch { base: *base, last: *last, epoch: *epoch, crc: *crc });
                log.end = last.plus(1);
            }
            Observation::QuorumTruncated { end } => log.truncate(*end),
            Observation::QuorumReset { start } => log.reset(*start),
            Observation::QuorumFlushed { end } => log.durable_end = log.durable_end.max(*end),
            Observation::QuorumHighWatermark { offset } => {
                log.high_watermark = *offset;
                for batch in log.between(self.committed.0, *offset) {
                    self.committed_batches.insert(batch.base, batch);
                }
                self.committed = self.committed.max(OffsetOrZero(*offset));
            }
            _ => {}
        }
    }

    /// The first offset at which a node has a different batch than the committed one, and so has yet to truncate.
    pub(crate) fn diverges_at(&self, node: NodeId) -> Option<Offset> {
        let mut batches = self.nodes.get(&node)?.batches.values();
        let diverging = batches.find(|batch| self.committed_batches.get(&batch.base).is_some_and(|it| it != *batch));
        diverging.map(|batch| batch.base)
    }

    pub fn node(&self, node: NodeId) -> Option<&NodeLog> {
        self.nodes.get(&node)
    }
}
