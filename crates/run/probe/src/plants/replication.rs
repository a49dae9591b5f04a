//! Bugs of the leaders and followers of partitions.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "trunc_to_hw",
        source: "KIP-101, KAFKA-1211",
        about: "a new follower truncates to its own high watermark instead of asking the leader where its epoch ended",
    },
    Plant {
        name: "hw_uses_committed_isr",
        source: "KIP-497",
        about: "the high watermark ignores a replica while its addition to the ISR is in flight",
    },
    Plant {
        name: "latest_goes_back",
        source: "KIP-207, KAFKA-2334",
        about: "a new leader serves ListOffsets(latest) before its high watermark has reached its epoch's start",
    },
    Plant {
        name: "fenced_joins_isr",
        source: "KIP-841, KAFKA-13916",
        about: "leader and controller add a fenced broker, or one that shuts down, to the ISR",
    },
    Plant {
        name: "trunc_hw_divergence",
        source: "KIP-101",
        about: "a leader compares only the length of a follower's log with its own, not the epochs",
    },
    Plant {
        name: "kip279_no_epoch_in_reply",
        source: "KIP-279, KAFKA-6361",
        about: "a follower cuts its log at the end that the leader names, even if that is the end of another epoch",
    },
    Plant {
        name: "no_fetch_epoch_fencing",
        source: "KIP-320, KAFKA-6880",
        about: "a replica serves fetches whatever leader epoch they name",
    },
    Plant {
        name: "isr_join_at_hw",
        source: "KAFKA-7128",
        about: "a follower joins the ISR at the high watermark of a new leader, below the start of its epoch",
    },
    Plant {
        name: "hw_before_truncate",
        source: "KAFKA-14704",
        about: "a follower applies the high watermark of a response before it cuts what diverges",
    },
    Plant {
        name: "stale_broker_epoch_isr",
        source: "KIP-903, KAFKA-14617",
        about: "AlterPartition names no broker epochs, so it can add a broker that has restarted since",
    },
    Plant {
        name: "replicate_result_by_term",
        source: "Redpanda #3003",
        about: "a leader that is replaced acknowledges the records that wait for replication",
    },
    Plant {
        name: "dirty_visible",
        source: "Redpanda #14794",
        about: "consumers read above the high watermark when no record there waits for acks=all",
    },
    Plant {
        name: "hw_under_min_isr",
        source: "KAFKA-15583",
        about: "the high watermark rises while the ISR is smaller than min.insync.replicas",
    },
    Plant {
        name: "idle_follower_leaves_isr",
        source: "KAFKA-7152",
        about: "a follower that has all records of an idle partition is removed from the ISR",
    },
    Plant {
        name: "start_inside_batch",
        source: "KAFKA-6975",
        about: "an empty follower cannot copy a log whose start lies inside a batch",
    },
    Plant {
        name: "hw_kept_at_restart",
        source: "KAFKA-9491",
        about: "a follower that empties its log keeps its high watermark",
    },
    Plant {
        name: "epochs_kept_at_end",
        source: "KAFKA-10706",
        about: "a truncation to the end of a log keeps the epochs that begin there",
    },
    Plant {
        name: "old_answer_fails_partition",
        source: "KAFKA-7786",
        about: "an error for a Fetch of an earlier leader epoch stops the copying in the present one",
    },
    Plant {
        name: "fetcher_not_updated",
        source: "KAFKA-13161",
        about: "a partition whose copying has failed is not copied again in a new epoch of the same leader",
    },
    Plant {
        name: "fetcher_ends_at_bad_read",
        source: "KAFKA-4384",
        about: "a follower stops copying for good when its leader once could not give it sound records",
    },
    Plant {
        name: "diverging_fetch_counts",
        source: "KAFKA-13141",
        about: "a leader counts the offset of a follower whose log diverges",
    },
    Plant {
        name: "old_partition_state_applied",
        source: "KAFKA-13790",
        about: "a leader applies metadata that are older than the response to its AlterPartition",
    },
    Plant {
        name: "pending_isr_forgotten",
        source: "KAFKA-12686",
        about: "a leader forgets a change of the ISR that is in flight when metadata repeat the present state",
    },
    Plant {
        name: "stray_log_adopted",
        source: "KAFKA-14616",
        about: "a broker that was down keeps the log of a deleted topic for a new topic of the same name",
    },
    Plant {
        name: "idle_follower_never_joins",
        source: "Kafka's rule for the ISR",
        about: "a leader adds a follower to the ISR only when its offset has moved",
    },
];
