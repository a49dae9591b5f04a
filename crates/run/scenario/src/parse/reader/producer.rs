//! The keys of loads that produce. Echo loads share the keys for rate and record size.

use config::Conduct;
use world::Quantiles;

use crate::model::shape::{RateSource, Shape};
use crate::model::swarm::Kind;
use crate::model::{Arrivals, IDEMPOTENT_IN_FLIGHT, Keys, Load, Work};
use crate::parse::key::context::Context;
use crate::parse::key::declaration::{Place, field};
use crate::parse::key::format::{Format, boolean, duration, integer, parsed, size, words};
use crate::parse::key::kafka::{Form, Of};
use crate::parse::key::table::keys;
use crate::parse::reader::common::size_distribution;
use crate::syntax::diagnostic::code;
use crate::syntax::document::{Fields, TomlValue};
use crate::syntax::formula;
use crate::syntax::toml_text::quoted;
use crate::syntax::units::{self, ParseError, RecordSize, show_duration, show_rate, show_share};

keys! {
    static PACE: Load = "Rate and record size", only(|load| load.pace().is_some());

    /// Records, echoes or bytes per second, for all clients together. A producer's rate can
    /// [vary](docs/reference/scenarios.md#rates-that-vary). The load keeps its rate when the cluster does not respond.
    "rate": parsed("rate", |text| parse_rate(text, RecordSize::PROVISIONAL), show_rate_source) => RATE,
        derived("required"), swarm_as(Kind::Rate);
    /// Records arrive at equal or at random intervals. For producers, `"burst(500, 2s)"` adds 500 records at once
    /// every 2 s, and needs no `rate`.
    "arrivals": arrivals() => ARRIVALS, default("uniform"), always, swarm_as(Kind::Word(&["uniform", "poisson"]));
    /// The size of a record's value, or the fixed size of an echo. Above 1 MiB, raise `max.request.size` in `config`
    /// and the brokers' `message.max.bytes`.
    "record": size_distribution() => RECORD, default("1KiB"), always, swarm_as(Kind::Size(16..=1 << 20)),
        written_if(|load| load.options.shape.content.size().is_none());
}

keys! {
    static PRODUCER: Load = "Producers", only(Load::is_producer);

    /// With `"none"`, the `partitioner` chooses the partition. `"seq"` gives each record a new key. `"uniform(1000)"`
    /// picks one of 1,000 keys, and `"zipf(1000, 1.1)"` picks the k-th key with the weight 1/k^1.1. Compacted topics
    /// need keys, so `"none"` means `"uniform(100)"` there.
    "keys": parsed("text", parse_keys, show_keys) => KEYS, default("none"), always;
    /// In compacted topics, the percentage of records that delete their key.
    "tombstones": parsed("share", units::share, show_share) => field!(produce_mut()?.tombstones), unset("none");
    /// The replicas that must have a record before it is acknowledged.
    "acks": acks() => field!(produce_mut()?.acks), default("all"), always, swarm,
        kafka("acks", Of::Producers, Form::Words(&[("all", "all"), ("-1", "all"), ("0", "0"), ("1", "1")]));
    /// Needs `acks = "all"` and `in_flight` of at most 5, and is otherwise off by default.
    "idempotent": boolean() => field!(produce_mut()?.idempotent), default(true), always, swarm,
        kafka("enable.idempotence", Of::Producers, Form::Flag);
    /// The maximum batch size, after compression.
    "batch": size() => field!(produce_mut()?.batch), default("16KiB"), always, swarm,
        kafka("batch.size", Of::Producers, Form::Bytes);
    /// How long a record waits for others to share its batch.
    "linger": duration() => field!(produce_mut()?.linger), default("5ms"), always, swarm,
        kafka("linger.ms", Of::Producers, Form::Millis);
    /// A record without an acknowledgement by this time counts as an error. With `conduct = "kafka"`, the default is
    /// 2 min.
    "timeout": duration() => field!(produce_mut()?.timeout), default("20s"), always, swarm,
        kafka("delivery.timeout.ms", Of::Producers, Form::Millis);
    /// The maximum number of unanswered requests per connection. Without idempotence the default is 1, unless
    /// `conduct` is `"kafka"`.
    "in_flight": integer(1..=100) => field!(produce_mut()?.in_flight), default(IDEMPOTENT_IN_FLIGHT), always, swarm,
        kafka("max.in.flight.requests.per.connection", Of::Producers, Form::Count(1));
    /// Each client has this many [senders that wait](docs/reference/scenarios.md#producers-that-wait) for the
    /// acknowledgement of one `burst` before they send the next.
    "senders": integer(1..=10_000) => field!(options.shape.senders), unset("nothing waits"), hint("sync"),
        unless(why_no_senders);
}

