//! Turns a document into a [`Scenario`], table by table.

pub(crate) mod added;
mod avro;
pub(super) mod chaos;
mod content;
mod context;
mod handling;
pub(super) mod hardware;
mod limits;
mod load;
mod old_shrunk;
mod program;
mod queue;
mod racks;
mod scale;
mod security;
mod swarm;
mod timeline;

use std::collections::BTreeMap;

use config::Conduct;

use crate::configs::{properties, read_properties};
use crate::diagnostic::{Problems, Source, Spanned, code};
use crate::document::{Entry, Fields, table};
use crate::model::scale::Scale;
use crate::model::shape::RateSource;
use crate::model::{Cluster, Hardware, Load, Scenario, Timers, Topic};
use crate::property::{PropertyOf, range_in_worlds};
use crate::reader::context::host_lists;
use crate::{term, tree};
use context::{Context, file_name};
use load::load;
use timeline::{Timeline, expect, timeline};

/// The newest version of the format.
const SCHEMA: i64 = 2;

/// Reads the whole document. Returns `None` only if something essential is missing, which is then reported.
pub(super) fn read(root: &[Entry], problems: &mut Problems, source: &Source) -> Option<Scenario> {
    if !limits::check(root, problems) {
        return None;
    }

    let mut cx = Context { problems, source };
    let start = source.text.len().min(1);
    let mut top = Fields::new("a scenario", 0..start, root);
    top.later(&["extends"]);
    let schema = top.integer("schema", 1..=SCHEMA, cx.problems);
    let schema = top.require("schema", schema, cx.problems).and_then(|found| u32::try_from(found.value).ok());
    let timers = Timers::of_schema(schema.unwrap_or(1));
    let name = top.read("name", cx.problems, source, file_name);
    let name = top.require("name", name, cx.problems);
    let about = top.text("about", cx.problems);
    let about = top.require("about", about, cx.problems);
    let tags = top.texts("tags", cx.problems);

    let cluster = top.table("cluster", cx.problems).map(|(entry, entries)| cluster(entry, entries, timers, &mut cx));
    let mut cluster = top.require("cluster", cluster, cx.problems);
    let hardware = match top.table("hardware", cx.problems) {
        Some((entry, entries)) => hardware::read(entry.key_span.clone(), entries, cx.problems, source),
        None => Hardware::default(),
    };
    let security =
        top.table("security", cx.problems).and_then(|(entry, entries)| security::read(entry, entries, &mut cx));
    let topics = match top.table("topics", cx.problems) {
        Some((_, entries)) => entries.iter().filter_map(|entry| topic(entry, root, &mut cx)).collect(),
        None => Vec::new(),
    };
    let conduct = cluster.as_ref().map(Cluster::conduct).unwrap_or_default();
    let mut loads: Vec<Load> = match top.table("load", cx.problems) {
        Some((_, entries)) => entries.iter().filter_map(|entry| load(entry, entries, conduct, &mut cx)).collect(),
        None => Vec::new(),
    };
    let mut programs: Vec<_> = match top.table("program", cx.problems) {
        Some((_, entries)) => entries.iter().filter_map(|entry| program::read(entry, &mut cx)).collect(),
        None => Vec::new(),
    };
    if let Some(cluster) = &mut cluster {
        racks::place_clients(cluster, &mut loads, &mut programs, &mut cx);
    }
    let scale = match top.table("scale", cx.problems) {
        Some((entry, entries)) => scale::read(entry, entries, !programs.is_empty(), &mut cx),
        None => Scale::default(),
    };
    let timeline = top.table("timeline", cx.problems).map(|(entry, entries)| timeline(entry, entries, &mut cx));
    let timeline = top.require("timeline", timeline, cx.problems);
    let (chaos, chaos_keep) = match top.table("chaos", cx.problems) {
        Some((entry, entries)) => chaos::read(entry, entries, cx.problems, source),
        None => (None, None),
    };
    let swarm = match top.table("swarm", cx.problems) {
        Some((_, entries)) => swarm::read(entries, cx.problems, source),
        None => Vec::new(),
    };
    let expect =
        top.table("expect", cx.problems).map(|(entry, entries)| expect(entry, entries, chaos_keep.as_ref(), &mut cx));
    let expect = top.require("expect", expect, cx.problems);
    // They were taken out before.
    top.get("themes");
    top.finish(cx.problems);

    let Timeline { phases, mut faults, max_concurrent, core_first, early_end, fail_fast } =
        timeline.unwrap_or_default();
    // A file of rates may be far longer than the scenario, whose text is in every report.
    let length = phases.iter().fold(0_u64, |sum, phase| sum.saturating_add(phase.length));
    for load in &mut loads {
        if let RateSource::Steps(steps) = &mut load.options.shape.rate {
            steps.retain(|step| step.from <= length);
        }
    }
    old_shrunk::mark_generated(&mut faults, &name.as_ref()?.value, &source.text);
    Some(Scenario {
        schema: schema?,
        name: name?.value,
        about: about?.value.to_owned(),
        tags: tags.into_iter().map(|tag| tag.value).collect(),
        cluster: cluster?,
        hardware,
        scale,
        security,
        topics,
        loads,
        programs,
        phases,
        faults,
        max_concurrent,
        core_first,
        early_end,
        fail_fast,
        chaos,
        swarm,
        expect: expect?,
    })
}

