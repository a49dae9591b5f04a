//! Bugs that leave undone what a node owes without being asked. Most of them make no response wrong.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "leaderless_state_ignored",
        source: "Kafka's rule for metadata",
        about: "A follower stays in its epoch until the partition has a leader again",
    },
    Plant {
        name: "unassigned_log_stays",
        source: "KAFKA-13972",
        about: "A broker that starts leaves the logs in place that were deleted or moved while it was down",
    },
    Plant {
        name: "deleted_directory_stays",
        source: "Kafka's rule for deleted topics",
        about: "The directory of a removed replica is renamed and never deleted",
    },
    Plant {
        name: "deleted_segment_stays",
        source: "Kafka's rule for retention",
        about: "The files of a removed segment are renamed, and deleted only at the next start",
    },
    Plant {
        name: "follower_keeps_segments",
        source: "KIP-107's rule",
        about: "A follower raises the start of its log and keeps the segments below",
    },
    Plant {
        name: "retention_ignores_size",
        source: "Kafka's rule for retention",
        about: "`retention.bytes` has no effect",
    },
    Plant {
        name: "log_keeps_configuration",
        source: "KIP-226's rule",
        about: "An open log does not learn that the configuration of its topic has changed",
    },
    Plant { name: "no_roll_by_time", source: "KIP-33's rule", about: "`segment.ms` has no effect" },
    Plant {
        name: "no_flush_by_time",
        source: "Kafka's rule for flushes",
        about: "When `flush.ms` has passed, the log is not flushed",
    },
    Plant {
        name: "flush_keeps_former_time",
        source: "this broker",
        about: "A lowered `flush.ms` counts only after the next flush",
    },
    Plant {
        name: "follower_not_checkpointed",
        source: "Kafka's rule for checkpoints",
        about: "The checkpoints get the offsets of leaders only",
    },
    Plant {
        name: "checkpoint_keeps_removed",
        source: "Kafka's rule for checkpoints",
        about: "The checkpoint of recovery points keeps the entry of a removed log",
    },
    Plant { name: "cleaner_skips_followers", source: "a rule of Kafka's cleaner", about: "Only leaders compact" },
    Plant { name: "followers_keep_producers", source: "KIP-854's rule", about: "Producers expire at leaders only" },
    Plant {
        name: "follower_keeps_log_start",
        source: "KIP-107's rule",
        about: "A follower does not take the log start of its leader",
    },
    Plant {
        name: "idle_follower_keeps_high_watermark",
        source: "KIP-392's rule",
        about: "A follower takes its leader's high watermark only from a response with records",
    },
    Plant {
        name: "follower_rests_after_error",
        source: "the class of KAFKA-4384",
        about: "A follower that was told UNKNOWN_LEADER_EPOCH fetches again only after 5 s",
    },
    Plant {
        name: "high_watermark_waits_for_removed",
        source: "Kafka's rule for the ISR",
        about: "A follower that has fetched in this epoch holds the high watermark back after it has left the ISR",
    },
    Plant {
        name: "metadata_applied_in_bulk",
        source: "KIP-631's rule",
        about: "A broker without a controller applies committed metadata only when it has four new records",
    },
    Plant {
        name: "one_metadata_snapshot",
        source: "KIP-630's rule",
        about: "A process writes no snapshot of the metadata after its first one",
    },
    Plant {
        name: "old_snapshots_stay",
        source: "KIP-630's rule",
        about: "`metadata.max.retention.bytes` has no effect",
    },
    Plant {
        name: "leaders_balanced_once",
        source: "Kafka's rule for preferred leaders",
        about: "A controller elects the preferred leaders once, and does not set its timer again",
    },
    Plant {
        name: "election_waits_for_timer",
        source: "KIP-631's rule",
        about: "A partition without a leader gets none when a replica is unfenced, but at the next periodic look",
    },
    Plant {
        name: "reassignment_never_ends",
        source: "KIP-455's rule",
        about: "A reassignment that adds a replica goes on although all replicas are in sync",
    },
    Plant {
        name: "load_waits_for_timer",
        source: "Kafka's rule for coordinators",
        about: "A coordinator begins to read a log with records only after 2 s",
    },
    Plant {
        name: "refused_marker_rests",
        source: "KIP-98",
        about: "A marker that was refused or got no response is sent again only after 5 s",
    },
    Plant {
        name: "offsets_of_deleted_topic_stay",
        source: "KAFKA-2000",
        about: "The coordinators of groups do not learn that a topic was deleted",
    },
];
