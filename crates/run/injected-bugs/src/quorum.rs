//! Bugs of the metadata quorum (KRaft) and of its snapshots.

use crate::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "restart_as_leader",
        source: "KAFKA-10527",
        about: "a quorum leader that restarts continues to lead the same epoch with whatever log is left on its disk",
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
    Plant {
        name: "no_fsync_metadata_snapshot",
        source: "KAFKA-15312",
        about: "a metadata snapshot is renamed to its final name without an fsync",
    },
    Plant {
        name: "no_check_quorum",
        source: "KAFKA-15489",
        about: "a quorum leader does not resign when a majority has stopped fetching",
    },
    Plant {
        name: "snapshot_removes_nothing",
        source: "KAFKA-14894",
        about: "a node that loads a snapshot keeps the topics, brokers and configurations that are not in it",
    },
    Plant {
        name: "quorum_refuses_shorter_log",
        source: "KAFKA-12181",
        about: "the quorum leader rejects a node whose fetch offset has gone backwards",
    },
    Plant {
        name: "catching_up_is_silence",
        source: "Redpanda #30817",
        about: "snapshot and diverging-epoch responses do not reset a voter's fetch timeout",
    },
    Plant {
        name: "snapshot_named_one_short",
        source: "KAFKA-14618",
        about: "a metadata snapshot is named after its last offset instead of its end offset",
    },
    Plant {
        name: "quorum_copies_earlier_epoch",
        source: "this broker",
        about: "a quorum follower accepts a batch whose corrupt epoch is lower than the previous batch's",
    },
    Plant {
        name: "quorum_append_must_fit",
        source: "this broker, seed 1400090",
        about: "the quorum leader fails on an append that is larger than a segment",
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
        name: "check_quorum_counts_non_voter",
        source: "KAFKA-16531",
        about: "a leader that is removing itself from the voters counts itself and does not resign without a majority",
    },
    Plant {
        name: "metadata_expires_past_snapshot",
        source: "KAFKA-14238",
        about: "time-based retention deletes segments of the metadata log that no snapshot covers",
    },
    Plant {
        name: "snapshot_omits_producer_ids",
        source: "KAFKA-13357",
        about: "metadata snapshots omit the next producer ID, so IDs are assigned again after one is loaded",
    },
    Plant {
        name: "vote_forgotten_in_epoch",
        source: "CCF #8094",
        about: "a voter that becomes unattached in the same epoch, as after a lost pre-vote, forgets its vote",
    },
];
