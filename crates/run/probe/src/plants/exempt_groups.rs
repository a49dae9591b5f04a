//! Bugs of groups and transactions that act only where a check has an exemption. They show that the exemption hides no
//! more than its event explains.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "static_return_rewinds_offsets",
        source: "the exemption for a member that was killed",
        about: "the offsets of a group go back by one when a static member returns",
    },
    Plant {
        name: "shared_epoch_abort_commits",
        source: "the exemption for version 1 of transactions",
        about: "an abort commits a transaction that has the epoch of a committed one",
    },
    Plant {
        name: "empty_group_restarts_generations",
        source: "the exemption for a group that has expired",
        about: "a classic group begins its generations again as soon as it is empty",
    },
    Plant {
        name: "retention_counts_from_commit",
        source: "the exemption for an offset that has expired",
        about: "the offsets of an empty classic group expire by the time of their commit",
    },
    Plant {
        name: "memberless_offsets_never_expire",
        source: "the exemption for an offset that has expired",
        about: "offsets of a group that never had members do not expire",
    },
    Plant {
        name: "memberless_offsets_dropped",
        source: "the exemption for an offset that has expired",
        about: "a transaction commits no offset for a group that never had members",
    },
    Plant {
        name: "id_expires_from_start",
        source: "the exemption for a transactional id that has expired",
        about: "the lifetime of a transactional id counts from the start of its last transaction",
    },
    Plant {
        name: "markers_wait_for_all_brokers",
        source: "the exemption for a damaged node",
        about: "no marker is sent while any broker is fenced",
    },
    Plant {
        name: "unclean_leader_forgets_groups",
        source: "the exemption for lost records of groups",
        about: "a coordinator of groups that was elected outside the ISR does not read its log",
    },
    Plant {
        name: "unclean_leader_forgets_transactions",
        source: "the exemption for lost records of transactions",
        about: "a coordinator of transactions that was elected outside the ISR does not read its log",
    },
    Plant {
        name: "offsets_ahead_after_deletion",
        source: "the exemption for a topic that was created again",
        about: "once a topic was deleted, OffsetFetch returns offsets that are too high",
    },
    Plant {
        name: "sessions_end_early",
        source: "the exemption for a fast clock",
        about: "a classic member is removed after three fifths of its session",
    },
    Plant {
        name: "join_phase_ends_early",
        source: "the exemption for a short rebalance timeout",
        about: "a join phase ends after a quarter of the rebalance timeout",
    },
    Plant {
        name: "full_heartbeat_releases",
        source: "the exemption for a late heartbeat",
        about: "a heartbeat with every field releases the partitions that its member is giving up",
    },
    Plant {
        name: "successor_hears_anybody",
        source: "the exemption for a former coordinator",
        about: "a coordinator that has taken over answers the heartbeats of removed members with success",
    },
    Plant {
        name: "rebalance_waits_for_the_silent",
        source: "the bound of a rebalance during a fault",
        about: "a join phase has no end while a member is silent",
    },
    Plant {
        name: "short_expiry_takes_any_marker",
        source: "the exemption for a producer that has expired",
        about: "a log takes markers of any epoch if producers expire within a minute",
    },
    Plant {
        name: "markers_dropped_after_deletion",
        source: "the exemption for the markers of a deleted topic",
        about: "once a topic was deleted, transactions are completed without their markers",
    },
    Plant {
        name: "revocation_ends_early",
        source: "the exemption for a missed revocation",
        about: "a member has a quarter of its rebalance timeout to give up partitions",
    },
    Plant {
        name: "transaction_timeout_doubled",
        source: "the wait for a program's open transaction",
        about: "a coordinator stores twice the timeout for which a producer has asked",
    },
];
