//! Reads the file of a Kafka driver: the replicas, and the properties of topics, producers and consumers.

use std::ops::Range;

use problem::Place;

use super::yaml;
use crate::parse::client_properties::{self, PROPERTIES};
use crate::parse::configs::read_properties;
use crate::parse::include::clients::{Kind, translate};
use crate::parse::include::{Files, java, placeholders};
use crate::parse::property::{PropertyOf, Setting};
use crate::parse::relevance::ignored_property;
use crate::syntax::diagnostic::{Problems, Severity, Source, Spanned, closest, code};
use crate::syntax::document::{Entry, Fields, TomlNode, TomlValue};
use crate::syntax::tree::{self, entry};

/// The packages of the drivers that use Kafka's clients and have these keys.
const PACKAGES: [&str; 2] = ["kafka", "redpanda"];

/// How the names of the properties of a login begin.
const OF_LOGIN: [&str; 3] = ["security.protocol", "sasl.", "ssl."];

/// What a driver gives to the scenario.
#[derive(Default)]
pub(super) struct Driver {
    /// `None` also if it leaves the number to the cluster.
    pub replicas: Option<i64>,
    /// The keys of each topic, of each load that produces, and of each load that consumes.
    pub topic: Vec<Entry>,
    pub producer: Vec<Entry>,
    pub consumer: Vec<Entry>,
    /// The properties that could change a result, and have no effect.
    pub ignored: Vec<String>,
}

pub(super) fn read(files: &dyn Files, source: &Source, problems: &mut Problems) -> Driver {
    // The files of other systems have tables, whose error would hide what is really wrong.
    let mut of_syntax = Problems::default();
    let entries = yaml::parse(&source.text, yaml::OF_DRIVER, &mut of_syntax);
    if is_of_other_system(&entries, problems) {
        return Driver::default();
    }
    problems.list.extend(of_syntax.list);
    if problems.has_errors() {
        return Driver::default();
    }
    let first = entries.first().map_or(0..0, |entry| entry.key_span.clone());
    let mut fields = Fields::new("a driver", first.clone(), &entries);
    if fields.has("producerRate") {
        problems
            .error(code::UNKNOWN_KEY, first, "this is a workload file, not a driver file")
            .label("pass a driver file, which has `driverClass` and `producerConfig`");
        return Driver::default();
    }
    fields.get("name");
    let class = fields.text("driverClass", problems);
    fields.require("driverClass", class, problems);
    let replicas = fields.integer("replicationFactor", -1..=99, problems).map(|it| it.value).filter(|it| *it > 0);
    let transaction = fields.integer("requestsPerTransaction", 1..=10_000, problems);
    let reset = fields.boolean("reset", problems).filter(|it| it.value);
    let mut block = |key| settings(&mut fields, key, files, source, problems);
    let of_topics = block("topicConfig");
    let mut common = block("commonConfig");
    let mut of_producers = block("producerConfig");
    let mut of_consumers = block("consumerConfig");
    fields.finish(problems);
    let all = [&of_topics[..], &common, &of_producers, &of_consumers].concat();

    let producing = Kind::of(&[entry("produce", TomlValue::Boolean(true))], &[]);
    let member = ["consume", "group"].map(|key| entry(key, TomlValue::Boolean(true)));
    let consuming = Kind::of(&member, &[&common[..], &of_consumers].concat());
    let mut unused = Unused::default();
    if let Some(reset) = reset {
        unused.add(Spanned::new("reset".to_owned(), reset.span), "a run deletes only its own topics");
    }
    unused.take_out(&mut common, &[&producing, &consuming], problems);
    unused.take_out(&mut of_producers, &[&producing], problems);
    unused.take_out(&mut of_consumers, &[&consuming], problems);
    let mut ignored = std::mem::take(&mut unused.ignored);
    unused.warn(problems);

    let mut driver = Driver {
        replicas,
        topic: topic_keys(&of_topics, &mut ignored, problems),
        producer: load_keys(&producing, &common, &of_producers, &mut ignored, problems),
        consumer: load_keys(&consuming, &common, &of_consumers, &mut ignored, problems),
        ignored,
    };
    if let Some(records) = transaction {
        driver.producer.push(entry("transaction", TomlValue::Integer(records.value)));
    }
    // A wrong value of `commonConfig` was found for both kinds of clients.
    problems.sort();
    problems.list.dedup();
    placeholders::hide_resolved(&all, source, problems);
    driver
}

