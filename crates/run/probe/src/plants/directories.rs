//! Bugs of brokers with several log directories.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "offline_replica_made_anew",
        source: "KAFKA-16234",
        about: "a broker that starts with an offline directory makes the replicas of that directory anew in another",
    },
    Plant {
        name: "unmounted_disk_leads",
        source: "this broker",
        about: "a broker whose disk is not mounted creates empty replicas, leads with them, and truncates its followers",
    },
    Plant {
        name: "failed_move_stays_assigned",
        source: "KAFKA-16297",
        about: "the controller keeps the new directory of a replica although its move has failed",
    },
    Plant {
        name: "abandoned_future_serves",
        source: "KAFKA-16082",
        about: "a start takes up the future log of an interrupted move in the place of the current log",
    },
    Plant {
        name: "unreported_failure_ignored",
        source: "KAFKA-15649",
        about: "a broker that cannot tell the controller of a failed directory keeps running",
    },
];
