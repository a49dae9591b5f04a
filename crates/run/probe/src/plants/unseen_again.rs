//! A second set of bugs that were chosen and written without a view of the swarm or the checks.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "hw_rests_after_isr_change",
        source: "KAFKA-13091",
        about: "after a change of the ISR the high watermark stays where it is until the end of some log moves",
    },
    Plant {
        name: "diverging_below_start",
        source: "KAFKA-12996",
        about: "a follower that both diverges and lies below its leader's log start gives up copying",
    },
    Plant {
        name: "same_leader_no_truncation",
        source: "KAFKA-7164",
        about: "a follower that has missed epochs does not compare its log if the leader is the one it had before",
    },
    Plant {
        name: "follower_wakes_no_reader",
        source: "KAFKA-14334",
        about: "a consumer's fetch at a follower waits out its time although records have become readable",
    },
    Plant {
        name: "recovery_skips_epoch_zero",
        source: "KAFKA-10432",
        about: "the leader epochs that a start takes from the batches lack epoch 0",
    },
    Plant {
        name: "no_fsync_epoch_file",
        source: "KAFKA-16541",
        about: "only a new leader fsyncs the file of epochs, and a log with a torn one cannot be opened",
    },
    Plant {
        name: "nameless_log_stops_start",
        source: "KAFKA-16814",
        about: "a broker does not start if the directory of a log has no partition.metadata",
    },
    Plant {
        name: "strays_inverted",
        source: "KAFKA-13127",
        about: "a broker that starts sets aside the logs that are assigned to it and keeps the others",
    },
    Plant {
        name: "cut_keeps_cleaned_offset",
        source: "KAFKA-3330",
        about: "records that replace a truncated part of a log count as compacted if that part was",
    },
    Plant {
        name: "empty_batches_kept_by_sequence",
        source: "KAFKA-8335",
        about: "compaction keeps every emptied batch that ends with its producer's last sequence number",
    },
    Plant {
        name: "compacted_log_never_trimmed",
        source: "KAFKA-7400",
        about: "a log whose only policy is compaction keeps the segments below its start",
    },
    Plant {
        name: "marker_renews_no_producer",
        source: "KAFKA-9144",
        about: "a producer's age ignores markers, so one that a marker has just fenced is forgotten at the next check",
    },
    Plant {
        name: "wrapped_sequence_moves_base",
        source: "KAFKA-7692",
        about: "a batch in which the sequence numbers wrap is remembered with a first offset far beyond the log",
    },
    Plant {
        name: "quorum_refuses_shorter_log",
        source: "KAFKA-12181",
        about: "the leader of the quorum refuses a node that fetches from a lower offset than it did before",
    },
    Plant {
        name: "catching_up_is_silence",
        source: "Redpanda #30817",
        about: "a voter's fetch timeout runs on while its leader sends it a snapshot or tells it where to cut",
    },
    Plant {
        name: "snapshot_named_one_short",
        source: "KAFKA-14618",
        about: "a snapshot of the metadata is named after its last record instead of the offset behind it",
    },
    Plant {
        name: "unfenced_only_at_log_end",
        source: "KAFKA-13959",
        about: "a broker stays fenced until one of its heartbeats names the newest committed record",
    },
    Plant {
        name: "shutdown_offset_moves",
        source: "KAFKA-14292",
        about: "each heartbeat in a controlled shutdown raises the offset that the other brokers must have read",
    },
    Plant {
        name: "static_id_from_state_time",
        source: "KAFKA-8715",
        about: "a static member's id is made from the time of its group's state, so a successor can get the same",
    },
    Plant {
        name: "static_leader_not_told",
        source: "KAFKA-13435",
        about: "a static leader that returns is not told that it leads, so nobody watches the topics of the others",
    },
    Plant {
        name: "classic_instance_not_released",
        source: "KAFKA-17228",
        about: "a static member that returns with the new protocol is refused while its classic session lasts",
    },
    Plant {
        name: "downgrade_without_rebalance",
        source: "KAFKA-19546",
        about: "a group that a returning static member turns classic keeps its assignment, even an outdated one",
    },
    Plant {
        name: "loaded_offsets_expire",
        source: "KAFKA-8069",
        about: "a new coordinator takes offsets without a time of expiry for expired long ago",
    },
    Plant {
        name: "offsets_outlive_topic",
        source: "KAFKA-12403",
        about: "groups keep their offsets for a topic that was deleted",
    },
    Plant {
        name: "end_names_exhausted_id",
        source: "KAFKA-18660",
        about: "the EndTxn that uses up a producer's epochs responds with the old producer id instead of the new one",
    },
    Plant {
        name: "marker_awaits_deleted_topic",
        source: "KAFKA-5202",
        about: "a transaction is not completed while one of its topics is deleted",
    },
    Plant {
        name: "earlier_start_stays_pending",
        source: "KAFKA-8803",
        about: "a transactional id is stuck once the clock says that a transaction begins before the previous one",
    },
    Plant {
        name: "defaults_replace_overrides",
        source: "KAFKA-9254",
        about: "from the second change of the brokers' configuration on, open logs lose the values of their topics",
    },
    Plant {
        name: "cluster_defaults_ignored",
        source: "KAFKA-13160",
        about: "partitions do not inherit the values that were set for all brokers",
    },
    Plant {
        name: "copy_checks_batch_size",
        source: "KAFKA-9617",
        about: "a follower gives up a partition at a batch that is larger than today's max.message.bytes",
    },
];
