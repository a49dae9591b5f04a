//! The tables of a scenario file. Each file declares the keys of a table and checks the rules between those keys.
//!
//! This file has the top-level keys. It reads a document into a [`Scenario`], and writes the resolved scenario. The
//! module `key` explains a declaration. `variation` applies the declarations to `[swarm]`, and `reference` turns them
//! into `docs/reference/generated/keys.md`.

pub(crate) mod added;
mod avro;
mod byte_rates;
pub(crate) mod chaos;
pub(crate) mod cluster;
mod common;
pub(crate) mod consumer;
pub(crate) mod content;
pub(crate) mod expect;
pub(crate) mod handling;
pub(crate) mod hardware;
pub(crate) mod limits;
pub(crate) mod load;
mod old_shrunk;
pub(crate) mod options;
pub(crate) mod producer;
pub(crate) mod program;
pub(crate) mod queue;
pub(crate) mod racks;
pub(crate) mod reference;
pub(crate) mod scale;
pub(crate) mod security;
mod swarm;
pub(crate) mod timeline;
pub(crate) mod variation;

use crate::model::scale::Scale;
use crate::model::shape::RateSource;
use crate::model::{Cluster, Scenario};
use crate::parse::key::context::Context;
use crate::parse::key::declaration::field;
use crate::parse::key::format::{integer, list_of, string};
use crate::parse::key::table::keys;
use crate::parse::reader::common::folder_name;
use crate::syntax::diagnostic::{Problems, Source};
use crate::syntax::document::{self, Entry, Fields, TomlNode};
use crate::syntax::toml_text::{self, quoted};

keys! {
    static TOP_LEVEL: Scenario = "Top level";

    /// The format version. Write 2. Version 1 has two other defaults: `timers = "fast"` and `profile = "ideal"`.
    "schema": integer(1..=2) => field!(schema), required;
    /// Names the report folder.
    "name": folder_name() => field!(name), required;
    /// One sentence about the scenario.
    "about": string() => field!(about), required;
    /// For `simctl list --tag TAG`.
    "tags": list_of(read_tag, |tag| quoted(&tag)) => field!(tags);
}

fn read_tag(node: &TomlNode, key: &str, cx: &mut Context<'_>) -> Option<String> {
    Some(document::text(node, key, cx.problems)?.value.to_owned())
}

/// Reads the whole document. Returns `None` only if something essential is missing, which is then reported.
pub(crate) fn read(root: &[Entry], problems: &mut Problems, source: &Source) -> Option<Scenario> {
    if !limits::check(root, problems) {
        return None;
    }

    let cx = &mut Context::new(problems, source);
    let mut top = Fields::new("a scenario", 0..source.text.len().min(1), root);
    top.later(&["extends"]);
    let mut scenario = Scenario::default();
    let is_complete = TOP_LEVEL.read(&mut scenario, &mut top, cx);

    let cluster = top.open("cluster", "[cluster]", cx.problems).map(|it| cluster::read(it, scenario.schema, cx));
    let mut cluster = top.require("cluster", cluster, cx.problems);
    if let Some(fields) = top.open("hardware", "[hardware]", cx.problems) {
        scenario.hardware = hardware::read(fields, cx);
    }
    scenario.security = top.open("security", "[security]", cx.problems).and_then(|it| security::read(it, cx));
    for entry in top.entries("topics", cx.problems) {
        scenario.topics.extend(cluster::read_topic(entry, root, cx));
    }

    let compatibility_mode = cluster.as_ref().map(Cluster::conduct).unwrap_or_default();
    let loads = top.entries("load", cx.problems);
    for entry in loads {
        scenario.loads.extend(load::read(entry, loads, compatibility_mode, cx));
    }
    byte_rates::convert(root, &mut scenario.loads, cx);
    for entry in top.entries("program", cx.problems) {
        scenario.programs.extend(program::read(entry, cx));
    }
    program::add_listers(&mut scenario.programs, cx);
    if let Some(cluster) = &mut cluster {
        racks::place_clients(cluster, &mut scenario.loads, &mut scenario.programs, cx);
    }
    scenario.scale = scale::read(&mut top, !scenario.programs.is_empty(), cx);

    let timeline = top.open("timeline", "[timeline]", cx.problems);
    if let Some(fields) = top.require("timeline", timeline, cx.problems) {
        timeline::read(fields, &mut scenario, cx);
        old_shrunk::mark_generated(&mut scenario.faults, &scenario.name, &source.text);
    }
    let mut chaos_keep = None;
    if let Some(fields) = top.open("chaos", "[chaos]", cx.problems) {
        (scenario.chaos, chaos_keep) = chaos::read(fields, cx);
    }
    scenario.swarm = swarm::read(top.entries("swarm", cx.problems), cx.problems, source);
    let expect = top.open("expect", "[expect]", cx.problems).map(|fields| expect::read(fields, chaos_keep, cx));
    let expect = top.require("expect", expect, cx.problems);

    // Themes have been removed from the document by now, but the key must appear in suggestions.
    top.get("themes");
    top.finish(cx.problems);

    // A rate file can be far longer than the scenario, whose text is in every report.
    let length = scenario.phases.iter().fold(0_u64, |sum, phase| sum.saturating_add(phase.length));
    for load in &mut scenario.loads {
        if let RateSource::Steps(steps) = &mut load.options.shape.rate {
            steps.retain(|step| step.from <= length);
        }
    }

    is_complete.then_some(Scenario { cluster: cluster?, expect: expect?, ..scenario })
}

impl Scenario {
    /// The scenario as TOML that reads back to the same scenario. Stored results have digests of this text.
    pub fn resolved(&self) -> String {
        let mut scenario = self.clone();
        let mut lines = TOP_LEVEL.write(&mut scenario);
        let mut add = |header: &str, table: Vec<String>| {
            lines.push(format!("\n[{header}]"));
            lines.extend(table);
        };

        add("cluster", cluster::write(&mut scenario.cluster));
        add("hardware", hardware::write(&mut scenario.hardware));
        if self.scale != Scale::default() {
            add("scale", scale::SCALE.write(&mut scenario.scale));
        }
        if let Some(security) = &mut scenario.security {
            add("security", security::SECURITY.write(security));
        }

        for topic in &mut scenario.topics {
            add(&format!("topics.{}", toml_text::key(&topic.name.value)), cluster::TOPIC.write(topic));
        }
        for load in &mut scenario.loads {
            add(&format!("load.{}", toml_text::key(&load.name.value)), load::write(load));
        }
        for program in &mut scenario.programs {
            add(&format!("program.{}", toml_text::key(&program.name.value)), program::PROGRAM.write(program));
        }

        add("timeline", timeline::TIMELINE.write(&mut scenario));
        if let Some(chaos) = &mut scenario.chaos {
            add("chaos", chaos::CHAOS.write(chaos));
        }
        if !self.swarm.is_empty() {
            add("swarm", self.swarm.iter().map(ToString::to_string).collect());
        }
        add("expect", expect::EXPECT.write(&mut scenario.expect));
        lines.join("\n") + "\n"
    }
}
