//! Properties with values that they cannot have.

pub(crate) const INVALID_OF_TOPICS: &[(&str, &str)] = &[
    ("no.such.key", "1"),
    ("cleanup.policy", "sweep"),
    ("compression.type", "zip"),
    ("compression.gzip.level", "0"),
    ("leader.replication.throttled.replicas", "0"),
    ("min.cleanable.dirty.ratio", "1.5"),
    ("min.insync.replicas", "0"),
    ("preallocate", "perhaps"),
    ("retention.ms", "long"),
    ("segment.ms", "0"),
];

pub(crate) const INVALID_OF_BROKERS: &[(&str, &str)] = &[
    ("compression.type", "zip"),
    ("log.cleanup.policy", "sweep"),
    ("log.retention.ms", "long"),
    ("max.connections", "-1"),
    ("node.id", "7"),
    ("num.io.threads", "4000"),
    ("ssl.key.password", "open"),
];

pub(crate) const INVALID_OF_GROUPS: &[(&str, &str)] = &[
    ("no.such.key", "1"),
    ("consumer.heartbeat.interval.ms", "2000000000"),
    ("consumer.session.timeout.ms", "0"),
    ("share.auto.offset.reset", "never"),
    ("share.isolation.level", "none"),
];
