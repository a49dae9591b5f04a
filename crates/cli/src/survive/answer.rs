//! The verdict, the sentences and the tables of `simctl survive`.

use std::io;

use collections::StableSort;
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use report::document::{Block, Cell, Document, Table, Tone};
use report::metrics::Unit;
use scenario::Scenario;
use wording::counted;

use crate::shared::answers::batch::FinishedRun;
use crate::shared::answers::racks;

/// A longer list of stopped topics is replaced by their number.
const MAX_TOPICS_WIDTH: usize = 24;

/// A topic in which coordinators keep their state.
struct InternalTopic {
    name: &'static str,
    /// What stops working while the topic is unavailable.
    users: &'static str,
    /// The broker property that sets its replication factor.
    property: &'static str,
}

const INTERNAL_TOPICS: [InternalTopic; 2] = [
    InternalTopic { name: OFFSETS_TOPIC, users: "groups", property: "`offsets.topic.replication.factor`" },
    InternalTopic {
        name: TRANSACTIONS_TOPIC,
        users: "transactions",
        property: "`transaction.state.log.replication.factor`",
    },
];

/// The columns with which every table begins.
const COLUMNS: [(&str, &str); 4] = [
    ("fails", "The hosts, or the rack"),
    ("writes", "Whether all partitions accept writes after the failover; click for the command"),
    ("quorum", "Without a majority of the controllers no leader can be replaced"),
    (
        "stopped partitions",
        "Partitions that accept no writes until the hosts return, and whether some groups or transactions \
         have no coordinator",
    ),
];
const NOT_RECOVERED: (&str, &str) = ("not recovered", "Runs in which a partition or coordinator stayed unavailable");

/// The failure of one host, two hosts or a rack, with its runs.
pub struct Case<'a> {
    /// `One host`, `Two hosts` or `A rack`.
    pub kind: &'static str,
    pub name: &'a str,
    /// Whether this is one of the many combinations of two hosts.
    pub is_pair: bool,
    /// Whether a majority of the controller quorum remains.
    pub has_quorum: bool,
    /// One entry for each fault type, such as `kill` and `power_off`.
    pub attempts: Vec<Attempt<'a>>,
}

/// The runs of a case with one fault type, one run for each seed.
pub struct Attempt<'a> {
    pub fault: &'a str,
    pub runs: &'a [FinishedRun],
}

impl Case<'_> {
    fn runs(&self) -> impl Iterator<Item = &FinishedRun> {
        self.attempts.iter().flat_map(|attempt| attempt.runs)
    }

    fn harm(&self) -> Harm {
        Harm::of(worst(self.runs()))
    }

    fn writes_and_quorum_go_on(&self) -> bool {
        self.has_quorum && self.harm() < Harm::Writes
    }

    fn is_survived(&self) -> bool {
        self.has_quorum && self.harm() == Harm::None
    }
}

/// What stays unavailable in a run, from least to most severe.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Harm {
    None,
    /// Some groups or transactions have no coordinator, but all partitions of the user accept writes.
    Coordinators,
    /// Some partitions of the user accept no writes.
    Writes,
    /// An invariant was violated.
    Unsafe,
}

impl Harm {
    fn of(run: &FinishedRun) -> Self {
        let is_internal = |partition: &String| INTERNAL_TOPICS.iter().any(|topic| topic_of(partition) == topic.name);
        if run.is_unsafe() {
            Self::Unsafe
        } else if run.line.unserved.is_empty() {
            Self::None
        } else if run.line.unserved.iter().all(is_internal) {
            Self::Coordinators
        } else {
            Self::Writes
        }
    }
}

fn topic_of(partition: &str) -> &str {
    partition.rsplit_once('/').map_or(partition, |(topic, _)| topic)
}

/// The run with the most severe harm, then the most unavailable partitions, then the longest outage.
fn worst<'a>(runs: impl IntoIterator<Item = &'a FinishedRun>) -> &'a FinishedRun {
    let worst = runs.into_iter().max_by_key(|it| (Harm::of(it), it.line.unserved.len(), it.line.unavailable_ns));
    worst.expect("a case has runs")
}

/// The file name for the fault type with this index. Only the names of the second and later types include the type.
pub fn file_name(stem: &str, index: usize, fault: &str) -> String {
    if index == 0 { stem.to_owned() } else { format!("{stem}-{fault}") }
}