fn why_no_senders(load: &Load) -> Option<&'static str> {
    if load.options.transacts() {
        Some("a transactional producer already waits for each commit")
    } else if matches!(&load.work, Work::Produce(produce) if produce.acks == 0) {
        Some("with `acks = 0` there is no acknowledgement to wait for")
    } else {
        None
    }
}

pub(crate) const KAFKA_REQUEST_TIMEOUT: u64 = 30_000_000_000;
pub(crate) const KAFKA_DELIVERY_TIMEOUT: u64 = 120_000_000_000;

/// Checks the rules between keys, and sets the defaults that depend on other keys.
pub(super) fn complete(load: &mut Load, compatibility_mode: Conduct, fields: &Fields<'_>, cx: &mut Context<'_>) {
    if load.pace().is_some() && !fields.peek("arrivals").starts_with("burst") {
        fields.require("rate", fields.valid("rate"), cx.problems);
    }
    if load.options.shape.bursts.is_some() && fields.valid("rate").is_none() {
        load.options.shape.rate = RateSource::Steps(Vec::new());
    }
    if load.is_echo() && std::mem::take(&mut load.options.shape) != Shape::default() {
        cx.problems.error(
            code::NOT_TOGETHER,
            fields.span.clone(),
            "an echo load needs a fixed rate and size, without bursts",
        );
    }

    // Like Kafka's producer, a load is idempotent by default only if its other values allow it.
    let Work::Produce(produce) = &mut load.work else { return };
    let obstacles = [
        (produce.acks != -1, "idempotence needs `acks = \"all\"`"),
        (load.options.shape.number("retries") == Some(0), "idempotence needs `retries` above 0"),
        (produce.in_flight > IDEMPOTENT_IN_FLIGHT, "idempotence needs `in_flight` of at most 5"),
    ];
    if let Some((_, why)) = obstacles.into_iter().find(|(applies, _)| *applies && produce.idempotent) {
        produce.idempotent = false;
        if let Some(span) = fields.valid("idempotent") {
            cx.conflict(span, "this load cannot be idempotent", why);
        }
    }

    if compatibility_mode == Conduct::Kafka && fields.valid("timeout").is_none() {
        // Java raises its default to make room for one request.
        let request_timeout = match load.options.shape.request_timeout {
            0 => KAFKA_REQUEST_TIMEOUT,
            given => given,
        };
        produce.timeout = KAFKA_DELIVERY_TIMEOUT.max(produce.linger.saturating_add(request_timeout));
    }
    if compatibility_mode != Conduct::Kafka && !produce.idempotent && fields.valid("in_flight").is_none() {
        // More requests could reorder records.
        produce.in_flight = 1;
    }
}

const RATE: Place<Load, (RateSource, Option<u64>)> =
    Place::Computed(|load| Some((load.options.shape.rate.clone(), Some(load.pace()?.rate))), set_rate);

pub(super) fn set_rate(load: &mut Load, (source, fixed): (RateSource, Option<u64>)) {
    let Some(pace) = load.pace_mut() else { return };
    pace.rate = fixed.unwrap_or(pace.rate);
    load.options.shape.rate = source;
}

pub(super) fn parse_rate(text: &str, record: RecordSize) -> Result<(RateSource, Option<u64>), ParseError> {
    match text {
        "phase" => Ok((RateSource::Phases, None)),
        _ if text.starts_with("steps") => Ok((RateSource::Steps(formula::steps(text, record)?), None)),
        _ if matches!(text, "max" | "sustainable") || text.ends_with("capacity") || text.contains("..") => {
            let title = format!("`{text}` is only valid as the `rate` of a phase");
            let mut error = ParseError::new(code::BAD_RATE, 0..text.len(), title)
                .label("set this rate to `phase`, and set `rate` in the first phase");
            error.notes.push(format!("--set load.NAME.rate=phase --set 'timeline.phases.PHASE.rate={text}'"));
            Err(error)
        }
        _ => Ok((RateSource::Fixed, Some(units::record_rate(text, record)?))),
    }
}

