//! Bugs that leave undone what a node owes without being asked. Most of them make no response wrong.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "leaderless_state_ignored",
        source: "Kafka's rule for metadata",
        about: "a follower stays in its old leader epoch until the partition has a leader again",
    },
    Plant {
        name: "unassigned_log_stays",
        source: "KAFKA-13972",
        about: "a restarted broker keeps logs that were deleted or reassigned while it was down",
    },
    Plant {
        name: "deleted_directory_stays",
        source: "Kafka's rule for deleted topics",
        about: "the directory of a removed replica is renamed and never deleted",
    },
    Plant {
        name: "deleted_segment_stays",
        source: "Kafka's rule for retention",
        about: "the files of a removed segment are renamed, and deleted only at the next start",
    },
    Plant {
        name: "follower_keeps_segments",
        source: "KIP-107's rule",
        about: "a follower advances its log start offset but keeps the segments below it",
    },
    Plant {
        name: "retention_ignores_size",
        source: "Kafka's rule for retention",
        about: "`retention.bytes` has no effect",
    },
    Plant {
        name: "log_keeps_configuration",
        source: "KIP-226's rule",
        about: "an open log ignores changes to its topic's configuration",
    },
    Plant { name: "no_roll_by_time", source: "KIP-33's rule", about: "`segment.ms` has no effect" },
    Plant {
        name: "no_flush_by_time",
        source: "Kafka's rule for flushes",
        about: "when `flush.ms` has passed, the log is not flushed",
    },
    Plant {
        name: "flush_keeps_former_time",
        source: "this broker",
        about: "a lowered `flush.ms` takes effect only after the next flush",
    },
    Plant {
        name: "follower_not_checkpointed",
        source: "Kafka's rule for checkpoints",
        about: "checkpoints include only the partitions that the broker leads",
    },
    Plant {
        name: "checkpoint_keeps_removed",
        source: "Kafka's rule for checkpoints",
        about: "the recovery point checkpoint keeps the entry of a removed log",
    },
    Plant { name: "cleaner_skips_followers", source: "a rule of Kafka's cleaner", about: "only leaders compact" },
    Plant { name: "followers_keep_producers", source: "KIP-854's rule", about: "producer ids expire only on leaders" },
    Plant {
        name: "follower_keeps_log_start",
        source: "KIP-107's rule",
        about: "a follower ignores its leader's log start offset",
    },
    Plant {
        name: "idle_follower_keeps_high_watermark",
        source: "KIP-392's rule",
        about: "a follower takes its leader's high watermark only from a response with records",
    },
    Plant {
        name: "follower_rests_after_error",
        source: "the class of KAFKA-4384",
        about: "a follower that was told UNKNOWN_LEADER_EPOCH fetches again only after 5 s",
    },
    Plant {
        name: "high_watermark_waits_for_removed",
        source: "Kafka's rule for the ISR",
        about: "a follower that has fetched in this epoch holds the high watermark back after it has left the ISR",
    },
    Plant {
        name: "metadata_applied_in_bulk",
        source: "KIP-631's rule",
        about: "a broker-only node applies committed metadata only when it has four new records",
    },
    Plant {
        name: "one_metadata_snapshot",
        source: "KIP-630's rule",
        about: "a process writes no metadata snapshots after its first",
    },
    Plant {
        name: "old_snapshots_stay",
        source: "KIP-630's rule",
        about: "`metadata.max.retention.bytes` has no effect",
    },
    Plant {
        name: "leaders_balanced_once",
        source: "Kafka's rule for preferred leaders",
        about: "a controller elects the preferred leaders once, and does not set its timer again",
    },
    Plant {
        name: "election_waits_for_timer",
        source: "KIP-631's rule",
        about: "a leaderless partition gets a leader only at the next periodic check, not when a replica is unfenced",
    },
    Plant {
        name: "reassignment_never_ends",
        source: "KIP-455's rule",
        about: "a reassignment that adds a replica does not complete although all replicas are in sync",
    },
    Plant {
        name: "load_waits_for_timer",
        source: "Kafka's rule for coordinators",
        about: "a coordinator waits 2 s before loading a non-empty log",
    },
    Plant {
        name: "refused_marker_rests",
        source: "KIP-98",
        about: "a rejected or unanswered transaction marker is retried only after 5 s",
    },
    Plant {
        name: "offsets_of_deleted_topic_stay",
        source: "KAFKA-2000",
        about: "group coordinators are not told that a topic was deleted",
    },
];
