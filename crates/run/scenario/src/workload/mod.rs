//! Reads a workload file of the OpenMessaging Benchmark as the document of a scenario.

mod convert;
mod keys;
mod yaml;

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::Path;

use crate::diagnostic::{Problems, Source, Spanned, closest};
use crate::document::{Entry, TomlNode, TomlValue};
use crate::set::{self, Change};
use crate::tree;

const REPLICAS: i64 = 3;

/// Whether a file is read as a workload of the OpenMessaging Benchmark.
pub fn is_workload(path: &str) -> bool {
    Path::new(path).extension().is_some_and(|it| it.eq_ignore_ascii_case("yaml") || it.eq_ignore_ascii_case("yml"))
}

/// The document with the values of `--set`, and those of them that are the scenario's. It is empty if the file is, or
/// if there are errors.
pub(super) fn document(source: &Source, problems: &mut Problems) -> (Vec<Entry>, Vec<Change>) {
    let mut entries = yaml::parse(&source.text[..source.sets_from], problems);
    if entries.is_empty() || problems.has_errors() {
        return Default::default();
    }
    let (own, others): (Vec<_>, Vec<_>) = set::lines(source).partition(|(at, line)| setting(*at, line).is_some());
    tree::merge(&mut entries, own.into_iter().filter_map(|(at, line)| setting(at, line)).collect());
    let Some(workload) = keys::read(&entries, problems) else { return Default::default() };
    let stem = Path::new(&source.path).file_stem().unwrap_or_default().to_string_lossy();
    let mut root = convert::document(&workload, &stem);
    let changes = set::apply_lines(&mut root, others, problems);
    add_replicas(&mut root);
    (root, changes)
}

/// The entry of a line of `--set` that begins at `at`, if its key is one of a workload or resembles one.
fn setting(at: usize, line: &str) -> Option<Entry> {
    let (written, value) = line.split_once('=')?;
    let key = written.trim();
    let word = value.trim();
    let is_table = word.starts_with('{');
    if is_table || key.contains('.') || closest(key, &keys::KEYS).is_none() {
        return None;
    }
    let quoted = word.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    let value = quoted.map_or_else(|| yaml::plain(word), |text| TomlValue::Text(text.to_owned()));
    let node = TomlNode { span: at + written.len() + 1..at + line.len(), value };
    Some(Entry { key: key.to_owned(), key_span: at..at + written.len(), node })
}

/// Gives each topic without `replicas` three, or one on each broker if there are fewer.
fn add_replicas(root: &mut Vec<Entry>) {
    let brokers = match tree::find(root, &["cluster", "brokers"]).map(|entry| &entry.node.value) {
        Some(TomlValue::Integer(brokers)) => *brokers,
        _ => REPLICAS,
    };
    for topic in tree::table_mut(root, &["topics"]).into_iter().flatten() {
        if let TomlValue::Table(keys) = &mut topic.node.value
            && keys.iter().all(|entry| entry.key != "replicas")
        {
            keys.push(convert::whole("replicas", &Spanned::new(brokers.clamp(1, REPLICAS), topic.key_span.clone())));
        }
    }
}

/// Keeps the first problem of each kind at each place, since one value of a workload goes to every topic.
pub(super) fn without_repeats(problems: &mut Problems) {
    let mut seen = BTreeSet::new();
    problems.list.retain(|problem| {
        let span = problem.place.as_ref().and_then(|place| place.span.as_ref());
        span.is_none_or(|span| seen.insert((problem.code, span.start, span.end)))
    });
}
