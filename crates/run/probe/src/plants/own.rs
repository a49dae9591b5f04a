//! Bugs that this broker has had, and that seeds of the swarm found. The head of a kept plan names those that it finds.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "marker_of_snapshot_removed",
        source: "this broker, seed 702737",
        about: "compaction removes the marker of a transaction that is still open in a producer snapshot",
    },
    Plant {
        name: "old_log_misses_marker",
        source: "this broker, seed 8100362",
        about: "a follower resumes from an outdated log although compaction has removed a marker that it lacks",
    },
    Plant {
        name: "no_abort_at_last_epoch",
        source: "this broker, seed 701090",
        about: "a transaction that times out at the last producer epoch is not aborted before the next check",
    },
    Plant {
        name: "follower_connects_too_long",
        source: "this broker, seed 130001783",
        about: "a follower waits longer for an attempt to connect to its leader than for a Fetch response",
    },
    Plant {
        name: "forgotten_partition_lags",
        source: "this broker, seed 701038",
        about: "a follower loses its last caught-up time when a partition leaves its fetch session",
    },
    Plant {
        name: "static_leaver_evicted",
        source: "this broker, seed 1",
        about: "a static member that leaves while revoking partitions is removed after the rebalance timeout",
    },
    Plant {
        name: "reelected_coordinator_reloads",
        source: "this broker, seed 701913",
        about: "when the same leader is re-elected, its coordinator's appends fail and it reloads its groups",
    },
    Plant {
        name: "quorum_copies_earlier_epoch",
        source: "this broker",
        about: "a quorum follower accepts a batch whose corrupt epoch is lower than the previous batch's",
    },
    Plant {
        name: "damaged_offset_lengthens_log",
        source: "this broker, seed 1200012",
        about: "after a clean shutdown, a corrupt offset in the last batch changes the log end offset",
    },
    Plant {
        name: "impossible_offsets_are_gap",
        source: "this broker, seed 1200657",
        about: "a read treats a batch with impossible offsets as a compaction gap",
    },
    Plant {
        name: "damaged_length_is_torn_end",
        source: "this broker, seed 404",
        about: "recovery truncates a closed segment at a batch with a corrupt length",
    },
    Plant {
        name: "epoch_waits_for_checkpoint",
        source: "this broker, seed 1200991",
        about: "a leader that cannot store its epoch on a full disk retries only at the next checkpoint",
    },
    Plant {
        name: "reserve_ends_broker",
        source: "this broker, seed 1200907",
        about: "in Kafka compatibility mode, the disk reserve stops a broker whose disk is not full",
    },
    Plant {
        name: "low_watermark_read_again",
        source: "this broker, seed 264",
        about: "DeleteRecords reads its low watermark too late, when the broker may no longer be leader",
    },
    Plant {
        name: "quorum_append_must_fit",
        source: "this broker, seed 1400090",
        about: "the quorum leader fails on an append that is larger than a segment",
    },
    Plant {
        name: "isr_join_without_epoch",
        source: "this broker, seed 1400581",
        about: "a follower whose Fetch has no broker epoch joins the ISR without one",
    },
    Plant {
        name: "damaged_epoch_believed",
        source: "this broker, seed 1400753",
        about: "compaction and recovery trust a batch's corrupt leader epoch",
    },
    Plant {
        name: "uncompared_log_kept",
        source: "this broker, seed 1500999",
        about: "a follower keeps a log that ends at its leader's log start offset",
    },
    Plant {
        name: "forgotten_partition_wakes",
        source: "this broker",
        about: "a partition that was removed from an evicted fetch session still wakes the session's Fetch",
    },
    Plant {
        name: "stopping_shard_reloads",
        source: "this broker, seed 1700690",
        about: "a shard that is shutting down reloads coordinators that it has unloaded",
    },
    Plant {
        name: "shutdown_ignores_unfenced",
        source: "this broker, seed 1700556",
        about: "a controlled shutdown does not wait for a broker that was unfenced after its own controlled shutdown",
    },
    Plant {
        name: "fenced_by_older_state",
        source: "this broker, seed 1800709",
        about: "a new coordinator answers EndTxn and DescribeTransactions from the state at its high watermark",
    },
    Plant {
        name: "late_fetch_starts_lag",
        source: "this broker, seed 1800077",
        about: "after a delayed Fetch, a follower's lag time counts from when the partition became idle",
    },
    Plant {
        name: "handover_outlasts_failure",
        source: "this broker, seed 1800181",
        about: "a broker that fails during its controlled shutdown keeps waiting for the controller",
    },
    Plant {
        name: "deleted_log_kept",
        source: "this broker, seed 527",
        about: "a follower keeps deleted records when its log end offset equals its log start offset",
    },
    Plant {
        name: "index_checksum_ignored",
        source: "this broker, seed 1600054",
        about: "startup trusts an index whose corrupt entries look valid",
    },
    Plant {
        name: "append_counts_as_clean",
        source: "this broker, seed 218",
        about: "after a truncation, a log accepts records before the lowered cleaner checkpoint is durable",
    },
    Plant {
        name: "group_not_repaired",
        source: "this broker, seed 80",
        about: "a consumer group is loaded without repair although its records contradict each other",
    },
    Plant {
        name: "overlap_not_repaired",
        source: "this broker, seed 364",
        about: "a consumer group is loaded with assignments that overlap, or with a target that lacks a partition",
    },
    Plant {
        name: "upgrading_group_unlisted",
        source: "this broker",
        about: "ListGroups omits a classic group while its upgrade waits for replication",
    },
    Plant {
        name: "future_epoch_kept",
        source: "this broker",
        about: "a follower keeps a batch whose corrupt leader epoch exceeds its leader's, and stops replicating",
    },
    Plant {
        name: "stale_checkpoint_entry_kept",
        source: "this broker",
        about: "startup keeps checkpoint entries of a log that was removed after a failed checkpoint write",
    },
    Plant {
        name: "aborts_from_damaged_markers",
        source: "this broker, seed 9402162",
        about: "rebuilding a time index at startup also replaces a valid transaction index",
    },
    Plant {
        name: "damaged_batch_opens_transaction",
        source: "this broker, seed 63100553",
        about: "a batch with a damaged producer id opens a transaction when the producer state is rebuilt",
    },
    Plant {
        name: "pending_deletion_hides_offsets",
        source: "this broker, seed 9700222",
        about: "an OffsetFetch for all partitions omits offsets whose deletion is not committed yet",
    },
];
