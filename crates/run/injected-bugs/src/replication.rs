//! Bugs of the leaders and followers of partitions: the ISR, the high watermark, truncation and replica fetchers.

use crate::row::Plant;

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
        name: "idle_follower_never_joins",
        source: "Kafka's rule for the ISR",
        about: "a leader adds a follower to the ISR only when its offset has moved",
    },
    Plant {
        name: "empty_follower_keeps_start",
        source: "this broker, regressions/follower-starts-above-leader",
        about: "a follower with an empty log keeps its log start offset, although the leader has new records below it",
    },
    Plant {
        name: "session_omits_divergence",
        source: "Kafka #9567",
        about: "an incremental fetch response omits a partition whose only change is a diverging epoch",
    },
    Plant {
        name: "session_counts_ignored_offsets",
        source: "this broker",
        about: "a fetch session does not repeat the high watermark that a follower ignored with a diverging epoch",
    },
    Plant {
        name: "caught_up_only_at_end",
        source: "KAFKA-4485",
        about: "a follower counts as caught up only if no record was appended between two of its fetches",
    },
    Plant {
        name: "former_leader_truncates",
        source: "KAFKA-13207",
        about: "a follower truncates its log because of a delayed response from its former leader",
    },
    Plant {
        name: "leads_on_in_shutdown",
        source: "KAFKA-14296",
        about: "a broker in controlled shutdown ignores that its partitions have other leaders",
    },
    Plant {
        name: "hw_rests_after_isr_change",
        source: "KAFKA-13091",
        about: "after an ISR change, the high watermark does not advance until a log end offset changes",
    },
    Plant {
        name: "diverging_below_start",
        source: "KAFKA-12996",
        about: "a follower that has diverged and is also below its leader's log start offset stops replicating",
    },
    Plant {
        name: "same_leader_no_truncation",
        source: "KAFKA-7164",
        about: "a follower that has missed leader epochs skips the divergence check if the leader is unchanged",
    },
    Plant {
        name: "copy_checks_batch_size",
        source: "KAFKA-9617",
        about: "a follower stops replicating at a batch that exceeds the current max.message.bytes",
    },
    Plant {
        name: "old_log_misses_marker",
        source: "this broker, seed 8100362",
        about: "a follower resumes from an outdated log although compaction has removed a marker that it lacks",
    },
    Plant {
        name: "follower_connects_too_long",
        source: "this broker, seed 130001783",
        about: "a follower waits longer for an attempt to connect to its leader than for a Fetch response",
    },
    Plant {
        name: "forgotten_partition_lags",
        source: "this broker, seed 701038",
        about: "a follower loses its last caught-up time when a partition leaves its fetch session",
    },
    Plant {
        name: "isr_join_without_epoch",
        source: "this broker, seed 1400581",
        about: "a follower whose Fetch has no broker epoch joins the ISR without one",
    },
    Plant {
        name: "uncompared_log_kept",
        source: "this broker, seed 1500999",
        about: "a follower keeps a log that ends at its leader's log start offset",
    },
    Plant {
        name: "late_fetch_starts_lag",
        source: "this broker, seed 1800077",
        about: "after a delayed Fetch, a follower's lag time counts from when the partition became idle",
    },
    Plant {
        name: "deleted_log_kept",
        source: "this broker, seed 527",
        about: "a follower keeps deleted records when its log end offset equals its log start offset",
    },
    Plant {
        name: "future_epoch_kept",
        source: "this broker",
        about: "a follower keeps a batch whose corrupt leader epoch exceeds its leader's, and stops replicating",
    },
    Plant {
        name: "unclean_start_commits_all",
        source: "the exemption for power failures",
        about: "after an unclean shutdown, a replica uses its log end offset as the high watermark",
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
        name: "leaderless_state_ignored",
        source: "Kafka's rule for metadata",
        about: "a follower stays in its old leader epoch until the partition has a leader again",
    },
    Plant {
        name: "follower_keeps_log_start",
        source: "KIP-107's rule",
        about: "a follower ignores its leader's log start offset",
    },
    Plant {
        name: "idle_follower_keeps_high_watermark",
        source: "KIP-392's rule",
        about: "a follower takes its leader's high watermark only from a response with records",
    },
    Plant {
        name: "follower_rests_after_error",
        source: "the class of KAFKA-4384",
        about: "a follower that was told UNKNOWN_LEADER_EPOCH fetches again only after 5 s",
    },
    Plant {
        name: "high_watermark_waits_for_removed",
        source: "Kafka's rule for the ISR",
        about: "a follower that has fetched in this epoch holds the high watermark back after it has left the ISR",
    },
    Plant {
        name: "isr_change_not_retried",
        source: "the class of KAFKA-14010",
        about: "an ISR change that gets a retriable error is not sent again, and blocks later changes",
    },
    Plant {
        name: "open_transaction_stops_follower",
        source: "KAFKA-12153",
        about: "a follower that must empty its log stops replicating if that log has an undecided transaction",
    },
];
