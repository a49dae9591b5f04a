//! Bugs of transactions: their coordinator, their markers, and their state in the partitions.

use crate::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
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
        name: "marker_dropped_at_storage_error",
        source: "KAFKA-9749",
        about: "a marker that is refused with KAFKA_STORAGE_ERROR is not sent again",
    },
    Plant {
        name: "verified_across_marker",
        source: "KAFKA-14884",
        about: "a batch is appended using a verification from before its transaction's marker",
    },
    Plant {
        name: "failed_change_stays_pending",
        source: "KAFKA-5351",
        about: "a transactional id stays in a pending state forever after a failed log append",
    },
    Plant {
        name: "late_marker_ends_next",
        source: "KAFKA-19446",
        about: "a delayed duplicate marker ends the producer's next transaction, which has the same epoch",
    },
    Plant {
        name: "end_names_exhausted_id",
        source: "KAFKA-18660",
        about: "the EndTxn that exhausts a producer's epochs returns the old producer id instead of the new one",
    },
    Plant {
        name: "marker_awaits_deleted_topic",
        source: "KAFKA-5202",
        about: "a transaction is not completed while one of its topics is deleted",
    },
    Plant {
        name: "earlier_start_stays_pending",
        source: "KAFKA-8803",
        about: "a transactional id gets stuck if a transaction's start time is earlier than the previous one's",
    },
    Plant {
        name: "no_abort_at_last_epoch",
        source: "this broker, seed 701090",
        about: "a transaction that times out at the last producer epoch is not aborted before the next check",
    },
    Plant {
        name: "fenced_by_older_state",
        source: "this broker, seed 1800709",
        about: "a new coordinator answers EndTxn and DescribeTransactions from the state at its high watermark",
    },
    Plant {
        name: "shared_epoch_abort_commits",
        source: "the exemption for transaction protocol version 1",
        about: "an abort commits a transaction that has the epoch of a committed one",
    },
    Plant {
        name: "id_expires_from_start",
        source: "the exemption for a transactional id that has expired",
        about: "transactional id expiration counts from the start of the last transaction",
    },
    Plant {
        name: "markers_wait_for_all_brokers",
        source: "the exemption for a damaged node",
        about: "no transaction marker is sent while any broker is fenced",
    },
    Plant {
        name: "short_expiry_takes_any_marker",
        source: "the exemption for a producer that has expired",
        about: "a log accepts transaction markers of any epoch if producer ids expire within a minute",
    },
    Plant {
        name: "markers_dropped_after_deletion",
        source: "the exemption for the markers of a deleted topic",
        about: "once a topic was deleted, transactions are completed without their markers",
    },
    Plant {
        name: "transaction_timeout_doubled",
        source: "the wait for a program's open transaction",
        about: "a coordinator stores twice the transaction timeout that the producer requested",
    },
    Plant {
        name: "refused_marker_rests",
        source: "KIP-98",
        about: "a rejected or unanswered transaction marker is retried only after 5 s",
    },
    Plant {
        name: "fencing_overflows_epoch",
        source: "KAFKA-19367",
        about: "InitProducerId fails when it has to abort an ongoing transaction at the last producer epoch",
    },
    Plant {
        name: "old_epoch_reply_drops_markers",
        source: "KAFKA-16352",
        about: "a marker response from an earlier coordinator epoch leaves its transactions prepared indefinitely",
    },
    Plant {
        name: "rotated_producer_id_not_written",
        source: "KAFKA-20310",
        about: "the transaction log omits the previous and the next producer id, so a new coordinator lacks them",
    },
    Plant {
        name: "txn_offsets_not_verified",
        source: "KAFKA-15449",
        about: "a TxnOffsetCommit that arrives after its marker is not verified, so its offsets stay pending",
    },
];
