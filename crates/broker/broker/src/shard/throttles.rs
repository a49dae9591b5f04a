//! Replication quotas (KIP-73). All bytes of throttled replicas count, but only replicas outside the ISR are delayed.
//!
//! A throttle must never delay a follower for which the high watermark waits, because producers would wait with it.
//! That includes a follower that is about to join the ISR. So both sides use the same test: a follower lags if the
//! records of a fetch response end below the high watermark. Then the leader stops waiting for it, and either side may
//! throttle it until it catches up.

use std::sync::{Arc, Mutex};

use collections::SortedSet;
use config::Config;
use config::values::BrokerValues;
use metadata::{Image, ResourceKind};
use protocol::{Monotonic, TopicIdPartition, Uuid};
use runtime::lock;
use security::quota::{Rate, Window};

use crate::access::window;

/// The quota of the leader side or the follower side. Each shard has a clone, and all clones share the measured rate.
#[derive(Clone)]
pub struct ReplicationThrottle {
    /// `leader` or `follower`.
    side: &'static str,
    window: Window,
    used: Arc<Mutex<Rate>>,
    rate: f64,
    /// This broker's throttled replicas. Empty if no rate is set.
    pub listed: SortedSet<TopicIdPartition>,
    /// The topics that list replicas of any broker. Another broker may have a rate although this one has none.
    pub topics: SortedSet<Uuid>,
}

impl ReplicationThrottle {
    pub fn new(config: &Config, side: &'static str) -> Self {
        Self {
            side,
            window: window(config, "replication.quota"),
            used: Arc::default(),
            rate: 0.0,
            listed: SortedSet::new(),
            topics: SortedSet::new(),
        }
    }

    /// Reads the rate and the throttled replicas from an image. Returns the replicas whose limit was raised or removed.
    pub fn configure(&mut self, image: &Image, config: &Config) -> SortedSet<TopicIdPartition> {
        let mut relaxed = std::mem::take(&mut self.listed);
        let old_rate = self.rate;
        self.topics.clear();

        // As in Kafka, this key is dynamic only: it has no effect in a properties file.
        let name = format!("{}.replication.throttled.rate", self.side);
        let values = BrokerValues::new(image, config);
        let set = [values.own, values.cluster].into_iter().flatten().find_map(|it| it.get(name.as_str()));
        let rate = set.map(|it| &**it).or(config.given.get(Config::THROTTLED_RATE).map(String::as_str));
        let rate = rate.and_then(|it| it.trim().parse().ok()).filter(|rate: &i64| *rate < i64::MAX);
        self.rate = rate.unwrap_or(i64::MAX) as f64;

        let key = format!("{}.replication.throttled.replicas", self.side);
        for (resource, values) in image.all_configs().iter().filter(|(it, _)| it.kind == ResourceKind::Topic) {
            let Some((topic, list)) = image.topic_named(&resource.name).zip(values.get(key.as_str())) else { continue };
            if !list.trim().is_empty() {
                self.topics.insert(topic.id);
            }
            if rate.is_none() {
                continue;
            }

            let pairs = list.split(',').filter_map(|pair| pair.trim().split_once(':'));
            let own = pairs.filter(|(_, node)| node.parse() == Ok(config.node_id.0)).filter_map(|it| it.0.parse().ok());
            let with_topic = |partition| TopicIdPartition { topic_id: topic.id, partition };
            self.listed.extend(own.map(with_topic));
            if list.trim() == "*" {
                self.listed.extend(topic.partitions.keys().copied().map(with_topic));
            }
        }

        relaxed.retain(|partition| self.rate > old_rate || !self.listed.contains(partition));
        relaxed
    }

    /// Counts the bytes against the quota if the partition is throttled. Returns whether they were counted.
    pub fn add(&self, now: Monotonic, partition: TopicIdPartition, bytes: usize) -> bool {
        let counts = bytes > 0 && self.listed.contains(&partition);
        if counts {
            lock(&self.used).add(now, self.window, bytes as f64);
        }
        counts
    }

    /// The time until which the quota is exceeded, if it is.
    pub(crate) fn exceeded_until(&self, now: Monotonic) -> Option<Monotonic> {
        let wait = lock(&self.used).wait_of_replicas(now, self.window, self.rate);
        (!wait.is_zero()).then(|| now + wait)
    }
}
