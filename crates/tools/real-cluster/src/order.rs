//! What a run on real brokers is going to do. Everything that can be refused is refused here, before anything starts.

use std::path::{Path, PathBuf};

use crate::run::{
    self, Abilities, FaultMechanism, Names, Node, PREFIX, ShareError, Survey, SurveyError, UnsupportedFault,
    UnsupportedPlan, VISIBLE_GOALS,
};
use client::{Admin, AdminError};
use collections::{SortedSet, StableSort};
use report::{bytes, count};
use runtime::Env;
use scenario::offered::{Course, offered};
use scenario::units::{show_duration, show_size};
use scenario::{Action, At, Heal, Implementation, PhaseRate, Scenario, Target, When};
use server::ClientFileError;
use wording::counted;

use crate::adapt::{AdaptError, adapt};
use crate::chaos;
use crate::clean::visible_groups;
use crate::hooks::Hooks;
use crate::login::log_in;
use crate::options::{Generator, Options};
use crate::probe::{self, ProbeError, ProbeResult, TopicDefaults};
use crate::{local, processes};
use traced_nodes::broker_file::BrokerFile;
use traced_nodes::command_file::CommandFileError;

/// The most that a run writes to a cluster of others unless `--max-bytes` allows more.
const MAX_BYTES: u64 = 1 << 30;

/// The most records that are kept one by one. They take about 8 GB.
const RECORDS_MAX: f64 = 2e7;

/// Beyond so many records, or so many a second, the generator makes the loads if it can.
const RECORDS_USUAL: f64 = 2e6;
const RATE_USUAL: f64 = 5e4;

