//! How a node divides its limit of open file descriptors between replicas, connections and other uses.

use std::sync::Arc;

use config::Config;
use tokio::sync::Semaphore;

/// The number of file descriptors for each use. Together they stay within the limit, so a node can always reopen the
/// replicas that it was serving when it shut down.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FileBudget {
    /// The maximum number of replicas. Each keeps one file open. Connections may use the descriptors that replicas
    /// leave unused.
    pub replicas: usize,
    /// The number of connections that are guaranteed however many replicas there are. Clients, a separate inter-broker
    /// listener and the controller listeners each get this many.
    pub connections: usize,
    /// The maximum number of inactive segments that are open because they are being read or flushed.
    pub segments: usize,
    /// How many small files the logs may write at the same time, and how many logs may be opened, closed or deleted at
    /// the same time.
    pub max_concurrent: usize,
}

impl FileBudget {
    pub fn of(config: &Config) -> Self {
        let limit = config.descriptors_max;
        let connections = (limit / 16).clamp(8, 256);
        let listener_groups = config.client_listeners().count().min(2) + usize::from(config.is_controller);
        let segments = (limit / 32).max(8);
        let max_concurrent = (limit / 64).clamp(4, 64);

        // Set aside for the runtime, the listeners, the metadata log, checkpoints, the log cleaner, metrics scrapes,
        // and connections to other nodes.
        let process_overhead = 32 + (limit / 64).min(512);
        // `max_concurrent` counts twice: for the small files, and because a log needs one extra file while it is being
        // opened.
        let reserved = process_overhead + listener_groups * connections + segments + 2 * max_concurrent;
        Self { replicas: limit.saturating_sub(reserved).max(limit / 8), connections, segments, max_concurrent }
    }

    /// Creates the pool of file descriptors that replicas and connections share.
    pub fn room(&self) -> Arc<Semaphore> {
        Arc::new(Semaphore::new(self.replicas.min(Semaphore::MAX_PERMITS)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_maximum_number_of_replicas_for_each_file_limit_matches_the_manual() {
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
