//! Bugs of logs: recovery, compaction and the states of producers.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "recovery_skips_crc",
        source: "the class of NATS 2.12.1",
        about: "recovery accepts batches with a valid length without checking their checksum",
    },
    Plant {
        name: "deleted_segment_ends_cleaning",
        source: "a race with retention",
        about: "the cleaner gives up a log if a segment is deleted while it works",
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
        about: "snapshots of producers are not fsynced, and a damaged one counts as empty",
    },
    Plant {
        name: "clean_flag_late_delete",
        source: "KAFKA-10471",
        about: "the marker of a clean shutdown is still on the disk when the next process crashes",
    },
    Plant {
        name: "retention_past_hw",
        source: "KAFKA-5634",
        about: "retention removes segments that reach above the high watermark",
    },
    Plant {
        name: "recovered_not_synced",
        source: "KAFKA-10101",
        about: "the recovery point passes recovered records that were never fsynced",
    },
    Plant {
        name: "lookup_below_start",
        source: "Redpanda #18112",
        about: "a lookup by time finds records below the start of the log",
    },
    Plant {
        name: "lookup_names_batch",
        source: "Redpanda #6606",
        about: "a lookup by time returns the first record of the batch that has the wanted one",
    },
    Plant {
        name: "newest_is_last_of_batch",
        source: "KAFKA-16342",
        about: "a lookup by time in a compressed batch returns the batch's last offset",
    },
    Plant {
        name: "newest_from_index_after_cut",
        source: "Redpanda #8509",
        about: "after a truncation a segment takes its largest timestamp from its last index entry",
    },
    Plant {
        name: "torn_tail_refused",
        source: "etcd #6378",
        about: "a log whose unsynced end was written out of order cannot be opened",
    },
    Plant {
        name: "cleaner_start_in_active",
        source: "KAFKA-9133",
        about: "the cleaner takes it for granted that a log does not start inside its active segment",
    },
];