/// Why a plan is not played.
#[derive(Debug, thiserror::Error)]
pub enum OrderError {
    #[error("{option} needs --on kafka:HOST:PORT")]
    OptionNeedsForeign { option: &'static str },
    #[error("--broker needs --on local")]
    BrokerNeedsLocal,
    #[error(
        "the target supports none of the faults in [chaos] ({}); provide them with --hooks, or use --skip-faults",
        words.join(", ")
    )]
    NoRandomFault { words: Vec<&'static str> },
    #[error("--until-interrupted allows only one producing load per topic, but {topic} has several")]
    SeveralWriters { topic: String },
    #[error(transparent)]
    CommandFile(#[from] CommandFileError),
    #[error(transparent)]
    Plan(#[from] UnsupportedPlan),
    #[error("the fault {label} is not possible on this target: {why}; --skip-faults skips it")]
    Fault { label: String, why: UnsupportedFault },
    #[error(transparent)]
    Login(#[from] ClientFileError),
    #[error(transparent)]
    Survey(#[from] SurveyError),
    #[error(transparent)]
    Adapt(#[from] AdaptError),
    #[error(transparent)]
    Probe(#[from] ProbeError),
    #[error("failed to list the groups: {0}")]
    ListGroups(AdminError),
    #[error("{name} already exists in the cluster: choose another --run, or run `simctl clean`")]
    PrefixTaken { name: String },
    #[error("shards share one cluster, so they need --on kafka:HOST:PORT")]
    ShardsNeedForeign,
    #[error("at most 65,535 shards are supported")]
    TooManyShards,
    #[error(transparent)]
    Share(#[from] ShareError),
    #[error("the high-rate load generator does not support these loads: {obstacle}")]
    NotGenerated { obstacle: String },
    /// Without an obstacle the generator is turned off.
    #[error(
        "{} records need the high-rate load generator, which cannot be used: {}",
        count(*records),
        obstacle.as_deref().unwrap_or("it is disabled")
    )]
    TooManyRecords { records: u64, obstacle: Option<String> },
    #[error(
        "the loads would write {} before replication, but the limit is {}; --max-bytes {enough_mib}MiB allows it",
        bytes(*written),
        show_size(*max_bytes)
    )]
    TooManyBytes { written: u64, max_bytes: u64, enough_mib: f64 },
}

impl OrderError {
    /// Whether the cluster does not answer as it must. Otherwise the plan or the options do not fit it.
    pub const fn is_of_cluster(&self) -> bool {
        matches!(self, Self::Survey(_) | Self::Probe(_) | Self::ListGroups(_))
    }
}

pub struct Order {
    /// The scenario with the cluster's own nodes and settings, and without the faults that are left out.
    pub whole: Scenario,
    /// The part of it that this process plays.
    pub plan: Scenario,
    /// The name of the run and of its shard.
    pub name: String,
    pub names: Names,
    pub abilities: Abilities,
    pub hooks: Hooks,
    /// `None` for our own broker, and for a cluster of others.
    pub broker: Option<BrokerFile>,
    /// `None` for a local cluster.
    pub survey: Option<Survey>,
    pub command_config: Option<PathBuf>,
    pub max_bytes: Option<u64>,
    pub is_generated: bool,
    /// For the report, each with its name.
    pub notes: Vec<(String, String)>,
    /// The same for what the probe expects. The report has what has come of it.
    outlook: Vec<(String, String)>,
}

/// What the target of these options can do.
pub fn abilities(options: &Options) -> Result<(Abilities, Hooks), OrderError> {
    let target = &options.target;
    if target.foreign().is_some() {
        if target.broker.is_some() {
            return Err(OrderError::BrokerNeedsLocal);
        }
        let hooks = match &target.hooks {
            Some(file) => Hooks::read(file, Path::new("."))?,
            None => Hooks::default(),
        };
        return Ok((Abilities::new(hooks.words(), true), hooks));
    }
    if target.hooks.is_some() {
        return Err(OrderError::OptionNeedsForeign { option: "--hooks" });
    }
    if target.command_config.is_some() {
        return Err(OrderError::OptionNeedsForeign { option: "--command-config" });
    }
    if !target.prefix.is_empty() {
        return Err(OrderError::OptionNeedsForeign { option: "--prefix" });
    }
    let mut abilities = Abilities::new(processes::WORDS.map(str::to_owned).into(), false);
    abilities.has_other_broker = target.broker.is_some();
    Ok((abilities, Hooks::default()))
}

/// The index of each fault that the target cannot do, with the reason.
pub fn impossible(plan: &Scenario, abilities: &Abilities, options: &Options) -> Vec<(usize, UnsupportedFault)> {
    let mut impossible = Vec::new();
    for (index, fault) in plan.faults.iter().enumerate() {
        match abilities.means(plan, fault) {
            Ok(FaultMechanism::Machines | FaultMechanism::Player) => {}
            Ok(_) if options.shard.is_some() => impossible.push((index, UnsupportedFault::InShard)),
            Ok(_) => {}
            Err(why) => impossible.push((index, why)),
        }
    }
    impossible
}

/// The lines of a report about the target, each with its name.
#[derive(Default)]
struct Notes(Vec<(String, String)>);

impl Notes {
    fn add(&mut self, name: &str, text: String) {
        if !text.is_empty() {
            self.0.push((name.to_owned(), text));
        }
    }
}

impl Order {
    pub async fn new(env: &Env, options: &Options, scenario: &Scenario) -> Result<Self, OrderError> {
        let (mut abilities, hooks) = abilities(options)?;
        let broker = options.target.broker.clone().or_else(|| scenario.traced_broker().map(Into::into));
        let broker = broker.as_deref().map(BrokerFile::read).transpose()?;
        run::check_plan(scenario, &abilities)?;
        let (name, names) = names_of(options)?;
        let command_config = options.target.command_config.as_ref().and_then(|file| std::path::absolute(file).ok());
        log_in(env, command_config.as_deref())?;
        let mut survey = match options.target.foreign() {
            Some(bootstrap) => Some(run::survey(env, bootstrap).await?),
            None => None,
        };
        abilities.versions = survey.as_ref().map(|survey| survey.versions.clone());
        let drawn = chaos::draw(scenario, options.seed, &abilities, survey.as_ref());
        if drawn.lacks_all && !options.skip_faults {
            return Err(OrderError::NoRandomFault { words: drawn.lacking });
        }
        let chaos_note = drawn.note();
        let mut whole = drawn.plan;
        run::check_plan(&whole, &abilities)?;
        let left_out = leave_out(&mut whole, &abilities, options)?;

        let mut notes = Notes::default();
        let mut outlook = Notes::default();
        if let Some(survey) = &mut survey {
            let probed;
            (whole, probed) = fit(env, options, &whole, survey, &names, &mut notes).await?;
            outlook = outlook_of(probed);
            alternate_racks(survey);
        } else {
            fit_local(&mut whole, broker.as_ref(), &mut notes);
        }
        notes.add("chaos", chaos_note);
        if options.is_watch {
            notes.add("clients", keep_one_producer(&mut whole)?);
        }
        notes.add("not used", unused_properties(options.target.command_config.as_deref())?);
        notes.add("rate", about_rate(&whole));
        notes.add(report::RealTarget::LEFT_OUT, left_out.join("; "));
        let unseen = whole.expect.reach.iter().filter(|goal| !VISIBLE_GOALS.contains(&goal.kind));
        let unseen = Vec::from_iter(unseen.map(|goal| format!("{} is not visible to clients", goal.text.value)));
        notes.add("not seen", unseen.join("; "));
        if abilities.needs_proxy(&whole) {
            notes.add("proxy", "connections pass through this process, which adds to their latency".to_owned());
        }

        let plan = names.share(&whole)?;
        Ok(Self {
            is_generated: is_generated(options, &plan)?,
            max_bytes: options.target.max_bytes.or(survey.is_some().then_some(MAX_BYTES)),
            notes: notes.0,
            outlook: outlook.0,
            whole,
            plan,
            name,
            names,
            abilities,
            hooks,
            broker,
            survey,
            command_config,
        })
    }

    /// What a run on a cluster of others says before it begins. Empty for a local one.
    pub fn announcement(&self) -> String {
        if self.survey.is_some() { table(self.notes.iter().chain(&self.outlook)) } else { String::new() }
    }

    /// Refuses loads that certainly write more than they may.
    pub fn refuse_too_much(&self) -> Result<(), OrderError> {
        let (_, least) = offered(&self.plan, Course::Shortest);
        if let Some(max_bytes) = self.max_bytes
            && least > max_bytes as f64
        {
            let enough_mib = (least * 1.05 / (1 << 20) as f64).ceil();
            return Err(OrderError::TooManyBytes { written: least as u64, max_bytes, enough_mib });
        }
        Ok(())
    }

    pub fn nodes(&self) -> Vec<Node> {
        self.survey.as_ref().map(|survey| survey.nodes.clone()).unwrap_or_default()
    }

    /// What `--dry-run` prints.
    pub fn describe(&self) -> String {
        let plan = &self.plan;
        let mut lines = [&self.notes[..], &self.outlook].concat();
        let mut line = |name: &str, text: String| lines.push((name.to_owned(), text));
        for topic in &plan.topics {
            let config = topic.config.iter().map(|(name, value)| format!(", {name}={value}")).collect::<String>();
            let partitions = counted(topic.partitions, "partition");
            let replicas = counted(topic.replicas.value, "replica");
            line("topic", format!("{}: {partitions}, {replicas}{config}", self.names.real(&topic.name.value)));
        }
        for group in plan.group_names() {
            line("group", self.names.real(group));
        }
        for load in plan.transacting() {
            line("transacts", format!("as {}-*", self.names.real(&load.name.value)));
        }
        let (records, written) = offered(plan, Course::Longest);
        let length = report::duration(plan.phase_starts().last().copied().unwrap_or(0));
        let limit = self.max_bytes.map_or(String::new(), |most| format!("; the limit is {}", show_size(most)));
        let amount = if follows_cluster(plan) {
            "as much as the cluster accepts".to_owned()
        } else {
            format!("at most {} records, {} before replication", count(records as u64), bytes(written as u64))
        };
        line("writes", format!("{amount}, in {length}{limit}"));
        line(
            "clients",
            if self.is_generated { "the high-rate load generator" } else { "track every record" }.to_owned(),
        );
        for fault in &plan.faults {
            let by = match self.abilities.means(plan, fault) {
                Ok(FaultMechanism::Machines) if self.survey.is_some() => "a hook",
                Ok(FaultMechanism::Machines) => "signals",
                Ok(FaultMechanism::Proxy) => "the proxy",
                Ok(FaultMechanism::Administrator) => "a request",
                _ => "simctl",
            };
            let whom = match fault.action.target() {
                Target::Hosts(terms) => terms.iter().map(|term| format!(" {}", term.value)).collect(),
                Target::Link(link) => format!(" {}", link.value),
                Target::Nobody => String::new(),
            };
            let at = match &fault.at.value {
                At::Absolute(at) => show_duration(*at),
                At::Phase(phase, after) => format!("{phase} + {}", show_duration(*after)),
            };
            let lasts =
                fault.lasts.or(fault.restart_after).map_or(String::new(), |it| format!(" for {}", show_duration(it)));
            let budget = if fault.within_budget { ", if the fault budget allows it" } else { "" };
            line("fault", format!("{}{whom} at {at}{lasts}, by {by}{budget}", fault.action.word()));
        }
        table(lines.iter()) + "nothing was changed"
    }
}

fn table<'a>(lines: impl Iterator<Item = &'a (String, String)>) -> String {
    lines.map(|(name, text)| format!("{name:<10} {text}\n")).collect()
}

/// The name of the run and its shard, and the names that it uses on its cluster.
fn names_of(options: &Options) -> Result<(String, Names), OrderError> {
    let id = options.run.clone().unwrap_or_else(|| format!("{:09}", local_machine::machine::random_seed()));
    let (shard, shards) = options.shard.map_or((1, 1), |shard| (shard.number, shard.of));
    let name = if shards > 1 { format!("{id}-{shard}") } else { id };
    let prefix = match options.target.foreign() {
        Some(_) => format!("{}{PREFIX}{name}-", options.target.prefix),
        None if shards > 1 => return Err(OrderError::ShardsNeedForeign),
        None => String::new(),
    };
    let shard = u16::try_from(shard).map_err(|_| OrderError::TooManyShards)?;
    let shards = u16::try_from(shards).map_err(|_| OrderError::TooManyShards)?;
    Ok((name, Names::new(prefix, shard, shards)))
}

/// The plan as a cluster of others will take it, and what that has said about it.
async fn fit(
    env: &Env,
    options: &Options,
    plan: &Scenario,
    survey: &Survey,
    names: &Names,
    notes: &mut Notes,
) -> Result<(Scenario, ProbeResult), OrderError> {
    let bootstrap = options.target.foreign().unwrap_or_default();
    let prefix = names.prefix();
    probe::check_versions(plan, &survey.versions)?;
    let admin = run::admin(env, bootstrap);
    refuse_taken(&admin, survey, prefix).await?;
    let defaults = TopicDefaults::ask(&admin, survey, &names.real("defaults")).await;
    let (adapted, differences) = adapt(plan, survey, defaults, &options.open_counts)?;
    let probed = probe::probe(env, &admin, survey, &names.share(&adapted)?, names).await?;
    let ids = Vec::from_iter(survey.nodes.iter().map(|node| format!("{} is node {}", node.host, node.id))).join(", ");
    notes.add("cluster", format!("{} at {}; {ids}; names begin with {prefix}", survey.cluster_id, bootstrap[0]));
    notes.add("differs", differences.join("; "));
    Ok((adapted, probed))
}

/// Gives a plan the timeouts that its local brokers will have.
fn fit_local(plan: &mut Scenario, broker: Option<&BrokerFile>, notes: &mut Notes) {
    if scenario::sets_thread_pools(plan) {
        notes.add("differs", crate::adapt::IGNORED_THREADS.to_owned());
    }
    let nodes = counted(plan.cluster.hosts().len(), "node");
    let Some(broker) = broker else {
        let slow = local::slow_build().map_or(String::new(), |warning| format!("; {warning}"));
        return notes.add("cluster", format!("{nodes} of Wavetank, on one machine with the clients{slow}"));
    };
    let name = &broker.name;
    let brokers = match processes::first_replacement(plan) {
        None => name.clone(),
        Some(Implementation::This) => format!("{name}, to be replaced by this build"),
        Some(_) => format!("this build, to be replaced by {name}"),
    };
    notes.add("cluster", format!("{nodes} of {brokers}, on one machine with the clients"));
    if let Some(note) = broker.remove_unused_properties(plan) {
        notes.add("differs", note.to_owned());
    }
}

/// The records of one producer lie at consecutive offsets, so the checks need no memory for them. Returns in words
/// what was changed.
fn keep_one_producer(plan: &mut Scenario) -> Result<String, OrderError> {
    let mut topics = SortedSet::new();
    let mut changed = Vec::new();
    for load in &mut plan.loads {
        let Some(topic) = load.written() else { continue };
        if !topics.insert(topic.value.clone()) {
            return Err(OrderError::SeveralWriters { topic: topic.value.clone() });
        }
        if load.clients > 1 {
            changed.push(format!(
                "load {} uses one producer instead of {}, at the same total rate",
                load.name.value, load.clients
            ));
            load.clients = 1;
        }
    }
    Ok(changed.join("; "))
}

fn outlook_of(ProbeResult { limits, topics, keeps_groups }: ProbeResult) -> Notes {
    let mut outlook = Notes::default();
    outlook.add("topics", topics);
    outlook.add("judges", "everything that clients can observe, but not broker internals or disk contents".to_owned());
    for limit in limits {
        outlook.add("not judged", limit);
    }
    if keeps_groups {
        outlook.add(
            "stays",
            "the run's groups, until they expire: the user lacks the Delete permission on them".to_owned(),
        );
    }
    outlook
}

/// The properties of `--command-config` that would change a load, in a sentence. Empty if there are none.
fn unused_properties(command_config: Option<&Path>) -> Result<String, OrderError> {
    let Some(file) = command_config else { return Ok(String::new()) };
    let mut names = server::client_property_names(file)?;
    names.retain(|name| scenario::is_property_of_loads(name));
    if names.is_empty() {
        return Ok(String::new());
    }
    Ok(format!(
        "{} in --command-config, which supplies only TLS and SASL settings; apply them to a load with `properties = \
         {}`",
        names.join(", "),
        scenario::quoted(&file.display().to_string())
    ))
}

fn follows_cluster(plan: &Scenario) -> bool {
    plan.phases.iter().any(|phase| phase.pacing.follows_cluster())
}

/// What a rate means that the cluster decides. Empty if there is none.
fn about_rate(plan: &Scenario) -> String {
    let has = |wanted| plan.phases.iter().any(|phase| phase.pacing.rate.as_ref().is_some_and(|it| it.value == wanted));
    let mut parts = Vec::new();
    if has(PhaseRate::Max) {
        parts.push("max: full producer buffers keep the cluster saturated, so latencies include the time in them");
    }
    if has(PhaseRate::Sustainable) {
        parts.push("sustainable: the rate rises until producers or consumers fall behind, then stays near that level");
    }
    parts.join("; ")
}

/// Whether the generator makes the loads. Fails if neither it nor the usual clients can.
fn is_generated(options: &Options, plan: &Scenario) -> Result<bool, OrderError> {
    let [least, most] = [Course::Shortest, Course::Longest].map(|course| offered(plan, course).0);
    let seconds = plan.phase_starts().last().map_or(0.0, |ns| *ns as f64 / 1e9);
    let is_fast = most > RECORDS_USUAL || most > RATE_USUAL * seconds || follows_cluster(plan);
    // Nothing ends such a run before its records fill the memory.
    let least = if follows_cluster(plan) { most } else { least };
    let wanted = if options.shard.is_some() || options.is_watch { Generator::On } else { options.generator };
    match (wanted, load::generator::obstacle(plan)) {
        (Generator::On, Some(obstacle)) => Err(OrderError::NotGenerated { obstacle }),
        (Generator::On, None) => Ok(true),
        (Generator::Auto, None) if is_fast => Ok(true),
        (_, obstacle) if least > RECORDS_MAX => Err(OrderError::TooManyRecords { records: least as u64, obstacle }),
        _ => Ok(false),
    }
}

/// Takes the faults out of a plan that are not possible, if that is allowed, and the SLOs about them.
fn leave_out(plan: &mut Scenario, abilities: &Abilities, options: &Options) -> Result<Vec<String>, OrderError> {
    let mut left_out = Vec::new();
    for (index, why) in impossible(plan, abilities, options).into_iter().rev() {
        let label = plan.faults.remove(index).label;
        if !options.skip_faults {
            return Err(OrderError::Fault { label, why });
        }
        left_out.insert(0, format!("{label} ({why})"));
        plan.expect.slo.retain(|slo| !matches!(&slo.when, When::After(of) if of.value == label));
    }
    if !left_out.is_empty() {
        let labels: Vec<String> = plan.faults.iter().map(|fault| fault.label.clone()).collect();
        plan.faults.retain(|it| !matches!(&it.action, Action::Heal(Heal::Label(of)) if !labels.contains(&of.value)));
        if !plan.expect.reach.is_empty() {
            plan.expect.reach.clear();
            left_out.push("the events required by `reach`".to_owned());
        }
    }
    Ok(left_out)
}

/// Clean-up goes by the prefix, so nothing on the cluster may have it.
async fn refuse_taken(admin: &Admin, survey: &Survey, prefix: &str) -> Result<(), OrderError> {
    let groups = visible_groups(admin).await.map_err(OrderError::ListGroups)?.unwrap_or_default();
    let mut names = survey.topics.iter().map(String::as_str).chain(groups.iter().map(|group| group.as_str()));
    match names.find(|name| name.starts_with(prefix)) {
        Some(name) => Err(OrderError::PrefixTaken { name: name.to_owned() }),
        None => Ok(()),
    }
}

fn alternate_racks(Survey { nodes, racks, .. }: &mut Survey) {
    let place = |node: &Node| {
        racks.iter().filter(|(host, rack)| **host < node.host && racks.get(&node.host) == Some(rack)).count()
    };
    nodes.stable_sort_by_key(place);
}
