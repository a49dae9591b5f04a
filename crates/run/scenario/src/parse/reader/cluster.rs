//! The keys of `[cluster]` and `[topics.NAME]`.

use std::collections::BTreeMap;

use config::Conduct;

use crate::model::assignment::Assignment;
use crate::model::input_notes::Phrases;
use crate::model::internal_topic::InternalTopic;
use crate::model::swarm::Kind;
use crate::model::{Cluster, Timers, Topic};
use crate::parse::configs;
use crate::parse::key::context::Context;
use crate::parse::key::declaration::{Place, field};
use crate::parse::key::format::{Format, boolean, custom, integer, parsed, string, words};
use crate::parse::key::table::keys;
use crate::parse::property::{PropertyOf, range_in_worlds};
use crate::parse::reader::common::{HostLists, host_lists};
use crate::syntax::diagnostic::{Spanned, code};
use crate::syntax::document::{self, Entry, Fields};
use crate::syntax::term;
use crate::syntax::toml_text;
use crate::syntax::tree;
use crate::syntax::units::{self, ParseError, show_size};

const MAX_BROKERS: i64 = 99;
const MAX_PARTITIONS: i64 = 10_000;
const MAX_INITIAL_SIZE: u64 = 1_000_000_000_000_000;

/// The key that makes a topic a family, and its limit.
pub(crate) const COUNT: &str = "count";
pub(crate) const MAX_COUNT: i64 = 1_000;

keys! {
    static CLUSTER: Cluster = "Cluster";

    /// The number of brokers.
    "brokers": integer(1..=MAX_BROKERS) => field!(brokers), derived("that of the `properties` file, or 3"), swarm;
    /// The number of dedicated controllers. With 0, the brokers are also the controllers.
    "controllers": integer(0..=9) => field!(controllers), default(0), always, swarm;
    /// Kafka's default timeouts, or all of them scaled down together: a broker session lasts 1.5 s instead of 9 s.
    /// Runs with `"fast"` are shorter and find the same bugs. Their outages are shorter too.
    "timers": words(Timers::WORDS) => field!(timers), derived("`\"kafka\"` since schema 2"), swarm, lint_extremes;
    /// The [compatibility mode](docs/broker/compatibility.md#compatibility-mode). Use `"kafka"` for questions about a
    /// Kafka cluster. Other keys and properties override it.
    "conduct": words(Conduct::WORDS) => COMPATIBILITY_MODE, derived("Wavetank's own");
    /// [Kafka properties](docs/reference/scenarios.md#properties) for all nodes. They override `timers`. `config_b3`
    /// overrides them for the host `b3`.
    "config": property_table(PropertyOf::Node) => NODE_CONFIG, swarm, lint_extremes;
    /// The path of a [`server.properties`](docs/reference/scenarios.md#using-a-serverproperties-file), Compose or
    /// Strimzi file. It overrides `timers`, and the other keys override it.
    "properties": string();
    /// Fills `[security]` from that file: the protocol and mechanism of its first secure listener, and the ACL `needed`
    /// if it has an authorizer. `simctl whatif --config` sets this key.
    "takes_security": boolean(), default(false);
    /// Sets `broker.rack` of the listed nodes. Loads and their hosts can [be in racks](docs/guides/zones.md) too.
    "racks": host_lists(toml_text::table) => Place::Computed(|_| None, set_racks);
    /// The replicas of `__consumer_offsets`, like a topic's `assignment`.
    "offsets_assignment": assignment() => field!(offsets_assignment), unset("by the controller");
    /// The same for `__transaction_state`.
    "transactions_assignment": assignment() => field!(transactions_assignment), unset("by the controller");
    /// The same for `__share_group_state`.
    "share_state_assignment": assignment() => field!(share_state_assignment), unset("by the controller");
    /// Facts about the real cluster that this scenario lacks. They are shown with each answer. `simctl init --from`
    /// writes this key.
    "ignored": phrases() => field!(ignored), unset("none");
    /// [Another broker](docs/guides/apache-kafka.md) for the nodes: `"apache-kafka"`, the folder of a Kafka release,
    /// or a broker file. `--broker` sets this key. A scenario itself may only name `"apache-kafka"`.
    "broker": broker_name() => field!(broker), unset("Wavetank's");
    /// The broker to which a `roll` with `to = "next"` moves such nodes. `--next-broker` sets this key.
    "next_broker": string() => field!(next_broker), unset("none");
    /// Properties that only such a broker gets, unchanged. They come from the `properties` file.
    "broker_config": portable_properties() => field!(broker_config), unset("none");
    /// Leaves out the faults that cannot apply to that broker. `--skip-faults` sets this key.
    "skip_faults": boolean() => field!(skips_unsupported_faults), default(false);
}

