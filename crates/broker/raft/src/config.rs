//! The configuration of a node: the members of the quorum, its timeouts and its size limits.

use std::time::Duration;

use collections::StableSort;
use log::Retention;
use protocol::{NodeId, Uuid};

use crate::message::VoterKey;

/// The configuration that a node starts with. The values in parentheses are Kafka's defaults.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Config {
    pub node: NodeId,
    /// The directory id of the node's metadata log, or zero if it has none.
    pub directory: Uuid,
    /// The voters, sorted by id and without duplicates. A node that is not among them is an observer.
    pub voters: Vec<VoterKey>,
    /// Whether the voter set is stored in the log (`kraft.version` 1). A leader then starts its epoch with a
    /// KRaftVersionRecord and a VotersRecord after its LeaderChange record.
    pub voters_in_log: bool,
    /// The bootstrap servers, which a node asks for the leader if it knows no voters or only outdated addresses. A
    /// negative id stands for an address whose node id is unknown.
    pub bootstrap: Vec<NodeId>,
    /// `controller.quorum.election.timeout.ms` (1000). Each timeout is drawn between one and two times this value.
    pub election_timeout: Duration,
    /// `controller.quorum.fetch.timeout.ms` (2000).
    pub fetch_timeout: Duration,
    /// `controller.quorum.election.backoff.max.ms` (1000): the longest time that a successor waits after
    /// EndQuorumEpoch.
    pub election_backoff_max: Duration,
    /// `controller.quorum.retry.backoff.ms` (20): the delay before the next request to a node after an error.
    pub retry_backoff: Duration,
    /// `controller.quorum.append.linger.ms` (25): how long the leader accumulates records before it appends them.
    pub append_linger: Duration,
    /// The longest time that a leader may delay the response to a fetch (500 ms).
    pub fetch_wait_max: Duration,
    /// `controller.quorum.fetch.max.bytes` (1 MiB).
    pub fetch_bytes_max: u32,
    /// How long a leader that shuts down waits for a successor (5 s).
    pub shutdown_timeout: Duration,
    /// Accumulated records are appended without waiting for the linger time once they have this many bytes (8 MiB).
    pub pending_bytes_max: usize,
    /// Accumulated records are appended without waiting for the linger time once they form this many batches (10).
    pub pending_batches_max: usize,
    /// `metadata.log.max.record.bytes.between.snapshots` (20 MiB): the node writes a snapshot after this many bytes of
    /// the log.
    pub snapshot_bytes: u64,
    /// `metadata.log.max.snapshot.interval.ms` (1 h): after this time, any new record causes a snapshot. `None`
    /// disables this, like the value 0.
    pub snapshot_interval: Option<Duration>,
    /// `controller.quorum.fetch.snapshot.max.bytes` (1 MiB).
    pub snapshot_fetch_bytes_max: u32,
    /// `metadata.max.retention.ms` (7 days) and `metadata.max.retention.bytes` (100 MiB) of the snapshots and the log.
    pub retention: Retention,
}

impl Config {
    /// Kafka's defaults for a quorum of `voters`, which are known only by their ids.
    pub fn new(node: NodeId, voters: impl IntoIterator<Item = NodeId>) -> Self {
        let mut voters: Vec<VoterKey> = voters.into_iter().map(VoterKey::of).collect();
        voters.stable_sort();
        voters.dedup();
        Self {
            node,
            directory: Uuid::ZERO,
            voters,
            voters_in_log: false,
            bootstrap: Vec::new(),
            election_timeout: Duration::from_millis(1000),
            fetch_timeout: Duration::from_millis(2000),
            election_backoff_max: Duration::from_millis(1000),
            retry_backoff: Duration::from_millis(20),
            append_linger: Duration::from_millis(25),
            fetch_wait_max: Duration::from_millis(500),
            fetch_bytes_max: 1 << 20,
            shutdown_timeout: Duration::from_secs(5),
            pending_bytes_max: 8 << 20,
            pending_batches_max: 10,
            snapshot_bytes: 20 << 20,
            snapshot_interval: Some(Duration::from_secs(3600)),
            snapshot_fetch_bytes_max: 1 << 20,
            retention: Retention { delete: true, ms: 7 * 24 * 3_600_000, bytes: 100 << 20 },
        }
    }

    pub fn key(&self) -> VoterKey {
        VoterKey { id: self.node, directory: self.directory }
    }

    /// The voter with this id.
    pub fn voter(&self, node: NodeId) -> Option<VoterKey> {
        self.voters.iter().copied().find(|voter| voter.id == node)
    }

    pub fn is_voter(&self) -> bool {
        self.voters.iter().any(|voter| voter.matches(self.key()))
    }

    /// All voters except this node.
    pub fn others(&self) -> impl Iterator<Item = VoterKey> + '_ {
        self.voters.iter().copied().filter(|voter| voter.id != self.node)
    }

    pub fn majority(&self) -> usize {
        self.voters.len() / 2 + 1
    }

    /// The delay before a voter that rejected a pre-vote is asked again.
    ///
    /// A voter rejects pre-votes until its own fetch timeout expires, and some voters notice later than others that the
    /// leader is gone. Kafka asks again only in the next round, a whole fetch timeout later.
    ///
    /// This is also how long a node lets another one go first if both ask for pre-votes at the same time.
    pub fn pre_vote_backoff(&self) -> Duration {
        self.election_timeout / 4
    }

    /// How long a leader stays without fetches from a majority before it resigns: 1.5 fetch timeouts, in whole
    /// milliseconds.
    pub(crate) fn check_quorum_timeout(&self) -> Duration {
        Duration::from_millis(u64::try_from(self.fetch_timeout.as_millis() * 3 / 2).unwrap_or(u64::MAX))
    }
}
