//! Reads a workload file of the OpenMessaging Benchmark, with that of a driver, as the document of a scenario.

mod convert;
mod driver;
mod forks;
mod keys;
mod sizes;
mod yaml;

#[cfg(test)]
mod tests;

use std::path::Path;

use collections::SortedSet;
use protocol::run_time::MILLISECOND;

use crate::model::{Scenario, Work};
use crate::parse::include::{Files, Format, Includer, Refused, put_below};
use crate::parse::reader::producer::KAFKA_DELIVERY_TIMEOUT;
use crate::parse::set::{self, Change};
use crate::syntax::diagnostic::{Problems, Source, Spanned, closest, code};
use crate::syntax::document::{Entry, TomlNode, TomlValue};
use crate::syntax::tree;
use driver::Driver;
pub(crate) use sizes::warn_of_reduced_sizes;

const REPLICAS: i64 = 3;

/// Whether a file is read as a workload of the OpenMessaging Benchmark.
pub fn is_workload(path: &str) -> bool {
    Path::new(path).extension().is_some_and(|it| it.eq_ignore_ascii_case("yaml") || it.eq_ignore_ascii_case("yml"))
}

/// The file of the driver that these values of `--set` name.
pub fn driver_of(sets: &[String]) -> Option<&str> {
    sets.iter().rev().find_map(|set| set.strip_prefix("driver="))
}

/// The document with the driver and the values of `--set`, and those of them that are the scenario's. It is empty if
/// the file is, or if there are errors. `Err` is the driver's file, with its errors. `ignored` gets what the files
/// say without effect.
pub(crate) fn document(
    source: &Source,
    files: Option<&dyn Files>,
    ignored: &mut Vec<String>,
    problems: &mut Problems,
) -> Result<(Vec<Entry>, Vec<Change>), Refused> {
    let mut entries = yaml::parse(&source.text[..source.sets_from], yaml::OF_WORKLOAD, problems);
    if entries.is_empty() || problems.has_errors() {
        return Ok(Default::default());
    }
    let (own, others): (Vec<_>, Vec<_>) = set::lines(source).partition(|(at, line)| setting(*at, line).is_some());
    tree::merge(&mut entries, own.into_iter().filter_map(|(at, line)| setting(at, line)).collect());
    let Some(workload) = keys::read(&entries, problems) else { return Ok(Default::default()) };
    let mut driver = None;
    if let Some(Spanned { value: name, span }) = &workload.driver {
        driver = Includer { files, problems, ignored: Vec::new() }
            .read(name, span, Format::Yaml, driver::read)?
            .map(|it| Spanned::new(it, span.clone()));
    }
    let of_driver = driver.as_ref().and_then(|it| Some(Spanned::new(it.value.replicas?, it.span.clone())));
    let replicas = workload.replicas.clone().or(of_driver);
    let brokers = replicas.as_ref().map_or(REPLICAS, |it| it.value.max(REPLICAS));
    let stem = Path::new(&source.path).file_stem().unwrap_or_default().to_string_lossy();
    let mut root = convert::document(&workload, &stem, brokers);
    if let Some(driver) = &driver {
        add_driver(&mut root, driver);
    }
    let changes = set::apply_lines(&mut root, others, problems);
    add_replicas(&mut root, replicas.as_ref(), problems);

    ignored.extend(workload.ignored);
    ignored.extend(driver.into_iter().flat_map(|driver| driver.value.ignored));
    let codec = tree::scalar(&root, &["load", "producers-0", "compression"]);
    if workload.uses_payload_file && codec.is_some_and(|codec| codec != "none") {
        ignored.push("how well payloadFile compresses".to_owned());
    }
    Ok((root, changes))
}

