//! The table of all checks, including those of the crate `cluster-checks`, which read events and disks.

use Input::{Clients, Disks, Events, Messages, MetadataLog};

/// A row of [`CHECKS`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Check {
    /// The id of the check in docs/internals/checks.md, such as `C-ACK`.
    pub id: &'static str,
    /// The name of the check in scenarios and reports, such as `acked-durable`.
    pub slug: &'static str,
    /// The kind of item that the check counts, such as `acknowledged records`.
    pub unit: &'static str,
    /// The sources of evidence that the check reads in a simulated run.
    pub inputs: &'static [Input],
}

/// A source of evidence for a check.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Input {
    /// What the clients sent and received, and the final read-back of all partitions.
    Clients,
    /// The state changes that brokers and controllers report.
    Events,
    /// The records of the KRaft metadata log.
    MetadataLog,
    /// The files on the nodes' disks.
    Disks,
    /// The requests and responses of all hosts.
    Messages,
}

impl Input {
    /// The name of this input in the reference pages.
    pub const fn word(self) -> &'static str {
        match self {
            Clients => "clients",
            Events => "events",
            MetadataLog => "metadata log",
            Disks => "disks",
            Messages => "messages",
        }
    }
}

const fn check(id: &'static str, slug: &'static str, unit: &'static str, inputs: &'static [Input]) -> Check {
    Check { id, slug, unit, inputs }
}

