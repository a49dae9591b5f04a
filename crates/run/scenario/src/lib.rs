//! Reads scenario files, and generates the plan of each seed.
//!
//! [`read`] returns a [`Scenario`] with warnings, or every problem of the file with its line, its column and what was
//! probably meant. No key is ignored: a key that this version does not support is refused as such, and an unknown key
//! is refused with a suggestion. [`Scenario::resolved`] writes the scenario back with all defaults.
//!
//! | module | does |
//! |---|---|
//! | `syntax`, `parse` | turn text into a document, and the document into a scenario; `parse/reader` declares the keys |
//! | `model`, `fault`, `metric` | define a scenario, each fault and each metric |
//! | `lint` | finds mistakes in a well-formed scenario, such as a fault on a broker that does not exist |
//! | `generate` | chooses the values and faults that a scenario leaves to the seed |
//! | `derived` | computes what follows from a scenario, such as node properties and time bounds |
//!
//! The crate reads no files; the caller does that, through [`Files`].

#![cfg_attr(not(internal_docs), doc(hidden))]

mod derived;
mod fault;
mod generate;
mod lint;
pub mod metric;
mod model;
mod parse;
mod syntax;

use collections::StableSort;

pub use config::Conduct;
pub use derived::effective::Effective;
pub use derived::hardware::prices;
pub use derived::index::Index;
pub use derived::omissions::{Omission, Remarks};
pub use derived::requirements::Requirement;
pub use derived::scope::Scope;
pub use derived::threads::{sets_thread_pools, thread_pools};
pub use derived::{buffers, codecs, cost, hardware, node, offered, queues, setup, timers, traced};
pub use fault::catalog::reference::fault_reference;
pub use fault::catalog::spec::FaultSpec;
pub use fault::origin::FaultOrigin;
pub use fault::{
    Action, At, Awaited, BrokerConfig, BudgetEffect, ClientAction, ClockAction, Content, Details, DirectoryFault,
    DiskAction, ELR_FEATURE, FaultKind, FaultLine, FileFormat, ForcedError, Harm, Heal, Implementation, InterruptedBy,
    Interruption, MessageTerm, Mistake, NetworkAction, ProcessAction, Reassignment, ReassignmentGoal, SecurityFault,
    Slower, StoredField, Support, Target, TargetKind, TopicAction, TopicOrder, Traits, Trigger, TriggerEvent, Until,
    Upgrade, VoterFault, VoterOrder, can_retry, forced_errors, is_here as fault_is_here, words as fault_words,
};
pub use generate::Plan;
pub use metric::{Metric, Statistic};
pub use model::assignment::Assignment;
pub use model::autoscale::Autoscale;
pub use model::avro::{Avro, AvroDecodeError, AvroError};
pub use model::bad_record::{BadRecord, BadValue};
pub use model::case::{Case, Cases, Incident, ProgramState, RequestFault};
pub use model::chaos::Chaos;
pub use model::content::{Template, TemplateFields, Values};
pub use model::costs::{Costs, PageCache};
pub use model::focus::Focus;
pub use model::handling::{CommitAt, GiveUp, Handling, OffsetReset, Poison, SlowRecord, ThreadOrder, Threads};
pub use model::internal_topic::InternalTopic;
pub use model::load_options::LoadOptions;
pub use model::program::{Copies, DeadLetters, External, Guarantee, Identity, Life, Pattern, Program, Says};
pub use model::program_checks::{LIBRARY_BUGS, PROGRAM_CHECKS, ProgramCheck};
pub use model::queue::Queue;
pub use model::rack_links::{RackLink, RackLinks};
pub use model::scale::{Batching, Factors, Reduction, Resolution, Scale, ScaleChoice, TopicFactors};
pub use model::security::{Right, Security};
pub use model::shape::{FuzzerKind, Pacing, PhaseRate, Ramp, RateSource, RateStep, Rise, Shape};
pub use model::swarm::SwarmLine;
pub use model::{
    Allow, Arrivals, Cluster, DiskSpec, Expect, Group, GroupAssignor, Hardware, Keys, LinkSpec, Load, Pace, Phase,
    Produce, Reach, Scenario, Timers, Topic, Work, client_host, initial_load,
};
pub use parse::include::deployment::model as deployed;
pub use parse::include::{CURRENT_FOLDER, FileError, Files};
pub use parse::presets::{describe_profiles, profile_names};
pub use parse::property::Setting;
pub use parse::reader::added::BadAddition;
pub use parse::reader::reference::key_reference;
pub use parse::relevance::ignored_server_property;
pub use parse::schema::json_schema;
pub use parse::slo;
pub use parse::slo::{Limit, Op, Placed, Slo, When};
pub use parse::workload::{driver_of, is_workload};
pub use syntax::diagnostic::{Problem, Problems, Severity, Source, Spanned, closest, code};
pub use syntax::formula::{show_distribution, show_price};
pub use syntax::reach::{EventTerm, ReachKind};
pub use syntax::term::{LinkTerm, NodeTerm, Sides};
pub use syntax::toml_text::{key as toml_key, quoted};
pub use syntax::{reach, units, yaml};
pub use world::Price;