/// Reports a `driverClass` that is not one of Kafka's.
fn is_of_other_system(entries: &[Entry], problems: &mut Problems) -> bool {
    let Some(Entry { node, .. }) = entries.iter().find(|entry| entry.key == "driverClass") else { return false };
    let TomlValue::Text(class) = &node.value else { return false };
    if class.split('.').any(|part| PACKAGES.contains(&part)) {
        return false;
    }
    let name = class.rsplit('.').next().unwrap_or(class);
    problems
        .error(code::UNKNOWN_WORD, node.span.clone(), format!("`{name}` is not a Kafka driver"))
        .label("give a file with `KafkaBenchmarkDriver` or `RedpandaBenchmarkDriver`");
    true
}

/// The properties in the text of a key, with their places in the file.
fn settings(
    fields: &mut Fields<'_>,
    key: &'static str,
    files: &dyn Files,
    source: &Source,
    problems: &mut Problems,
) -> Vec<Setting> {
    let Some(block) = fields.text(key, problems) else { return Vec::new() };
    let own = Source::new(source.path.clone(), block.value.to_owned());
    let mut found = Problems::default();
    let mut settings = files.settings(&own, &mut found);
    placeholders::drop_unneeded(&mut settings, &mut found, |name, _| {
        key == "topicConfig" || PROPERTIES.iter().any(|known| known.name == name)
    });
    for (name, value) in &mut settings {
        name.span = in_file(&name.span, &block, source);
        value.span = in_file(&value.span, &block, source);
    }
    for mut problem in found.list {
        let span = problem.span().unwrap_or_default();
        problem.place = Some(Place::at(0, in_file(&span, &block, source)));
        problems.list.push(problem);
    }
    settings
}

/// Where a part of a text of YAML stands in its file, up to the end of its line. YAML has removed the indentation. If
/// it has also changed a line, that is the place of the whole text.
fn in_file(part: &Range<usize>, block: &Spanned<&str>, source: &Source) -> Range<usize> {
    let mut in_block = 0;
    let mut at = block.span.start;
    for line in block.value.split('\n') {
        let Some(skipped) = source.text.get(at..block.span.end).and_then(|rest| rest.find(line)) else { break };
        at += skipped;
        if part.start <= in_block + line.len() {
            return at + part.start - in_block..at + line.len().min(part.end - in_block);
        }
        at += line.len();
        in_block += line.len() + 1;
    }
    block.span.clone()
}

/// The `config` of a topic. A name that Kafka lacks may be another broker's, so it is only a warning.
fn topic_keys(settings: &[Setting], ignored: &mut Vec<String>, problems: &mut Problems) -> Vec<Entry> {
    let mut written = Vec::new();
    for (name, value) in settings {
        let node = TomlNode { span: value.span.clone(), value: TomlValue::Text(value.value.trim().to_owned()) };
        written.push(Entry { key: name.value.clone(), key_span: name.span.clone(), node });
    }
    let before = problems.list.len();
    let accepted = read_properties(&written, PropertyOf::Topic, problems);
    for problem in &mut problems.list[before..] {
        if problem.code == code::UNKNOWN_PROPERTY {
            problem.severity = Severity::Warning;
        }
    }
    let unused = settings.iter().filter(|(name, _)| !accepted.contains_key(&name.value));
    ignored.extend(unused.filter_map(|(name, value)| ignored_property(&name.value, &value.value)));

    let config = accepted.into_iter().map(|(name, value)| entry(&name, TomlValue::Text(value)));
    vec![entry("config", TomlValue::Table(config.collect()))]
}