/// Adds the verdict, the sentences and the tables of these cases, which are in the order of their kinds.
pub fn add(document: &mut Document, scenario: &Scenario, cases: &[Case<'_>], has_only_racks: bool) -> io::Result<()> {
    let kinds: Vec<&[Case<'_>]> = cases.chunk_by(|one, other| one.kind == other.kind).collect();
    for index in 0..cases[0].attempts.len() {
        for of_kind in &kinds {
            document.add(Block::table(table_of_fault(scenario, of_kind, index)?));
        }
    }

    let mut survived = Vec::new();
    for of_kind in &kinds {
        document.add(Block::sentence(summarize(scenario, of_kind)));
        document.add(Block::table(overview(scenario, &Vec::from_iter(*of_kind))?));
        survived.push(of_kind.iter().all(Case::is_survived));
    }

    let mut conditions = scenario.availability_conditions();
    if scenario.cluster.racks().is_empty() {
        document.add(Block::sentence("Rack failures were not tested: set racks in [cluster] to define them."));
    } else if let Some(warning) = racks::warn_of_nodes_without_rack(&scenario.cluster) {
        document.add(Block::sentence(&warning));
        conditions.extend(has_only_racks.then(|| "the racks of the nodes that have none".to_owned()));
    }

    let unit = if has_only_racks { "RACK" } else { "HOST" };
    let stops = |what: &str| (format!("ONE {unit} CAN STOP {}", what.to_uppercase()), Tone::Bad);
    let survives = |what: &str, tone| (format!("SURVIVES THE LOSS OF ANY {what}"), tone);
    // `survived` has one entry each for single hosts, pairs of hosts and racks, as far as they were tested.
    let (verdict, tone) = match survived[..] {
        [true, _, false] => survives("ONE HOST, BUT NOT OF EVERY RACK", Tone::Warn),
        [true, true, ..] => survives("TWO HOSTS", Tone::Good),
        [true, ..] => survives(&format!("ONE {unit}"), Tone::Good),
        _ if kinds[0].iter().all(Case::writes_and_quorum_go_on) => {
            stops(&describe_coordinator_loss(scenario, kinds[0]))
        }
        _ if kinds[0].iter().all(|case| case.harm() < Harm::Writes) => stops("the controller quorum"),
        _ => stops("it"),
    };
    let mut risks = cases.iter().flat_map(Case::runs).flat_map(|run| &run.line.kafka_risks);
    if risks.any(|risk| risk.hides_loss()) {
        conditions.push("a guard against data loss that Kafka lacks".to_owned());
    }
    set_verdict(document, &verdict, tone, &conditions);
    add_screen_table(document, scenario, cases)
}

/// The verdict is conditional if the simulated cluster may differ from the user's in a way that could change it.
fn set_verdict(document: &mut Document, verdict: &str, tone: Tone, conditions: &[String]) {
    if conditions.is_empty() {
        document.set_verdict(verdict, tone);
        return;
    }

    document.set_verdict(&format!("{verdict}, CONDITIONALLY"), if tone == Tone::Good { Tone::Warn } else { tone });
    let subjects = conditions.join("; ");
    document.headline = Some(format!("depends on {subjects}"));
    document.add_report_sentences([format!("The verdict depends on what is assumed or ignored: {subjects}.")]);
}

/// Adds one table of all cases for the screen. Single hosts and racks come first, beginning with those whose failure
/// the cluster does not survive.
fn add_screen_table(document: &mut Document, scenario: &Scenario, cases: &[Case<'_>]) -> io::Result<()> {
    let mut sorted = Vec::from_iter(cases);
    sorted.stable_sort_by_key(|case| (case.is_pair, case.is_survived()));

    // The table has no room for long topic names.
    if let Some(case) = sorted.iter().find(|case| case.harm() == Harm::Writes) {
        let topics = describe_stopped(scenario, &worst(case.runs()).line.unserved, usize::MAX);
        document.add(Block::names("stops", &format!("partitions without writes if {} fails", case.name), topics));
    }
    document.add(Block::table(Table { hidden: 1, ..overview(scenario, &sorted)? }).only_on_screen());
    Ok(())
}

/// The command that reproduces the worst failure of one host or rack.
pub(crate) fn worst_command(cases: &[Case<'_>]) -> io::Result<String> {
    worst(cases.iter().filter(|case| !case.is_pair).flat_map(Case::runs)).save_for_rerun()
}

/// What lacks a coordinator in the cases in which writes and the quorum survive, such as `groups or transactions`.
fn describe_coordinator_loss(scenario: &Scenario, cases: &[Case<'_>]) -> String {
    let surviving = cases.iter().filter(|case| case.writes_and_quorum_go_on());
    let unserved: Vec<String> = surviving.flat_map(Case::runs).flat_map(|run| run.line.unserved.clone()).collect();
    describe_stopped(scenario, &unserved, usize::MAX).join(" or ")
}

/// Summarizes the cases of one kind of failure.
fn summarize(scenario: &Scenario, cases: &[Case<'_>]) -> String {
    let surviving: Vec<&Case<'_>> = cases.iter().filter(|case| case.writes_and_quorum_go_on()).collect();
    let all = counted(cases.len(), "case");
    let mut text =
        format!("{}: writes and the controller quorum survive in {} of {all}", cases[0].kind, surviving.len());

    let mut outages = Vec::new();
    for (index, attempt) in cases[0].attempts.iter().enumerate() {
        let runs = surviving.iter().flat_map(|case| case.attempts[index].runs);
        if let Some(longest) = longest_outage_us(runs) {
            outages.push(format!("{} ({})", Unit::Micros.show(longest), attempt.fault));
        }
    }
    if !outages.is_empty() {
        text.push_str(&format!(", after an outage of up to {}", outages.join(" and ")));
    }
    text.push('.');

    let hurt = surviving.iter().filter(|case| !case.is_survived()).count();
    if hurt > 0 {
        let unserved = || surviving.iter().flat_map(|case| case.runs()).flat_map(|run| &run.line.unserved);
        let stopped = INTERNAL_TOPICS.iter().filter(|topic| unserved().any(|it| topic_of(it) == topic.name));
        let settings = Vec::from_iter(stopped.map(|topic| topic.property)).join(" and ");
        let what = describe_coordinator_loss(scenario, cases);
        text.push_str(&format!(" In {hurt} of these, some {what} have no coordinator; check {settings}."));
    }

    let without_quorum = cases.iter().filter(|case| !case.has_quorum && case.harm() < Harm::Writes).count();
    if without_quorum > 0 && !cases[0].is_pair {
        let count = counted(without_quorum, "case");
        text.push_str(&format!(" In {count}, writes go on without a quorum, so no leader can be replaced."));
    }
    text
}

/// Describes the topics of the partitions in `unserved`, as in `orders 2 of 6`. If that takes more than `max_width`
/// columns, the topics are only counted.
fn describe_stopped(scenario: &Scenario, unserved: &[String], max_width: usize) -> Vec<String> {
    let count = |topic: &str| unserved.iter().filter(|it| topic_of(it) == topic).count();
    let mut stopped = Vec::new();
    for topic in &scenario.topics {
        let name = &topic.name.value;
        if count(name) > 0 {
            stopped.push(format!("{name} {} of {}", count(name), topic.partitions));
        }
    }
    if stopped.join(", ").len() > max_width {
        let partitions: usize = scenario.topics.iter().map(|topic| count(&topic.name.value)).sum();
        stopped = vec![format!("{partitions} in {}", counted(stopped.len(), "topic"))];
    }

    stopped.extend(INTERNAL_TOPICS.iter().filter(|topic| count(topic.name) > 0).map(|topic| topic.users.to_owned()));
    stopped
}

fn longest_outage_us<'a>(runs: impl IntoIterator<Item = &'a FinishedRun>) -> Option<f64> {
    runs.into_iter().filter_map(|run| Some(run.line.amount("outage")?.value)).reduce(f64::max)
}

/// The longest outage of these runs. If writes stay stopped in one, it is a lower bound, and the cell has no number.
fn outage(runs: &[FinishedRun]) -> Cell {
    let longest = Cell::number(longest_outage_us(runs), Unit::Micros);
    match Harm::of(worst(runs)) {
        Harm::None | Harm::Coordinators => longest,
        Harm::Writes if longest.value.is_some() => Cell::text(format!("> {}", longest.text)),
        Harm::Writes | Harm::Unsafe => Cell::default(),
    }
}

fn not_recovered<'a>(runs: impl Iterator<Item = &'a FinishedRun>) -> Cell {
    let is_stopped: Vec<bool> = runs.map(|run| !run.line.unserved.is_empty()).collect();
    Cell::text(format!("{} of {}", is_stopped.iter().filter(|it| **it).count(), is_stopped.len()))
}

/// The cells of [`COLUMNS`] for one run of a case.
fn first_cells(scenario: &Scenario, case: &Case<'_>, run: &FinishedRun, max_width: usize) -> io::Result<Vec<Cell>> {
    let writes = match Harm::of(run) {
        Harm::None | Harm::Coordinators => Cell::text("go on").toned(Tone::Good),
        Harm::Writes => Cell::text("STOP").toned(Tone::Bad),
        Harm::Unsafe => Cell::text("UNSAFE").toned(Tone::Bad),
    };
    let quorum = if case.has_quorum { Cell::text("holds") } else { Cell::text("LOST").toned(Tone::Bad) };
    let stopped = Cell::text(describe_stopped(scenario, &run.line.unserved, max_width).join(", ")).toned(Tone::Bad);
    Ok(vec![Cell::text(case.name), writes.of_run(&run.save_for_rerun()?), quorum, stopped])
}

fn table_name(kind: &str) -> String {
    kind.to_lowercase().replace(' ', "-")
}

/// The visible table of these cases. It has an outage column for each fault type, and the command of the worst run.
fn overview(scenario: &Scenario, cases: &[&Case<'_>]) -> io::Result<Table> {
    let heads: Vec<String> = cases[0].attempts.iter().map(|attempt| format!("outage by {}", attempt.fault)).collect();
    let mut columns = COLUMNS.to_vec();
    for head in &heads {
        columns.push((head, "The longest partition outage; > if it had not ended; microseconds in the CSV file"));
    }
    columns.push(NOT_RECOVERED);
    let kind = cases[0].kind;
    let mut table = Table::new(&format!("{}-overview", table_name(kind)), kind, COLUMNS.len(), &columns);
    for case in cases {
        let mut row = first_cells(scenario, case, worst(case.runs()), MAX_TOPICS_WIDTH)?;
        for attempt in &case.attempts {
            row.push(outage(attempt.runs).of_run(&worst(attempt.runs).save_for_rerun()?));
        }
        row.push(not_recovered(case.runs()));
        table.rows.push(row);
    }
    table.below.push(format!("the worst: {}", worst(cases.iter().copied().flat_map(Case::runs)).save_for_rerun()?));
    Ok(table)
}

/// The table of one kind of failure with the fault type of this index. It appears only in the JSON and CSV files.
fn table_of_fault(scenario: &Scenario, cases: &[Case<'_>], index: usize) -> io::Result<Table> {
    let mut columns = COLUMNS.to_vec();
    columns.extend([
        ("outage", "The longest partition outage if writes resume; microseconds in the CSV file"),
        ("seed", "The worst seed"),
        ("command", "Reproduces the run"),
        ("fault", "How the hosts fail"),
        ("outage above", "If writes stop: the outage until the run ended; microseconds in the CSV file"),
        NOT_RECOVERED,
    ]);
    let kind = cases[0].kind;
    let fault = cases[0].attempts[index].fault;
    let name = file_name(&table_name(kind), index, fault);
    let mut table = Table { is_hidden: true, ..Table::new(&name, kind, COLUMNS.len(), &columns) };
    for case in cases {
        let runs = case.attempts[index].runs;
        let run = worst(runs);
        let harm = Harm::of(run);
        let longest = longest_outage_us(runs);
        let mut row = first_cells(scenario, case, run, usize::MAX)?;
        row.extend([
            Cell::number(if harm < Harm::Writes { longest } else { None }, Unit::Micros),
            Cell::text(run.child.seed),
            Cell::text(run.save_for_rerun()?),
            Cell::text(fault),
            Cell::number(if harm == Harm::Writes { longest } else { None }, Unit::Micros),
            not_recovered(runs.iter()),
        ]);
        table.rows.push(row);
    }
    Ok(table)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared::load::of_text;

    #[test]
    fn many_stopped_topics_are_counted() {
        let sets = Vec::from_iter((0..8).map(|topic| format!("topics.t{topic}={{ partitions = 1, replicas = 3 }}")));
        let text = include_str!("../../../../scenarios/leader-failover.toml");
        let scenario = of_text("leader-failover", text, &sets).expect("a valid scenario").scenario;
        let unserved = Vec::from_iter((0..8).map(|topic| format!("t{topic}/0")));

        assert_eq!(describe_stopped(&scenario, &unserved, MAX_TOPICS_WIDTH), ["8 in 8 topics"]);
        assert_eq!(describe_stopped(&scenario, &unserved[..1], MAX_TOPICS_WIDTH), ["t0 1 of 1"]);
    }
}
