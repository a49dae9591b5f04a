//! Bugs of the metadata quorum and of the controller.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "restart_as_leader",
        source: "KAFKA-10527",
        about: "a quorum leader that restarts continues to lead the same epoch with whatever log is left on its disk",
    },
    Plant {
        name: "last_replica_standing",
        source: "KIP-966",
        about: "the controller elects a broker that restarted without proof of a clean shutdown",
    },
    Plant {
        name: "hw_at_epoch_start",
        source: "KAFKA-12619",
        about: "a quorum leader commits records of earlier epochs before the first record of its own epoch",
    },
    Plant {
        name: "vote_not_persisted",
        source: "KIP-595",
        about: "a quorum voter responds before its vote is durable",
    },
    Plant {
        name: "no_flush_before_fetch",
        source: "KAFKA-10533",
        about: "a quorum voter advances its fetch offset past records that it has not fsynced",
    },
    Plant {
        name: "snapshot_lacks_last_change",
        source: "KIP-630's rule",
        about: "a metadata snapshot omits the last change before its end offset",
    },
    Plant {
        name: "two_fencings_one_state",
        source: "KAFKA-13173",
        about: "of two brokers that are fenced together, the first stays in its ISRs",
    },
    Plant {
        name: "no_prevote",
        source: "KIP-996",
        about: "a voter that loses contact with its leader starts a new epoch without a pre-vote",
    },
    Plant {
        name: "overlapping_reconfig",
        source: "KIP-853",
        about: "a quorum leader changes the voter set before the previous change is committed",
    },
    Plant {
        name: "removed_leader_counts_itself",
        source: "KAFKA-16530",
        about: "a leader that has removed itself from the voters still counts its own log for the high watermark",
    },
    Plant {
        name: "observer_stands_for_election",
        source: "KAFKA-17067",
        about: "a controller that is not a voter stands for election",
    },
    Plant {
        name: "removed_voter_rejoins",
        source: "KAFKA-19850",
        about: "with auto-join, a removed voter immediately adds itself again",
    },
    Plant {
        name: "vote_by_length",
        source: "noraft #22",
        about: "a voter compares the length of a candidate's log with its own, not the last epochs",
    },
    Plant {
        name: "vote_by_epoch",
        source: "liferaft #6",
        about: "a voter votes for a shorter log of the same last epoch",
    },
    Plant {
        name: "commit_before_own_sync",
        source: "etcd #14370",
        about: "the quorum leader counts its own records as replicated before it has fsynced them",
    },
    Plant {
        name: "elected_before_replay",
        source: "KAFKA-15345",
        about: "a controller becomes active before it has replayed the log up to its epoch",
    },
    Plant {
        name: "quorum_cut_by_offset",
        source: "KAFKA-10487",
        about: "a quorum follower truncates to the leader's diverging offset without checking the epoch",
    },
    Plant { name: "fenced_in_new_isr", source: "KAFKA-13083", about: "a new partition has fenced brokers in its ISR" },
    Plant {
        name: "isr_keeps_removed",
        source: "KAFKA-9672",
        about: "a reassignment ends with the removed replicas still in the ISR",
    },
    Plant {
        name: "reassignment_ends_early",
        source: "KAFKA-15665",
        about: "a reassignment to fewer replicas ends although some that stay are not in sync",
    },
    Plant {
        name: "reassignment_forgets_adding",
        source: "this broker",
        about: "a second request for a running reassignment forgets which replicas are being added",
    },
    Plant {
        name: "preferred_outside_isr",
        source: "KAFKA-9866",
        about: "the preferred replica is elected although it is not in the ISR",
    },
    Plant {
        name: "isr_becomes_empty",
        source: "KAFKA-708",
        about: "the last replica is removed from the ISR although no other replica can be elected",
    },
    Plant {
        name: "quick_bounce_unnoticed",
        source: "KAFKA-7235",
        about: "a broker that restarts within its session timeout stays in its ISRs",
    },
];
