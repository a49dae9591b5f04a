//! All guards, in one table. A guard is a place where Wavetank is deliberately safer than Apache Kafka.
//!
//! The code reports a guard by name through `instrument::guards`, and the run then says what Kafka risks there.

#[derive(Clone, Copy, Debug)]
pub struct Guard {
    pub name: &'static str,
    pub risk: Risk,
    /// What has happened in the run, and what Kafka does instead.
    pub about: &'static str,
    /// Whether Kafka's behaviour was seen on a running cluster, and not only read in its source.
    pub is_reproduced: bool,
    pub is_off_in_compatibility_mode: bool,
    /// Only for a guard that is armed first.
    pub condition: Option<Condition>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Risk {
    Loss,
    MetadataLoss,
    Divergence,
    Resurrection,
    Corruption,
    Duplicates,
    Outage,
    ConsumerStall,
    WriteStall,
    SlowWrites,
    SlowShutdown,
    Configuration,
}

impl Risk {
    /// The words that follow "Kafka may".
    pub const fn phrase(self) -> &'static str {
        match self {
            Self::Loss => "lose acknowledged records",
            Self::MetadataLoss => "lose metadata",
            Self::Divergence => "let replicas diverge",
            Self::Resurrection => "serve deleted data",
            Self::Corruption => "serve corrupt records",
            Self::Duplicates => "deliver duplicates",
            Self::Outage => "be unavailable",
            Self::ConsumerStall => "stall consumers",
            Self::WriteStall => "stall writes",
            Self::SlowWrites => "be slower",
            Self::SlowShutdown => "hang in shutdown",
            Self::Configuration => "need three brokers",
        }
    }
}

/// The event by which an armed guard has changed an outcome.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Condition {
    /// A replica has older records, but not all up to the guard's offset.
    ReplicaIsBehind,
    /// The leader had the record at the offset when it last shut down cleanly.
    InProducerSnapshot,
    /// The leader commits records beyond the offset within `replica.lag.time.max.ms`.
    HighWatermarkPasses,
    /// A replica crashes before Kafka's next log start offset checkpoint, and leads without having caught up.
    LeadsAfterCrash,
    /// A replica loses power before the kernel's writeback, and leads without having caught up.
    LeadsAfterPowerLoss,
    /// Like the last, if the replica has lost records below the offset.
    LeadsWithoutRecords,
    /// The replica that is opening its log leads without having caught up, and the record at the offset is committed.
    LeadsAfterRecovery,
    /// The record at the offset is committed already.
    IsCommitted,
}

const fn guard(name: &'static str, risk: Risk, about: &'static str) -> Guard {
    Guard { name, risk, about, is_reproduced: false, is_off_in_compatibility_mode: false, condition: None }
}

impl Guard {
    pub fn named(name: &str) -> Option<&'static Self> {
        GUARDS.iter().find(|guard| guard.name == name)
    }

    const fn reproduced(self) -> Self {
        Self { is_reproduced: true, ..self }
    }

    const fn off_in_compatibility_mode(self) -> Self {
        Self { is_off_in_compatibility_mode: true, ..self }
    }

    const fn counts_if(self, condition: Condition) -> Self {
        Self { condition: Some(condition), ..self }
    }
}

