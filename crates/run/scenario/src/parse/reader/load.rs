//! Reads and writes `[load.NAME]`. One key selects the kind of load, and the kind decides which other keys it has.

use config::Conduct;

use crate::model::load_options::LoadOptions;
use crate::model::queue::Queue;
use crate::model::shape::FuzzerKind;
use crate::model::swarm::Kind;
use crate::model::{Load, Pace, Produce, Work};
use crate::parse::key::context::Context;
use crate::parse::key::declaration::{Place, field};
use crate::parse::key::format::{custom, duration, integer, parsed, string, words};
use crate::parse::key::table::{StaticTable, keys, nested};
use crate::parse::reader::common::show_names;
use crate::parse::reader::{consumer, content, handling, options, producer, queue};
use crate::syntax::diagnostic::{Spanned, closest, code};
use crate::syntax::document::{Entry, Fields};
use crate::syntax::term::{self, NodeTerm};
use crate::syntax::toml_text::quoted;
use crate::syntax::tree;
use crate::syntax::units::{self, ParseError, show_rate};

/// All keys of loads, in the order of the resolved scenario.
pub(crate) static TABLES: [&StaticTable<Load>; 11] = [
    &KINDS,
    &producer::PACE,
    &producer::PRODUCER,
    &TEST_LOADS,
    &consumer::GROUP,
    &options::OPTIONS,
    &queue::QUEUE,
    &handling::HANDLING,
    &content::CONTENT,
    &options::PROTOCOL,
    &ALL_LOADS,
];

keys! {
    static KINDS: Load = "Kinds of load";

    /// Makes the clients producers for this topic.
    "produce": string().spanned() => field!(produce_mut()?.topic), only(Load::is_producer);
    /// Makes the clients consumers of these topics.
    "consume": custom("a name or a list", read_topics, show_topics) => TOPICS, only(Load::is_consumer);
    /// Makes the load a [pipeline](docs/reference/scenarios.md#transactions-and-pipelines), which copies records in
    /// transactions.
    "transact": nested(&TRANSACT, read_transact) => PIPELINE_TOPICS, only(Load::is_pipeline);
    /// The first host sends [echo requests](docs/reference/random-faults.md#echo-workloads), and the second one
    /// responds.
    "echo": parsed("`\"HOST -> HOST\"`", parse_echo, |hosts| hosts.join(" -> ")).spanned() => ECHO, only(Load::is_echo);
    /// Makes the clients [protocol fuzzers](docs/reference/random-faults.md) for this subject. Each client has its own
    /// topics, groups and transactional ids.
    "unusual": words(FuzzerKind::WORDS) => FUZZER_KIND, only(|load| load.fuzzer().is_some());
}

keys! {
    static TRANSACT: [Spanned<String>; 2] = "Transact";

    /// The topic that the pipeline reads.
    "from": string().spanned() => Place::Field(|[from, _]| Some(from)), required;
    /// The topic that the pipeline writes.
    "to": string().spanned() => Place::Field(|[_, to]| Some(to)), required;
}

keys! {
    static TEST_LOADS: Load = "Echo loads and protocol fuzzers";

    /// With `echo`: a request without a response by this time counts as an error.
    "timeout": duration() => ECHO_TIMEOUT, only(Load::is_echo), default("1s"), always, swarm;
    /// With `unusual`: the approximate operation rate of all clients together. Heartbeats follow the sessions instead.
    "rate": parsed("rate", units::rate, show_rate) => FUZZER_RATE, only(|load| load.fuzzer().is_some()),
        default("10/s"), always;
}

keys! {
    static ALL_LOADS: Load = "All loads";

    /// The number of clients, each on its own host. With `echo`, the number of connections. `[swarm]` can generate 0,
    /// which omits the load.
    "clients": integer(1..=1_000) => field!(clients), default(1), always, swarm_as(Kind::Count(0..=1_000));
}

