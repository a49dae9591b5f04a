//! Bugs of groups and transactions that act only where a check has an exemption. They show that the exemption hides no
//! more than its event explains.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "static_return_rewinds_offsets",
        source: "the exemption for a member that was killed",
        about: "a group's committed offsets go back by one when a static member rejoins",
    },
    Plant {
        name: "shared_epoch_abort_commits",
        source: "the exemption for transaction protocol version 1",
        about: "an abort commits a transaction that has the epoch of a committed one",
    },
    Plant {
        name: "empty_group_restarts_generations",
        source: "the exemption for a group that has expired",
        about: "a classic group resets its generation as soon as it is empty",
    },
    Plant {
        name: "retention_counts_from_commit",
        source: "the exemption for an offset that has expired",
        about: "an empty classic group's offset retention counts from the commit time",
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
        about: "transactional id expiration counts from the start of the last transaction",
    },
    Plant {
        name: "markers_wait_for_all_brokers",
        source: "the exemption for a damaged node",
        about: "no transaction marker is sent while any broker is fenced",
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
        name: "offsets_ahead_after_deletion",
        source: "the exemption for a recreated topic",
        about: "once a topic was deleted, OffsetFetch returns offsets that are too high",
    },
    Plant {
        name: "sessions_end_early",
        source: "the exemption for a fast clock",
        about: "a classic member is removed after three fifths of its session timeout",
    },
    Plant {
        name: "join_phase_ends_early",
        source: "the exemption for a short rebalance timeout",
        about: "a join phase ends after a quarter of the rebalance timeout",
    },
    Plant {
        name: "full_heartbeat_releases",
        source: "the exemption for a late heartbeat",
        about: "a full heartbeat releases partitions that the member is still revoking",
    },
    Plant {
        name: "successor_hears_anybody",
        source: "the exemption for a former coordinator",
        about: "a new coordinator accepts heartbeats from removed members",
    },
    Plant {
        name: "rebalance_waits_for_the_silent",
        source: "the rebalance deadline during a fault",
        about: "a join phase never times out while a member is unresponsive",
    },
    Plant {
        name: "short_expiry_takes_any_marker",
        source: "the exemption for a producer that has expired",
        about: "a log accepts transaction markers of any epoch if producer ids expire within a minute",
    },
    Plant {
        name: "markers_dropped_after_deletion",
        source: "the exemption for the markers of a deleted topic",
        about: "once a topic was deleted, transactions are completed without their markers",
    },
    Plant {
        name: "revocation_ends_early",
        source: "the exemption for a missed revocation",
        about: "a member gets only a quarter of its rebalance timeout to revoke partitions",
    },
    Plant {
        name: "transaction_timeout_doubled",
        source: "the wait for a program's open transaction",
        about: "a coordinator stores twice the transaction timeout that the producer requested",
    },
];
