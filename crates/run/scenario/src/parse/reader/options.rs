//! The keys that tune producers, consumers and pipelines: idle periods, transactions and single requests.

use std::collections::BTreeMap;

use protocol::ApiKey;
use protocol::batch::Codec;

use crate::model::swarm::Kind;
use crate::model::{Load, Produce, Work};
use crate::parse::key::choice;
use crate::parse::key::context::Context;
use crate::parse::key::declaration::{Place, field};
use crate::parse::key::format::{Format, KeyValue, boolean, custom, duration, integer, share, size, string, words};
use crate::parse::key::kafka::{self, Form, Of};
use crate::parse::key::table::keys;
use crate::syntax::document::Fields;
use crate::syntax::toml_text;

keys! {
    static OPTIONS: Load = "Client options and transactions", only(|load| load.reads() || load.writes());

    /// Producers: only this many partitions receive records. The others stay idle.
    "partitions": integer(1..=10_000) => field!(options.partitions), only(Load::is_producer), unset("all"), swarm;
    /// Producers: this many records are sent at once, to one partition if they have no keys. The rate is unchanged.
    "burst": integer(1..=10_000) => field!(options.burst), only(Load::is_producer), default(1), swarm;
    /// Producers: the compression codec.
    "compression": as_in_swarm(codec()) => field!(options.compression), only(Load::is_producer), default("none"), swarm,
        kafka("compression.type", Of::Producers, kafka::CODECS);
    /// Producers: timestamps are ahead of the clock by a random time up to this limit, so they are not monotonic.
    "time_spread": duration() => field!(options.time_spread), only(Load::is_producer), default("0s"), swarm;
    /// Producers, and consumers without a group: each client alternately works for about this time and idles for it.
    "silence": duration() => field!(options.silence), only(|load| !load.is_pipeline()), unless(is_member),
        default("0s"), swarm;
    /// Producers, and consumers without a group: a new client replaces the old one after about this time. A new
    /// consumer starts at the beginning of the log.
    "lifetime": duration() => field!(options.lifetime), only(|load| !load.is_pipeline()), unless(is_member),
        unset("unlimited"), swarm;
    /// Consumers: whether they see the records of open and aborted transactions.
    "isolation": as_in_swarm(words(&[("read_uncommitted", false), ("read_committed", true)]))
        => field!(options.reads_committed), only(Load::is_consumer), default("read_uncommitted"), swarm,
        kafka("isolation.level", Of::Consumers, kafka::ISOLATIONS),
        kafka("share.isolation.level", Of::ShareMembers, kafka::ISOLATIONS);
    /// Consumers and pipelines: read from a replica in this rack (KIP-392). `"own"` is each client's own rack. Without
    /// `broker.rack`, a broker's rack is its host name, such as `"b2"`.
    "rack": as_in_swarm(string()) => field!(options.rack), only(Load::reads), unset("none"), swarm,
        unless(|load| load.queue().map(|_| "members of a share group read only from leaders")),
        kafka("client.rack", Of::Readers, Form::Text);
    /// Consumers and pipelines: the maximum data per partition in a fetch response.
    "fetch": as_in_swarm(Format { kind: Some(Kind::Size(1..=1 << 30)), ..size() }) => field!(options.fetch),
        only(Load::reads), default("1MiB"), swarm, kafka("max.partition.fetch.bytes", Of::Readers, Form::Bytes),
        unless(|load| load.queue().map(|_| "share consumers support only `fetch_max` and `max.poll.records`"));
    /// Consumers and pipelines: how long a fetch waits for data.
    "fetch_wait": duration() => field!(options.fetch_wait), only(Load::reads), unset("500 ms; 100 ms with fast timers"),
        swarm, kafka("fetch.max.wait.ms", Of::Readers, Form::Millis);
    /// Producers: write transactions of this many records. The other transaction keys need this key or a pipeline.
    "transaction": integer(1..=10_000) => field!(options.transaction), only(Load::is_producer), unset("none"), swarm;
    /// The percentage of transactions that the client aborts. A pipeline copies aborted records again.
    "aborts": wide_share() => field!(options.aborts), only(Load::writes), unless(no_transactions), default("0%"), swarm;
    /// Producers: the percentage of transactions that are left to time out. The client continues with a new
    /// transactional id.
    "abandons": wide_share() => field!(options.abandons), only(Load::is_producer), unless(no_transactions),
        default("0%"), swarm;
    /// Producers: the percentage of transactions during which a second producer takes over the transactional id, while
    /// the first one continues as a zombie.
    "twins": wide_share() => field!(options.twins), only(Load::is_producer), unless(no_transactions), default("0%"),
        swarm;
    /// Producers: the percentage of transactions that also commit an offset for a new group. It is read back at the
    /// end.
    "offsets": wide_share() => field!(options.offsets), only(Load::is_producer), unless(no_transactions), default("0%"),
        swarm;
    /// The transaction protocol. Version 2 has an epoch per transaction (KIP-890). Clients use version 1 if the
    /// cluster's `transaction.version` is below 2.
    "version": integer(1..=2) => field!(options.version), only(Load::writes), unless(no_transactions), default(2),
        swarm;
    /// The coordinator aborts a transaction after this time.
    "transaction_timeout": duration() => field!(options.transaction_timeout), only(Load::writes),
        unless(no_transactions), unset("60 s; 4 s with fast timers"), swarm, lint_extremes,
        kafka("transaction.timeout.ms", Of::Transactions, Form::Millis);
    /// Without a response by this time, the client closes the connection and retries. It should exceed `fetch_wait`.
    "request_timeout": duration() => field!(options.shape.request_timeout), unset("30 s; 1 s with fast timers"), swarm,
        kafka("request.timeout.ms", Of::All, Form::Millis);
    /// Producers and pipelines: records without a key go to each partition in turn, stick to one for `batch` bytes,
    /// or move on with each batch. Java's producer and `conduct = "kafka"` are sticky; 2.4 to 3.2 were `"per-batch"`.
    "partitioner": as_in_swarm(words(PARTITIONERS)).optional() => PARTITIONER, only(Load::writes),
        unset("depends on `conduct`"), swarm, kafka("partitioner.class", Of::Writers, kafka::PARTITIONERS);
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Partitioner {
    RoundRobin,
    Sticky,
    PerBatch,
}

const PARTITIONERS: &[(&str, Partitioner)] =
    &[("round-robin", Partitioner::RoundRobin), ("sticky", Partitioner::Sticky), ("per-batch", Partitioner::PerBatch)];

/// Both sticky partitioners set `Shape::is_sticky`. They differ only in when they switch to another partition.
const PARTITIONER: Place<Load, Option<Partitioner>> = Place::Computed(
    |load| {
        let shape = &load.options.shape;
        let sticky = if shape.switches_with_each_batch { Partitioner::PerBatch } else { Partitioner::Sticky };
        Some(shape.is_sticky.map(|is_sticky| if is_sticky { sticky } else { Partitioner::RoundRobin }))
    },
    |load, partitioner| {
        let shape = &mut load.options.shape;
        shape.is_sticky = partitioner.map(|it| it != Partitioner::RoundRobin);
        shape.switches_with_each_batch = partitioner == Some(Partitioner::PerBatch);
    },
);

keys! {
    static PROTOCOL: Load = "Client properties and requests", only(|load| load.reads() || load.writes());

    /// The path of a file with [client properties](docs/reference/scenarios.md#client-properties). Other keys
    /// override it.
    "properties": string();
    /// [Client properties](docs/reference/scenarios.md#client-properties), by their names in Kafka.
    "config": custom("table", read_config, |it| toml_text::properties(&it)) => field!(options.shape.config), unset("");
    /// The pause before a retry: `retry.backoff.ms` and its maximum. With a few ms, a client asks a new leader at once.
    "backoff": duration().optional() => field!(options.shape.backoff), unset("100 ms to 1 s; half with fast timers");
    /// Producers without transactions: the Produce version.
    "api_version": version_of(ApiKey::Produce) => field!(options.shape.api_version), only(Load::is_producer),
        unset("the newest");
    /// Consumers without a group: the Fetch version.
    "api_version": version_of(ApiKey::Fetch) => field!(options.shape.api_version), only(Load::is_consumer),
        unset("the newest");
    /// Consumers and pipelines: whether they use fetch sessions (KIP-227), as they do with `conduct = "kafka"`.
    "fetch_session": boolean().optional() => field!(options.shape.has_fetch_session), only(Load::reads),
        unset("depends on `conduct`");
    /// Consumers and pipelines: the minimum amount of data that a fetch waits for.
    "fetch_min": size().optional() => field!(options.shape.fetch_min), only(Load::reads), unset("1 B"),
        kafka("fetch.min.bytes", Of::Readers, Form::Bytes);
    /// Consumers and pipelines: the maximum data in a fetch response.
    "fetch_max": size().optional() => field!(options.shape.fetch_max), only(Load::reads), unset("50 MiB"),
        kafka("fetch.max.bytes", Of::Readers, Form::Bytes);
}

/// Checks the rules that apply to a file, but not to generated values.
pub(super) fn check(load: &Load, fields: &Fields<'_>, cx: &mut Context<'_>) {
    if let (Some(span), Work::Produce(Produce { idempotent: false, .. })) = (fields.valid("transaction"), &load.work) {
        let why = "transactions need an idempotent producer with acks=all and `in_flight` of at most 5";
        cx.conflict(span, "this load cannot have `transaction`", why);
    }

    let Some((span, version)) = fields.valid("api_version").zip(load.options.shape.api_version) else { return };
    let title = "this load cannot have this `api_version`";
    if load.group().is_some() || load.options.transacts() {
        cx.conflict(span, title, "`api_version` cannot be used with groups or transactions");
    } else if version < 7 && load.options.compression == Codec::Zstd {
        cx.conflict(span, title, "zstd needs Produce version 7 or later");
    }
}

fn no_transactions(load: &Load) -> Option<&'static str> {
    let why = "this key needs transactions: set the records per transaction, like `transaction = 5`";
    if load.options.transacts() { None } else { Some(why) }
}

