//! The configuration of a node: the members of the quorum, and how long to wait.

use std::time::Duration;

use collections::StableSort;
use log::Retention;
use protocol::{NodeId, Uuid};

use crate::message::VoterKey;

/// The configuration that a node gets at its start. The values in the comments are Kafka's defaults.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Config {
    pub node: NodeId,
    /// The id of its metadata directory; zero if it has none.
    pub directory: Uuid,
    /// The voters in the order of their ids, each once. A node that is not among them is an observer.
    pub voters: Vec<VoterKey>,
    /// Whether the log names the voters (`kraft.version` 1). A leader then begins its epoch with three control records
    /// instead of one.
    pub voters_in_log: bool,
    /// Further nodes that an observer asks for the leader, because it may know no voters or only former addresses. Ids
    /// below 0 stand for addresses of unknown nodes.
    pub bootstrap: Vec<NodeId>,
    /// `controller.quorum.election.timeout.ms` (1000); a random part of the same length is added.
    pub election_timeout: Duration,
    /// `controller.quorum.fetch.timeout.ms` (2000).
    pub fetch_timeout: Duration,
    /// `controller.quorum.election.backoff.max.ms` (1000): the longest time that a successor waits after
    /// EndQuorumEpoch.
    pub election_backoff_max: Duration,
    /// `controller.quorum.retry.backoff.ms` (20): the pause after a node responded with an error.
    pub retry_backoff: Duration,
    /// `controller.quorum.append.linger.ms` (25): how long the first proposal waits for others.
    pub append_linger: Duration,
    /// The longest time that a leader may delay the response to a fetch (500 ms).
    pub fetch_wait_max: Duration,
    /// `controller.quorum.fetch.max.bytes` (1 MiB).
    pub fetch_bytes_max: u32,
    /// How long a leader that shuts down waits for a successor (5 s).
    pub shutdown_timeout: Duration,
    /// Waiting proposals are appended at once if they have this many bytes (8 MiB) …
    pub pending_bytes_max: usize,
    /// … or if there are this many batches (10).
    pub pending_batches_max: usize,
    /// `metadata.log.max.record.bytes.between.snapshots` (20 MiB): the node writes a snapshot after this many bytes of
    /// the log.
    pub snapshot_bytes: u64,
    /// `metadata.log.max.snapshot.interval.ms` (1 h): the node writes a snapshot after this time in any case; `None`
    /// for 0.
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

    pub fn others(&self) -> impl Iterator<Item = VoterKey> + '_ {
        self.voters.iter().copied().filter(|voter| voter.id != self.node)
    }

    pub fn majority(&self) -> usize {
        self.voters.len() / 2 + 1
    }

    /// The pause before a voter that refused a pre-vote is asked again. A voter refuses while it still hears the
    /// leader, and some notice later than others that the leader is gone. Kafka waits for the next round, which is
    /// another fetch timeout away. If two nodes ask for pre-votes at the same instant, one of them lets the other go
    /// first for the same time.
    pub fn pre_vote_backoff(&self) -> Duration {
        self.election_timeout / 4
    }

    /// How long a leader stays without fetches from a majority before it resigns: 1.5 fetch timeouts, in whole
    /// milliseconds.
    pub fn check_quorum_timeout(&self) -> Duration {
        Duration::from_millis(u64::try_from(self.fetch_timeout.as_millis() * 3 / 2).unwrap_or(u64::MAX))
    }
}