/// The most serious first.
pub const GUARDS: &[Guard] = &[
    guard(
        "raised-min-isr",
        Risk::Loss,
        "The ISR was about to shrink before the leader knew of a higher `min.insync.replicas`. Kafka acknowledges \
         records that its eligible leader replicas lack, and loses them if that leader fails",
    )
    .reproduced(),
    guard(
        "short-log",
        Risk::Loss,
        "The last in-sync replica had lost committed records, so a replica that had them was elected. Kafka does not \
         compare logs: it elects the short one, and the others truncate",
    )
    .counts_if(Condition::IsCommitted),
    guard(
        "kept-records",
        Risk::Loss,
        "Recovery kept the records behind a corrupt batch, or below a corrupt log start offset. Kafka drops them, and so \
         do the other replicas when that one leads",
    )
    .counts_if(Condition::LeadsAfterRecovery),
    guard(
        "missing-log",
        Risk::Loss,
        "A partition without a leader had a replica that had lost its log. If the new disk is formatted, Kafka may \
         elect that replica; if not, Kafka refuses to start",
    )
    .reproduced(),
    guard(
        "missing-topic-id",
        Risk::Loss,
        "The last in-sync replica had no valid `partition.metadata`. Kafka sets the log aside and serves an empty \
         one",
    )
    .reproduced(),
    guard(
        "interrupted-move",
        Risk::Loss,
        "A broker stopped at the end of a move between log directories. Kafka replaces the log with the copy, which \
         may be incomplete",
    )
    .reproduced(),
    guard(
        "flush-ms",
        Risk::Loss,
        "A leader had records after a power failure only because of `flush.ms`. Kafka ignores that property unless \
         `log.flush.scheduler.interval.ms` is set",
    )
    .counts_if(Condition::LeadsAfterPowerLoss),
    guard(
        "unflushed-compaction",
        Risk::Loss,
        "A power failure took records that were due for compaction. Kafka does not wait for their flush, so it may \
         have removed the older values of their keys too",
    )
    .counts_if(Condition::LeadsWithoutRecords),
    guard(
        "duplicate-broker",
        Risk::Divergence,
        "A broker exited because another process had registered with its id. In Kafka both keep running, and can \
         lead in the same epoch",
    )
    .reproduced(),
    guard(
        "corrupt-metadata",
        Risk::MetadataLoss,
        "A controller did not start, because its metadata log had a corrupt batch. Kafka may truncate the log there, \
         and then votes although it has forgotten committed metadata",
    ),
    guard(
        "empty-voter",
        Risk::MetadataLoss,
        "A controller that had lost its metadata log did not vote. A static Kafka voter does, and can elect a \
         leader that lacks committed metadata",
    ),
    guard(
        "missed-tombstone",
        Risk::Resurrection,
        "A replica lacked a tombstone for longer than `delete.retention.ms`. Kafka removes the tombstone, so the \
         deleted key returns when that replica leads",
    )
    .reproduced()
    .counts_if(Condition::ReplicaIsBehind),
    guard(
        "missed-marker",
        Risk::Divergence,
        "A replica lacked a transaction marker for longer than `delete.retention.ms`. Kafka removes the marker, so \
         that replica may expose aborted records or leave the transaction open",
    )
    .counts_if(Condition::ReplicaIsBehind),
    guard(
        "deleted-records",
        Risk::Resurrection,
        "A broker crashed soon after DeleteRecords, and then led. Kafka stores the log start offset only every \
         `log.flush.start.offset.checkpoint.interval.ms`, so the records can return",
    )
    .reproduced()
    .counts_if(Condition::LeadsAfterCrash),
    guard(
        "corrupt-batch",
        Risk::Corruption,
        "A replica found a corrupt batch and withheld it until another replica could provide it. Kafka sends the \
         batch, and librdkafka notices only with `check.crcs`",
    )
    .reproduced(),
    guard(
        "forgotten-batch",
        Risk::Duplicates,
        "A producer retried several batches after a clean restart of their leader. Kafka remembers only the last \
         one, and Java's idempotent producer then writes them all again",
    )
    .reproduced()
    .counts_if(Condition::InProducerSnapshot),
    guard(
        "resent-batch",
        Risk::Duplicates,
        "After OUT_OF_ORDER_SEQUENCE_NUMBER, a producer failed batches that may have been written. Java's producer \
         resends them in a new epoch",
    )
    .reproduced(),
    guard(
        "leaving-commit",
        Risk::Duplicates,
        "A consumer that left during a rebalance waited to commit its offsets. With `cooperative-sticky`, Java's \
         commit fails and the next owner processes the records again",
    )
    .reproduced(),
    guard(
        "cleared-elr",
        Risk::Outage,
        "`min.insync.replicas` changed while a partition had no leader. Kafka forgets the eligible leader replicas, \
         so the partition needs an unclean election",
    )
    .reproduced(),
    guard(
        "two-voters",
        Risk::Outage,
        "The leader of two voters left its own removal to the other voter. Kafka's leader removes itself, and the \
         quorum is lost if it restarts before the other voter has the record",
    )
    .reproduced(),
    guard(
        "batch-above-segment",
        Risk::Outage,
        "A follower copied a batch that is larger than `segment.bytes`. Kafka's follower fails for good, so it never \
         joins the ISR and a reassignment never ends",
    )
    .reproduced(),
    guard("full-metadata-disk", Risk::Outage, "The metadata log waited for disk space. A Kafka node exits"),
    guard(
        "corrupt-snapshot",
        Risk::Outage,
        "A node ignored its newest metadata snapshot, which was corrupt. A Kafka node fails to load it",
    ),
    guard(
        "static-cooperative",
        Risk::ConsumerStall,
        "A static `cooperative-sticky` member restarted while it was revoking partitions. Kafka leaves them without \
         an owner until the next rebalance",
    )
    .reproduced(),
    guard(
        "future-assignment",
        Risk::ConsumerStall,
        "A group's last assignment was ahead of the coordinator's clock. Kafka computes no new assignment until the \
         clock has caught up",
    )
    .reproduced(),
    guard(
        "future-transaction",
        Risk::ConsumerStall,
        "A transaction timed out while the coordinator's clock was behind. Kafka leaves it open until the clock has \
         caught up, which blocks `read_committed` consumers",
    )
    .reproduced(),
    guard(
        "throttled-follower",
        Risk::WriteStall,
        "The high watermark passed a throttled follower that had recently caught up. Kafka waits for it, for up to \
         `replica.lag.time.max.ms`",
    ),
    guard(
        "stale-high-watermark",
        Risk::WriteStall,
        "The periodic ISR check ended the wait for a replica outside the ISR. Kafka waits on until the next append, \
         which can take the producers' `request.timeout.ms`",
    ),
    guard(
        "failed-disk",
        Risk::WriteStall,
        "Writes went on after a follower's disk failed. Kafka stalls them for `replica.lag.time.max.ms`, 30 s by \
         default",
    )
    .reproduced()
    .off_in_compatibility_mode()
    .counts_if(Condition::HighWatermarkPasses),
    guard(
        "full-disk",
        Risk::Outage,
        "A log waited for disk space. Kafka takes the log directory offline, and exits if it has no other",
    )
    .off_in_compatibility_mode(),
    guard(
        "early-registration",
        Risk::Outage,
        "A partition waited for a restarted broker, which registered at once. Kafka first lets \
         `broker.session.timeout.ms` pass",
    )
    .reproduced()
    .off_in_compatibility_mode(),
    guard(
        "concurrent-requests",
        Risk::SlowWrites,
        "Most Produce requests were handled alongside an earlier one (`wavetank.connection.requests.max`). Kafka \
         handles one request of a connection at a time",
    )
    .reproduced()
    .off_in_compatibility_mode(),
    guard(
        "abandoned-shutdown",
        Risk::SlowShutdown,
        "A broker gave up its controlled shutdown because no controller responded. Kafka waits for five minutes",
    )
    .off_in_compatibility_mode(),
    guard(
        "internal-replicas",
        Risk::Configuration,
        "The run lowered the replication factor of an internal topic to the number of brokers. Kafka serves no groups \
         or transactions until you do so, as with `offsets.topic.replication.factor`",
    )
    .reproduced(),
];
