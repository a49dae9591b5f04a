//! Bugs of transactions.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "txn_commit_order",
        source: "KAFKA-14505",
        about: "a transactional offset commit overwrites a newer plain commit because the transaction ended later",
    },
    Plant {
        name: "marker_by_key",
        source: "KAFKA-14055",
        about: "compaction removes markers while records of their transactions are left",
    },
    Plant {
        name: "late_produce_hangs_txn",
        source: "KAFKA-14561",
        about: "a batch that arrives after its marker is not verified, and opens a transaction that never ends",
    },
    Plant {
        name: "tv1_delayed_endtxn",
        source: "KIP-890",
        about: "a delayed EndTxn ends the next transaction despite its different epoch",
    },
    Plant {
        name: "fence_abort_no_bump",
        source: "KAFKA-5231",
        about: "a coordinator aborts a transaction without bumping the epoch, so the producer is not fenced",
    },
    Plant {
        name: "tv2_strict_marker_epoch",
        source: "KAFKA-19999",
        about: "a retried marker is rejected, so its transaction never completes",
    },
    Plant {
        name: "markers_ack_before_materialize",
        source: "KAFKA-17507",
        about: "a group coordinator acknowledges a transaction marker before it is committed",
    },
    Plant {
        name: "txn_start_in_memory",
        source: "Redpanda #6018",
        about: "adding a partition to a transaction succeeds before the change is committed",
    },
    Plant {
        name: "end_answered_early",
        source: "KIP-98",
        about: "EndTxn is acknowledged before the decision is committed",
    },
    Plant {
        name: "repeated_end_any_outcome",
        source: "KIP-890",
        about: "a commit is treated as a retry of the abort that fenced it, and succeeds",
    },
    Plant {
        name: "add_to_committed_state",
        source: "KIP-890",
        about: "adding a partition to a transaction drops another whose addition is not committed yet",
    },
    Plant {
        name: "unanswered_marker_done",
        source: "KIP-98",
        about: "a transaction marker that gets no response is not retried",
    },
    Plant {
        name: "leaderless_marker_dropped",
        source: "KIP-98",
        about: "a leaderless partition gets no transaction marker",
    },
    Plant {
        name: "marker_acks_one",
        source: "KIP-98",
        about: "a transaction marker is acknowledged before it is replicated",
    },
    Plant {
        name: "aborted_offsets_kept",
        source: "KIP-98",
        about: "the offsets of an aborted transaction count as committed",
    },
    Plant {
        name: "unstable_offsets_served",
        source: "KIP-447",
        about: "OffsetFetch does not wait for a pending transactional offset commit",
    },
    Plant {
        name: "zombie_txn_offsets",
        source: "KIP-447",
        about: "a former member of a classic group commits offsets in a transaction",
    },
    Plant {
        name: "aborted_list_ends_early",
        source: "KIP-98",
        about: "a fetch misses an aborted transaction that encloses another one",
    },
    Plant {
        name: "open_transactions_forgotten",
        source: "KIP-98",
        about: "the last stable offset passes open transactions after a log is opened or truncated",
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
];