/// Reads one of `all` loads.
pub(super) fn read(entry: &Entry, all: &[Entry], compatibility_mode: Conduct, cx: &mut Context<'_>) -> Option<Load> {
    let mut fields = Fields::of(entry, format!("[load.{}]", entry.key), cx.problems)?;
    fields.later(&["admin"]);
    fields.hint("topic", "produce");
    fields.hint("size", "record");

    let kind = find_kind(entry, all, &fields, cx)?;
    let mut load = blank_load(entry.name(), kind);
    for table in TABLES {
        table.read(&mut load, &mut fields, cx);
    }
    fields.finish(cx.problems);

    if load.fuzzer().is_some() && !entry.key.bytes().all(|it| it.is_ascii_alphanumeric() || b"._-".contains(&it)) {
        cx.problems
            .error(
                code::OUT_OF_RANGE,
                entry.key_span.clone(),
                "this load's name is used in topic names, but is not valid there",
            )
            .label("use letters, digits, `.`, `_` and `-`");
    }
    producer::complete(&mut load, compatibility_mode, &fields, cx);
    consumer::complete(&mut load, &fields, cx);

    // The remaining rules could report false errors for a load without a topic.
    fields.valid(kind)?;
    for key in TABLES.iter().flat_map(|table| table.keys_of(&load)) {
        if let Some((span, why)) = fields.valid(key.spec().name).zip(key.obstacle(&load)) {
            cx.conflict(span, format!("this load cannot have `{}`", key.spec().name), why);
        }
    }
    options::check(&load, &fields, cx);
    handling::complete(&mut load, &fields, cx);
    content::complete(&mut load, &fields, cx);
    Some(load)
}

pub(super) fn write(load: &mut Load) -> Vec<String> {
    let mut lines = Vec::new();
    for table in TABLES {
        let is_queue = std::ptr::eq(table, &queue::QUEUE);
        lines.extend(if is_queue { queue::write(load) } else { table.write(load) });
    }
    lines
}

/// Sets a generated value. Returns whether the load can have it.
pub(super) fn put(load: &mut Load, key: &str, text: &str) -> bool {
    let lacks_group = load.group().is_none() && consumer::GROUP.spec(key).is_some();
    !lacks_group && TABLES.iter().any(|table| table.put(load, key, text))
}

/// Why `[swarm]` cannot vary a key of this load.
pub(crate) fn why_not_variable(load: &Load, name: &str) -> &'static str {
    if consumer::GROUP.spec(name).is_some() {
        return "its clients are not in a consumer group";
    }
    if producer::PACE.spec(name).or(producer::PRODUCER.spec(name)).is_some() {
        return "this key applies only to producers";
    }
    let key = TABLES.iter().flat_map(|table| table.keys_of(load)).find(|key| key.spec().name == name);
    key.and_then(|key| key.obstacle(load)).unwrap_or("this key applies to a different kind of load")
}

/// The one key of [`KINDS`] that the load has.
fn find_kind(entry: &Entry, all: &[Entry], fields: &Fields<'_>, cx: &mut Context<'_>) -> Option<&'static str> {
    let title = &fields.title;
    match Vec::from_iter(KINDS.specs().iter().map(|spec| spec.name).filter(|kind| fields.has(kind)))[..] {
        [kind] => return Some(kind),
        [first, second, ..] => {
            let span = tree::find(all, &[&entry.key, second])?.key_span.clone();
            let does = if second == "unusual" { "is a protocol fuzzer".to_owned() } else { format!("{second}s") };
            cx.problems.error(code::NOT_TOGETHER, span, format!("{title} both {first}s and {does}"));
        }
        [] if fields.has("admin") => {}
        [] => {
            let others: Vec<&str> = all.iter().map(|it| it.key.as_str()).filter(|it| *it != entry.key).collect();
            let problem = cx.problems.error(code::MISSING_KEY, entry.key_span.clone(), format!("{title} does nothing"));
            problem.label("it needs `produce`, `consume`, `transact`, `echo` or `unusual`");
            problem.notes.extend(closest(&entry.key, &others).map(|other| format!("did you mean `{other}`?")));
        }
    }
    None
}

