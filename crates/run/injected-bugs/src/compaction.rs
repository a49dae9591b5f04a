//! Bugs of log compaction.

use crate::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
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
        name: "cleaner_start_in_active",
        source: "KAFKA-9133",
        about: "the cleaner assumes that the log start offset is never inside the active segment",
    },
    Plant {
        name: "marker_by_key",
        source: "KAFKA-14055",
        about: "compaction removes markers while records of their transactions are left",
    },
    Plant {
        name: "aborted_keys_compact",
        source: "KIP-98",
        about: "compaction lets an aborted record replace the committed record with the same key",
    },
    Plant {
        name: "abort_outlives_marker",
        source: "a rule of Kafka's cleaner",
        about: "compaction treats committed records as aborted if their producer's last abort is already cleaned",
    },
    Plant {
        name: "partial_cleaning_forgets_aborts",
        source: "KAFKA-13727",
        about: "if the cleaner's offset map fills mid-segment, the segment's later aborted transactions are lost",
    },
    Plant {
        name: "cleaner_forgets_between_segments",
        source: "KAFKA-8351",
        about: "compaction forgets at each new segment which transactions still have records before it",
    },
    Plant {
        name: "cut_keeps_cleaned_offset",
        source: "KAFKA-3330",
        about: "records that replace a truncated, compacted range are treated as already compacted",
    },
    Plant {
        name: "empty_batches_kept_by_sequence",
        source: "KAFKA-8335",
        about: "compaction keeps every emptied batch that ends with its producer's last sequence number",
    },
    Plant {
        name: "marker_of_snapshot_removed",
        source: "this broker, seed 702737",
        about: "compaction removes the marker of a transaction that is still open in a producer snapshot",
    },
    Plant {
        name: "append_counts_as_clean",
        source: "this broker, seed 218",
        about: "after a truncation, a log accepts records before the lowered cleaner checkpoint is durable",
    },
    Plant {
        name: "tombstones_early_after_clock_step",
        source: "the exemption for wrong clocks",
        about: "after a wall clock change, a broker keeps tombstones only until the next compaction",
    },
    Plant { name: "cleaner_skips_followers", source: "a rule of Kafka's cleaner", about: "only leaders compact" },
    Plant {
        name: "cleaner_drops_last_batch",
        source: "KAFKA-17076",
        about: "compaction removes the last batch before an empty active segment, so readers never reach the log end",
    },
    Plant {
        name: "tombstone_age_from_timestamp",
        source: "KAFKA-4529",
        about: "the retention of a tombstone is measured from its timestamp, so the first cleaning can remove it",
    },
    Plant {
        name: "clean_past_open_transaction",
        source: "Redpanda #6487",
        about: "compaction passes the last stable offset, so records of open transactions replace committed ones",
    },
    Plant {
        name: "cleaned_offset_below_start",
        source: "KAFKA-1641",
        about: "the cleaner fails if the segment with its first dirty offset has been deleted",
    },
];
