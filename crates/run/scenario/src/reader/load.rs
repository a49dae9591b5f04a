//! Reads `[load.NAME]`.

use client::GroupProtocol;
use config::Conduct;
use protocol::ApiKey;
use protocol::batch::Codec;

use crate::diagnostic::{Spanned, closest, code};
use crate::document::{Entry, Fields, TomlValue, duration, table};
use crate::model::handling::CommitAt;
use crate::model::load_options::{LoadOption, LoadOptions};
use crate::model::shape::{RateSource, Shape, Unusual};
use crate::model::swarm::{Drawn, Key, Kind};
use crate::model::{
    Arrivals, GROUP_PROTOCOLS, Group, GroupAssignor, IDEMPOTENT_IN_FLIGHT, Keys, Load, Pace, Produce, Work,
};
use crate::reader::context::Context;
use crate::reader::{content, handling, queue, racks, swarm};
use crate::units::{self, ParseError};
use crate::{formula, term};

const KINDS: [&str; 5] = ["produce", "consume", "transact", "echo", "unusual"];

/// The keys of [`read_protocol`].
const OF_PROTOCOL: [&str; 5] = ["backoff", "api_version", "fetch_session", "fetch_min", "fetch_max"];

/// The rate of an unusual load if nothing is said.
const UNUSUAL_RATE: u64 = 10_000;

/// The time between two transactions of a pipeline if nothing is said, as in Kafka Streams.
const TRANSACTION_EVERY: u64 = 100_000_000;

/// Reads one of `all` loads.
pub(super) fn load(entry: &Entry, all: &[Entry], conduct: Conduct, cx: &mut Context<'_>) -> Option<Load> {
    let entries = table(&entry.node, &entry.key, cx.problems)?;
    let title = format!("[load.{}]", entry.key);
    let mut fields = Fields::new(title.clone(), entry.key_span.clone(), entries);
    fields.later(&["admin"]);
    fields.hint("topic", "produce");
    fields.hint("size", "record");
    let mut kinds = KINDS.iter().filter(|kind| fields.has(kind)).copied();
    let kind = kinds.next();
    if let Some(second) = kinds.next() {
        let span = entries.iter().find(|entry| entry.key == second).map_or(0..0, |entry| entry.key_span.clone());
        let does = if second == "unusual" { "is unusual".to_owned() } else { format!("{second}s") };
        cx.problems.error(code::NOT_TOGETHER, span, format!("{title} both {}s and {does}", kind.unwrap_or_default()));
        return None;
    }
    let clients = fields.integer("clients", 1..=1_000, cx.problems);
    let mut options = LoadOptions::default();
    if matches!(kind, Some("produce" | "consume" | "transact")) {
        // Both were checked when the file was included.
        fields.text("properties", cx.problems);
        options.shape.racks = racks::of_clients(&mut fields, cx);
        let config = fields.table("config", cx.problems).map_or(&[][..], |(_, entries)| entries).iter();
        options.shape.config = config.filter_map(|it| Some((it.key.clone(), it.node.value.as_property()?))).collect();
    }
    let work = match kind {
        Some("produce") => produce(&mut fields, &mut options.shape, conduct, cx).map(Work::Produce),
        Some("consume") => {
            let topic = topics(&mut fields, &mut options.shape, cx);
            consume(&mut fields, topic, None, &mut options.shape, cx)
        }
        Some("transact") => {
            let (from, to) = transact(&mut fields, cx).unzip();
            options.copies_to = to.map(|to| Spanned::new(to.value.to_owned(), to.span));
            options.reads_committed = true;
            consume(&mut fields, from, Some(&entry.key), &mut options.shape, cx)
        }
        Some("unusual") => unusual(&mut fields, entry, cx),
        Some(_) => echo(&mut fields, cx),
        None => {
            if !fields.has("admin") {
                let others: Vec<&str> = all.iter().map(|it| it.key.as_str()).filter(|it| *it != entry.key).collect();
                let problem =
                    cx.problems.error(code::MISSING_KEY, entry.key_span.clone(), format!("{title} does nothing"));
                problem.label("it needs `produce`, `consume`, `transact`, `echo` or `unusual`");
                if let Some(other) = closest(&entry.key, &others) {
                    problem.note(format!("did you mean `{other}`?"));
                }
            }
            for kind in KINDS {
                fields.get(kind);
            }
            None
        }
    };
    let mut load = work.map(|work| Load {
        name: Spanned::new(entry.key.clone(), entry.key_span.clone()),
        clients: clients.as_ref().and_then(|found| u32::try_from(found.value).ok()).unwrap_or(1),
        work,
        options,
    });
    match &mut load {
        Some(load) => {
            read_options(&mut fields, load, cx);
            read_protocol(&mut fields, load, cx);
            if load.consumed().is_some() {
                handling::read(&mut fields, load, clients, cx);
            }
            if load.written().is_some() {
                content::read(&mut fields, load, cx);
            }
            fields.finish(cx.problems);
        }
        None if kind.is_some() => fields.finish_except(cx.problems, |key| {
            [&OF_PROTOCOL[..], &handling::KEYS, &content::KEYS].iter().any(|keys| keys.contains(&key))
                || LoadOption::all().any(|(name, _)| name == key)
        }),
        None => {}
    }
    load
}

