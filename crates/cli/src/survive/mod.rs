//! `simctl survive`: which failures of one host, of two and of a rack a cluster survives.

mod answer;

use std::path::Path;

use clap::Args;
use local_machine::folder::marked;
use protocol::run_time::MILLISECOND;
use report::document::{Block, Document};
use scenario::{Effective, FaultKind, Load, Scenario, Timers, Work, node, quoted, timers};
use seed_search::seeds::Seeds;

use crate::arguments::values::set;
use crate::shared::answers::batch::{self, BatchArguments};
use crate::shared::answers::cluster::{
    ClusterArguments, DefaultTopics, describe, describe_briefly, refuse_replaced_keys, with_timeline,
};
use crate::shared::answers::racks;
use crate::shared::error::CommandError;
use crate::shared::terminal::Terminal;
use crate::shared::{estimate, other_broker};
use answer::{Attempt, Case};

/// `simctl survive`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl survive mine.toml                                every host, pair of hosts and rack
  simctl survive --config server.properties --brokers 5   one topic with the file's defaults
  simctl survive --config compose.yaml                    the nodes and topics that the file deploys
  simctl survive mine.toml --zones                        only the loss of each zone
  simctl survive mine.toml --fault isolate                test only network isolation

The exit code is 1 if an invariant was violated. An outage alone is not a violation.")]
pub struct SurviveArguments {
    #[command(flatten)]
    pub cluster: ClusterArguments,
    /// Set a broker property, or a scenario key by its path
    #[arg(long = "set", value_name = "NAME=VALUE", value_parser = set)]
    pub sets: Vec<String>,
    /// How hosts fail: kill and power_off by default, or stop or isolate
    #[arg(long, value_name = "WORD", value_parser = ["kill", "stop", "power_off", "isolate"], hide_possible_values = true)]
    pub fault: Option<String>,
    /// Test only the loss of whole zones (racks)
    #[arg(long, alias = "racks")]
    pub zones: bool,
    /// The seeds of each case; the worst one counts
    #[arg(long, value_name = "N|A..B", value_parser = Seeds::read_many, default_value = "1")]
    pub seeds: Seeds,
    #[command(flatten)]
    pub batch: BatchArguments,
}

/// With more hosts, testing all pairs takes hours, and the table is too large to read.
const HOSTS_MAX: usize = 32;
/// For how long the probes keep writing after the failover should have finished.
const PROBING_MS: u64 = 10_000;
/// Kafka's default number of partitions of `__consumer_offsets` and `__transaction_state`.
const DEFAULT_INTERNAL_PARTITIONS: i64 = 50;

/// The default fault types. A killed process closes its connections, whereas a host without power falls silent.
const FAULTS: [&str; 2] = ["kill", "power_off"];
/// Prefixes of the workload keys and client properties that determine how long a client waits for a silent host.
const TIMEOUT_KEYS: [&str; 7] =
    ["request_timeout", "backoff", "request.", "socket.", "reconnect.", "retry.", "metadata."];

const KINDS: [&str; 3] = ["One host", "Two hosts", "A rack"];

/// A set of hosts that fail together.
#[derive(Default)]
struct Failure {
    /// One of [`KINDS`].
    kind: &'static str,
    name: String,
    /// The stem of the names of its scenario files.
    file: String,
    hosts: Vec<String>,
}

/// Every single host, every pair of hosts, and every rack.
fn failures(scenario: &Scenario) -> Vec<Failure> {
    let hosts = scenario.cluster.hosts();
    let of_hosts = |hosts: Vec<String>| Failure {
        kind: KINDS[hosts.len() - 1],
        name: hosts.join(" + "),
        file: hosts.join("-"),
        hosts,
    };
    let mut failures = Vec::from_iter(hosts.iter().map(|host| of_hosts(vec![host.clone()])));
    for (index, one) in hosts.iter().enumerate() {
        for other in &hosts[index + 1..] {
            failures.push(of_hosts(vec![one.clone(), other.clone()]));
        }
    }
    for (name, hosts) in scenario.cluster.racks() {
        failures.push(Failure { kind: KINDS[2], name, file: format!("rack-of-{}", hosts[0]), hosts });
    }
    failures
}

