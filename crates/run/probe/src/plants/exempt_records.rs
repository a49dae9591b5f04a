//! Bugs that act only where the checks of records and logs exempt something. Each shows that an exemption is not too
//! wide.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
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
        name: "retention_early",
        source: "the exemption for records that expire",
        about: "retention deletes records 1.5 s early",
    },
    Plant {
        name: "wrong_offset_with_short_retention",
        source: "the exemption for records that expire",
        about: "a retried batch is acknowledged one offset too low if retention.ms is short",
    },
    Plant {
        name: "retention_early_after_clock_step",
        source: "the exemption for wrong clocks",
        about: "after a wall clock change, retention deletes records 1.5 s early by the new clock",
    },
    Plant {
        name: "tombstones_early_after_clock_step",
        source: "the exemption for wrong clocks",
        about: "after a wall clock change, a broker keeps tombstones only until the next compaction",
    },
    Plant {
        name: "unclean_before_isr",
        source: "the exemption for unclean elections",
        about: "where unclean elections are allowed, the first live replica is elected although another is in sync",
    },
    Plant {
        name: "unclean_start_commits_all",
        source: "the exemption for power failures",
        about: "after an unclean shutdown, a replica uses its log end offset as the high watermark",
    },
    Plant {
        name: "log_start_not_stored",
        source: "the exemption for lost log start offsets",
        about: "a replica acknowledges DeleteRecords before it has checkpointed the new log start offset",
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
        name: "lookup_late_with_transactions",
        source: "the exemption for lookups that find a marker",
        about: "a timestamp lookup skips a millisecond in a log with an aborted transaction",
    },
    Plant {
        name: "lookup_late_when_compacted",
        source: "the exemption for lookups in compacted logs",
        about: "a timestamp lookup skips a millisecond in a compacted log",
    },
    Plant {
        name: "producers_lost_with_cut",
        source: "the exemption for damaged logs",
        about: "startup drops the producer state of a log whose tail it truncates",
    },
    Plant {
        name: "fetch_sleeps_after_disk_error",
        source: "the fault-adjusted clock after a disk error",
        about: "after a disk error, a shard no longer wakes waiting fetch sessions",
    },
    Plant {
        name: "no_shrink_after_refusal",
        source: "the deadline after a rejected ISR change",
        about: "after a rejected ISR change, a leader no longer checks for lagging followers",
    },
    Plant {
        name: "throttle_holds_isr",
        source: "the exemption for a throttled follower",
        about: "a replication throttle also applies to in-sync replicas",
    },
    Plant {
        name: "held_fetch_never_wakes",
        source: "the fault-adjusted clock after a role change",
        about: "new records do not wake a Fetch that arrived while the leader was starting its epoch",
    },
];
