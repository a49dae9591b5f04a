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
        about: "the answers to heartbeats do not tell members that their group rebalances",
    },
];
