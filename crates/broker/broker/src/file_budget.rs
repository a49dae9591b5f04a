//! [`FileBudget`]: how a node divides its limit of open files.

use std::sync::Arc;

use config::Config;
use tokio::sync::Semaphore;

/// The shares of the limit of open files. Together they never exceed it, so whatever a node serves, it can close and
/// open again.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FileBudget {
    /// The most replicas; each keeps one file open. Connections may use what replicas leave.
    pub replicas: usize,
    /// The connections that are left to clients, to brokers with a listener of their own, and to controllers each,
    /// however many replicas there are.
    pub connections: usize,
    /// The finished segments that are open because they are being read or flushed.
    pub segments: usize,
    /// How many small files the logs write at the same time, and how many logs open, close or are removed at a time.
    pub at_once: usize,
}

impl FileBudget {
    pub fn of(config: &Config) -> Self {
        let limit = config.descriptors_max;
        let connections = (limit / 16).clamp(8, 256);
        let groups = config.client_listeners().count().min(2) + usize::from(config.is_controller);
        let segments = (limit / 32).max(8);
        let at_once = (limit / 64).clamp(4, 64);
        // The runtime, listeners, the metadata log, checkpoints, the cleaner, scrapes, and connections to other nodes.
        let process = 32 + (limit / 64).min(512);
        // A log that is being opened has one more file open than afterwards.
        let others = process + groups * connections + segments + 2 * at_once;
        Self { replicas: limit.saturating_sub(others).max(limit / 8), connections, segments, at_once }
    }

    /// The descriptors that replicas and connections share.
    pub fn room(&self) -> Arc<Semaphore> {
        Arc::new(Semaphore::new(self.replicas.min(Semaphore::MAX_PERMITS)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_replicas_of_a_limit_are_those_of_the_manual() {
        let replicas = |descriptors_max| {
            let properties = [
                ("node.id", "1"),
                ("listeners", "PLAINTEXT://b1:9092,CONTROLLER://b1:9093"),
                ("controller.quorum.voters", "1@b1:9093"),
            ];
            let config = Config::from_properties(properties).expect("a good configuration");
            FileBudget::of(&Config { descriptors_max, ..config }).replicas
        };
        assert_eq!([256, 1_024, 4_096, 65_536].map(replicas), [172, 784, 3_232, 62_304]);
    }
}
