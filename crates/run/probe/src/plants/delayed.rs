//! Bugs that begin with the event which an excuse needs. From then on the simulator plants another bug.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "diverging_fetch_counts_after_wipe",
        source: "the excuse for members that lost their disk",
        about: "`diverging_fetch_counts`, from the moment when a disk is replaced",
    },
    Plant {
        name: "vote_not_persisted_after_wipe",
        source: "the excuse for lost votes",
        about: "`vote_not_persisted`, from the moment when a disk is replaced",
    },
    Plant {
        name: "trunc_to_hw_after_damage",
        source: "the excuse for replicas on damaged files",
        about: "`trunc_to_hw`, from the moment when a fault has damaged a file",
    },
    Plant {
        name: "idle_follower_leaves_isr_after_damage",
        source: "the excuse for partitions with a damaged disk",
        about: "`idle_follower_leaves_isr`, from the moment when a fault has damaged a file",
    },
    Plant {
        name: "snapshot_lacks_last_change_after_damage",
        source: "the excuse for damaged metadata logs",
        about: "`snapshot_lacks_last_change`, from the moment when a fault has damaged a file",
    },
    Plant {
        name: "load_keeps_first_group_after_damage",
        source: "the excuse for a coordinator's damaged log",
        about: "`load_keeps_first_group`, from the moment when a fault has damaged a file",
    },
    Plant {
        name: "dirty_visible_after_twin",
        source: "the excuse for twins",
        about: "`dirty_visible`, from the moment when a twin starts",
    },
    Plant {
        name: "aborted_offsets_kept_after_deletion",
        source: "the excuse for the offsets of a deleted topic",
        about: "`aborted_offsets_kept`, from the moment when a topic is deleted",
    },
    Plant {
        name: "fence_abort_no_bump_after_cut",
        source: "the excuse for lost producer epochs",
        about: "`fence_abort_no_bump`, from the moment when a log of transactions is cut",
    },
    Plant {
        name: "no_prevote_after_naming",
        source: "the excuse for naming the voters",
        about: "`no_prevote`, from the moment when the leader is ordered to name the voters",
    },
];