#[cfg(test)]
mod tests;

/// A valid scenario with its warnings.
#[derive(Clone, Debug)]
pub struct Reading {
    pub scenario: Scenario,
    /// Warnings only.
    pub problems: Problems,
    /// The source, to render the warnings.
    pub source: Source,
}

/// A scenario that cannot run, with its errors.
#[derive(Clone, Debug)]
pub struct Rejection {
    /// At least one error.
    pub problems: Problems,
    pub source: Source,
}

impl Rejection {
    /// The rejection of a file that could not be read: it is missing, a folder, or not a text.
    pub fn unreadable(path: &str, why: impl Into<String>, what_to_do: Option<String>) -> Box<Self> {
        let mut problems = Problems::default();
        let problem = problems.whole(code::UNREADABLE, why);
        problem.label = what_to_do;
        Box::new(Self { problems, source: Source::new(problem::secret::hide_setting(path), String::new()) })
    }
}

/// Reads a scenario from the bytes of a file. `sets` are `key.path=value` or `property=value` of the command line; they
/// win over the values of the file. A `path` with `.yaml` or `.yml` is a workload of the OpenMessaging Benchmark.
pub fn read(path: &str, bytes: &[u8], sets: &[String]) -> Result<Reading, Box<Rejection>> {
    read_with(path, bytes, sets, None)
}

/// Like [`read`], for a scenario that may name other files. A rejection is that of the first file with an error.
pub fn read_with(
    path: &str,
    bytes: &[u8],
    sets: &[String],
    files: Option<&dyn Files>,
) -> Result<Reading, Box<Rejection>> {
    read_checking(path, bytes, sets, files, true)
}

/// Like [`read_with`], for a file that was accepted before. It does not check draws and themes, which takes long.
pub fn read_again(
    path: &str,
    bytes: &[u8],
    sets: &[String],
    files: Option<&dyn Files>,
) -> Result<Reading, Box<Rejection>> {
    read_checking(path, bytes, sets, files, false)
}

