//! Bugs of Fetch and ListOffsets: what a reader sees, fetch sessions, and the waking of fetches that wait.

use crate::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "latest_goes_back",
        source: "KIP-207, KAFKA-2334",
        about: "a new leader serves ListOffsets(latest) before its high watermark has reached its epoch's start",
    },
    Plant {
        name: "dirty_visible",
        source: "Redpanda #14794",
        about: "consumers read above the high watermark when no record there waits for acks=all",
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
        name: "waiting_fetch_loses_isolation",
        source: "KAFKA-5355",
        about: "a delayed fetch ignores its isolation level when it completes",
    },
    Plant {
        name: "reads_sent_outside_isr",
        source: "KAFKA-14372",
        about: "a leader sends consumers to a replica in their rack that is not in the ISR",
    },
    Plant {
        name: "lookup_past_last_stable",
        source: "KAFKA-5522",
        about: "a read_committed timestamp lookup finds records above the last stable offset",
    },
    Plant {
        name: "follower_wakes_no_reader",
        source: "KAFKA-14334",
        about: "a consumer's fetch from a follower waits until its timeout although records are available",
    },
    Plant {
        name: "forgotten_partition_wakes",
        source: "this broker",
        about: "a partition that was removed from an evicted fetch session still wakes the session's Fetch",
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
        name: "fetch_sleeps_after_disk_error",
        source: "the fault-adjusted clock after a disk error",
        about: "after a disk error, a shard no longer wakes waiting fetch sessions",
    },
    Plant {
        name: "held_fetch_never_wakes",
        source: "the fault-adjusted clock after a role change",
        about: "new records do not wake a Fetch that arrived while the leader was starting its epoch",
    },
    Plant {
        name: "session_forgets_leader_epoch",
        source: "KAFKA-9338",
        about: "an incremental fetch is served without validating the leader epoch that the client sent",
    },
    Plant {
        name: "delayed_fetch_omits_aborted",
        source: "KAFKA-5376",
        about: "a read_committed fetch that had to wait returns records without the list of aborted transactions",
    },
    Plant {
        name: "roll_exposes_uncommitted",
        source: "KAFKA-9196",
        about: "consumers can read uncommitted records when a new segment begins exactly at the high watermark",
    },
    Plant {
        name: "last_stable_offset_inclusive",
        source: "Redpanda #3036",
        about: "a read_committed fetch can return the record at the last stable offset, whose transaction is undecided",
    },
];