fn read_options(fields: &mut Fields<'_>, load: &mut Load, cx: &mut Context<'_>) {
    for (name, option) in LoadOption::all() {
        let key = Key::LoadOption(option);
        let found = match key.kind() {
            _ if !option.is_of(load) => None,
            Kind::Count(range) => {
                let found = fields.integer(name, range.start().cast_signed()..=range.end().cast_signed(), cx.problems);
                found.map(|found| Spanned::new(Drawn::Number(found.value.cast_unsigned()), found.span))
            }
            _ => fields.read(name, cx.problems, cx.source, |text| swarm::value(text, key, name)),
        };
        let Some(found) = found else { continue };
        let obstacle = match &load.work {
            Work::Produce(produce) if option == LoadOption::Transaction && !produce.idempotent => {
                Some("it takes an idempotent load, with all acks and `in_flight = 5` or less")
            }
            _ => option.obstacle(load),
        };
        if let Some(why) = obstacle {
            cx.problems.error(code::NOT_TOGETHER, found.span, format!("this load cannot have `{name}`")).label(why);
        }
        load.options.set(option, &found.value);
    }
}

/// Reads how the clients of a load speak the protocol.
fn read_protocol(fields: &mut Fields<'_>, load: &mut Load, cx: &mut Context<'_>) {
    let api = match &load.work {
        Work::Produce(_) => ApiKey::Produce,
        _ if load.consumed().is_some() => ApiKey::Fetch,
        _ => return,
    };
    let is_coordinated = load.group().is_some() || load.options.transacts();
    let is_pipeline = load.options.copies_to.is_some();
    let needs_zstd = load.options.compression == Codec::Zstd;
    let shape = &mut load.options.shape;
    shape.backoff = duration(fields, "backoff", cx.problems, cx.source).map(|found| found.value);
    if api == ApiKey::Fetch {
        shape.has_fetch_session = fields.boolean("fetch_session", cx.problems).map(|found| found.value);
        let mut size = |key| fields.read(key, cx.problems, cx.source, units::size).map(|found| found.value);
        shape.fetch_min = size("fetch_min");
        shape.fetch_max = size("fetch_max");
    }
    let versions = i64::from(api.min_version())..=i64::from(api.max_version());
    let version = if is_pipeline { None } else { fields.integer("api_version", versions, cx.problems) };
    let Some(version) = version else { return };
    shape.api_version = i16::try_from(version.value).ok();
    let why = match version.value {
        _ if is_coordinated => "it is for loads without a group and without transactions",
        ..7 if needs_zstd => "zstd came with version 7",
        _ => return,
    };
    cx.problems.error(code::NOT_TOGETHER, version.span, "this load cannot have this `api_version`").label(why);
}

fn unusual(fields: &mut Fields<'_>, entry: &Entry, cx: &mut Context<'_>) -> Option<Work> {
    if !entry.key.bytes().all(|letter| letter.is_ascii_alphanumeric() || b"._-".contains(&letter)) {
        cx.problems
            .error(code::OUT_OF_RANGE, entry.key_span.clone(), "the topics of this load cannot be named after it")
            .label("use letters, digits, `.`, `_` and `-`");
    }
    let rate = fields.read("rate", cx.problems, cx.source, units::rate).map_or(UNUSUAL_RATE, |found| found.value);
    let kind = fields.word("unusual", Unusual::WORDS, &[], cx.problems)?;
    Some(Work::Unusual { kind: kind.value, rate })
}

