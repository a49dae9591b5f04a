//! Bugs of transactions.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "txn_commit_order",
        source: "KAFKA-14505",
        about: "an offset of a transaction replaces a newer plain commit because the transaction ended later",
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
        about: "a late EndTxn ends the next transaction although that has another epoch",
    },
    Plant {
        name: "fence_abort_no_bump",
        source: "KAFKA-5231",
        about: "a coordinator aborts a transaction without a new epoch, so its producer goes on",
    },
    Plant {
        name: "tv2_strict_marker_epoch",
        source: "KAFKA-19999",
        about: "a repeated marker is refused, so its transaction is never complete",
    },
    Plant {
        name: "markers_ack_before_materialize",
        source: "KAFKA-17507",
        about: "the coordinator of a group acknowledges a marker before it is committed",
    },
    Plant {
        name: "txn_start_in_memory",
        source: "Redpanda #6018",
        about: "a partition joins a transaction before the record of that is committed",
    },
    Plant {
        name: "end_answered_early",
        source: "KIP-98",
        about: "EndTxn is acknowledged before the decision is committed",
    },
    Plant {
        name: "repeated_end_any_outcome",
        source: "KIP-890",
        about: "a commit counts as a repetition of the abort that fenced it, and succeeds",
    },
    Plant {
        name: "add_to_committed_state",
        source: "KIP-890",
        about: "a partition that joins a transaction replaces one whose record is not committed yet",
    },
    Plant { name: "unanswered_marker_done", source: "KIP-98", about: "a marker without a response is not sent again" },
    Plant { name: "leaderless_marker_dropped", source: "KIP-98", about: "a partition without a leader gets no marker" },
    Plant { name: "marker_acks_one", source: "KIP-98", about: "a marker is acknowledged before it is replicated" },
    Plant {
        name: "aborted_offsets_kept",
        source: "KIP-98",
        about: "the offsets of an aborted transaction count as committed",
    },
    Plant {
        name: "unstable_offsets_served",
        source: "KIP-447",
        about: "OffsetFetch does not wait for the transaction that has an offset",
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
        about: "the last stable offset passes the open transactions of a log that was opened or cut",
    },
    Plant {
        name: "aborted_keys_compact",
        source: "KIP-98",
        about: "an aborted record removes the committed record of its key",
    },
    Plant {
        name: "abort_outlives_marker",
        source: "a rule of Kafka's cleaner",
        about: "compaction takes a producer's committed records for aborted if the marker of its last abort is clean",
    },
];
