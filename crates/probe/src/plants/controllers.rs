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
        about: "the controller lets a broker lead that returns without the proof of a clean shutdown",
    },
    Plant {
        name: "hw_at_epoch_start",
        source: "KAFKA-12619",
        about: "a quorum leader treats everything below its epoch's start as committed before its first own record is",
    },
    Plant {
        name: "vote_not_persisted",
        source: "KIP-595",
        about: "a voter of the quorum responds before its vote is durable",
    },
    Plant {
        name: "no_flush_before_fetch",
        source: "KAFKA-10533",
        about: "a voter of the quorum continues to fetch behind records that it has not synced",
    },
    Plant {
        name: "snapshot_lacks_last_change",
        source: "KIP-630's rule",
        about: "a node writes a snapshot without the last change below the offset in its name",
    },
];