/// Reads rate, arrivals and size. An invalid value is reported and replaced, so that no problems follow from a
/// missing load.
fn pace(fields: &mut Fields<'_>, shape: &mut Shape, cx: &mut Context<'_>) -> Pace {
    let rate = fields.read("rate", cx.problems, cx.source, |text| match text {
        "phase" => Ok((RateSource::Phases, None)),
        _ if text.starts_with("steps") => Ok((RateSource::Steps(formula::steps(text)?), None)),
        _ if text.contains("..") => {
            Err(ParseError::new(code::BAD_RATE, 0..text.len(), "a ramp is the `rate` of a phase")
                .label("write `rate = \"phase\"` here"))
        }
        _ => Ok((RateSource::Fixed, Some(units::rate(text)?))),
    });
    let (rate, arrivals) = if fields.peek("arrivals").starts_with("burst") {
        shape.bursts = fields.read("arrivals", cx.problems, cx.source, formula::burst).map(|found| found.value);
        (rate, None)
    } else {
        let words =
            [("uniform", Arrivals::Uniform), ("poisson", Arrivals::Poisson), ("burst(N, TIME)", Arrivals::Uniform)];
        (
            fields.require("rate", rate, cx.problems),
            fields.word("arrivals", &words[..if fields.has("echo") { 2 } else { 3 }], &[], cx.problems),
        )
    };
    let sizes = fields.read("record", cx.problems, cx.source, |text| formula::distribution(text, formula::record_size));
    let record = sizes.as_ref().map_or(1024, |found| found.value.median());
    shape.sizes = sizes.map(|found| found.value).filter(|sizes| sizes.points().len() > 1);
    let without = if shape.bursts.is_some() { RateSource::Steps(Vec::new()) } else { RateSource::Fixed };
    let (source, rate) = rate.map_or((without, None), |found| found.value);
    shape.rate = source;
    Pace { rate: rate.unwrap_or(1_000), arrivals: arrivals.map_or(Arrivals::Uniform, |found| found.value), record }
}

fn produce(fields: &mut Fields<'_>, shape: &mut Shape, conduct: Conduct, cx: &mut Context<'_>) -> Option<Produce> {
    let topic = fields.text("produce", cx.problems);
    let pace = pace(fields, shape, cx);
    let keys = fields.read("keys", cx.problems, cx.source, |text| keys(text, shape));
    let tombstones = fields.read("tombstones", cx.problems, cx.source, units::share);
    let acks = match fields.get("acks") {
        None => -1,
        Some(entry) => match &entry.node.value {
            TomlValue::Text(text) if text == "all" => -1,
            TomlValue::Integer(-1) => -1,
            TomlValue::Integer(0) => 0,
            TomlValue::Integer(1) => 1,
            _ => {
                cx.problems
                    .error(code::UNKNOWN_WORD, entry.node.span.clone(), "no such `acks`")
                    .label("0, 1 or \"all\"");
                -1
            }
        },
    };
    let idempotent = fields.boolean("idempotent", cx.problems);
    let batch = fields.read("batch", cx.problems, cx.source, units::size);
    let linger = duration(fields, "linger", cx.problems, cx.source);
    let timeout = duration(fields, "timeout", cx.problems, cx.source);
    let in_flight = fields.integer("in_flight", 1..=100, cx.problems).and_then(|found| u32::try_from(found.value).ok());
    let not_idempotent = match in_flight {
        _ if acks != -1 => Some("it takes `acks = \"all\"`"),
        _ if shape.number("retries") == Some(0) => Some("it takes `retries` above 0"),
        Some(in_flight) if in_flight > IDEMPOTENT_IN_FLIGHT => Some("it takes `in_flight = 5` or less"),
        _ => None,
    };
    if let (Some(asked), Some(why)) = (idempotent.as_ref().filter(|found| found.value), not_idempotent) {
        cx.problems.error(code::NOT_TOGETHER, asked.span.clone(), "this load cannot be idempotent").label(why);
    }
    // Like Kafka's producers, a load is idempotent by default if its other values allow it.
    let idempotent = not_idempotent.is_none() && idempotent.is_none_or(|found| found.value);
    let (usual_timeout, usual_in_flight) = match conduct {
        Conduct::Kafka => (120_000_000_000, IDEMPOTENT_IN_FLIGHT),
        // The most requests that keep the order of records.
        _ => (20_000_000_000, if idempotent { IDEMPOTENT_IN_FLIGHT } else { 1 }),
    };
    let topic = topic?;
    Some(Produce {
        topic: Spanned::new(topic.value.to_owned(), topic.span),
        pace,
        keys: keys.map_or(Keys::None, |found| found.value),
        tombstones: tombstones.map_or(0, |found| found.value),
        acks,
        batch: batch.map_or(16 << 10, |found| found.value),
        linger: linger.map_or(5_000_000, |found| found.value),
        idempotent,
        timeout: timeout.map_or(usual_timeout, |found| found.value),
        in_flight: in_flight.unwrap_or(usual_in_flight),
    })
}

