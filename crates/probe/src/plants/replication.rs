//! Bugs of the leaders and followers of partitions.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "trunc_to_hw",
        source: "KIP-101, KAFKA-1211",
        about: "a new follower truncates to its own high watermark instead of asking the leader where its epoch ended",
    },
    Plant {
        name: "hw_uses_committed_isr",
        source: "KIP-497",
        about: "the high watermark ignores a replica while its addition to the ISR is in flight",
    },
    Plant {
        name: "latest_goes_back",
        source: "KIP-207, KAFKA-2334",
        about: "a new leader answers ListOffsets(latest) before its high watermark has reached its epoch's start",
    },
    Plant {
        name: "fenced_joins_isr",
        source: "KIP-841, KAFKA-13916",
        about: "leader and controller add a fenced broker, or one that shuts down, to the ISR",
    },
];
