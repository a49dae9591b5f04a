//! Bugs of committed offsets: who may commit them, what OffsetFetch returns, and when they are removed.

use crate::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "zombie_commit",
        source: "KIP-62's rule",
        about: "a group accepts offset commits with a stale generation",
    },
    Plant {
        name: "stale_member_commit",
        source: "KIP-1251's rule",
        about: "a consumer with an older epoch commits offsets of partitions that it does not own any more",
    },
    Plant {
        name: "commit_before_replication",
        source: "Kafka's rule for commits",
        about: "a coordinator acknowledges offset commits before they are replicated",
    },
    Plant {
        name: "offsets_expire_in_rebalance",
        source: "KAFKA-13636",
        about: "offsets of a classic group expire while it rebalances",
    },
    Plant {
        name: "offsets_retention_overflows",
        source: "KAFKA-4472",
        about: "offset retention is computed in 32 bits, and overflows for 30 days",
    },
    Plant {
        name: "txn_commit_order",
        source: "KAFKA-14505",
        about: "a transactional offset commit overwrites a newer plain commit because the transaction ended later",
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
        name: "empty_since_lost",
        source: "KAFKA-10401",
        about: "a new coordinator does not know when a group became empty, and counts the retention from each commit",
    },
    Plant {
        name: "loaded_offsets_expire",
        source: "KAFKA-8069",
        about: "a new coordinator treats offsets without an expiry timestamp as expired",
    },
    Plant {
        name: "offsets_outlive_topic",
        source: "KAFKA-12403",
        about: "groups keep their offsets for a topic that was deleted",
    },
    Plant {
        name: "pending_deletion_hides_offsets",
        source: "this broker, seed 9700222",
        about: "an OffsetFetch for all partitions omits offsets whose deletion is not committed yet",
    },
    Plant {
        name: "retention_counts_from_commit",
        source: "the exemption for an offset that has expired",
        about: "an empty classic group's offset retention counts from the commit time",
    },
    Plant {
        name: "memberless_offsets_never_expire",
        source: "the exemption for an offset that has expired",
        about: "offsets of a group that never had members do not expire",
    },
    Plant {
        name: "memberless_offsets_dropped",
        source: "the exemption for an offset that has expired",
        about: "a transaction commits no offset for a group that never had members",
    },
    Plant {
        name: "offsets_ahead_after_deletion",
        source: "the exemption for a recreated topic",
        about: "once a topic was deleted, OffsetFetch returns offsets that are too high",
    },
    Plant {
        name: "offsets_of_deleted_topic_stay",
        source: "KAFKA-2000",
        about: "group coordinators are not told that a topic was deleted",
    },
    Plant {
        name: "refused_commit_stays_pending",
        source: "KAFKA-16371",
        about: "an offset that is rejected for its metadata size stays pending, so stable offset fetches fail",
    },
    Plant {
        name: "active_group_offsets_expire",
        source: "KIP-211, KAFKA-4682",
        about: "a stable classic group's offset for a subscribed topic expires if it is not committed again",
    },
];
