//! Bugs of consumer groups and committed offsets.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "zombie_commit",
        source: "KIP-62's rule",
        about: "a group takes the commits of a member whose generation is over",
    },
    Plant {
        name: "partition_epoch_lost",
        source: "KAFKA-16147",
        about: "a coordinator forgets the owner of a partition that a consumer had to give up and gets again",
    },
    Plant {
        name: "silent_revocation",
        source: "KIP-848's rule",
        about: "a coordinator takes the silence of a consumer for the news that it gave up its partitions",
    },
    Plant {
        name: "stale_member_commit",
        source: "KIP-1251's rule",
        about: "a consumer with an older epoch commits offsets of partitions that it does not own any more",
    },
    Plant {
        name: "load_unload_reorder",
        source: "KAFKA-10614",
        about: "a broker that coordinates groups again goes on with what it knew before it lost their partition",
    },
    Plant {
        name: "hw_after_leadership_loss",
        source: "KAFKA-20634",
        about: "a former coordinator confirms commits when its successor's records are committed at their offsets",
    },
    Plant {
        name: "commit_before_replication",
        source: "Kafka's rule for commits",
        about: "a coordinator confirms commits of offsets before other replicas have them",
    },
    Plant {
        name: "load_stops_at_high_watermark",
        source: "Kafka's rule for commits",
        about: "a new coordinator reads the log of its groups up to the high watermark instead of the end",
    },
    Plant {
        name: "no_session_after_load",
        source: "Kafka's rule for sessions",
        about: "a new coordinator does not notice the loss of members that joined before it was elected",
    },
    Plant {
        name: "leave_without_rebalance",
        source: "Kafka's rule for rebalances",
        about: "a group does not share out the partitions of a member that leaves",
    },
    Plant {
        name: "heartbeat_hides_rebalance",
        source: "Kafka's rule for rebalances",
        about: "the responses to heartbeats do not tell members that their group rebalances",
    },
    Plant {
        name: "offsets_expire_in_rebalance",
        source: "KAFKA-13636",
        about: "offsets of a classic group expire while it rebalances",
    },
    Plant {
        name: "offsets_retention_overflows",
        source: "KAFKA-4472",
        about: "the retention of offsets is computed in 32 bits, and is negative for 30 days",
    },
    Plant {
        name: "static_id_not_written",
        source: "KAFKA-10284",
        about: "the new id of a static member that returns is not written to the log",
    },
    Plant {
        name: "static_return_while_completing",
        source: "KAFKA-9801",
        about: "a static member that returns while the leader assigns causes no new rebalance",
    },
    Plant {
        name: "newcomer_never_expires",
        source: "KAFKA-9752",
        about: "a member that dies in its first generation keeps the long timeout of a newcomer",
    },
    Plant {
        name: "assignment_not_written",
        source: "KAFKA-2017",
        about: "a classic group gives out an assignment that it has not written to the log",
    },
    Plant {
        name: "load_keeps_first_group",
        source: "KAFKA-5600",
        about: "a new coordinator keeps the first record of a classic group that it reads instead of the last",
    },
    Plant {
        name: "load_needs_small_batches",
        source: "KAFKA-7286",
        about: "a new coordinator cannot read a batch that is larger than offsets.load.buffer.size",
    },
    Plant {
        name: "load_refuses_tombstone",
        source: "KAFKA-17306",
        about: "a new coordinator takes it for granted that a tombstone follows its member, which compaction may have removed",
    },
    Plant {
        name: "empty_batch_not_loaded",
        source: "KAFKA-7467",
        about: "a reader of a compacted log takes it for granted that every batch has a record",
    },
    Plant {
        name: "owned_partition_assigned",
        source: "KIP-848's rule",
        about: "a consumer gets a partition that its former owner has not given up yet",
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
