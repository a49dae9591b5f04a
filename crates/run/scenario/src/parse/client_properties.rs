//! The Kafka client properties that loads accept. A property that sets a key is declared with that key.

use std::sync::LazyLock;

use crate::model::shape::IGNORE_KEYS;
use crate::parse::key::kafka::{ACQUIRE_MODES, CODECS, ClientProperty, Form, Of};
use crate::parse::reader::load;

/// All properties that have an effect. Of two properties with one key, the first one wins.
pub static PROPERTIES: LazyLock<Vec<ClientProperty>> = LazyLock::new(|| {
    let keys = load::TABLES.iter().flat_map(|table| table.specs());
    keys.flat_map(|key| &key.properties).chain(WITHOUT_KEY).copied().collect()
});

const fn property(name: &'static str, of: Of, form: Form) -> ClientProperty {
    ClientProperty { name, of, key: "", form }
}

/// The properties that stay in the `config` of a load.
const WITHOUT_KEY: &[ClientProperty] = &[
    property("socket.connection.setup.timeout.ms", Of::All, Form::Count(1)),
    property("reconnect.backoff.ms", Of::All, Form::Count(1)),
    property("reconnect.backoff.max.ms", Of::All, Form::Count(1)),
    property("retry.backoff.ms", Of::All, Form::Count(1)),
    property("retry.backoff.max.ms", Of::All, Form::Count(1)),
    property("metadata.max.age.ms", Of::All, Form::Count(1)),
    property("send.buffer.bytes", Of::All, Form::Count(-1)),
    property("receive.buffer.bytes", Of::All, Form::Count(-1)),
    property("batch.size", Of::Pipelines, Form::Count(0)),
    property("linger.ms", Of::Pipelines, Form::Count(0)),
    property("compression.type", Of::Pipelines, CODECS),
    property("buffer.memory", Of::Writers, Form::Count(1)),
    property("max.request.size", Of::Writers, Form::Count(1)),
    property("max.block.ms", Of::Writers, Form::Count(0)),
    property("retries", Of::Writers, Form::Count(0)),
    property(IGNORE_KEYS, Of::Producers, Form::Flag),
    property("check.crcs", Of::Readers, Form::Flag),
    property("max.poll.records", Of::Members, Form::Count(1)),
    property("max.poll.interval.ms", Of::Members, Form::Count(1)),
    property("session.timeout.ms", Of::ClassicMembers, Form::Count(1)),
    property("heartbeat.interval.ms", Of::ClassicMembers, Form::Count(1)),
    property("share.acquire.mode", Of::ShareMembers, ACQUIRE_MODES),
    property("share.auto.offset.reset", Of::ShareMembers, Form::Words(&[("earliest", "")])),
    property("share.record.lock.duration.ms", Of::ShareMembers, Form::Count(1)),
    property("share.delivery.count.limit", Of::ShareMembers, Form::Count(1)),
    property("share.partition.max.record.locks", Of::ShareMembers, Form::Count(1)),
    property("share.session.timeout.ms", Of::ShareMembers, Form::Count(1)),
    property("share.heartbeat.interval.ms", Of::ShareMembers, Form::Count(1)),
];

/// Kafka's other properties of clients, by how their names begin.
const IDLE: &[&str] = &[
    "allow.auto.create.topics",
    "bootstrap.servers",
    "client.dns.lookup",
    "client.id",
    "compression.",
    "config.providers",
    "connections.max.idle.ms",
    "default.api.timeout.ms",
    "enable.metrics.push",
    "exclude.internal.topics",
    "interceptor.classes",
    "internal.throw.on.fetch.stable.offset.unsupported",
    "key.",
    "metadata.",
    "metric.reporters",
    "metrics.",
    "partitioner.",
    "sasl.",
    "security.",
    "share.acknowledgement.mode",
    "socket.",
    "ssl.",
    "transaction.two.phase.commit.enable",
    "transactional.id",
    "value.",
];

/// Whether Kafka's clients have a property.
pub fn is_known(name: &str) -> bool {
    PROPERTIES.iter().any(|known| known.name == name) || IDLE.iter().any(|start| name.starts_with(start))
}

/// Whether Kafka's consumers lack a property that no load takes.
pub(crate) fn is_only_of_producers(name: &str) -> bool {
    ["compression.", "partitioner.", "transaction", "metadata.max.idle.ms"].iter().any(|start| name.starts_with(start))
}