fn keys(text: &str, shape: &mut Shape) -> Result<Keys, ParseError> {
    match text {
        "none" => Ok(Keys::None),
        "seq" => Ok(Keys::Seq),
        _ if text.starts_with("zipf(") => {
            let (keys, exponent) = formula::zipf(text)?;
            shape.zipf = Some(exponent);
            Ok(Keys::Uniform(keys))
        }
        _ => text
            .strip_prefix("uniform(")
            .and_then(|rest| rest.strip_suffix(')'))
            .and_then(|number| number.trim().replace('_', "").parse::<u64>().ok())
            .filter(|number| *number > 0)
            .map(Keys::Uniform)
            .ok_or_else(|| {
                ParseError::new(code::UNKNOWN_WORD, 0..text.len(), format!("no such keys: `{text}`"))
                    .label("`none`, `seq`, `uniform(1000)` or `zipf(1000, 1.1)`")
            }),
    }
}

/// Returns the first topic of `consume`. The others go into the shape.
fn topics<'a>(fields: &mut Fields<'a>, shape: &mut Shape, cx: &mut Context<'_>) -> Option<Spanned<&'a str>> {
    let mut topics = fields.one_or_more("consume", cx.problems).into_iter();
    let first = topics.next()?;
    for Spanned { value, span } in topics {
        if value == first.value || shape.more_topics.iter().any(|known| known.value == value) {
            cx.problems.error(code::NAMED_TWICE, span, format!("this load reads `{value}` already"));
        } else {
            shape.more_topics.push(Spanned::new(value.to_owned(), span));
        }
    }
    Some(first)
}

/// The topics of `transact = { from = "orders", to = "ledger" }`.
fn transact<'a>(fields: &mut Fields<'a>, cx: &mut Context<'_>) -> Option<(Spanned<&'a str>, Spanned<&'a str>)> {
    let (entry, entries) = fields.table("transact", cx.problems)?;
    let mut fields = Fields::new("`transact`", entry.key_span.clone(), entries);
    let [from, to] = ["from", "to"].map(|key| {
        let topic = fields.text(key, cx.problems);
        fields.require(key, topic, cx.problems)
    });
    fields.finish(cx.problems);
    let (from, to) = from.zip(to)?;
    if from.value == to.value {
        cx.problems
            .error(code::NOT_TOGETHER, to.span.clone(), "this load would read its own records for ever")
            .label("name another topic");
    }
    Some((from, to))
}

