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
        about: "the leader and the controller add a fenced or shutting-down broker to the ISR",
    },
    Plant {
        name: "trunc_hw_divergence",
        source: "KIP-101",
        about: "a leader compares only the length of a follower's log with its own, not the epochs",
    },
    Plant {
        name: "kip279_no_epoch_in_reply",
        source: "KIP-279, KAFKA-6361",
        about: "a follower truncates to the end offset that the leader returns, even if it is for another epoch",
    },
    Plant {
        name: "no_fetch_epoch_fencing",
        source: "KIP-320, KAFKA-6880",
        about: "a replica serves fetches without checking their leader epoch",
    },
    Plant {
        name: "isr_join_at_hw",
        source: "KAFKA-7128",
        about: "a follower joins the ISR at the high watermark of a new leader, below the start of its epoch",
    },
    Plant {
        name: "hw_before_truncate",
        source: "KAFKA-14704",
        about: "a follower applies a response's high watermark before truncating its diverging records",
    },
    Plant {
        name: "stale_broker_epoch_isr",
        source: "KIP-903, KAFKA-14617",
        about: "AlterPartition omits broker epochs, so it can add a broker that has since restarted",
    },
    Plant {
        name: "replicate_result_by_term",
        source: "Redpanda #3003",
        about: "a deposed leader acknowledges records that are still waiting for replication",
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
        about: "an empty follower cannot replicate a log whose start offset is inside a batch",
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
        about: "a Fetch error from an earlier leader epoch stops replication in the current epoch",
    },
    Plant {
        name: "fetcher_not_updated",
        source: "KAFKA-13161",
        about: "a partition whose replication failed does not resume in a new epoch of the same leader",
    },
    Plant {
        name: "fetcher_ends_at_bad_read",
        source: "KAFKA-4384",
        about: "a follower stops replicating permanently after its leader once fails to return valid records",
    },
    Plant {
        name: "diverging_fetch_counts",
        source: "KAFKA-13141",
        about: "a leader counts a diverged follower's fetch offset as replicated",
    },
    Plant {
        name: "old_partition_state_applied",
        source: "KAFKA-13790",
        about: "a leader applies metadata that is older than its AlterPartition response",
    },
    Plant {
        name: "pending_isr_forgotten",
        source: "KAFKA-12686",
        about: "a leader forgets an in-flight ISR change when a metadata update repeats the current state",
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
    Plant {
        name: "empty_follower_keeps_start",
        source: "this broker, regressions/follower-starts-above-leader",
        about: "a follower with an empty log keeps its log start offset, although the leader has new records below it",
    },
];