fn broker_name() -> Format<String> {
    let read = |fields: &mut Fields<'_>, key, cx: &mut Context<'_>| {
        if let Some(span) = fields.misplaced_integer(key) {
            cx.problems.error(code::WRONG_TYPE, span, "`broker` names a program").note("did you mean `brokers`?");
            return None;
        }
        Some(fields.text(key, cx.problems)?.value.to_owned())
    };
    Format { read: Box::new(read), ..string() }
}

keys! {
    static TOPIC: Topic = "Topics";

    /// The number of partitions. Partitions and `config` entries together must be fewer than 10,000.
    "partitions": integer(1..=MAX_PARTITIONS) => field!(partitions), derived("`num.partitions`"), swarm;
    /// The replication factor, at most the number of brokers.
    "replicas": integer(1..=MAX_BROKERS) => field!(replicas.value), derived("`default.replication.factor`"), swarm,
        hint("replication"), hint("replication_factor");
    /// [Kafka properties](docs/reference/scenarios.md#properties) of this topic.
    "config": property_table(PropertyOf::Topic) => field!(config), swarm, lint_extremes;
    /// The data that the topic holds when the first phase begins: all partitions together, without replication. It is
    /// lag for consumers, except for groups with `reset = "latest"`. Simulated clusters only.
    "initial_size": parsed("size, at most 1000 TB", parse_initial_size, show_size) => field!(initial_size),
        unset("empty");
    /// The brokers of each partition, with the leader first: `"1:2,2:3"` puts partition 0 on b1 and b2. It gives the
    /// defaults of `partitions` and `replicas`, and repeats if there are more partitions. A `--set` that changes the
    /// number of brokers or replicas discards it.
    "assignment": assignment() => field!(assignment), unset("by the controller"), hint("placement"),
        hint("replica_assignment");
    /// Makes this many [similar topics](docs/reference/scenarios.md#many-similar-topics), `NAME-1` and so on. Each load
    /// on `NAME` is repeated for each of them.
    "count": integer::<u32>(1..=MAX_COUNT), derived("one topic, `NAME`");
}

/// The compatibility mode is kept in `config`, because nodes receive it as a property.
const COMPATIBILITY_MODE: Place<Cluster, Conduct> =
    Place::Computed(Cluster::named_compatibility_mode, |cluster, conduct| {
        cluster.config.insert(Conduct::PROPERTY.to_owned(), conduct.word().to_owned());
    });

const NODE_CONFIG: Place<Cluster, BTreeMap<String, String>> = Place::Computed(
    |cluster| Some(cluster.config.clone().into_iter().filter(|(name, _)| name != Conduct::PROPERTY).collect()),
    |cluster, config| cluster.config.extend(config),
);

fn property_table(of: PropertyOf) -> Format<BTreeMap<String, String>> {
    let show = |config| toml_text::properties(&config);
    let format = custom("table", move |fields, _, cx| Some(configs::properties(fields, of, cx.problems)), show);
    Format { kind: Some(Kind::Property(of)), ..format }
}

fn parse_initial_size(text: &str) -> Result<u64, ParseError> {
    let bytes = units::size(text)?;
    if bytes > MAX_INITIAL_SIZE {
        let title = format!("an `initial_size` of {text} is too large to simulate");
        return Err(ParseError::new(code::OUT_OF_RANGE, 0..text.len(), title).label("at most 1000TB"));
    }
    Ok(bytes)
}

fn assignment() -> Format<Assignment> {
    parsed("text", |text| text.parse::<Assignment>(), |assignment| assignment.to_string())
}

/// The valid assignment that a table has under this key.
fn stated_assignment(fields: &Fields<'_>, key: &str) -> Option<Spanned<Assignment>> {
    let assignment = fields.peek(key).parse::<Assignment>().ok().filter(|it| it.partitions() > 0)?;
    Some(Spanned::new(assignment, fields.valid(key)?))
}

fn phrases() -> Format<Phrases> {
    custom(
        "list",
        |fields, key, cx| Some(fields.texts(key, cx.problems).into_iter().map(|it| it.value).collect()),
        |phrases: Phrases| toml_text::list(phrases.as_slice().iter().map(|phrase| toml_text::quoted(phrase))),
    )
}

fn portable_properties() -> Format<BTreeMap<String, String>> {
    let read = |fields: &mut Fields<'_>, key, cx: &mut Context<'_>| {
        let (_, entries) = fields.table(key, cx.problems)?;
        Some(configs::portable_properties(entries, cx.problems))
    };
    custom("table", read, |config| toml_text::properties(&config))
}

fn set_racks(cluster: &mut Cluster, racks: HostLists) {
    for (rack, hosts) in racks {
        for host in hosts {
            cluster.host_config.entry(host.value).or_default().insert("broker.rack".to_owned(), rack.clone());
        }
    }
}

