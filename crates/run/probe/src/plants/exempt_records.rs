//! Bugs that act only where the checks of records and logs exempt something. Each shows that an exemption is not too
//! wide.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "repeats_stored_with_short_expiry",
        source: "the exemption for producers that expire",
        about: "a leader stores a repeated batch again if producer.id.expiration.ms is short",
    },
    Plant {
        name: "producer_expires_early",
        source: "the exemption for producers that expire",
        about: "a replica forgets a producer after a quarter of producer.id.expiration.ms",
    },
    Plant {
        name: "producers_expire_at_start",
        source: "the exemption for producers that expire",
        about: "a start forgets the producers that have been silent for three seconds",
    },
    Plant {
        name: "retention_early",
        source: "the exemption for records that expire",
        about: "retention removes records 1.5 s before their time",
    },
    Plant {
        name: "wrong_offset_with_short_retention",
        source: "the exemption for records that expire",
        about: "a repeated batch is acknowledged one offset too low if retention.ms is short",
    },
    Plant {
        name: "retention_early_after_clock_step",
        source: "the exemption for wrong clocks",
        about: "a broker whose wall clock was moved removes records 1.5 s before their time by that clock",
    },
    Plant {
        name: "tombstones_early_after_clock_step",
        source: "the exemption for wrong clocks",
        about: "a broker whose wall clock was moved keeps tombstones only until the next cleaning",
    },
    Plant {
        name: "unclean_before_isr",
        source: "the exemption for unclean elections",
        about: "where unclean elections are allowed, the first live replica is elected although another is in sync",
    },
    Plant {
        name: "unclean_start_commits_all",
        source: "the exemption for power failures",
        about: "after an unclean stop a replica takes the end of its log for the high watermark",
    },
    Plant {
        name: "log_start_not_stored",
        source: "the exemption for forgotten log starts",
        about: "a replica confirms DeleteRecords before its new log start is in the checkpoint",
    },
    Plant {
        name: "repeats_stored_after_retention",
        source: "the exemption for batches below the log start",
        about: "a leader stores a repeated batch again once the start of its log has moved",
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
        about: "a lookup by time skips a millisecond in a log with an aborted transaction",
    },
    Plant {
        name: "lookup_late_when_compacted",
        source: "the exemption for lookups in compacted logs",
        about: "a lookup by time skips a millisecond in a compacted log",
    },
    Plant {
        name: "producers_lost_with_cut",
        source: "the exemption for damaged logs",
        about: "a start forgets the producers of a log whose end it has to cut",
    },
    Plant {
        name: "fetch_sleeps_after_disk_error",
        source: "the stopwatch after an error of the disk",
        about: "after an error of its disk, a shard no longer wakes the fetch sessions that wait",
    },
    Plant {
        name: "no_shrink_after_refusal",
        source: "the bound after a refused change of the ISR",
        about: "after a change of the ISR was refused, a leader no longer looks for followers that lag",
    },
    Plant {
        name: "throttle_holds_isr",
        source: "the exemption for a throttled follower",
        about: "a throttle of replication also withholds records from members of the ISR",
    },
    Plant {
        name: "held_fetch_never_wakes",
        source: "the stopwatch after a new role",
        about: "records do not wake a Fetch that has waited for its leader to begin an epoch",
    },
];
