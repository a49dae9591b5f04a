//! Bugs of Produce and of the state that a log keeps for idempotent producers.

use crate::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "state_before_append",
        source: "KAFKA-6683",
        about: "a leader's producer state keeps batches whose append failed",
    },
    Plant {
        name: "no_dedup_window",
        source: "Redpanda #3039",
        about: "a leader remembers one batch of a producer instead of five",
    },
    Plant {
        name: "truncate_keeps_state",
        source: "KAFKA-5003's rule",
        about: "a replica keeps the producer state of batches that it has truncated",
    },
    Plant {
        name: "no_fsync_producer_snapshot",
        source: "KAFKA-9892",
        about: "producer snapshots are not fsynced, and a corrupt snapshot is treated as empty",
    },
    Plant {
        name: "copy_needs_first_sequence",
        source: "KAFKA-6003",
        about: "a follower rejects a batch from an unknown producer unless its sequence number is 0",
    },
    Plant {
        name: "first_batch_overtaken",
        source: "KAFKA-14920",
        about: "a producer's second batch is appended when the verification of its first one has failed",
    },
    Plant {
        name: "marker_renews_no_producer",
        source: "KAFKA-9144",
        about: "producer expiration ignores markers, so a producer that was just fenced expires at the next check",
    },
    Plant {
        name: "wrapped_sequence_moves_base",
        source: "KAFKA-7692",
        about: "a batch in which the sequence numbers wrap is remembered with a first offset far beyond the log",
    },
    Plant {
        name: "repeats_stored_with_short_expiry",
        source: "the exemption for producers that expire",
        about: "a leader appends a retried batch twice if producer.id.expiration.ms is short",
    },
    Plant {
        name: "producer_expires_early",
        source: "the exemption for producers that expire",
        about: "a replica forgets a producer after a quarter of producer.id.expiration.ms",
    },
    Plant {
        name: "producers_expire_at_start",
        source: "the exemption for producers that expire",
        about: "startup drops the state of producers that have been idle for three seconds",
    },
    Plant {
        name: "wrong_offset_with_short_retention",
        source: "the exemption for records that expire",
        about: "a retried batch is acknowledged one offset too low if retention.ms is short",
    },
    Plant {
        name: "repeats_stored_after_retention",
        source: "the exemption for batches below the log start",
        about: "a leader appends a retried batch twice once its log start offset has advanced",
    },
    Plant {
        name: "wrong_offset_after_removal",
        source: "the exemption for deleted topics and removed replicas",
        about: "once a shard has removed a replica, it acknowledges batches one offset too low",
    },
    Plant {
        name: "wrong_offset_with_acks_one",
        source: "the exemption for uncommitted records",
        about: "a batch with acks=1 is acknowledged one offset too low",
    },
    Plant {
        name: "producers_lost_with_cut",
        source: "the exemption for damaged logs",
        about: "startup drops the producer state of a log whose tail it truncates",
    },
    Plant { name: "followers_keep_producers", source: "KIP-854's rule", about: "producer ids expire only on leaders" },
    Plant {
        name: "malformed_snapshot_stops_load",
        source: "KAFKA-5747",
        about: "a producer snapshot that is empty or has an unknown version prevents the log from being loaded",
    },
    Plant {
        name: "no_snapshot_no_producers",
        source: "KAFKA-5435",
        about: "startup assumes that a log without a producer snapshot has no producers, and replays no batches",
    },
    Plant {
        name: "snapshots_survive_truncation",
        source: "KAFKA-5249",
        about: "a truncation keeps the producer snapshots above the new log end offset, which are loaded later",
    },
];