pub(super) fn read(mut fields: Fields<'_>, schema: u32, cx: &mut Context<'_>) -> Cluster {
    // If `brokers` is invalid, the rest of the file is checked against its default.
    let mut cluster = Cluster { brokers: 3, timers: Timers::of_schema(schema), ..Cluster::default() };
    let is_host_config = |key: &str| key.strip_prefix("config_").is_some_and(term::is_host);
    for extra in fields.rest(is_host_config) {
        let Some(entries) = document::table(&extra.node, &extra.key, cx.problems) else { continue };
        for Entry { key, key_span, .. } in entries.iter().filter(|entry| range_in_worlds(&entry.key).is_some()) {
            cx.conflict(
                key_span.clone(),
                format!("`{key}` applies to the whole simulation and cannot be set per host"),
                "set it in `config`",
            );
        }
        let host = extra.key.trim_start_matches("config_").to_owned();
        cluster.host_config.insert(host, configs::read_properties(entries, PropertyOf::Node, cx.problems));
    }

    CLUSTER.read(&mut cluster, &mut fields, cx);
    fields.hint("features", "config = { \"wavetank.eligible.leader.replicas.version\" = 0 }");
    fields.hint("config_", "config_b3");
    fields.finish_except(cx.problems, is_host_config);

    for topic in InternalTopic::ALL {
        let Some(Spanned { value: assignment, .. }) = stated_assignment(&fields, topic.assignment_key) else {
            continue;
        };
        cluster.config.entry(topic.partitions_property()).or_insert(assignment.partitions().to_string());
        cluster.config.entry(topic.replicas_property()).or_insert(assignment.replication_factor().to_string());
    }

    if let Some(span) = fields.valid("conduct")
        && let Some(other) = cluster.config.insert(Conduct::PROPERTY.to_owned(), fields.peek("conduct").to_owned())
        && Conduct::named(&other) != cluster.named_compatibility_mode()
    {
        let title = format!("the property `{}` is `{other}`", Conduct::PROPERTY);
        cx.conflict(span, title, "this key sets the same value; keep only one of them");
    }
    cluster
}

pub(super) fn write(cluster: &mut Cluster) -> Vec<String> {
    let mut lines = CLUSTER.write(cluster);
    for (host, config) in &cluster.host_config {
        lines.push(format!("config_{host} = {}", toml_text::properties(config)));
    }
    lines
}

pub(crate) fn is_topic_name(name: &str) -> bool {
    let is_legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
    name.len() <= 249 && name.chars().all(is_legal) && !matches!(name, "" | "." | "..")
}

pub(super) fn read_topic(entry: &Entry, root: &[Entry], cx: &mut Context<'_>) -> Option<Topic> {
    let mut fields = Fields::of(entry, format!("[topics.{}]", toml_text::key(&entry.key)), cx.problems)?;
    fields.hint("min_insync", "config = { \"min.insync.replicas\" = 2 }");
    fields.hint("min_insync_replicas", "config = { \"min.insync.replicas\" = 2 }");

    let name = entry.key.as_str();
    if !is_topic_name(name) {
        cx.problems
            .error(code::OUT_OF_RANGE, entry.key_span.clone(), format!("`{name}` is not a valid topic name"))
            .label("use at most 249 letters, digits, `.`, `_` and `-`");
    }

    let replicas = Spanned::new(1, entry.key_span.clone());
    let blank = Topic::new(entry.name(), 1, replicas);
    let mut topic = TOPIC.read_all(blank, &mut fields, cx)?;
    // The families of the scenario itself have been expanded by now.
    if let Some(span) = fields.valid(COUNT) {
        cx.conflict(span, "a theme cannot set `count`", "set it in [topics]");
    }

    let assignment = stated_assignment(&fields, "assignment");
    if fields.valid("partitions").is_none() {
        topic.partitions = match &assignment {
            Some(assignment) => assignment.value.partitions(),
            None => inherited(root, "num.partitions", MAX_PARTITIONS, cx).map_or(1, |count| count.value),
        };
    }
    if let Some(span) = fields.valid("replicas") {
        topic.replicas.span = span;
    } else if let Some(assignment) = assignment {
        topic.replicas = Spanned::new(assignment.value.replication_factor(), assignment.span);
    } else {
        topic.replicas = inherited(root, "default.replication.factor", MAX_BROKERS, cx).unwrap_or(topic.replicas);
    }
    Some(topic)
}

/// The value of a cluster-wide property, for a topic that does not set its own count.
fn inherited(root: &[Entry], property: &str, max: i64, cx: &mut Context<'_>) -> Option<Spanned<u32>> {
    let node = &tree::find(root, &["cluster", "config", property])?.node;
    let count: i64 = node.value.as_property()?.trim().parse().ok()?;
    if !(1..=max).contains(&count) {
        let title = format!("`{property}` = {count} is out of range for a simulated topic");
        cx.problems.error(code::OUT_OF_RANGE, node.span.clone(), title).label(format!("from 1 to {max}"));
        return None;
    }
    Some(Spanned::new(count as u32, node.span.clone()))
}
