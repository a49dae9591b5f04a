//! Bugs of flushes and checkpoints, and of the recovery of a log after a crash or corruption.

use crate::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "recovery_skips_crc",
        source: "the class of NATS 2.12.1",
        about: "recovery accepts batches with a valid length without checking their checksum",
    },
    Plant {
        name: "clean_flag_late_delete",
        source: "KAFKA-10471",
        about: "the clean shutdown marker is still on disk after the next process crashes",
    },
    Plant {
        name: "recovered_not_synced",
        source: "KAFKA-10101",
        about: "the recovery point passes recovered records that were never fsynced",
    },
    Plant {
        name: "torn_tail_refused",
        source: "etcd #6378",
        about: "a log whose unflushed tail reached the disk out of order cannot be opened",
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
    Plant {
        name: "padding_is_torn_write",
        source: "this broker",
        about: "recovery truncates a batch with one flipped bit if its records contain a sector of zeros",
    },
    Plant {
        name: "zeros_are_torn_without_reboot",
        source: "Apache Kafka",
        about: "recovery truncates valid batches after a zeroed sector, although the machine has not rebooted",
    },
    Plant {
        name: "cleaner_checkpoint_believed",
        source: "Apache Kafka",
        about: "a flipped bit raises the first dirty offset, so compaction removes tombstones without the older values",
    },
    Plant {
        name: "corrupt_metadata_truncated",
        source: "this broker",
        about: "a controller truncates its metadata log at a corrupt batch, and forgets what follows",
    },
    Plant {
        name: "only_replica_cuts_at_corruption",
        source: "Apache Kafka",
        about: "a partition's only replica truncates at a corrupt batch, and assigns the later offsets again",
    },
    Plant {
        name: "overdue_hole_is_gap",
        source: "this broker",
        about: "once a repair is overdue, reads pass a missing segment",
    },
    Plant {
        name: "empty_source_fills_hole",
        source: "this broker",
        about: "a missing segment counts as repaired if the source has no records there either",
    },
    Plant {
        name: "log_start_believed_after_crash",
        source: "Apache Kafka",
        about: "after a crash, a lost first segment or a corrupt checkpoint raises the log start offset",
    },
    Plant {
        name: "raised_offset_is_compaction_gap",
        source: "this broker",
        about: "after a crash, a raised base offset in a compacted log passes for a gap",
    },
    Plant {
        name: "copy_swapped_by_segment",
        source: "this broker",
        about: "the copy of a differently compacted log replaces one segment at a time",
    },
    Plant {
        name: "uncommitted_corruption_blocks",
        source: "this broker",
        about: "no follower can join a leader whose uncommitted tail is corrupt",
    },
    Plant {
        name: "nothing_scrubs",
        source: "Apache Kafka",
        about: "a corrupt batch that no client reads is never found",
    },
    Plant {
        name: "unchecked_index_trusted",
        source: "Apache Kafka",
        about: "startup trusts an index that has no checksum",
    },
    Plant {
        name: "retry_of_corrupt_batch_refused",
        source: "this broker",
        about: "after a restart, the retry of a batch that is corrupt in the log is refused as out of order",
    },
    Plant {
        name: "clean_stop_ends_doubt",
        source: "this broker",
        about: "a log that lost records in a crash counts as complete after a clean restart, and is elected at once",
    },
    Plant {
        name: "clean_flag_before_recovery",
        source: "KAFKA-15375",
        about: "a broker that stops before recovering its logs leaves a clean shutdown marker",
    },
    Plant {
        name: "segment_name_not_synced",
        source: "KAFKA-3968",
        about: "a flush does not fsync the directory of a new segment",
    },
    Plant {
        name: "log_ends_before_start",
        source: "KAFKA-8306",
        about: "a log is opened with an end offset below its checkpointed start offset",
    },
    Plant {
        name: "recovery_skips_epoch_zero",
        source: "KAFKA-10432",
        about: "leader epochs that are rebuilt from the batches at startup omit epoch 0",
    },
    Plant {
        name: "no_fsync_epoch_file",
        source: "KAFKA-16541",
        about: "only a new leader fsyncs the leader epoch checkpoint, and a torn checkpoint prevents opening the log",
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
        name: "damaged_epoch_believed",
        source: "this broker, seed 1400753",
        about: "compaction and recovery trust a batch's corrupt leader epoch",
    },
    Plant {
        name: "index_checksum_ignored",
        source: "this broker, seed 1600054",
        about: "startup trusts an index whose corrupt entries look valid",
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
        name: "no_flush_by_time",
        source: "Kafka's rule for flushes",
        about: "when `flush.ms` has passed, the log is not flushed",
    },
    Plant {
        name: "flush_keeps_former_time",
        source: "this broker",
        about: "a lowered `flush.ms` takes effect only after the next flush",
    },
    Plant {
        name: "follower_not_checkpointed",
        source: "Kafka's rule for checkpoints",
        about: "checkpoints include only the partitions that the broker leads",
    },
    Plant {
        name: "checkpoint_keeps_removed",
        source: "Kafka's rule for checkpoints",
        about: "the recovery point checkpoint keeps the entry of a removed log",
    },
    Plant {
        name: "close_ignores_failed_sync",
        source: "KAFKA-19221",
        about: "an I/O error while a segment is closed is ignored, so the shutdown counts as clean",
    },
];