/// `pipeline` is the name of a load that copies in transactions. It always has a group, which has that name by default.
fn consume(
    fields: &mut Fields<'_>,
    topic: Option<Spanned<&str>>,
    pipeline: Option<&str>,
    shape: &mut Shape,
    cx: &mut Context<'_>,
) -> Option<Work> {
    let name = fields.read("group", cx.problems, cx.source, |text| match text {
        "" => Err(ParseError::new(code::OUT_OF_RANGE, 0..0, "a group needs a name")),
        name => Ok(name.to_owned()),
    });
    let every = if pipeline.is_some() { TRANSACTION_EVERY } else { Group::COMMIT };
    let commit = fields.read("commit", cx.problems, cx.source, |text| {
        let at = CommitAt::WORDS.iter().find(|(word, _)| *word == text && pipeline.is_none());
        shape.handling.commit = at.map(|(_, at)| *at);
        if at.is_some() { Ok(every) } else { commit(text, pipeline.is_some()) }
    });
    // A share group has none of the protocols of consumer groups.
    let mut protocols = Vec::from_iter(GROUP_PROTOCOLS.iter().map(|(word, protocol)| (*word, Some(*protocol))));
    if pipeline.is_none() {
        protocols.push(("share", None));
    }
    let protocol = fields.word("protocol", &protocols, &[], cx.problems);
    let assignor = fields.word("assignor", GroupAssignor::WORDS, &[], cx.problems);
    let is_static = fields.boolean("static", cx.problems);
    let mut name = name.map(|name| name.value).or_else(|| pipeline.map(str::to_owned));
    if pipeline.is_none() {
        let share_group = if fields.peek("protocol") == "share" { name.take() } else { None };
        shape.handling.queue = queue::read(fields, share_group, cx);
    }
    let group = name.map(|name| {
        let protocol = protocol.as_ref().and_then(|found| found.value).unwrap_or(GroupProtocol::Classic);
        if let Some(wrong) = assignor.as_ref().filter(|found| !found.value.fits(protocol)) {
            let known =
                GroupAssignor::WORDS.iter().filter(|(_, it)| it.fits(protocol)).map(|(word, _)| format!("`{word}`"));
            let title = format!("this group's protocol has no assignor `{}`", wrong.value.word());
            let known = known.collect::<Vec<_>>().join(" or ");
            cx.problems.error(code::NOT_TOGETHER, wrong.span.clone(), title).label(known);
        }
        Group {
            name,
            commit: commit.as_ref().map_or(every, |found| found.value),
            protocol,
            assignor: assignor.as_ref().map_or(GroupAssignor::first(protocol), |found| found.value),
            is_static: is_static.as_ref().is_some_and(|found| found.value),
        }
    });
    if !fields.has("group") && pipeline.is_none() {
        let without = [
            commit.map(|found| ("commit", found.span)),
            protocol.map(|found| ("protocol", found.span)),
            assignor.map(|found| ("assignor", found.span)),
            is_static.map(|found| ("static", found.span)),
        ];
        for (key, span) in without.into_iter().flatten() {
            cx.problems.error(code::NOT_TOGETHER, span, format!("`{key}` is about a group")).label("name the `group`");
        }
    }
    let topic = topic?;
    Some(Work::Consume { topic: Spanned::new(topic.value.to_owned(), topic.span), group })
}

/// `every 1s`.
fn commit(text: &str, is_of_pipeline: bool) -> Result<u64, ParseError> {
    let Some(time) = text.strip_prefix("every ") else {
        let others = if is_of_pipeline { "" } else { ", `after work` or `before work`" };
        return Err(ParseError::new(code::UNKNOWN_WORD, 0..text.len(), format!("no such `commit`: `{text}`"))
            .label(format!("like `every 1s`{others}")));
    };
    match units::duration(time) {
        Ok(0) => {
            Err(ParseError::new(code::OUT_OF_RANGE, 0..text.len(), "a commit takes time").label("like `every 1s`"))
        }
        Ok(time) => Ok(time),
        Err(error) => Err(error.shifted(text.len() - time.len())),
    }
}

fn echo(fields: &mut Fields<'_>, cx: &mut Context<'_>) -> Option<Work> {
    let pair = fields.read("echo", cx.problems, cx.source, |text| {
        let link = term::link(text)?;
        match (link.one_way, link.from.as_slice(), link.to.as_slice()) {
            (true, [term::NodeTerm::Host(from)], [term::NodeTerm::Host(to)]) if from != to => {
                Ok((from.clone(), to.clone()))
            }
            _ => Err(ParseError::new(code::BAD_TERM, 0..text.len(), "an echo goes from one host to another")
                .label("like `b2 -> b1`")),
        }
    });
    let mut shape = Shape::default();
    let pace = pace(fields, &mut shape, cx);
    if shape != Shape::default() {
        cx.problems.error(code::NOT_TOGETHER, fields.span.clone(), "an echo load has one rate, one size and no bursts");
    }
    let timeout = duration(fields, "timeout", cx.problems, cx.source);
    let pair = pair?;
    Some(Work::Echo {
        from: Spanned::new(pair.value.0, pair.span.clone()),
        to: Spanned::new(pair.value.1, pair.span),
        pace,
        timeout: timeout.map_or(1_000_000_000, |found| found.value),
    })
}