/// The keys of a load. Its own properties win over the common ones.
fn load_keys(
    kind: &Kind,
    common: &[Setting],
    own: &[Setting],
    ignored: &mut Vec<String>,
    problems: &mut Problems,
) -> Vec<Entry> {
    let mut settings = [common, own].concat();
    settings.retain(|(name, _)| kind.takes(&name.value));

    let mut keys = Vec::new();
    tree::merge(&mut keys, translate(kind, &settings, true, problems).into_iter().map(|(_, entry)| entry).collect());
    ignored.extend(java::reconcile(kind, &settings, &mut keys, problems));
    keys
}

/// What a driver says and a run does not follow.
#[derive(Default)]
struct Unused {
    /// Each name with the reason.
    names: Vec<(Spanned<String>, &'static str)>,
    of_login: Vec<Spanned<String>>,
    /// Those of them that could change a result.
    ignored: Vec<String>,
}

impl Unused {
    fn add(&mut self, name: Spanned<String>, why: &'static str) {
        self.names.push((name, why));
    }

    /// Removes the settings that none of these kinds of loads follows.
    fn take_out(&mut self, settings: &mut Vec<Setting>, kinds: &[&Kind], problems: &mut Problems) {
        for (name, value) in std::mem::take(settings) {
            let reported = ignored_property(&name.value, &value.value);
            match (name.value.as_str(), value.value.trim().to_ascii_lowercase().as_str()) {
                // A run does the same.
                ("auto.offset.reset", "earliest") | ("security.protocol", "plaintext") => continue,
                ("auto.offset.reset", _) => self.add(name, "consumers always start at the earliest offset"),
                ("send.buffer.bytes" | "receive.buffer.bytes", _) => {
                    self.add(name, "not supported by Wavetank's clients")
                }
                ("bootstrap.servers", _) => self.add(name, "`--on kafka:HOST:PORT` names the cluster"),
                ("group.id" | "group.instance.id", _) => self.add(name, "each subscription has a group of its own"),
                ("enable.auto.commit", "false") | ("auto.commit.interval.ms", "0") => {
                    self.add(name, "consumers commit at a fixed interval, not after each poll");
                }
                (other, _) if OF_LOGIN.iter().any(|start| other.starts_with(start)) => self.of_login.push(name),
                (other, _) if kinds.iter().any(|kind| kind.takes(other)) => {
                    settings.push((name, value));
                    continue;
                }
                (other, _) if client_properties::is_known(other) => {
                    self.add(name, "not supported by Wavetank's clients")
                }
                (other, _) => {
                    let best = closest(other, &Vec::from_iter(PROPERTIES.iter().map(|known| known.name)));
                    let title = format!("unknown Kafka client property `{other}`");
                    problems.warning(code::UNKNOWN_PROPERTY, name.span, title).label =
                        best.map(|best| format!("did you mean `{best}`?"));
                }
            }
            self.ignored.extend(reported);
        }
    }

    fn warn(self, problems: &mut Problems) {
        if let Some((first, _)) = self.names.first() {
            let warning = problems.warning(code::UNKNOWN_PROPERTY, first.span.clone(), "some settings have no effect");
            for (name, why) in &self.names {
                warning.note(format!("{}: {why}", name.value));
            }
        }
        if let Some(first) = self.of_login.first() {
            problems
                .warning(
                    code::UNKNOWN_PROPERTY,
                    first.span.clone(),
                    "the authentication settings in the driver file are ignored",
                )
                .label("pass them in a file with --command-config")
                .note(Vec::from_iter(self.of_login.iter().map(|name| name.value.as_str())).join(", "));
        }
    }
}