fn is_member(load: &Load) -> Option<&'static str> {
    load.group_name().map(|_| "to make group members leave and rejoin, use the faults `rest` and `kill`")
}

/// Validates a value with the limits and messages of `[swarm]`.
fn as_in_swarm<V: KeyValue>(format: Format<V>) -> Format<V> {
    let kind = format.kind.clone().expect("[swarm] can generate this format");
    Format {
        read: Box::new(move |fields, key, cx| {
            fields.read(key, cx.problems, cx.source, |text| choice::value(text, &kind, key))?;
            (format.read)(fields, key, cx)
        }),
        ..format
    }
}

fn codec() -> Format<Codec> {
    words(&[Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd].map(|codec| (codec.name(), codec)))
}

/// A share in a `u64` field.
fn wide_share() -> Format<u64> {
    share().map(|share, _| share.into(), |share| share.try_into().ok())
}

fn version_of(api: ApiKey) -> Format<Option<i16>> {
    integer(api.min_version().into()..=api.max_version().into()).optional()
}

/// The properties have been validated by now, and those with a key have been replaced by that key.
fn read_config(fields: &mut Fields<'_>, key: &'static str, cx: &mut Context<'_>) -> Option<BTreeMap<String, String>> {
    let entries = fields.entries(key, cx.problems).iter();
    Some(entries.filter_map(|entry| Some((entry.key.clone(), entry.node.value.as_property()?))).collect())
}
