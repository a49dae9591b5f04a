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
        about: "the cleaner abandons a log if a segment is deleted during compaction",
    },
    Plant {
        name: "clean_past_hw",
        source: "KAFKA-13194",
        about: "compaction treats records above the high watermark as committed",
    },
    Plant {
        name: "swap_recovery_wrong",
        source: "KAFKA-6264, KAFKA-12520",
        about: "startup deletes a cleaned segment whose swap was interrupted",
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
        about: "a cleaned segment replaces the original segments before it is durable",
    },
    Plant {
        name: "short_key_hash",
        source: "a rule of Kafka's offset map",
        about: "compaction distinguishes keys by eight bits of their hash",
    },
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
        name: "clean_flag_late_delete",
        source: "KAFKA-10471",
        about: "the clean shutdown marker is still on disk after the next process crashes",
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
        about: "a timestamp lookup finds records below the log start offset",
    },
    Plant {
        name: "lookup_names_batch",
        source: "Redpanda #6606",
        about: "a timestamp lookup returns the first record of the batch instead of the matching record",
    },
    Plant {
        name: "newest_is_last_of_batch",
        source: "KAFKA-16342",
        about: "a timestamp lookup in a compressed batch returns the batch's last offset",
    },
    Plant {
        name: "newest_from_index_after_cut",
        source: "Redpanda #8509",
        about: "after a truncation a segment takes its largest timestamp from its last index entry",
    },
    Plant {
        name: "torn_tail_refused",
        source: "etcd #6378",
        about: "a log whose unflushed tail reached the disk out of order cannot be opened",
    },
    Plant {
        name: "cleaner_start_in_active",
        source: "KAFKA-9133",
        about: "the cleaner assumes that the log start offset is never inside the active segment",
    },
    Plant {
        name: "truncation_trusts_header",
        source: "this broker",
        about: "a truncation cuts the file at a corrupt header but keeps the log end offset, which leaves a hole",
    },
    Plant {
        name: "aborts_from_corrupt_segment",
        source: "this broker, seed 610001994",
        about: "a transaction index is rebuilt only up to a corrupt batch, and is then trusted",
    },
    Plant {
        name: "corruption_not_repaired",
        source: "Apache Kafka",
        about: "a replica that has found a corrupt batch never repairs it",
    },
];
