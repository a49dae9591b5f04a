//! Puts what a scenario names into its document: the hardware profile, properties, and files of rates and lines.
//!
//! Each file is checked by itself, so that its problems are shown at its own lines. Its values then stand at the place
//! that names it. The resolved scenario has all of them, and needs no file.

pub(crate) mod clients;
mod cluster;
pub(crate) mod deployment;
mod files;
mod format;
pub(crate) mod java;
pub(crate) mod placeholders;
mod rates;
mod records;
#[cfg(test)]
mod tests;

use std::ops::Range;

pub use files::{CURRENT_FOLDER, FileError, Files};
pub(crate) use format::Format;

use crate::derived::omissions::Remarks;
use crate::model::APACHE_KAFKA;
use crate::model::costs::IDEAL;
use crate::parse::key::context::Context;
use crate::parse::key::kafka::Of;
use crate::parse::presets;
use crate::parse::reader;
use crate::parse::set::Change;
use crate::syntax::diagnostic::{Problems, Source, Spanned, closest, code};
use crate::syntax::document::{self, Entry, Fields, TomlNode, TomlValue};
use crate::syntax::formula;
use crate::syntax::tree::{self, entry};
use crate::syntax::units;
use deployment::model::Version;

const FILE: &str = "file:";

/// A file with its errors.
pub(crate) type Refused = Box<(Source, Problems)>;

pub(crate) struct Includer<'a> {
    pub files: Option<&'a dyn Files>,
    /// Those of the scenario.
    pub problems: &'a mut Problems,
    /// What the files say, could change an answer, and is not modelled.
    pub ignored: Vec<String>,
}

/// What a file that only describes a program need not say.
const OF_DESCRIPTION: &str = r#"
schema = 2
name = "program"
about = "Does the program keep its promises in all cases that fit it?"
cluster.brokers = 3
cluster.timers = "fast"
cluster.config = { "min.insync.replicas" = 2, "num.partitions" = 3, "default.replication.factor" = 3 }
timeline.phases = [{ name = "warmup", for = "3m", until = "working" }, { name = "cases", for = "1h", cases = "all" }]
expect.safety = "all"
"#;

/// Makes a scenario of a file that has a program and no timeline.
pub(crate) fn complete_description(root: &mut Vec<Entry>) {
    // A misspelt table gets its own error, and none for the keys that only a scenario needs.
    let is_program = |entry: &&Entry| closest(&entry.key, &["program"]).is_some();
    if node(root, "timeline").is_none()
        && let Some(span) = root.iter().find(is_program).map(|entry| entry.key_span.clone())
    {
        put_below(root, document::parse_piece(OF_DESCRIPTION, 0, &mut Problems::default()), &span);
    }
}

/// Returns what an answer must say about the files and the settings of clients.
pub(crate) fn include(
    root: &mut Vec<Entry>,
    changes: &[Change],
    files: Option<&dyn Files>,
    problems: &mut Problems,
) -> Result<Remarks, Refused> {
    let mut includer = Includer { files, problems, ignored: Vec::new() };
    if let Some(TomlNode { value: TomlValue::Integer(2..), span }) = node(root, "schema").cloned() {
        let profile = entry("profile", TomlValue::Text(presets::DEFAULT.to_owned()));
        put_below(root, vec![entry("hardware", TomlValue::Table(vec![profile]))], &span);
    }
    if let Some(hardware) = table(root, "hardware") {
        includer.profile(hardware)?;
        preset(hardware);
    }
    for key in ["broker", "next_broker"] {
        if let Some((name, _)) = table(root, "cluster").and_then(|cluster| text(cluster, key))
            && name != APACHE_KAFKA
            && let Some(path) = files.and_then(|files| files.locate(name))
        {
            *name = path;
        }
    }
    let length = length_of_phases(root);
    let mut remarks = Remarks::default();
    let version = includer.properties(root, changes, &mut remarks)?;
    for load in table(root, "load").into_iter().flatten() {
        let TomlValue::Table(keys) = &mut load.node.value else { continue };
        if let Some((rate, span)) = text(keys, "rate")
            && let Some((name, meaning)) = rate.strip_prefix(FILE).map(rates::Meaning::split_off)
            && let Some(rates) = includer.read(name, &span, Format::Rates, |_, source, problems| {
                rates::read(&source.text, meaning, length, problems)
            })?
        {
            remarks.rates.push(format!("{} replays {}", load.key, rates.description));
            *rate = formula::show_steps(&rates.steps);
        }
        includer.lines(keys)?;
        includer.avro(keys)?;
        includer.clients(&load.key, keys, changes)?;
        if let Some(version) = version {
            includer.check_group_protocol(keys, &load.key_span, version);
        }
    }
    for program in table(root, "program").into_iter().flatten() {
        if let TomlValue::Table(keys) = &mut program.node.value
            && let Some(copies) = table(keys, "copies")
        {
            includer.avro(copies)?;
        }
    }
    remarks.ignored = includer.ignored;
    Ok(remarks)
}

