//! The state of a shard's partitions, for metrics.

use std::time::Duration;

use coordinator::Census;
pub use coordinator::transactions::Phase as TransactionPhase;
use protocol::{LeaderEpoch, Monotonic, Offset, TopicPartition};

/// The traffic of a partition on this node since its log was opened.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Traffic {
    /// Records from producers.
    pub messages_in: u64,
    /// Bytes of batches from producers.
    pub bytes_in: u64,
    /// Bytes sent to consumers.
    pub bytes_out: u64,
    /// Bytes sent to followers.
    pub replication_bytes_out: u64,
    /// Bytes copied from a leader.
    pub replication_bytes_in: u64,
}

impl std::ops::AddAssign for Traffic {
    fn add_assign(&mut self, other: Self) {
        self.messages_in += other.messages_in;
        self.bytes_in += other.bytes_in;
        self.bytes_out += other.bytes_out;
        self.replication_bytes_out += other.replication_bytes_out;
        self.replication_bytes_in += other.replication_bytes_in;
    }
}

/// The metrics of the log cleaner.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub struct CleanerVitals {
    /// The number of cleanings.
    pub cleanings: u64,
    /// When it last looked for a log to clean.
    pub last_run: Monotonic,
    /// The dirty ratio of the dirtiest log at that time.
    pub max_dirty_ratio: f64,
    /// How long the last cleaning took.
    pub last_took: Duration,
    /// The fraction of the deduplication buffer that the last cleaning used.
    pub last_utilization: f64,
    /// The fraction of bytes that the last cleaning retained.
    pub last_recopied: f64,
    /// The number of logs that could not be cleaned because they are damaged.
    pub uncleanable: u64,
}

/// A partition that has a replica here.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartitionVitals {
    pub name: TopicPartition,
    pub leads: bool,
    pub leader_epoch: LeaderEpoch,
    pub log_start_offset: Offset,
    pub log_end_offset: Offset,
    pub high_watermark: Offset,
    pub last_stable_offset: Offset,
    /// Whether a transaction is still open five minutes past `transaction.max.timeout.ms` since its last write.
    pub has_late_transaction: bool,
    /// The number of replicas in sync.
    pub isr: usize,
    /// The number of replicas that are assigned.
    pub replicas: usize,
    /// `min.insync.replicas`.
    pub min_isr: usize,
    /// The size of the segments in bytes.
    pub size: u64,
    /// The number of segments.
    pub segments: usize,
    /// The number of segments that are known to be corrupt or incomplete.
    pub corrupt_segments: usize,
    pub traffic: Traffic,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ShardVitals {
    pub partitions: Vec<PartitionVitals>,
    /// The number of partitions whose log could not be opened or has failed.
    pub offline: usize,
    /// How many times a leader of this shard removed a member from its ISR.
    pub isr_shrinks: u64,
    /// How many times a leader of this shard added a member to its ISR.
    pub isr_expands: u64,
    /// The traffic of partitions that were removed.
    pub gone: Traffic,
    /// The number of group coordinators that are active or loading here.
    pub coordinators: usize,
    /// Their groups.
    pub groups: Census,
    /// The number of transactional ids coordinated here, indexed by [`TransactionPhase`].
    pub transactions: [usize; TransactionPhase::ALL.len()],
}
