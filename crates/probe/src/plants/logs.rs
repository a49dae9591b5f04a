//! Bugs of logs: recovery, compaction and the states of producers.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "recovery_skips_crc",
        source: "the class of NATS 2.12.1",
        about: "recovery accepts batches with a valid length without checking their checksum",
    },
    Plant {
        name: "clean_past_hw",
        source: "KAFKA-13194",
        about: "compaction counts records as committed that are above the high watermark",
    },
    Plant {
        name: "swap_recovery_wrong",
        source: "KAFKA-6264, KAFKA-12520",
        about: "a start removes a cleaned segment that had not taken its place before the process ended",
    },
    Plant {
        name: "drop_last_seq_batch",
        source: "KAFKA-5490",
        about: "compaction removes the last batch of a producer when its records are superseded",
    },
    Plant {
        name: "tombstones_at_once",
        source: "KIP-534's rule",
        about: "compaction removes a tombstone at once instead of after delete.retention.ms",
    },
    Plant {
        name: "no_fsync_cleaned",
        source: "a rule of Kafka's cleaner",
        about: "a cleaned segment takes the place of others before it is durable",
    },
    Plant {
        name: "short_key_hash",
        source: "a rule of Kafka's offset map",
        about: "compaction distinguishes keys by eight bits of their hash",
    },
    Plant {
        name: "state_before_append",
        source: "KAFKA-6683",
        about: "a leader's state of a producer keeps batches whose append has failed",
    },
    Plant {
        name: "no_dedup_window",
        source: "Redpanda #3039",
        about: "a leader remembers one batch of a producer instead of five",
    },
    Plant {
        name: "truncate_keeps_state",
        source: "KAFKA-5003's rule",
        about: "a replica that cuts its log keeps the states of producers from the part that was cut",
    },
    Plant {
        name: "no_fsync_producer_snapshot",
        source: "KAFKA-9892",
        about: "snapshots of producers are not synced, and a damaged one counts as empty",
    },
];