/// The length of all phases in ns. `None` if they have a mistake, which their reader reports.
fn length_of_phases(root: &mut [Entry]) -> Option<u64> {
    let TomlValue::List(phases) = &mut node(table(root, "timeline")?, "phases")?.value else { return None };
    phases.iter_mut().try_fold(0, |sum: u64, phase| {
        let TomlValue::Table(phase) = &mut phase.value else { return None };
        sum.checked_add(units::duration(text(phase, "for")?.0).ok()?)
    })
}

impl Includer<'_> {
    /// Reads the file that is named at `span`. Its warnings become those of that place.
    pub fn read<T>(
        &mut self,
        name: &str,
        span: &Range<usize>,
        format: Format,
        read: impl FnOnce(&dyn Files, &Source, &mut Problems) -> T,
    ) -> Result<Option<T>, Refused> {
        let opened =
            self.files.ok_or_else(|| "this scenario was loaded without file access".to_owned()).and_then(|files| {
                let (path, bytes) = files.read(name.trim()).map_err(|why| why.to_string())?;
                Ok((files, path, problem::decode_text(&bytes).map_err(|why| why.to_string())?))
            });
        let (files, path, decoded) = match opened {
            Ok(opened) => opened,
            Err(why) => {
                self.problems.error(code::UNREADABLE, span.clone(), format!("`{name}` cannot be read")).label(why);
                return Ok(None);
            }
        };

        let source = Source::new(path, decoded.text.clone());
        let mut problems = Problems::default();
        format.check_encoding(&source, &decoded, files, &mut problems);
        if problems.has_errors() {
            problems.sort();
            return Err(Box::new((source, problems)));
        }

        let value = read(files, &source, &mut problems);
        problems.sort();
        if problems.has_errors() {
            return Err(Box::new((source, problems)));
        }
        for warning in problems.list {
            let own = warning.span().filter(|own| *own != (0..0));
            let line = own.map_or(String::new(), |own| format!(":{}", source.line_and_column(own.start).0));
            let title = format!("{}{line}: {}", source.path, warning.title);
            let problem = self.problems.warning(warning.code, span.clone(), title);
            problem.label = warning.label;
            problem.notes = warning.notes;
        }
        Ok(Some(value))
    }

    fn profile(&mut self, hardware: &mut Vec<Entry>) -> Result<(), Refused> {
        let Some((profile, span)) = text(hardware, "profile") else { return Ok(()) };
        let Some(name) = profile.strip_prefix(FILE) else { return Ok(()) };
        let entries = self.read(name, &span, Format::Toml, |_, source, problems| {
            let entries = document::parse(source, problems);
            if entries.is_empty() {
                problems
                    .whole(code::UNREADABLE, "this profile is empty")
                    .label("`simctl calibrate` writes a hardware profile");
            } else if !problems.has_errors() {
                reader::hardware::read(Fields::new("[hardware]", 0..0, &entries), &mut Context::new(problems, source));
            }
            entries
        })?;
        let short = name.rsplit(['/', '\\']).next().unwrap_or(name);
        let defaults =
            [("profile", IDEAL), ("name", short)].map(|(key, text)| entry(key, TomlValue::Text(text.to_owned())));
        hardware.retain(|entry| entry.key != "profile");
        // The scenario's volume wins over the disk of the file.
        preset(hardware);
        put_below(hardware, entries.unwrap_or_default(), &span);
        put_below(hardware, defaults.into(), &span);
        Ok(())
    }

    fn avro(&mut self, keys: &mut [Entry]) -> Result<(), Refused> {
        if let Some((schema, span)) = table(keys, "avro").and_then(|avro| text(avro, "schema"))
            && let Some(name) = schema.strip_prefix(FILE)
            && let Some(text) = self.read(name, &span, Format::Data, |_, source, _| source.text.clone())?
        {
            *schema = text;
        }
        Ok(())
    }

    fn lines(&mut self, load: &mut [Entry]) -> Result<(), Refused> {
        let names_file = text(load, "value").is_some_and(|(value, _)| value.starts_with(FILE));
        if names_file && load.iter().all(|entry| entry.key != "lines") {
            for entry in load.iter_mut().filter(|entry| entry.key == "value") {
                "lines".clone_into(&mut entry.key);
            }
        }
        let Some((name, span)) = text(load, "lines") else { return Ok(()) };
        let lines =
            self.read(name.strip_prefix(FILE).unwrap_or(name), &span, Format::Data, |_, source, problems| {
                let records = records::read(source, problems).into_iter();
                Vec::from_iter(records.map(|record| TomlNode { span: span.clone(), value: TomlValue::Text(record) }))
            })?;
        if let Some((node, lines)) = node(load, "lines").zip(lines) {
            node.value = TomlValue::List(lines);
        }
        Ok(())
    }

    /// A load's keys win over its `properties`. A key and its property in `config` are a mistake, unless one of them is
    /// from the command line.
    fn clients(&mut self, name: &str, load: &mut Vec<Entry>, changes: &[Change]) -> Result<(), Refused> {
        let mut kind = clients::Kind::of(load, &[]);
        if !kind.is(Of::All) {
            return Ok(());
        }
        let mut of_file = None;
        let mut all_settings = Vec::new();
        if let Some((file, span)) = text(load, "properties").map(|(file, span)| (file.clone(), span)) {
            let entries = self.read(&file, &span, Format::Properties, |files, source, problems| {
                let mut settings = files.settings(source, problems);
                kind = clients::Kind::of(load, &settings);
                let at_key = |text: &Spanned<String>| Spanned::new(text.value.clone(), span.clone());
                all_settings.extend(settings.iter().map(|(name, value)| (at_key(name), at_key(value))));
                placeholders::drop_unneeded(&mut settings, problems, |name, _| kind.takes(name));
                let entries = clients::translate(&kind, &settings, true, problems);
                placeholders::hide_resolved(&settings, source, problems);
                entries
            })?;
            of_file = entries.zip(Some(span));
        }
        let settings = clients::take_config(load, self.problems);
        for (property, entry) in clients::translate(&kind, &settings, false, self.problems) {
            let is_set = |path: &[&str]| changes.iter().any(|it| it.path == [&["load", name], path].concat());
            if entry.key == "config" || node(load, &entry.key).is_none() || is_set(&["config", property]) {
                tree::merge(load, vec![entry]);
            } else if !is_set(&[&entry.key]) {
                let title = format!("`{property}` and the load's key `{}` set the same value", entry.key);
                self.problems.error(code::NAMED_TWICE, entry.key_span, title).label("remove one of them");
            }
        }
        if let Some((entries, span)) = of_file {
            put_below(load, entries.into_iter().map(|(_, entry)| entry).collect(), &span);
        }

        all_settings.extend(settings);
        self.ignored.extend(all_settings.iter().filter_map(|(name, value)| kind.ignored(&name.value, &value.value)));
        self.ignored.extend(java::reconcile(&kind, &all_settings, load, self.problems));
        Ok(())
    }

    /// Reports a load whose group protocol a new cluster of this Kafka version does not offer.
    fn check_group_protocol(&mut self, load: &[Entry], span: &Range<usize>, version: Version) {
        let kind = clients::Kind::of(load, &[]);
        for (members, protocol, (major, minor)) in
            [(Of::ModernMembers, "consumer", (4, 0)), (Of::ShareMembers, "share", (4, 2))]
        {
            if kind.is(members) && version < (major, minor) {
                let fact = format!("the cluster's Kafka is too old for protocol={protocol} (needs {major}.{minor})");
                // A screen may show only the first items.
                self.ignored.insert(0, format!("that {fact}"));
                self.problems
                    .warning(code::REPLACED, span.clone(), fact)
                    .label("the simulated cluster accepts this load; older versions have at most an opt-in preview");
            }
        }
    }

    /// Adds the cluster of `cluster.properties`. Returns its Kafka version, if the file shows it.
    fn properties(
        &mut self,
        root: &mut Vec<Entry>,
        changes: &[Change],
        remarks: &mut Remarks,
    ) -> Result<Option<Version>, Refused> {
        let Some(TomlNode { value: TomlValue::Text(name), span }) =
            tree::find(root, &["cluster", "properties"]).map(|entry| entry.node.clone())
        else {
            return Ok(None);
        };
        let described = self.read(&name, &span, Format::Cluster, |files, source, problems| {
            let is_replaced = |name: &str| cluster::replacement(root, name).is_some();
            if deployment::is_yaml(source) {
                let deployment = deployment::validate(files.deployment(source, problems)?, &is_replaced, problems)?;
                let described = cluster::describe(root, changes, &deployment.common(), Some(&deployment), problems);
                for node in &deployment.nodes {
                    placeholders::hide_resolved(&node.settings, source, problems);
                }
                return Some(described);
            }

            let mut settings = files.settings(source, problems);
            let unresolved = placeholders::drop_unresolved(&mut settings, is_replaced, problems);
            let mut described = cluster::describe(root, changes, &settings, None, problems);
            described.remarks.ignored.extend(unresolved);
            placeholders::hide_resolved(&settings, source, problems);
            Some(described)
        })?;
        let Some(mut described) = described.flatten() else { return Ok(None) };
        put_below(root, described.tables, &span);
        self.ignored.append(&mut described.remarks.ignored);
        remarks.append(described.remarks);
        Ok(described.version)
    }
}

