//! Bugs of consumer groups and committed offsets.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "zombie_commit",
        source: "KIP-62's rule",
        about: "a group accepts offset commits with a stale generation",
    },
    Plant {
        name: "partition_epoch_lost",
        source: "KAFKA-16147",
        about: "a coordinator forgets the owner of a partition that is revoked and reassigned to the same consumer",
    },
    Plant {
        name: "silent_revocation",
        source: "KIP-848's rule",
        about: "a coordinator treats partitions as revoked although the consumer has not confirmed it",
    },
    Plant {
        name: "stale_member_commit",
        source: "KIP-1251's rule",
        about: "a consumer with an older epoch commits offsets of partitions that it does not own any more",
    },
    Plant {
        name: "load_unload_reorder",
        source: "KAFKA-10614",
        about: "a re-elected group coordinator reuses its stale state instead of reloading the log",
    },
    Plant {
        name: "hw_after_leadership_loss",
        source: "KAFKA-20634",
        about: "a former coordinator acknowledges commits that its successor has overwritten in the log",
    },
    Plant {
        name: "commit_before_replication",
        source: "Kafka's rule for commits",
        about: "a coordinator acknowledges offset commits before they are replicated",
    },
    Plant {
        name: "load_stops_at_high_watermark",
        source: "Kafka's rule for commits",
        about: "a new group coordinator loads its log only up to the high watermark",
    },
    Plant {
        name: "no_session_after_load",
        source: "Kafka's rule for sessions",
        about: "a new coordinator never expires members that joined before its election",
    },
    Plant {
        name: "leave_without_rebalance",
        source: "Kafka's rule for rebalances",
        about: "a group does not reassign the partitions of a member that leaves",
    },
    Plant {
        name: "heartbeat_hides_rebalance",
        source: "Kafka's rule for rebalances",
        about: "heartbeat responses do not tell members that the group is rebalancing",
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
        name: "static_id_not_written",
        source: "KAFKA-10284",
        about: "a rejoining static member's new member id is not written to the log",
    },
    Plant {
        name: "static_return_while_completing",
        source: "KAFKA-9801",
        about: "a static member that rejoins while the group leader computes the assignment triggers no rebalance",
    },
    Plant {
        name: "newcomer_never_expires",
        source: "KAFKA-9752",
        about: "a member that dies in its first generation keeps the long join timeout for new members",
    },
    Plant {
        name: "assignment_not_written",
        source: "KAFKA-2017",
        about: "a classic group distributes an assignment that it has not written to the log",
    },
    Plant {
        name: "load_keeps_first_group",
        source: "KAFKA-5600",
        about: "a new coordinator loads a classic group's first metadata record instead of its last",
    },
    Plant {
        name: "load_needs_small_batches",
        source: "KAFKA-7286",
        about: "a new coordinator cannot read a batch that is larger than offsets.load.buffer.size",
    },
    Plant {
        name: "load_refuses_tombstone",
        source: "KAFKA-17306",
        about: "a new coordinator expects a member record before each tombstone, although compaction may remove it",
    },
    Plant {
        name: "empty_batch_not_loaded",
        source: "KAFKA-7467",
        about: "a reader of a compacted log assumes that no batch is empty",
    },
    Plant {
        name: "owned_partition_assigned",
        source: "KIP-848's rule",
        about: "a consumer is assigned a partition that its previous owner has not revoked yet",
    },
    Plant {
        name: "share_write_sets_epoch",
        source: "KAFKA-19456",
        about: "a write to the share coordinator changes the stored leader epoch and state epoch",
    },
    Plant {
        name: "share_reset_same_epoch",
        source: "KAFKA-20910",
        about: "altered offsets of a share group keep their state epoch, so an earlier write is not fenced",
    },
];
