//! `simctl survive`: which failures of one host, of two and of a rack a cluster survives.

use std::path::Path;

use clap::Args;
use computer::folder::marked;
use pages::sheet::{Cell, Sheet, Table};
use protocol::run_time::MILLISECOND;
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use scenario::{Effective, Scenario, Work, quoted, timers};
use search::figures::Unit;
use search::seeds::Seeds;

use crate::arguments::values::set;
use crate::shared::answers::batch::{self, BatchArguments, CommandError, FinishedRun};
use crate::shared::answers::cluster::{ClusterArguments, describe, refuse_staged, staged};
use crate::shared::terminal::Terminal;

/// `simctl survive`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl survive mine.toml                                each host, each two hosts, each rack
  simctl survive --config server.properties --brokers 5   with the file's defaults for a topic
  simctl survive mine.toml --fault isolate                hosts fall silent instead

The exit code is 1 if a guarantee was broken. A cluster that stops serving breaks none.")]
pub struct SurviveArguments {
    #[command(flatten)]
    pub cluster: ClusterArguments,
    /// Replace a property of all nodes, or a value of the scenario
    #[arg(long = "set", value_name = "NAME=VALUE", value_parser = set)]
    pub sets: Vec<String>,
    /// How hosts fail: kill, stop, power_off or isolate
    #[arg(long, value_name = "WORD", default_value = "kill", value_parser = ["kill", "stop", "power_off", "isolate"], hide_possible_values = true)]
    pub fault: String,
    /// The seeds of each case; the worst one counts
    #[arg(long, value_name = "N|A..B", value_parser = Seeds::read_many, default_value = "1")]
    pub seeds: Seeds,
    #[command(flatten)]
    pub batch: BatchArguments,
}

/// The pairs of more hosts take hours, and their table is too large to read.
const HOSTS_MAX: usize = 32;
/// How long partitions are tried after the cluster had its time for the failover.
const TRIED_MS: u64 = 10_000;

const KINDS: [&str; 3] = ["One host", "Two hosts", "A rack"];

#[derive(Default)]
struct Failure {
    /// One of [`KINDS`].
    kind: &'static str,
    name: String,
    file: String,
    hosts: Vec<String>,
}