fn preset(hardware: &mut Vec<Entry>) {
    let [(profile, profile_span), (volume, volume_span)] = ["profile", "volume"]
        .map(|key| text(hardware, key).map(|(name, span)| (name.clone(), span)).unwrap_or_default());
    let span = if profile.is_empty() { volume_span } else { profile_span };
    for text in presets::layers(&profile, &volume) {
        let mut problems = Problems::default();
        put_below(hardware, document::parse(&Source::new(String::new(), text), &mut problems), &span);
        assert!(problems.list.is_empty(), "a preset is no TOML: {problems:?}");
    }
}

/// Adds the entries that a table lacks, as if they stood at `span`.
pub(crate) fn put_below(own: &mut Vec<Entry>, below: Vec<Entry>, span: &Range<usize>) {
    for mut entry in below {
        match (node(own, &entry.key), &mut entry.node.value) {
            (Some(TomlNode { value: TomlValue::Table(own), .. }), TomlValue::Table(below)) => {
                put_below(own, std::mem::take(below), span)
            }
            (Some(_), _) => {}
            (None, _) => {
                entry.key_span = span.clone();
                relocate(&mut entry.node, span);
                own.push(entry);
            }
        }
    }
}

fn relocate(node: &mut TomlNode, span: &Range<usize>) {
    node.span = span.clone();
    match &mut node.value {
        TomlValue::List(nodes) => {
            for node in nodes {
                relocate(node, span);
            }
        }
        TomlValue::Table(entries) => {
            let below = std::mem::take(entries);
            put_below(entries, below, span);
        }
        _ => {}
    }
}

fn node<'a>(entries: &'a mut [Entry], key: &str) -> Option<&'a mut TomlNode> {
    entries.iter_mut().find(|entry| entry.key == key).map(|entry| &mut entry.node)
}

fn table<'a>(entries: &'a mut [Entry], key: &str) -> Option<&'a mut Vec<Entry>> {
    if let TomlValue::Table(inner) = &mut node(entries, key)?.value { Some(inner) } else { None }
}

fn text<'a>(entries: &'a mut [Entry], key: &str) -> Option<(&'a mut String, Range<usize>)> {
    if let TomlNode { value: TomlValue::Text(text), span } = node(entries, key)? {
        Some((text, span.clone()))
    } else {
        None
    }
}