/// A load with a place for every key of its kind. [`consumer::complete`] removes the groups that it does not have.
fn blank_load(name: Spanned<String>, kind: &str) -> Load {
    let mut options = LoadOptions::default();
    if kind == "consume" {
        options.shape.handling.queue = Some(Queue::default());
    } else if kind == "transact" {
        options.copies_to = Some(Spanned::default());
        options.reads_committed = true;
    }

    // The rate stays at 1/s if the key has no fixed value.
    let pace = Pace { rate: 1_000, ..Pace::default() };
    let work = match kind {
        "produce" => Work::Produce(Produce { pace, ..Produce::default() }),
        "echo" => Work::Echo { from: Spanned::default(), to: Spanned::default(), pace, timeout: 0 },
        "unusual" => Work::Fuzzer { kind: FuzzerKind::Groups, rate: 0 },
        _ => Work::Consume { topic: Spanned::default(), group: Some(consumer::blank_group(name.value.clone())) },
    };
    Load { name, clients: 1, work, options }
}

const TOPICS: Place<Load, Vec<Spanned<String>>> =
    Place::Computed(|load| Some(load.consumed_topics().cloned().collect()), set_topics);

fn set_topics(load: &mut Load, mut topics: Vec<Spanned<String>>) {
    if let Work::Consume { topic, .. } = &mut load.work {
        *topic = topics.remove(0);
        load.options.shape.more_topics = topics;
    }
}

fn read_topics(fields: &mut Fields<'_>, key: &'static str, cx: &mut Context<'_>) -> Option<Vec<Spanned<String>>> {
    let mut topics: Vec<Spanned<String>> = Vec::new();
    for Spanned { value, span } in fields.one_or_more(key, cx.problems) {
        if topics.iter().any(|known| known.value == value) {
            cx.problems.error(code::NAMED_TWICE, span, format!("this load already consumes `{value}`"));
        } else {
            topics.push(Spanned::new(value.to_owned(), span));
        }
    }
    (!topics.is_empty()).then_some(topics)
}

fn show_topics(topics: Vec<Spanned<String>>) -> String {
    if let [topic] = &topics[..] { quoted(&topic.value) } else { show_names(topics) }
}

const PIPELINE_TOPICS: Place<Load, [Spanned<String>; 2]> = Place::Computed(
    |load| Some([load.consumed()?.clone(), load.written()?.clone()]),
    |load, [from, to]| {
        set_topics(load, vec![from]);
        load.options.copies_to = Some(to);
    },
);

fn read_transact(fields: &mut Fields<'_>, _: &Fields<'_>, cx: &mut Context<'_>) -> Option<[Spanned<String>; 2]> {
    let [from, to] = TRANSACT.read_all(Default::default(), fields, cx)?;
    if from.value == to.value {
        cx.conflict(
            to.span.clone(),
            "this load would consume its own output in an endless loop",
            "use a different topic",
        );
    }
    Some([from, to])
}

const ECHO: Place<Load, Spanned<[String; 2]>> = Place::Computed(
    |load| {
        let Work::Echo { from, to, .. } = load.work.clone() else { return None };
        Some(Spanned::new([from.value, to.value], from.span))
    },
    |load, hosts| {
        let Work::Echo { from, to, .. } = &mut load.work else { return };
        [*from, *to] = hosts.value.map(|host| Spanned::new(host, hosts.span.clone()));
    },
);

fn parse_echo(text: &str) -> Result<[String; 2], ParseError> {
    let link = term::link(text)?;
    match (link.one_way, link.from.as_slice(), link.to.as_slice()) {
        (true, [NodeTerm::Host(from)], [NodeTerm::Host(to)]) if from != to => Ok([from.clone(), to.clone()]),
        _ => {
            Err(ParseError::new(code::BAD_TERM, 0..text.len(), "`echo` needs one sending host and one receiving host")
                .label("like `b2 -> b1`"))
        }
    }
}

const ECHO_TIMEOUT: Place<Load, u64> =
    Place::Field(|load| if let Work::Echo { timeout, .. } = &mut load.work { Some(timeout) } else { None });
const FUZZER_KIND: Place<Load, FuzzerKind> =
    Place::Field(|load| if let Work::Fuzzer { kind, .. } = &mut load.work { Some(kind) } else { None });
const FUZZER_RATE: Place<Load, u64> =
    Place::Field(|load| if let Work::Fuzzer { rate, .. } = &mut load.work { Some(rate) } else { None });