fn read_checking(
    path: &str,
    bytes: &[u8],
    sets: &[String],
    files: Option<&dyn Files>,
    checks_draws: bool,
) -> Result<Reading, Box<Rejection>> {
    let decoded = problem::decode_text(bytes)
        .map_err(|why| Rejection::unreadable(path, why.to_string(), Some("a scenario is a TOML file".to_owned())))?;
    let mut source = Source::new(path.to_owned(), decoded.text.clone());
    let mut problems = Problems::default();
    if !sets.is_empty() {
        if !source.text.ends_with('\n') {
            source.text.push('\n');
        }
        source.sets_from = source.text.len();
        for set in sets {
            source.text.push_str(&set.replace(['\n', '\r'], " "));
            source.text.push('\n');
        }
    }
    let is_workload = parse::workload::is_workload(path);
    let mut ignored = Vec::new();
    let (mut root, mut changes) = if is_workload {
        parse::workload::document(&source, files, &mut ignored, &mut problems)
            .map_err(|file| Rejection { source: file.0, problems: file.1 })?
    } else {
        let mut root = syntax::document::parse(&source, &mut problems);
        parse::include::complete_description(&mut root);
        let changes = parse::set::apply(&mut root, &source, &mut problems);
        parse::workload::refuse_driver(&changes, &mut problems);
        (root, changes)
    };
    let of_files = problems.list.len();
    if root.is_empty() && !problems.has_errors() {
        let what_to_do = "`simctl init FILE` writes a first scenario".to_owned();
        return Err(Rejection::unreadable(path, "this file is empty or contains only comments", Some(what_to_do)));
    }
    syntax::encoding::check_toml(&root, &decoded, &mut problems);
    let families = parse::families::expand(&mut root, &mut changes, &mut problems);
    let themes = generate::themes::extract_themes(&mut root, &changes, &source, &mut problems);
    let mut scenario = parse::interpret::interpret(&mut root, &changes, files, &source, &mut problems)
        .map_err(|file| Rejection { source: file.0, problems: file.1 })?;
    if let Some(scenario) = &mut scenario {
        scenario.record_ignored(ignored);
        if is_workload {
            parse::workload::warn_of_reduced_sizes(scenario, &root, &mut problems);
        }
        if is_workload && parse::workload::driver_of(sets).is_some() {
            parse::workload::record_delivery_timeout(scenario, &root);
        }
        if checks_draws || scenario.swarm.is_empty() {
            lint::lint(scenario, &root, &mut problems, &source);
        }
        if checks_draws && !problems.has_errors() {
            generate::themes::validate_themes(scenario, &themes, &changes, &source, &mut problems);
        }
        scenario.swarm.extend(themes.into_iter().map(|theme| theme.line));
    }
    if is_workload && !root.is_empty() {
        parse::workload::without_repeats(&mut problems, of_files);
    }
    families.remove_repeated(&mut problems);
    problems.sort();
    match scenario {
        Some(scenario) if !problems.has_errors() => Ok(Reading { scenario, problems, source }),
        _ => Err(Box::new(Rejection { problems, source })),
    }
}

/// The topics for which the text of an accepted scenario, with its `--set`, has no such key. An
/// `assignment` counts too, because it gives `partitions` and `replicas`.
pub fn topics_without(source: &Source, key: &str) -> Vec<String> {
    if parse::workload::is_workload(&source.path) {
        return Vec::new();
    }
    let mut problems = Problems::default();
    let mut root = syntax::document::parse(source, &mut problems);
    let mut changes = parse::set::apply(&mut root, source, &mut problems);
    parse::families::expand(&mut root, &mut changes, &mut problems);
    let mut names = Vec::new();
    for topic in syntax::tree::table_mut(&mut root, &["topics"]).into_iter().flatten() {
        if let syntax::document::TomlValue::Table(keys) = &topic.node.value
            && keys.iter().all(|it| it.key != key && it.key != "assignment")
        {
            names.push(topic.key.clone());
        }
    }
    names
}

/// Whether a property of Kafka's clients would change a load.
pub fn is_property_of_loads(name: &str) -> bool {
    parse::client_properties::PROPERTIES.iter().any(|known| known.name == name)
}

/// A valid scenario of a test.
#[doc(hidden)]
pub fn good(text: &str) -> Scenario {
    match read("test.toml", text.as_bytes(), &[]) {
        Ok(reading) => reading.scenario,
        Err(rejection) => panic!("{}\n{text}", rejection.problems.render(&rejection.source, false)),
    }
}

/// The names of Kafka's properties that `config` may set, for topics or for nodes.
pub fn property_names(of_topics: bool) -> Vec<&'static str> {
    let mut names = parse::property::names(if of_topics {
        parse::property::PropertyOf::Topic
    } else {
        parse::property::PropertyOf::Node
    });
    names.stable_sort();
    names
}