/// The scenario that tests one failure. The user's workloads are replaced by probes: light producers that write to
/// every partition. The hosts stay down until the cluster has settled, or else for longer than any failover takes.
fn plan(scenario: &Scenario, failure: &Failure, kind: FaultKind) -> Result<Scenario, CommandError> {
    let effective = Effective::of(scenario);
    let probe_names = Vec::from_iter((1..=scenario.topics.len()).map(|number| format!("probe{number}")));
    let probes = scenario.topics.iter().zip(&probe_names).map(|(topic, name)| {
        let acks = scenario.loads.iter().filter_map(|load| match &load.work {
            Work::Produce(produce) if produce.topic.value == topic.name.value => Some(produce.acks),
            _ => None,
        });
        // A producer without acknowledgements would not notice a failure.
        let acks = if acks.min().unwrap_or(-1) < 0 { -1 } else { 1 };
        let is_compacted = effective.has_policy(topic, "compact");
        let (keys, rate) = if is_compacted { ("seq", 2 * topic.partitions) } else { ("none", topic.partitions) };
        let topic = quoted(&topic.name.value);
        format!(r#"load.{name}={{ produce = {topic}, rate = "{rate}/s", keys = "{keys}", acks = {acks}, record = "100B", timeout = "10min", partitioner = "round-robin" }}"#)
    });

    // Kafka loses unsynced records if all replicas lose power. This command asks about availability, so it keeps them.
    let more = if kind == FaultKind::PowerOff { r#", lose = "nothing""# } else { "" };
    let fault = kind.word();
    let faults: Vec<String> =
        failure.hosts.iter().map(|host| format!(r#"{{ at = "hurt", {fault} = "{host}"{more} }}"#)).collect();

    let mut plain = Scenario { name: format!("survive-{}", failure.file), loads: Vec::new(), ..scenario.clone() };
    plain.hardware.costs.shared.clear();
    // The probes are light, so the run needs no scaling down.
    plain = plain.at_full_size();

    // A client may wait for each silent host in turn, so the failover may take that much longer.
    let failovers = if matches!(kind, FaultKind::Kill | FaultKind::Stop) { 1 } else { failure.hosts.len() as u64 + 1 };
    let length_ms = timers::bound(scenario, true).total_ns / MILLISECOND * failovers + PROBING_MS;
    let mut plan =
        with_timeline(&plain, length_ms, &faults, &Vec::from_iter(probes.chain(coordinator_sets(scenario))))?;

    plan.early_end = true;
    plan.phases.last_mut().expect("the phase of the failure").pacing.until_settled = true;

    for probe in &mut plan.loads {
        if probe_names.contains(&probe.name.value) {
            copy_timeouts(probe, scenario);
        }
    }
    Ok(plan)
}

/// Copies the timeouts to a probe from the user's producer that has the same topic and the longest request timeout. The
/// timeouts determine how long a silent host delays the probe's records.
fn copy_timeouts(probe: &mut Load, scenario: &Scenario) {
    let topic = probe.written().map(|topic| topic.value.clone());
    let writers = scenario.loads.iter().filter(|load| load.written().map(|it| &it.value) == topic.as_ref());
    let usual = if scenario.cluster.timers == Timers::Fast { 1_000 * MILLISECOND } else { 30_000 * MILLISECOND };
    let timeout = |request_timeout: u64| if request_timeout == 0 { usual } else { request_timeout };
    let slowest = writers.map(|load| &load.options.shape).max_by_key(|shape| timeout(shape.request_timeout));
    let Some(shape) = slowest else { return };

    let own = &mut probe.options.shape;
    own.request_timeout = shape.request_timeout;
    own.backoff = shape.backoff;
    for (name, value) in &shape.config {
        if is_timeout_key(name) {
            own.config.insert(name.clone(), value.clone());
        }
    }
}

fn is_timeout_key(key: &str) -> bool {
    TIMEOUT_KEYS.iter().any(|known| key.starts_with(known))
}

/// Whether a `--set` of this key would have no effect, because the probes replace the workloads. The probes take over
/// only `acks`, the use of transactions, and the timeouts.
fn is_replaced(key: &str) -> bool {
    let Some(of_load) = key.strip_prefix("load.") else { return key.starts_with("hardware.hosts") };
    let own = of_load.split_once('.').map_or("", |(_, own)| own);
    let own = own.strip_prefix("config.").unwrap_or(own).trim_matches('"');
    !key.ends_with(".acks") && !key.ends_with(".transaction") && !is_timeout_key(own)
}

/// The `--set` options that make the cluster create `__consumer_offsets`, and `__transaction_state` if the scenario
/// uses transactions.
fn coordinator_sets(scenario: &Scenario) -> Vec<String> {
    let cluster = &scenario.cluster;
    let topic = quoted(&scenario.topics[0].name.value);
    let mut sets = vec![format!(r#"load.member={{ consume = {topic}, group = "probe" }}"#)];
    if scenario.transacting().next().is_some() || cluster.config.keys().any(|name| name.starts_with("transaction.")) {
        sets.push(format!(
            r#"load.transactor={{ produce = {topic}, rate = "steps(0s: 1/s, 1s: 0/s)", transaction = 1 }}"#
        ));
    }
    for prefix in ["offsets.topic", "transaction.state.log"] {
        let name = format!("{prefix}.num.partitions");
        if cluster.config.contains_key(&name) {
            continue;
        }
        // Each further partition may have another set of replicas, unless every broker has a replica of each. In that
        // case it is enough, and cheaper, that every broker leads one.
        let brokers = i64::from(cluster.brokers);
        let is_on_all_brokers =
            node::numbers(scenario, &format!("{prefix}.replication.factor")).all(|replicas| replicas >= brokers);
        sets.push(format!("{name}={}", if is_on_all_brokers { brokers } else { DEFAULT_INTERNAL_PARTITIONS }));
    }
    sets
}

/// Refuses a cluster that does not work even without a failure, because every case would then blame the failed host.
fn check_healthy_cluster(
    scenario: &Scenario,
    batch: &BatchArguments,
    out: &Path,
    terminal: &mut Terminal,
) -> Result<(), CommandError> {
    let plan = plan(scenario, &Failure { file: "no-host".to_owned(), ..Failure::default() }, FaultKind::Kill)?;
    let run = batch.run("without failures", &[batch.child(&out.join("no-host.toml"), &plan, 1)], terminal)?.remove(0);
    let why = match run.line.unserved.first() {
        Some(partition) => format!("{partition} accepts no writes"),
        None if run.is_unsafe() => run.line.why.clone(),
        None => return Ok(()),
    };
    Err(CommandError::Usage(format!(
        "this cluster does not work even if no host fails: {why}\n  check its properties; for details, run: {}",
        run.save_for_rerun()?
    )))
}

pub fn survive(arguments: &SurviveArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let SurviveArguments { cluster, sets, fault, zones, seeds, batch } = arguments;
    refuse_replaced_keys(sets, is_replaced)?;
    let faults = fault.as_deref().map_or(FAULTS.to_vec(), |fault| vec![fault]);
    let scenario = batch::accept_scenario(cluster.read(sets, DefaultTopics::OfFile)?, terminal);
    if !zones && scenario.cluster.hosts().len() > HOSTS_MAX {
        return Err(CommandError::Usage(format!(
            "`survive` supports at most {HOSTS_MAX} hosts; use --zones, or a smaller cluster with the same racks"
        )));
    }

    let mut failures = failures(&scenario);
    failures.retain(|failure| !zones || failure.kind == KINDS[2]);
    if failures.is_empty() {
        return Err(CommandError::usage("--zones needs hosts in zones: set `racks` in [cluster], or `broker.rack`"));
    }

    let each = seeds.iter().count();
    batch::check_run_count(failures.len() * faults.len() * each)?;
    let only = if *zones { "-zones" } else { "" };
    let name = marked(&format!("survive-{}{only}-{}", scenario.name, faults.join("-")), &[scenario.resolved()], None);
    let out = batch::claim_folder(&batch.out, &name)?;

    let mut seconds = 0.0;
    let mut children = Vec::new();
    for failure in &failures {
        for (index, fault) in faults.iter().enumerate() {
            let plan = plan(&scenario, failure, FaultKind::named(fault).expect("a possible value"))?;
            let file = out.join(format!("{}.toml", answer::file_name(&failure.file, index, fault)));
            seconds += estimate::seconds_per_run(&plan) * each as f64;
            children.extend(seeds.iter().map(|seed| batch.child(&file, &plan, seed)));
        }
    }
    batch.announce(children.len(), seconds, terminal);
    other_broker::warm_up(&scenario, terminal)?;
    check_healthy_cluster(&scenario, batch, &out, terminal)?;
    let runs = batch.run("host failures", &children, terminal)?;

    let mut cases = Vec::new();
    for (failure, runs) in failures.iter().zip(runs.chunks(faults.len() * each)) {
        cases.push(Case {
            kind: failure.kind,
            is_pair: failure.kind == KINDS[1],
            name: &failure.name,
            has_quorum: racks::keeps_quorum(&scenario.cluster, &failure.hosts),
            attempts: faults.iter().zip(runs.chunks(each)).map(|(fault, runs)| Attempt { fault, runs }).collect(),
        });
    }

    let how = match faults[..] {
        [fault] => format!("by {fault}"),
        _ => "by kill, which closes their connections, or by power_off, which leaves them silent,".to_owned(),
    };
    let unscaled = scenario.at_full_size();
    let mut document = Document::new(format!("host and rack failures in {}", scenario.name));
    document.add_notes([describe(&scenario), batch::conditions(&unscaled)]);
    document.add(Block::note(format!("hosts fail {how} and stay down; every partition is written to")));
    if let Some(options) = racks::lost_rack(&scenario) {
        let note =
            format!("a lost rack also takes its clients; `simctl run FILE {options}` shows their lag and errors");
        document.add(Block::note(note));
    }
    answer::add(&mut document, &scenario, &cases, *zones)?;

    let limit = "tested with light traffic to every partition; failed hosts stay down, and clients stay up";
    document.add(Block::labelled("setup", &describe_briefly(&scenario)));
    document.add(Block::labelled("limit", limit));
    document.add(Block::labelled("model", &batch::describe_model(&unscaled)));
    document.add(Block::command("next", answer::worst_command(&cases)?));
    batch.publish(document, &runs, &out, terminal)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared::answers::cluster::read_generated;

    #[test]
    fn a_probe_gets_the_longest_timeouts_among_the_producers_of_its_topic() {
        let text = r#"schema = 2
name = "patient"
about = "Two producers with timeouts of their own."
cluster.brokers = 3
topics.orders = { partitions = 3, replicas = 3 }
load.quick = { produce = "orders", rate = "1/s", request_timeout = "2s" }
load.slow = { produce = "orders", rate = "1/s", request_timeout = "4s", config = { "metadata.max.age.ms" = 7000 } }
timeline.phases = [{ name = "steady", for = "1s" }]
expect = {}
"#;
        let scenario = read_generated("patient", text, &[], true).expect("a good scenario").scenario;
        let plan = plan(&scenario, &failures(&scenario)[0], FaultKind::PowerOff).expect("a good scenario");
        let shape = &plan.loads[0].options.shape;
        assert_eq!((shape.request_timeout, shape.number("metadata.max.age.ms")), (4_000 * MILLISECOND, Some(7_000)));
        assert!(plan.resolved_faults().contains(r#"lose = "nothing""#), "{}", plan.resolved_faults());
        assert!(!is_replaced("load.slow.config.request.timeout.ms") && is_replaced("load.slow.rate"));
    }

    #[test]
    fn internal_topics_have_their_real_partitions_unless_every_broker_has_a_replica() {
        let text = r#"schema = 2
name = "internal"
about = "A cluster with groups and transactions."
cluster = { brokers = 3, config = { "transaction.state.log.min.isr" = 2 } }
topics.orders = { partitions = 3, replicas = 3 }
load.writer = { produce = "orders", rate = "1/s" }
timeline.phases = [{ name = "steady", for = "1s" }]
expect = {}
"#;
        for (sets, expected) in [
            (&[][..], ["3", "3"]),
            (&["cluster.brokers=5"], ["50", "50"]),
            (&["offsets.topic.replication.factor=2"], ["50", "3"]),
            (&["cluster.brokers=5", "offsets.topic.num.partitions=7"], ["7", "50"]),
        ] {
            let sets = Vec::from_iter(sets.iter().map(|set| (*set).to_owned()));
            let scenario = read_generated("internal", text, &sets, true).expect("a good scenario").scenario;
            let config =
                plan(&scenario, &failures(&scenario)[0], FaultKind::Kill).expect("a good scenario").cluster.config;
            let counts = [&config["offsets.topic.num.partitions"], &config["transaction.state.log.num.partitions"]];
            assert_eq!(counts, expected, "{sets:?}");
        }
    }
}