fn failures(scenario: &Scenario) -> Vec<Failure> {
    let hosts = scenario.cluster.hosts();
    let of_hosts = |hosts: Vec<String>| Failure {
        kind: KINDS[hosts.len() - 1],
        name: hosts.join(" + "),
        file: hosts.join("-"),
        hosts,
    };
    let mut failures = Vec::new();
    for host in &hosts {
        failures.push(of_hosts(vec![host.clone()]));
    }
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

/// The cluster with a light load for every partition, in which hosts fail for longer than any failover takes.
fn plan(scenario: &Scenario, failure: &Failure, fault: &str) -> Result<Scenario, CommandError> {
    let effective = Effective::of(scenario);
    let probes = scenario.topics.iter().zip(1..).map(|(topic, number): (_, u32)| {
        let acks = scenario.loads.iter().filter_map(|load| match &load.work {
            Work::Produce(produce) if produce.topic.value == topic.name.value => Some(produce.acks),
            _ => None,
        });
        // A producer without acknowledgements would not notice a failure.
        let acks = if acks.min().unwrap_or(-1) < 0 { -1 } else { 1 };
        let is_compacted = effective.has_policy(topic, "compact");
        let (keys, rate) = if is_compacted { ("seq", 2 * topic.partitions) } else { ("none", topic.partitions) };
        let topic = quoted(&topic.name.value);
        format!(r#"load.probe{number}={{ produce = {topic}, rate = "{rate}/s", keys = "{keys}", acks = {acks}, record = "100B", timeout = "10min", partitioner = "round-robin" }}"#)
    });
    let faults: Vec<String> =
        failure.hosts.iter().map(|host| format!(r#"{{ at = "hurt", {fault} = "{host}" }}"#)).collect();
    let mut plain = Scenario { name: format!("survive-{}", failure.file), loads: Vec::new(), ..scenario.clone() };
    plain.hardware.costs.shared.clear();
    // A client may ask each silent host in turn.
    let silent = if matches!(fault, "kill" | "stop") { 1 } else { failure.hosts.len() as u64 + 1 };
    staged(
        &plain,
        timers::bound(scenario, true).total_ns / MILLISECOND * silent + TRIED_MS,
        &faults,
        &probes.chain(coordinated(scenario)).collect::<Vec<_>>(),
    )
}

/// The values that make a cluster create the topic of groups, and that of transactions if it has a use for them. Each
/// has a partition for every broker, as Kafka's fifty would.
fn coordinated(scenario: &Scenario) -> Vec<String> {
    let cluster = &scenario.cluster;
    let topic = quoted(&scenario.topics[0].name.value);
    let mut sets = vec![format!(r#"load.member={{ consume = {topic}, group = "probe" }}"#)];
    if scenario.transacting().next().is_some() || cluster.config.keys().any(|name| name.starts_with("transaction.")) {
        sets.push(format!(
            r#"load.transactor={{ produce = {topic}, rate = "steps(0s: 1/s, 1s: 0/s)", transaction = 1 }}"#
        ));
    }
    let counts = ["offsets.topic.num.partitions", "transaction.state.log.num.partitions"].into_iter();
    sets.extend(
        counts.filter(|name| !cluster.config.contains_key(*name)).map(|name| format!("{name}={}", cluster.brokers)),
    );
    sets
}

/// Refuses a cluster that does not serve as it is. Every row would blame a host for that.
fn try_whole(
    scenario: &Scenario,
    batch: &BatchArguments,
    out: &Path,
    terminal: &mut Terminal,
) -> Result<(), CommandError> {
    let plan = plan(scenario, &Failure { file: "no-host".to_owned(), ..Failure::default() }, "kill")?;
    let run = batch.run(&[batch.child(&out.join("no-host.toml"), &plan, 1)], terminal)?.remove(0);
    let why = match run.line.unserved.first() {
        Some(partition) => format!("{partition} takes no records"),
        None if run.is_unsafe() => run.line.why.clone(),
        None => return Ok(()),
    };
    Err(CommandError::Usage(format!(
        "this cluster does not serve even if no host fails: {why}\n  check its properties; this run shows more: {}",
        run.keep()?
    )))
}

fn outage(run: &FinishedRun) -> Option<f64> {
    run.line.figures.get("outage").copied()
}

pub fn survive(arguments: &SurviveArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let SurviveArguments { cluster, sets, fault, seeds, batch } = arguments;
    // Of the loads only `acks` counts, and whether they have transactions.
    let is_staged = |key: &str| key.starts_with("load.") && !key.ends_with(".acks") && !key.ends_with(".transaction");
    refuse_staged(sets, |key| is_staged(key) || key.starts_with("hardware.hosts"))?;
    let scenario = batch::warned(cluster.read(sets)?, terminal);
    if scenario.cluster.hosts().len() > HOSTS_MAX {
        return Err(CommandError::Usage(format!(
            "this takes at most {HOSTS_MAX} hosts; ask about a smaller cluster with the same racks"
        )));
    }
    let failures = failures(&scenario);
    let each = seeds.iter().count();
    batch::limit(failures.len() * each)?;
    let out = batch::folder_of(
        &batch.out,
        &marked(&format!("survive-{}-{fault}", scenario.name), &[scenario.resolved()], None),
    )?;
    try_whole(&scenario, batch, &out, terminal)?;
    let mut children = Vec::new();
    for failure in &failures {
        let plan = plan(&scenario, failure, fault)?;
        let file = out.join(format!("{}.toml", failure.file));
        children.extend(seeds.iter().map(|seed| batch.child(&file, &plan, seed)));
    }
    let runs = batch.run(&children, terminal)?;
    let worst = runs.chunks(each).filter_map(|runs| {
        runs.iter().max_by_key(|it| (it.is_unsafe(), it.line.unserved.len(), it.line.unavailable_ns))
    });
    let cases: Vec<(&Failure, &FinishedRun)> = failures.iter().zip(worst).collect();

    let notes = vec![
        describe(&scenario),
        batch::conditions(&scenario),
        format!("hosts fail by {fault} and stay away; every partition is written to"),
    ];
    let mut sheet = Sheet { title: format!("what {} survives", scenario.name), notes, ..Sheet::default() };
    let mut survived = Vec::new();
    for of_kind in cases.chunk_by(|one, other| one.0.kind == other.0.kind) {
        survived.push(add_kind(&mut sheet, &scenario, of_kind)?);
    }
    if scenario.cluster.racks().is_empty() {
        sheet.answer.push("The cluster has no racks; the key racks of [cluster] names them.".to_owned());
    }
    let (verdict, tone) = match survived[..] {
        [true, _, false] => ("SURVIVES THE LOSS OF ANY ONE HOST, BUT NOT OF EVERY RACK", "warn"),
        [true, true, ..] => ("SURVIVES THE LOSS OF ANY TWO HOSTS", "good"),
        [true, ..] => ("SURVIVES THE LOSS OF ANY ONE HOST", "good"),
        _ => ("ONE HOST CAN STOP IT", "bad"),
    };
    sheet.set_verdict(verdict, tone);
    batch::publish(sheet, &runs, &out, terminal)
}

/// The topics of these partitions, in words.
fn stopped(scenario: &Scenario, unserved: &[String]) -> String {
    let mut stopped = Vec::new();
    for topic in &scenario.topics {
        let name = &topic.name.value;
        let count = unserved.iter().filter(|it| it.rsplit_once('/').is_some_and(|(of, _)| of == name)).count();
        if count > 0 {
            stopped.push(format!("{name} {count} of {}", topic.partitions));
        }
    }
    for (topic, word) in [(OFFSETS_TOPIC, "groups"), (TRANSACTIONS_TOPIC, "transactions")] {
        if unserved.iter().any(|it| it.split('/').next() == Some(topic)) {
            stopped.push(word.to_owned());
        }
    }
    stopped.join(", ")
}

/// Adds the table and the sentence of one kind of failure. Returns whether the cluster survives all of them.
fn add_kind(sheet: &mut Sheet, scenario: &Scenario, cases: &[(&Failure, &FinishedRun)]) -> Result<bool, CommandError> {
    let columns = [
        ("fails", "The hosts, or the rack"),
        ("writes", "Whether all partitions take records after the failover; a click shows the command"),
        ("quorum", "Without a majority of the controllers no leader can be replaced"),
        (
            "stopped partitions",
            "Of each topic: those that take no records until the hosts are back. Also whether some groups or transactions have no coordinator",
        ),
        ("outage", "The longest wait of a partition if all go on; in us in the CSV file"),
        ("seed", "The worst seed"),
        ("command", "Repeats the run"),
    ];
    let kind = cases[0].0.kind;
    let voters = scenario.cluster.controller_hosts();
    let mut table = Table { hidden: 1, ..Table::new(&kind.to_lowercase().replace(' ', "-"), kind, 4, &columns) };
    let mut survived = 0;
    for (failure, run) in cases {
        let stopped = stopped(scenario, &run.line.unserved);
        let command = run.keep()?;
        let has_quorum = 2 * voters.iter().filter(|voter| !failure.hosts.contains(voter)).count() > voters.len();
        let goes_on = run.line.unserved.is_empty() && !run.is_unsafe();
        survived += usize::from(goes_on && has_quorum);
        let writes = if goes_on {
            Cell::text("go on").toned("good")
        } else {
            Cell::text(if run.is_unsafe() { "UNSAFE" } else { "STOP" }).toned("bad")
        };
        let quorum = if has_quorum { Cell::text("holds") } else { Cell::text("LOST").toned("bad") };
        let outage = Cell::number(if goes_on { outage(run) } else { None }, Unit::Micros);
        table.rows.push(vec![
            Cell::text(&failure.name),
            writes.of_run(&command),
            quorum,
            Cell::text(stopped),
            outage,
            Cell::text(run.child.seed),
            Cell::text(&command),
        ]);
        table.below.push(command);
    }
    sheet.answer.push(format!("{kind}: writes and quorum go on in {survived} of {} cases.", cases.len()));
    sheet.tables.push(table);
    Ok(survived == cases.len())
}
