//! Bugs in how a coordinator loads, writes and gives up its partition.

use crate::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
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
        name: "load_stops_at_high_watermark",
        source: "Kafka's rule for commits",
        about: "a new group coordinator loads its log only up to the high watermark",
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
        name: "reelected_coordinator_reloads",
        source: "this broker, seed 701913",
        about: "when the same leader is re-elected, its coordinator's appends fail and it reloads its groups",
    },
    Plant {
        name: "stopping_shard_reloads",
        source: "this broker, seed 1700690",
        about: "a shard that is shutting down reloads coordinators that it has unloaded",
    },
    Plant {
        name: "unclean_leader_forgets_groups",
        source: "the exemption for lost __consumer_offsets records",
        about: "a group coordinator does not load its log after an unclean election",
    },
    Plant {
        name: "unclean_leader_forgets_transactions",
        source: "the exemption for lost __transaction_state records",
        about: "a transaction coordinator does not load its log after an unclean election",
    },
    Plant {
        name: "load_waits_for_timer",
        source: "Kafka's rule for coordinators",
        about: "a coordinator waits 2 s before loading a non-empty log",
    },
    Plant {
        name: "loaded_state_counts_committed",
        source: "KAFKA-16973",
        about: "until its first write, a newly loaded coordinator responds from state that is not committed yet",
    },
    Plant {
        name: "load_refuses_two_owners",
        source: "KAFKA-19862",
        about: "a coordinator's load fails if concurrent compaction hides that a member has released a partition",
    },
];