/// `default`: the timeouts of a file that does not name any.
fn cluster(entry: &Entry, entries: &[Entry], default: Timers, cx: &mut Context<'_>) -> Cluster {
    let mut fields = Fields::new("[cluster]", entry.key_span.clone(), entries);

    let brokers = fields.integer("brokers", 1..=99, cx.problems);
    let brokers = fields.require("brokers", brokers, cx.problems);
    let controllers = fields.integer("controllers", 0..=9, cx.problems);
    let timers = fields.word("timers", Timers::WORDS, &[], cx.problems);
    let conduct = fields.word("conduct", Conduct::WORDS, &[], cx.problems);
    let mut config = properties(&mut fields, PropertyOf::Node, cx.problems);
    if let Some(conduct) = conduct
        && let Some(other) = config.insert(Conduct::PROPERTY.to_owned(), conduct.value.word().to_owned())
        && Conduct::named(&other) != Some(conduct.value)
    {
        cx.problems
            .error(code::NOT_TOGETHER, conduct.span, format!("the property `{}` is `{other}`", Conduct::PROPERTY))
            .label("this key sets the same: keep one of them");
    }
    // What the file has is in `config` by now.
    fields.text("properties", cx.problems);
    fields.boolean("takes_security", cx.problems);
    let mut host_config = BTreeMap::new();
    let is_host_config = |key: &str| key.strip_prefix("config_").is_some_and(term::is_host);
    for extra in fields.rest(is_host_config) {
        let host = extra.key.trim_start_matches("config_").to_owned();
        if let Some(inner) = table(&extra.node, &extra.key, cx.problems) {
            for entry in inner.iter().filter(|entry| range_in_worlds(&entry.key).is_some()) {
                let title = format!("`{}` holds for a whole world", entry.key);
                cx.problems.error(code::NOT_TOGETHER, entry.key_span.clone(), title).label("set it in `config`");
            }
            host_config.insert(host, read_properties(inner, PropertyOf::Node, cx.problems));
        }
    }
    for (rack, hosts) in host_lists(&mut fields, "racks", cx.problems) {
        for host in hosts {
            host_config.entry(host.value).or_default().insert("broker.rack".to_owned(), rack.clone());
        }
    }
    fields.hint("config_", "config_b3");
    fields.finish_except(cx.problems, is_host_config);
    let small = |found: Option<Spanned<i64>>, default: u32| {
        found.and_then(|found| u32::try_from(found.value).ok()).unwrap_or(default)
    };
    Cluster {
        brokers: small(brokers, 3),
        controllers: small(controllers, 0),
        timers: timers.map_or(default, |timers| timers.value),
        config,
        host_config,
    }
}

fn topic(entry: &Entry, root: &[Entry], cx: &mut Context<'_>) -> Option<Topic> {
    let entries = table(&entry.node, &entry.key, cx.problems)?;
    let mut fields = Fields::new(format!("[topics.{}]", entry.key), entry.key_span.clone(), entries);
    fields.later(&["count"]);
    fields.hint("min_insync", "config = { \"min.insync.replicas\" = 2 }");
    fields.hint("min_insync_replicas", "config = { \"min.insync.replicas\" = 2 }");
    fields.hint("replication", "replicas");
    fields.hint("replication_factor", "replicas");
    let good = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
    if entry.key.is_empty()
        || entry.key.len() > 249
        || !entry.key.chars().all(good)
        || matches!(entry.key.as_str(), "." | "..")
    {
        cx.problems
            .error(code::OUT_OF_RANGE, entry.key_span.clone(), format!("`{}` is no name of a topic", entry.key))
            .label("letters, digits, `.`, `_` and `-`, at most 249");
    }
    let mut count = |key, property, most| {
        fields.integer(key, 1..=most, cx.problems).or_else(|| inherited(root, property, most, cx.problems))
    };
    let partitions = count("partitions", "num.partitions", 10_000);
    let replicas = count("replicas", "default.replication.factor", 99);
    let config = properties(&mut fields, PropertyOf::Topic, cx.problems);
    fields.finish(cx.problems);
    let number = |found: i64| u32::try_from(found).unwrap_or(1);
    Some(Topic {
        name: Spanned::new(entry.key.clone(), entry.key_span.clone()),
        partitions: partitions.map_or(1, |found| number(found.value)),
        replicas: replicas
            .map_or(Spanned::new(1, entry.key_span.clone()), |found| Spanned::new(number(found.value), found.span)),
        config,
    })
}

/// The value of a property of all nodes, for a topic that does not name its own count.
fn inherited(root: &[Entry], property: &str, most: i64, problems: &mut Problems) -> Option<Spanned<i64>> {
    let node = &tree::find(root, &["cluster", "config", property])?.node;
    let count = node.value.as_property()?.trim().parse().ok()?;
    if !(1..=most).contains(&count) {
        let title = format!("`{property}` = {count} is out of range for a topic of a scenario");
        problems.error(code::OUT_OF_RANGE, node.span.clone(), title).label(format!("from 1 to {most}"));
        return None;
    }
    Some(Spanned::new(count, node.span.clone()))
}
