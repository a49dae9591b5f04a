//! Bugs that this broker has had, and that seeds of the swarm found. The head of a kept plan names those that it finds.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "marker_of_snapshot_removed",
        source: "this broker, seed 702737",
        about: "compaction removes the marker of a transaction that a snapshot of the producers has as open",
    },
    Plant {
        name: "old_log_misses_marker",
        source: "this broker, seed 8100362",
        about: "a follower copies from the end of an old log, although compaction has dropped a marker behind it",
    },
    Plant {
        name: "no_abort_at_last_epoch",
        source: "this broker, seed 701090",
        about: "a transaction that times out at the last producer epoch is not aborted before the next check",
    },
    Plant {
        name: "forgotten_partition_lags",
        source: "this broker, seed 701038",
        about: "a follower whose session forgets a partition loses its time in the ISR",
    },
    Plant {
        name: "static_leaver_evicted",
        source: "this broker, seed 1",
        about: "a static member that leaves while it revokes is removed a rebalance timeout later",
    },
    Plant {
        name: "reelected_coordinator_reloads",
        source: "this broker, seed 701913",
        about: "a coordinator whose leader is elected again has its appends refused, and loads its groups again",
    },
    Plant {
        name: "quorum_copies_earlier_epoch",
        source: "this broker",
        about: "a follower of the quorum takes a batch whose damaged epoch is below that of the one before",
    },
    Plant {
        name: "damaged_offset_lengthens_log",
        source: "this broker, seed 1200012",
        about: "after a clean stop a damaged offset in the last batch moves the end of the log",
    },
    Plant {
        name: "impossible_offsets_are_gap",
        source: "this broker, seed 1200657",
        about: "a read takes a batch with impossible offsets for a gap of compaction",
    },
    Plant {
        name: "damaged_length_is_torn_end",
        source: "this broker, seed 404",
        about: "recovery cuts a finished segment at a batch with a damaged length",
    },
    Plant {
        name: "epoch_waits_for_checkpoint",
        source: "this broker, seed 1200991",
        about: "a leader without room for its epoch tries again only with the next checkpoint",
    },
    Plant {
        name: "reserve_ends_broker",
        source: "this broker, seed 1200907",
        about: "in Kafka's compatibility mode the reserve ends a broker whose disk has room",
    },
    Plant {
        name: "low_watermark_read_again",
        source: "this broker, seed 264",
        about: "DeleteRecords answers with the low watermark of a later time, which a former leader lacks",
    },
    Plant {
        name: "quorum_append_must_fit",
        source: "this broker, seed 1400090",
        about: "the quorum's leader gives up at an append that is larger than a segment",
    },
    Plant {
        name: "isr_join_without_epoch",
        source: "this broker, seed 1400581",
        about: "a follower whose Fetch has no broker epoch joins the ISR without one",
    },
    Plant {
        name: "damaged_epoch_believed",
        source: "this broker, seed 1400753",
        about: "the cleaner and recovery believe the damaged leader epoch of a batch",
    },
    Plant {
        name: "uncompared_log_kept",
        source: "this broker, seed 1500999",
        about: "a follower keeps a log that ends where its leader's begins",
    },
    Plant {
        name: "forgotten_partition_wakes",
        source: "this broker",
        about: "a partition that an evicted session had forgotten wakes its Fetch",
    },
    Plant {
        name: "stopping_shard_reloads",
        source: "this broker, seed 1700690",
        about: "a shard that stops loads the coordinators again that it has dismissed",
    },
    Plant {
        name: "shutdown_ignores_unfenced",
        source: "this broker, seed 1700556",
        about: "a controlled shutdown does not wait for a broker that was unfenced after its own",
    },
    Plant {
        name: "fenced_by_older_state",
        source: "this broker, seed 1800709",
        about: "a new coordinator judges EndTxn and DescribeTransactions by the state at its high watermark",
    },
    Plant {
        name: "late_fetch_starts_lag",
        source: "this broker, seed 1800077",
        about: "after a late Fetch a follower's lag counts from when the partition came to rest",
    },
    Plant {
        name: "handover_outlasts_failure",
        source: "this broker, seed 1800181",
        about: "a broker that fails during its controlled shutdown goes on waiting for the controller",
    },
    Plant {
        name: "deleted_log_kept",
        source: "this broker, seed 527",
        about: "a follower keeps the deleted records of a log that ends at its own start",
    },
    Plant {
        name: "index_checksum_ignored",
        source: "this broker, seed 1600054",
        about: "a start trusts an index whose damaged entries look valid",
    },
    Plant {
        name: "append_counts_as_clean",
        source: "this broker, seed 218",
        about: "after a cut a log takes records before the cleaner's lower checkpoint is durable",
    },
    Plant {
        name: "group_not_repaired",
        source: "this broker, seed 80",
        about: "a consumer group is loaded as it is although its records contradict each other",
    },
    Plant {
        name: "overlap_not_repaired",
        source: "this broker, seed 364",
        about: "a consumer group is loaded with assignments that overlap, or with a target that lacks a partition",
    },
    Plant {
        name: "upgrading_group_unlisted",
        source: "this broker",
        about: "a classic group is in no list while its upgrade waits for replication",
    },
    Plant {
        name: "future_epoch_kept",
        source: "this broker",
        about: "a follower keeps a batch whose damaged leader epoch is beyond its leader's, and never copies again",
    },
    Plant {
        name: "stale_checkpoint_entry_kept",
        source: "this broker",
        about: "a start keeps the entries of a log that the process before has removed after a failed checkpoint",
    },
    Plant {
        name: "aborts_from_damaged_markers",
        source: "this broker, seed 9402162",
        about: "a start that builds a time index again also replaces a sound index of aborted transactions",
    },
    Plant {
        name: "damaged_batch_opens_transaction",
        source: "this broker, seed 63100553",
        about: "a batch with a damaged producer id opens a transaction when the producer state is rebuilt",
    },
    Plant {
        name: "pending_deletion_hides_offsets",
        source: "this broker, seed 9700222",
        about: "a fetch of all offsets of a group leaves out those whose deletion is not committed yet",
    },
];