fn show_rate_source((source, fixed): (RateSource, Option<u64>)) -> String {
    match source {
        RateSource::Fixed => show_rate(fixed.unwrap_or_default()),
        RateSource::Phases => "phase".to_owned(),
        RateSource::Steps(steps) => formula::show_steps(&steps),
    }
}

/// The spacing of records, and the size and period of bursts.
type Spacing = (Arrivals, Option<(u64, u64)>);

const ARRIVALS: Place<Load, Spacing> = Place::Computed(
    |load| Some((load.pace()?.arrivals, load.options.shape.bursts)),
    |load, (arrivals, bursts)| {
        let Some(pace) = load.pace_mut() else { return };
        pace.arrivals = arrivals;
        load.options.shape.bursts = bursts;
    },
);

fn arrivals() -> Format<Spacing> {
    let uniform = (Arrivals::Uniform, None);
    let choices = [("uniform", uniform), ("poisson", (Arrivals::Poisson, None)), ("burst(N, TIME)", uniform)];
    let plain = words(&choices);
    Format {
        read: Box::new(move |fields, key, cx| {
            if fields.peek(key).starts_with("burst") {
                let bursts = fields.read(key, cx.problems, cx.source, formula::burst)?;
                return Some((Arrivals::Uniform, Some(bursts.value)));
            }
            let offered = if fields.has("echo") { &choices[..2] } else { &choices };
            Some(fields.word(key, offered, &[], cx.problems)?.value)
        }),
        show: Box::new(move |spacing| match spacing {
            (_, Some((records, every))) => format!("\"burst({records}, {})\"", show_duration(every)),
            _ => (plain.show)(spacing),
        }),
        ..plain
    }
}

const RECORD: Place<Load, Quantiles> = Place::Computed(
    |load| load.options.shape.sizes.clone().or(Some(Quantiles::fixed(load.pace()?.record))),
    |load, sizes| {
        let Some(pace) = load.pace_mut() else { return };
        pace.record = sizes.median();
        load.options.shape.sizes = (sizes.points().len() > 1).then_some(sizes);
    },
);

/// The keys, and the exponent of their Zipf distribution.
const KEYS: Place<Load, (Keys, Option<u64>)> = Place::Computed(
    |load| if let Work::Produce(produce) = &load.work { Some((produce.keys, load.options.shape.zipf)) } else { None },
    |load, keys| {
        let Work::Produce(produce) = &mut load.work else { return };
        (produce.keys, load.options.shape.zipf) = keys;
    },
);

fn parse_keys(text: &str) -> Result<(Keys, Option<u64>), ParseError> {
    let uniform = text.strip_circumfix("uniform(", ')');
    match (text, uniform.and_then(|count| count.trim().replace('_', "").parse().ok())) {
        ("none", _) => Ok((Keys::None, None)),
        ("seq", _) => Ok((Keys::Seq, None)),
        (_, Some(count @ 1..)) => Ok((Keys::Uniform(count), None)),
        _ if text.starts_with("zipf(") => formula::zipf(text).map(|(count, skew)| (Keys::Uniform(count), Some(skew))),
        _ => Err(ParseError::new(code::UNKNOWN_WORD, 0..text.len(), format!("invalid `keys` value `{text}`"))
            .label("`none`, `seq`, `uniform(1000)` or `zipf(1000, 1.1)`")),
    }
}

fn show_keys(keys: (Keys, Option<u64>)) -> String {
    match keys {
        (Keys::None, _) => "none".to_owned(),
        (Keys::Seq, _) => "seq".to_owned(),
        (Keys::Uniform(count), None) => format!("uniform({count})"),
        (Keys::Uniform(count), Some(skew)) => format!("zipf({count}, {})", skew as f64 / 100.0),
    }
}

fn acks() -> Format<i16> {
    Format {
        values: "`\"all\"`, `1`, `0`".to_owned(),
        read: Box::new(|fields, key, cx| match &fields.get(key)?.node.value {
            TomlValue::Text(text) if text == "all" => Some(-1),
            TomlValue::Integer(acks @ -1..=1) => Some(*acks as i16),
            _ => {
                cx.problems
                    .error(code::UNKNOWN_WORD, fields.place_of(key)?, "invalid `acks` value")
                    .label("0, 1 or \"all\"");
                None
            }
        }),
        show: Box::new(|acks| if acks == -1 { quoted("all") } else { acks.to_string() }),
        ..words(&[("all", -1), ("1", 1), ("0", 0)])
    }
}