/// A driver without `delivery.timeout.ms` means Java's default. Records a load's shorter default as added.
pub(crate) fn record_delivery_timeout(scenario: &mut Scenario, root: &[Entry]) {
    let defaults = scenario.loads.iter().filter_map(|load| match &load.work {
        Work::Produce(produce) if tree::find(root, &["load", &load.name.value, "timeout"]).is_none() => {
            Some(produce.timeout)
        }
        _ => None,
    });
    if let Some(timeout) = defaults.min().filter(|timeout| *timeout < KAFKA_DELIVERY_TIMEOUT) {
        let [own, of_java] = [timeout, KAFKA_DELIVERY_TIMEOUT].map(|nanos| nanos / MILLISECOND);
        scenario.record_added(format!("delivery.timeout.ms={own} instead of Java's {of_java}; set it in the driver"));
    }
}

/// Reports a `--driver` for a file that is no workload.
pub(crate) fn refuse_driver(changes: &[Change], problems: &mut Problems) {
    if let Some(change) = changes.iter().find(|change| change.path == ["driver"]) {
        problems
            .error(
                code::NOT_TOGETHER,
                change.span.clone(),
                "--driver applies only to an OpenMessaging workload (a `.yaml` file)",
            )
            .label("in a scenario, set client properties on a load with `properties = \"FILE\"`");
    }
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
    let quoted = word.strip_circumfix('"', '"');
    let value = quoted.map_or_else(|| yaml::plain(word), |text| TomlValue::Text(text.to_owned()));
    let node = TomlNode { span: at + written.len() + 1..at + line.len(), value };
    Some(Entry { key: key.to_owned(), key_span: at..at + written.len(), node })
}

/// Gives all topics and loads the keys of a driver.
fn add_driver(root: &mut Vec<Entry>, Spanned { value: driver, span }: &Spanned<Driver>) {
    for topic in tree::table_mut(root, &["topics"]).into_iter().flatten() {
        if let TomlValue::Table(keys) = &mut topic.node.value {
            put_below(keys, driver.topic.clone(), span);
        }
    }
    for load in tree::table_mut(root, &["load"]).into_iter().flatten() {
        if let TomlValue::Table(keys) = &mut load.node.value {
            let more = if tree::find(keys, &["produce"]).is_some() { &driver.producer } else { &driver.consumer };
            put_below(keys, more.clone(), span);
        }
    }
}

/// Gives each topic without `replicas` the wanted ones; without a wish three, or one on each broker if there are fewer.
fn add_replicas(root: &mut Vec<Entry>, wanted: Option<&Spanned<i64>>, problems: &mut Problems) {
    let brokers = match tree::find(root, &["cluster", "brokers"]).map(|entry| &entry.node.value) {
        Some(TomlValue::Integer(brokers)) => *brokers,
        _ => REPLICAS,
    };
    let mut is_used = false;
    for topic in tree::table_mut(root, &["topics"]).into_iter().flatten() {
        if let TomlValue::Table(keys) = &mut topic.node.value
            && keys.iter().all(|entry| entry.key != "replicas")
        {
            let usual = Spanned::new(brokers.clamp(1, REPLICAS), topic.key_span.clone());
            keys.push(convert::whole("replicas", wanted.unwrap_or(&usual)));
            is_used = true;
        }
    }
    if let Some(wanted) = wanted
        && is_used
        && (1..wanted.value).contains(&brokers)
    {
        let has = wording::counted(brokers.cast_unsigned(), "broker");
        let title = format!("`replicationFactor` is {}, but the cluster has {has}", wanted.value);
        problems
            .error(code::TOO_FEW_BROKERS, wanted.span.clone(), title)
            .label(format!("lower it with `--set replicationFactor={brokers}`"));
    }
}

/// Keeps the first problem of each kind at each place, since one value of a workload goes to every topic. Those before
/// `from` are of the files themselves, and all stay.
pub(crate) fn without_repeats(problems: &mut Problems, from: usize) {
    let mut seen = SortedSet::new();
    for problem in problems.list.split_off(from) {
        if problem.span().is_none_or(|span| seen.insert((problem.code, span.start, span.end))) {
            problems.list.push(problem);
        }
    }
}