/// All checks.
pub const CHECKS: &[Check] = &[
    check("C-ACK", "acked-durable", "acknowledged records", &[Clients]),
    check("C-OFF", "one-value-per-offset", "sightings", &[Clients]),
    check("C-CONT", "no-gap-no-step-back", "reads", &[Clients]),
    check("C-PHANTOM", "no-phantom", "records read", &[Clients]),
    check("C-HWSAFE", "high-watermark-safe", "high watermark advances", &[Events]),
    check("C-LOGMATCH", "log-matching", "batches", &[Events]),
    check("C-LEADERCOMP", "leader-complete", "elections", &[Events]),
    check("C-DISK", "recovery-sound", "logs read from disks", &[Events, Disks]),
    check("C-LIVE", "progress", "partitions and sends", &[Clients, Events]),
    check("C-ORD", "producer-order", "records with an ordering guarantee", &[Clients]),
    check("C-PID", "producer-id-unique", "allocated producer ids", &[Events]),
    check("C-TIME", "timestamps", "timestamps and lookups", &[Clients]),
    check("C-ACK1", "acks-one", "records acknowledged with acks=1", &[Clients, Events]),
    check("C-READ-HW", "reads-below-high-watermark", "fetches and records read", &[Clients, Events]),
    check("C-HWMONO", "latest-never-back", "end offsets returned and moved", &[Clients, Events]),
    check("C-START", "log-start-monotone", "log start offsets", &[Clients, Events]),
    check("C-DUP", "no-duplicate", "records that must be unique", &[Clients, Events]),
    check("C-ISR", "isr-sound", "partition states", &[Events, MetadataLog]),
    check("C-EPOCH", "epoch-cache-sound", "leader epochs and checkpoints", &[Events, Disks]),
    check("C-META", "metadata-same", "images, states and snapshots", &[Events, MetadataLog]),
    check("C-CMP-KEY", "compaction-keeps-last", "compactions and latest values", &[Clients, Events, Disks]),
    check("C-CMP-TOMB", "tombstones", "tombstones", &[Clients, Events, Disks]),
    check("C-RAFT-ELECT", "one-quorum-leader", "epochs with a leader", &[Events]),
    check("C-RAFT-HW", "quorum-high-watermark", "quorum high watermark changes", &[Events]),
    check("C-RAFT-MATCH", "quorum-logs-equal", "batches compared", &[Events]),
    check("C-RAFT-DUR", "quorum-durable", "commits", &[Events, Disks]),
    check("C-RAFT-CFG", "snapshot-at-start", "metadata log start offsets", &[Events, Disks]),
    check("C-GRP-EXCL", "one-owner", "assignments", &[Clients, Events]),
    check("C-GRP-COVER", "all-owned", "partitions", &[Clients, Events]),
    check("C-GRP-OFF", "commit-durable", "fetches of committed offsets", &[Clients, Events]),
    check("C-GRP-FENCE", "zombie-commit-rejected", "accepted commits", &[Clients, Events]),
    check("C-GRP-LOSS", "at-least-once", "records", &[Clients, Events]),
    check("C-GRP-LIVE", "rebalance-ends", "rebalance states and members", &[Clients, Events]),
    check("C-GRP-FOLD", "coordinator-state", "groups", &[Events, Disks]),
    check("C-GRP-EXP", "offsets-expire", "offset and group states", &[Events]),
    check("C-TXN-ATOM", "txn-atomic", "transactions", &[Clients, Events]),
    check("C-TXN-ISO", "read-committed", "reads of transactional topics", &[Clients, Events]),
    check("C-TXN-LSO", "lso-advances", "partitions and logs", &[Clients, Events, Disks]),
    check("C-TXN-FENCE", "producer-fenced", "transactions", &[Clients, Events]),
    check("C-TXN-MARK", "markers", "markers and states", &[Clients, Events, Disks]),
    check("C-TXN-CYCLE", "no-cycle", "transaction dependencies", &[Clients, Events]),
    check("C-TXN-V1", "version-1-hole", "transactions that share an epoch", &[Clients, Events, Disks]),
    check("C-TXN-EXP", "ids-expire", "transactional id states", &[Events]),
    check("C-EOS", "exactly-once", "pipeline records", &[Clients, Events]),
    check("C-CMP-TXN", "compaction-keeps-view", "batches of compacted logs", &[Clients, Events, Disks]),
    check("C-FENCE", "stale-refused", "conditions of accepted requests", &[Messages, Events]),
    check("C-VALID", "valid-accepted", "error codes and removals", &[Messages, Events]),
    check("C-EARLY", "committed-first", "messages, records and checkpoints", &[Messages, Events]),
    check("C-STEP", "epoch-steps", "epoch and state changes", &[Messages, Events]),
    check("C-PROMPT", "answered-in-time", "deadlines", &[Messages, Events]),
    check("C-SESSION", "fetch-sessions", "fetch session requests and partitions", &[Messages, Events]),
    check("C-STATE", "responses-match-state", "response fields", &[Messages, Events]),
    check("C-ACL", "authorized", "authorization decisions", &[Messages, MetadataLog]),
    check("C-LOGIN", "authenticated", "authentications and requests", &[Messages, MetadataLog]),
    check("C-QUOTA", "quotas-kept", "waits", &[Messages, MetadataLog]),
    check("C-SHR-DONE", "share-done", "deliveries", &[Messages, Events]),
    check("C-SHR-EXCL", "share-exclusive", "deliveries", &[Messages, Events]),
    check("C-SHR-OWNER", "share-owner", "acknowledgements", &[Messages, Events]),
    check("C-SHR-COUNT", "share-count", "delivery counts", &[Messages, Events]),
    check("C-SHR-ALL", "share-complete", "fetches and finished ranges", &[Messages, Events]),
    check("C-SHR-START", "share-start", "stored start offsets", &[Messages, Events]),
    check("C-SHR-TRUE", "share-true", "delivered batches and ranges", &[Messages, Events]),
    check("C-SHR-WINDOW", "share-window", "first deliveries", &[Messages, Events]),
    check("C-SHR-REPLAY", "share-replay", "records and responses of share coordinators", &[Messages, Events]),
    check("C-OWED", "work-done", "background tasks that became due", &[Events, MetadataLog, Disks]),
    check("C-API", "api-conduct", "protocol fuzzer assertions", &[Clients, Events]),
];

/// Ids and slugs of the checks that scenarios may name.
pub const NAMES: &[(&str, &str)] = &{
    let mut names = [("", ""); CHECKS.len()];
    let mut row = 0;
    while row < CHECKS.len() {
        names[row] = (CHECKS[row].id, CHECKS[row].slug);
        row += 1;
    }
    names
};

impl Check {
    /// Whether the check with this id is about share groups.
    pub fn is_of_share_groups(id: &str) -> bool {
        id.starts_with("C-SHR-")
    }

    /// Whether all rules of the check need what only a node itself knows, such as its timers. Such a check is not
    /// judged on other brokers.
    pub fn needs_inside(&self) -> bool {
        const IDS: &[&str] =
            &["C-PROMPT", "C-SESSION", "C-OWED", "C-GRP-FOLD", "C-GRP-EXP", "C-ACL", "C-LOGIN", "C-QUOTA"];
        IDS.contains(&self.id) || Self::is_of_share_groups(self.id)
    }

    /// Looks up a check by its id, such as `C-ACK`.
    pub fn of(id: &str) -> Option<&'static Self> {
        CHECKS.iter().find(|check| check.id == id)
    }
}
