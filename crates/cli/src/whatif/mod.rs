//! `simctl whatif`: a cluster before and after a change, under ordinary faults.

mod screen;
mod stopping;

use std::path::Path;

use clap::Args;
use history::Keep;
use local_machine::folder::marked;
use local_machine::pool;
use pages::plot::Axis;
use report::Verdict;
use report::document::{Block, Cell, Document, Tone};
use report::metrics::{self, Amounts, Kind};
use scenario::metric::View;
use scenario::{FaultKind, Metric, RateSource, Scenario, Work, timers};
use seed_search::child::ChildRun;
use seed_search::seeds::Seeds;

use crate::arguments::values::set;
use crate::shared::answers::batch::{self, BatchArguments, FinishedRun};
use crate::shared::answers::cluster::{
    ClusterArguments, DefaultTopics, describe, describe_briefly, refuse_replaced_keys, with_timeline,
};
use crate::shared::answers::overview::{self, ComparedCase, Words};
use crate::shared::answers::pairs::{self, Difference, MetricVerdict, Pair};
use crate::shared::error::CommandError;
use crate::shared::terminal::Terminal;
use crate::shared::{estimate, other_broker};

/// `simctl whatif`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl whatif --config server.properties --set broker.session.timeout.ms=3000 --seeds 1..201
  simctl whatif --config server.properties --set log.flush.interval.messages=1 --profile hdd
  simctl whatif mine.toml --set topics.orders.replicas=2      change a scenario key
  simctl whatif mine.toml --set load.writers.acks=1 --own-faults   use the scenario's faults

The cases: no fault, a killed leader, a long pause, a slow disk, a stuck follower, a rolling
restart, a rack that is cut off, the last in-sync replica killed or without power, an outage that
only an unclean election can shorten, a power cut of all nodes.
If --seeds is 40 or more, the cases share the seeds. The exit code is 1 if an invariant was
violated.")]
pub struct WhatifArguments {
    #[command(flatten)]
    pub cluster: ClusterArguments,
    /// The change to test: a broker property, or a scenario key
    #[arg(long = "set", value_name = "NAME=VALUE", value_parser = set, required = true)]
    pub sets: Vec<String>,
    /// Use the scenario's phases and faults instead of the built-in cases
    #[arg(long, requires = "file")]
    pub own_faults: bool,
    /// Exit with 3 if anything is worse, or 4 if that is undecided
    #[arg(long)]
    pub gate: bool,
    /// A seed count or range; by default 6 to 20, until a case is decided
    #[arg(long, value_name = "N|A..B", value_parser = Seeds::read_many)]
    pub seeds: Option<Seeds>,
    /// Also show and plot these metrics, like rebalances,dip
    #[arg(long = "metric", value_name = "NAME", value_delimiter = ',')]
    pub metrics: Vec<Kind>,
    #[command(flatten)]
    pub batch: BatchArguments,
}

const SIDES: [&str; 2] = ["before", "after"];
const WORDS: Words = Words { subject: "case", sides: SIDES, when: ["before the change", "after it"] };
/// A metric counts as unchanged if it differs by less than this share, which an operator would not notice.
const TOLERANCE: f64 = 0.05;
/// The seeds of `--seeds` are divided among the cases, as long as each case keeps at least this many.
const MIN_SEEDS_PER_CASE: usize = 20;

/// The fault under which the cluster is compared before and after the change.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Case {
    NoFault,
    Kill,
    Pause,
    SlowDisk,
    StuckFollower,
    RollingRestart,
    Rack,
    /// The followers drop out of the ISR, and then this fault (`kill` or `power_off`) hits the leader.
    LastInSync(FaultKind),
    /// No eligible replica is left until the leader returns, so only an unclean election can end the outage sooner.
    Unclean,
    /// All nodes lose power.
    PowerCut,
    /// The phases and faults of the user's scenario.
    OwnFaults,
}

#[derive(Clone, Copy)]
struct NamedCase {
    name: &'static str,
    /// The prefix of the case's file names.
    file: &'static str,
    case: Case,
}

const CASES: [NamedCase; 11] = [
    NamedCase { name: "no fault", file: "no-fault", case: Case::NoFault },
    NamedCase { name: "leader killed", file: "leader-killed", case: Case::Kill },
    NamedCase { name: "long pause", file: "long-pause", case: Case::Pause },
    NamedCase { name: "slow disk", file: "slow-disk", case: Case::SlowDisk },
    NamedCase { name: "rolling restart", file: "rolling-restart", case: Case::RollingRestart },
    NamedCase { name: "rack cut off", file: "rack-cut-off", case: Case::Rack },
    NamedCase { name: "last in-sync replica killed", file: "lone-kill", case: Case::LastInSync(FaultKind::Kill) },
    NamedCase {
        name: "last in-sync replica loses power",
        file: "lone-power-cut",
        case: Case::LastInSync(FaultKind::PowerOff),
    },
    NamedCase { name: "power cut", file: "power-cut", case: Case::PowerCut },
    NamedCase { name: "stuck follower", file: "stuck-follower", case: Case::StuckFollower },
    NamedCase { name: "unclean election possible", file: "unclean-election", case: Case::Unclean },
];

const OWN: [NamedCase; 1] = [NamedCase { name: "own faults", file: "own-faults", case: Case::OwnFaults }];

/// The timing of the faults. Both sides use the same values, so that a seed gets the same fault before and after the
/// change. Each time is the larger of the two sides' values.
struct FaultTimes {
    /// The partition whose leader or followers the faults hit, such as `orders/0`.
    partition: String,
    /// `broker.session.timeout.ms`.
    session_ms: u64,
    /// `replica.lag.time.max.ms`.
    lag_ms: u64,
    /// The time that a rolling restart of all nodes needs.
    roll_ms: u64,
    /// The additional time before and after a fault that slow producers need.
    margin_ms: u64,
}

impl FaultTimes {
    /// The scenario of one case for one side and one seed.
    fn plan(&self, case: Case, side: &Scenario, seed: u64) -> Result<Scenario, CommandError> {
        // The seed selects the time and the size of the fault. Multiples of an irrational number, here the fractions of
        // the square root of 2 and of the golden ratio, spread evenly over a range, whichever seeds a case has.
        let spread = |by: u64, below: u64| ((u128::from(seed.wrapping_mul(by)) * u128::from(below)) >> 64) as u64;
        let at = self.margin_ms + 1_000 + spread(0x6a09_e667_f3bc_c909, 2_000);
        let from_seed = |below| spread(0x9e37_79b9_7f4a_7c15, below);
        let leader = format!("leader({})", self.partition);
        // A fault of this length outlasts the broker's session, so the controller fences the broker.
        let down_ms = self.session_ms * 5 / 3;
        let line = |at: u64, fault: &str| format!(r#"{{ at = "hurt + {at}ms", {fault} }}"#);
        let stuck =
            |who: &str, ms: u64| format!(r#"lost_message = "Fetch requests {who} -> {leader}", for = "{ms}ms""#);
        let others = format!("except({leader})");
        // After this time a follower that cannot fetch has left the ISR.
        let isr_exit_ms = self.lag_ms * 3 / 2 + 3_000;

        let mut faults = Vec::new();
        let (fault, length) = match case {
            Case::PowerCut => {
                (format!(r#"power_off = {:?}, restart_after = "2s""#, side.cluster.hosts()), down_ms + 5_000)
            }
            Case::LastInSync(end) => {
                // A killed leader stays down for at least as long as the ISR took to shrink, so that its absence is the
                // longest outage.
                let down_ms = if end == FaultKind::Kill { isr_exit_ms.max(down_ms) } else { down_ms };

                let end = end.word();
                faults.push(line(at + isr_exit_ms, &format!(r#"{end} = "{leader}", restart_after = "{down_ms}ms""#)));
                (stuck(&others, isr_exit_ms + 1), isr_exit_ms + down_ms)
            }
            Case::StuckFollower => (stuck(&format!("follower({})", self.partition), isr_exit_ms), isr_exit_ms),
            Case::Unclean => {
                // After a power cut the followers are neither in sync nor eligible, once they have registered again.
                let kill_after_ms = 2 * self.session_ms + 7_000;
                let away_ms = 2 * down_ms;
                faults.push(line(at + 1, &format!(r#"power_off = "{others}", restart_after = "2s""#)));
                faults.push(line(at + kill_after_ms, &format!(r#"kill = "{leader}", restart_after = "{away_ms}ms""#)));
                (stuck(&others, kill_after_ms + 1), kill_after_ms + away_ms)
            }
            Case::OwnFaults => return Ok(side.clone()),
            Case::NoFault => return with_timeline(side, 10_000, &[], &[]),
            Case::Kill => (format!(r#"kill = "{leader}", restart_after = "{down_ms}ms""#), down_ms),
            Case::Pause => {
                let pause = self.session_ms / 9 + from_seed(self.session_ms) + 1;
                (format!(r#"pause = "{leader}", for = "{pause}ms""#), pause)
            }
            Case::SlowDisk => {
                let write_ms = 20 + from_seed(180);
                let fsync_ms = 5 * write_ms;
                (
                    format!(r#"slow_disk = "{leader}", write = "{write_ms}ms", fsync = "{fsync_ms}ms", for = "10s""#),
                    10_000,
                )
            }
            Case::RollingRestart => (format!(r#"roll = {:?}, pause = "2s""#, side.cluster.hosts()), self.roll_ms),
            Case::Rack => {
                let racks = side.cluster.racks().into_iter();
                let mut racks = Vec::from_iter(racks.map(|(rack, nodes)| [nodes, side.clients_in(&rack)].concat()));
                if racks.is_empty() {
                    racks = side.cluster.broker_hosts().into_iter().map(|host| vec![host]).collect();
                }
                let inside = &racks[from_seed(racks.len() as u64) as usize];
                let mut outside = side.cluster.hosts();
                outside.extend(side.client_hosts());
                outside.retain(|host| !inside.contains(host));

                let cut = format!("{{{}}} | {{{}}}", inside.join(", "), outside.join(", "));
                // TCP backs off during the partition, so it may need almost as long again to notice that the partition
                // has healed.
                (format!(r#"cut = "{cut}", for = "{down_ms}ms""#), down_ms * 5 / 3)
            }
        };

        faults.insert(0, line(at, &fault));
        let keep =
            if matches!(case, Case::LastInSync(_) | Case::Unclean | Case::PowerCut) { "nothing" } else { "committed" };
        with_timeline(side, at + length + 5_000 + self.margin_ms, &faults, &[format!("expect.keep={keep}")])
    }
}

fn session_ms(side: &Scenario) -> u64 {
    timers::number(side, "broker.session.timeout.ms").unsigned_abs().clamp(1_000, 600_000)
}

/// Enough time to restart all nodes. In Kafka compatibility mode, each broker waits for its previous session to expire.
fn roll_ms(side: &Scenario) -> u64 {
    let waiting = if side.cluster.conduct().is_kafka() { side.cluster.brokers } else { 0 };
    side.cluster.hosts().len() as u64 * 7_000 + u64::from(waiting) * session_ms(side)
}

/// The additional time that slow producers need. Recovery is measured on 20 records before and after a fault, and a
/// run without them would count as not recovered.
fn margin_ms(side: &Scenario) -> u64 {
    // Twice as many, because arrivals may be random.
    const RECORDS: u64 = 40;
    const USUAL_MS: u64 = 4_000;
    const MAX_MS: u64 = 120_000;

    let mut per_1000_seconds = 0;
    for load in &side.loads {
        let Work::Produce(produce) = &load.work else { continue };
        if load.options.shape.rate != RateSource::Fixed {
            return 0;
        }
        per_1000_seconds += produce.pace.rate;
    }
    (RECORDS * 1_000_000).checked_div(per_1000_seconds).unwrap_or(0).saturating_sub(USUAL_MS).min(MAX_MS)
}

pub fn whatif(arguments: &WhatifArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let WhatifArguments { cluster, sets, own_faults, seeds, batch, .. } = arguments;
    let cases: &[_] = if *own_faults { &OWN } else { &CASES };
    if !own_faults {
        refuse_replaced_keys(sets, |_| false)?;
    }

    let before = Vec::from_iter(cluster.options.config.iter().map(|_| "cluster.takes_security=true".to_owned()));
    let sides = [
        cluster.read(&before, DefaultTopics::Replicated)?.scenario,
        batch::accept_scenario(cluster.read(&[&before[..], sets].concat(), DefaultTopics::Replicated)?, terminal),
    ];
    if sides[0].resolved() == sides[1].resolved() {
        if arguments.gate {
            terminal.print_result("EQUAL   the change has no effect on the simulated cluster");
            return Ok(0);
        }
        return Err(CommandError::usage(
            "this changes nothing: the value is set already, or the property has no effect here",
        ));
    }
    let Some(topic) = sides[0].loads.iter().find_map(|load| load.written()) else {
        return Err(CommandError::usage("the scenario has no producer; add a [load.NAME] table with `produce`"));
    };

    let most = |of: fn(&Scenario) -> u64| of(&sides[0]).max(of(&sides[1]));
    let times = FaultTimes {
        partition: format!("{}/0", topic.value),
        session_ms: most(session_ms),
        lag_ms: most(|side| timers::number(side, "replica.lag.time.max.ms").unsigned_abs()).min(600_000),
        roll_ms: most(roll_ms),
        margin_ms: most(margin_ms),
    };

    let stops_early = seeds.is_none();
    let seeds: Vec<u64> = match seeds {
        Some(seeds) => seeds.iter().collect(),
        None => (1..=stopping::MAX_SEEDS as u64).collect(),
    };
    batch::check_run_count(2 * seeds.len())?;
    let word = if *own_faults { "whatif-own" } else { "whatif" };
    let out = batch::claim_folder(&batch.out, &marked(word, &sides.each_ref().map(Scenario::resolved), None))?;

    // Plan two runs for each seed of each case: one before the change and one after it.
    let turns = (seeds.len() / MIN_SEEDS_PER_CASE).clamp(1, cases.len());
    let mut planned = Vec::new();
    let mut seconds = 0.0;
    for (index, named) in cases.iter().copied().enumerate() {
        let mut pending = Vec::new();
        let mut may_lose = false;
        for &seed in seeds.iter().skip(index % turns).step_by(turns) {
            for (side, word) in sides.iter().zip(SIDES) {
                let name = format!("{}-{seed}-{word}", named.file);
                let file = out.join(format!("{name}.toml"));
                let mut plan = Scenario { name, ..times.plan(named.case, side, seed)? };
                // Watching the recovered cluster for a relapse costs more than the fault itself, so only the first seed
                // does that.
                if !own_faults && !plan.early_end && pending.len() >= SIDES.len() {
                    plan.early_end = true;
                    plan.await_consumers = true;
                }
                may_lose |= may_lose_records(&plan);
                seconds += estimate::seconds_per_run(&plan);
                pending.push(batch.child(&file, &plan, seed));
            }
        }
        planned.push(CaseRuns { named, may_lose, pending, finished: Vec::new() });
    }

    let count: usize = planned.iter().map(|case| case.pending.len()).sum();
    let limit = if stops_early { "up to " } else { "" };
    estimate::announce_simulated(&format!("{limit}{count} runs"), seconds, pool::jobs(batch.jobs).min(count), terminal);
    for side in &sides {
        other_broker::warm_up(side, terminal)?;
    }
    if !own_faults {
        run_round(&mut planned[..1], 1, arguments, terminal)?;
        refuse_idle(&planned[0].finished)?;
    }
    let rounds = if stops_early { stopping::ROUNDS.to_vec() } else { vec![seeds.len()] };
    for seed_count in rounds {
        run_round(&mut planned, seed_count, arguments, terminal)?;
    }
    report(arguments, &sides[0], planned, &out, terminal)
}

/// Whether a run may lose acknowledged records without violating a guarantee.
fn may_lose_records(plan: &Scenario) -> bool {
    let has_weak_acks =
        plan.loads.iter().any(|load| matches!(&load.work, Work::Produce(produce) if produce.acks != -1));
    plan.expect.keep == Keep::Nothing || has_weak_acks && !plan.faults.is_empty()
}

/// The runs of a case. Each seed has one run before the change, followed by one after it.
struct CaseRuns {
    named: NamedCase,
    /// A loss may show in only one seed, so such a case never stops early.
    may_lose: bool,
    pending: Vec<ChildRun>,
    finished: Vec<FinishedRun>,
}

impl CaseRuns {
    fn pairs(&self) -> &[[FinishedRun; 2]] {
        self.finished.as_chunks().0
    }
}

/// Runs each undecided case until it has `seed_count` seeds.
fn run_round(
    cases: &mut [CaseRuns],
    seed_count: usize,
    arguments: &WhatifArguments,
    terminal: &mut Terminal,
) -> Result<(), CommandError> {
    let mut children = Vec::new();
    let mut owners = Vec::new();
    for (index, case) in cases.iter_mut().enumerate() {
        let differences = compare(case.named.case, case.pairs(), &arguments.metrics);
        if case.may_lose || !stopping::is_decided(&differences, case.pairs().len()) {
            let count = case.pending.len().min(2 * seed_count - case.finished.len());
            children.extend(case.pending.drain(..count));
            owners.resize(children.len(), index);
        }
    }

    let step = format!("up to {}", wording::counted(seed_count, "seed"));
    for (owner, run) in owners.into_iter().zip(arguments.batch.run(&step, &children, terminal)?) {
        cases[owner].finished.push(run);
    }
    Ok(())
}

/// Says how many seeds the cases had.
fn describe_seeds(cases: &[CaseRuns]) -> String {
    let counts = cases.iter().map(|case| case.pairs().len());
    let min = counts.clone().min().unwrap_or(0);
    let max = counts.max().unwrap_or(0);
    let mut text = if min == max { format!("{min} per case") } else { format!("{min} to {max} per case") };
    if cases.iter().any(|case| !case.pending.is_empty()) {
        text.push_str("; decided cases stopped early (use --seeds N to look for rare effects)");
    }
    text
}

/// Compares the finished runs of all cases, prints the answer and writes its files.
fn report(
    arguments: &WhatifArguments,
    before: &Scenario,
    cases: Vec<CaseRuns>,
    out: &Path,
    terminal: &mut Terminal,
) -> Result<u8, CommandError> {
    let WhatifArguments { sets, own_faults, metrics: requested, batch, .. } = arguments;
    let seeds = describe_seeds(&cases);
    let mut document = Document::new(format!("what if {}", sets.join(", ")));
    document.add_notes([format!("before: {}", describe(before)), batch::conditions(before), format!("seeds: {seeds}")]);
    document.caption = report::chart::describe_scenario(before);

    let mut all = Vec::new();
    let mut differing = Vec::new();
    let mut runs = Vec::new();
    for case in cases {
        all.push(add_case(&mut document, &case, requested)?);
        if case.pairs().iter().any(|[a, b]| a.line.figures != b.line.figures) {
            differing.push(case.named.name);
        }
        runs.extend(case.finished);
    }
    overview::add(&mut document, &all, &WORDS);
    conclude(&mut document, &all, &differing);
    screen::add_changes(&mut document, &all, requested);

    let amounts = Vec::from_iter(runs.iter().map(|run| run.line.amounts()));
    for missing in metrics::explain_missing(requested, &Vec::from_iter(&amounts)) {
        document.add(Block::note(missing).everywhere());
    }
    screen::add_caveats(&mut document, &all);
    document.add(Block::labelled("seeds", &seeds));
    document.add(Block::labelled("before", &describe_briefly(before)));
    document.add(Block::labelled("model", &batch::describe_model(before)));
    document.add_all(screen::worst_command(&all).map(|command| Block::command("next", command)));

    // The first of the usual cases has no fault.
    let with_faults = if *own_faults { &all[..] } else { &all[1..] };
    add_plot(&mut document, with_faults, "outage", "Mean outage");
    add_plot(&mut document, with_faults, "leader-changes", "Mean leader changes");
    for kind in requested {
        document.blocks.retain(|block| !block.is_chart(&kind.file_stem()));
        add_plot(&mut document, &all, &kind.key, &format!("Mean {}", kind.label()));
    }
    let gate = if arguments.gate { decide_gate(&mut document, &all) } else { Verdict::Pass };
    batch.publish(document, &runs, out, terminal).map(|code| if code == 0 { gate.exit_code() } else { code })
}

/// Tail latencies under faults vary too much to be shown equal, so only outages and losses can be undecided.
fn decide_gate(document: &mut Document, cases: &[ComparedCase]) -> Verdict {
    if overview::has_verdict(cases, MetricVerdict::Worse) {
        return Verdict::Slo;
    }

    let is_open = |it: &Difference| {
        let is_harm = it.kind.is(Metric::Unavailable) || it.kind.is(Metric::Lost);
        is_harm && (it.is_undecided(TOLERANCE) || it.call == MetricVerdict::Unknown && it.is_mean_worse())
    };
    let open = Vec::from_iter(cases.iter().filter(|case| case.differences.iter().any(is_open)).map(|case| &*case.name));
    if open.is_empty() {
        return Verdict::Pass;
    }
    document.add(Block::caveat(format!("The gate needs more --seeds to decide: {}.", open.join(", "))));
    Verdict::Inconclusive
}

/// Refuses a cluster that acknowledges no record even without a fault, before or after the change. Its latencies would
/// only be those of error responses.
fn refuse_idle(calm: &[FinishedRun]) -> Result<(), CommandError> {
    let Some((run, side)) = calm.iter().zip(SIDES).find(|(run, _)| run.line.acked == 0) else { return Ok(()) };
    let why = if run.line.why.is_empty() { String::new() } else { format!(": {}", run.line.why) };
    Err(CommandError::Usage(format!(
        "nothing is acknowledged {side} the change, even without a fault{why}\n  for details, run: {}",
        run.save_for_rerun()?
    )))
}

/// How the metrics of a case differ between both sides.
fn compare(case: Case, runs: &[[FinishedRun; 2]], requested: &[Kind]) -> Vec<Difference> {
    let amounts: Vec<[Amounts; 2]> = runs.iter().map(|[a, b]| [a.line.amounts(), b.line.amounts()]).collect();
    let pairs: Vec<Pair<'_>> = amounts.iter().map(<[Amounts; 2]>::each_ref).collect();

    let shows_costs = matches!(case, Case::NoFault | Case::OwnFaults);
    let mut kinds = metrics::distinct_or_requested(pairs.as_flattened(), requested);
    kinds.retain(|kind| kind.is_shown(View::Whatif, requested) || shows_costs && kind.metric.is_in(View::Cost));
    let mut differences: Vec<Difference> =
        kinds.into_iter().filter_map(|kind| Difference::of(kind, &pairs, TOLERANCE, TOLERANCE)).collect();

    // Error responses are fast. If the change causes errors, lower latencies are therefore no improvement.
    let is_idle = runs.iter().any(|[_, after]| after.line.acked == 0);
    if is_idle || differences.iter().any(|it| it.kind.is(Metric::Errors) && it.call == MetricVerdict::Worse) {
        differences.retain(|it| it.call != MetricVerdict::Better || it.is_loss_of_records());
    }
    differences
}

/// Compares the runs of a case, and adds a table of its main metrics and of the metrics that changed.
fn add_case(document: &mut Document, case_runs: &CaseRuns, requested: &[Kind]) -> Result<ComparedCase, CommandError> {
    let NamedCase { name, file, case } = case_runs.named;
    let runs = case_runs.pairs();
    let main: &[&str] = match case {
        Case::NoFault => &["p50", "p99"],
        Case::OwnFaults => &["outage", "no-progress", "rebalance-time", "p50", "p99", "e2e-p99", "lag", "recovered"],
        _ => &["outage", "leader-changes"],
    };
    for run in &runs[0] {
        run.save_for_rerun()?;
    }

    let differences = compare(case, runs, requested);
    let shown = if case == Case::OwnFaults { main } else { &main[..1] };
    let mut shown: Vec<String> = shown.iter().map(|&key| key.to_owned()).collect();
    shown.extend(differences.iter().filter(|it| it.kind.is_of_slo()).map(|it| it.kind.key.clone()));
    shown.extend(requested.iter().map(|kind| kind.key.clone()));

    let mut table = pairs::table(file, &pairs::title(name, runs.len(), runs[0][0].child.seed), SIDES);
    let mut worst = Vec::new();
    for difference in &differences {
        let mut cell = Cell::default();
        if let Some([before, after]) = difference.worst.map(|index| &runs[index]) {
            before.save_for_rerun()?;
            cell = Cell::text(after.child.seed).of_run(&after.save_for_rerun()?);
        }
        worst.push(cell.command.clone());
        if difference.call != MetricVerdict::Same
            || difference.is_loss_of_records()
            || shown.contains(&difference.kind.key)
            || main.contains(&difference.kind.key.as_str())
        {
            table.rows.push(difference.row(cell));
            document.explain(&difference.kind);
        }
    }

    document.add(Block::table(table));
    let amounts = |side: usize| Vec::from_iter(runs.iter().map(|pair| pair[side].line.amounts()));
    let not_recovered = [0, 1].map(|side| metrics::NotRecovered::count(amounts(side).iter()));
    Ok(ComparedCase { name: name.to_owned(), differences, main: shown, worst, not_recovered })
}

/// Sets the verdict. `differing` names the cases in which any metric differs at all between the two sides.
fn conclude(document: &mut Document, all: &[ComparedCase], differing: &[&str]) {
    let [better, worse] = [MetricVerdict::Better, MetricVerdict::Worse].map(|call| overview::has_verdict(all, call));
    let open =
        overview::has_verdict(all, MetricVerdict::Inconclusive) || overview::has_verdict(all, MetricVerdict::Unknown);
    let (verdict, tone) = match (better, worse) {
        (true, true) => ("BETTER AND WORSE", Tone::Warn),
        (true, false) => ("BETTER", Tone::Good),
        (false, true) => ("WORSE", Tone::Bad),
        (false, false) => ("NO CLEAR DIFFERENCE", Tone::Warn),
    };
    document.set_verdict(verdict, tone);

    let advice = "The change may still matter after hours, or with another workload or fault.";
    if differing.is_empty() {
        let text = format!("The change had no effect in any case: every metric is exactly the same. {advice}");
        document.add(Block::sentence(text));
    } else if !(better || worse || open) {
        document
            .add_sentences([format!("No metric changed by more than {} % in any case. {advice}", TOLERANCE * 100.0)]);
    } else if differing.len() < all.len() {
        document.add_notes([format!("the change had an effect only in these cases: {}", differing.join(", "))]);
    }
}

/// Adds a bar chart of one metric in each case, before and after the change.
fn add_plot<'a>(document: &mut Document, cases: &'a [ComparedCase], key: &str, title: &str) {
    let with_metric =
        |case: &'a ComparedCase| Some((&case.name, case.differences.iter().find(|it| it.kind.key == key)?));
    let cases = Vec::from_iter(cases.iter().filter_map(with_metric));
    let axis = Axis { name: "", values: cases.iter().map(|(name, it)| it.label(name)).collect(), mark: None };
    let series = [0, 1].map(|side| (SIDES[side], cases.iter().map(|(_, it)| Some(it.means[side].value)).collect()));
    if let Some((_, first)) = cases.first() {
        document.add(Block::chart(&first.kind.file_stem(), axis.bars(title, first.kind.unit, &series)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared::load::of_text;

    #[test]
    fn only_slow_producers_get_more_time_around_a_fault() {
        let text = include_str!("../../../../scenarios/leader-failover.toml");
        let margins = ["0.1/s", "1/s", "10/s"].map(|rate| {
            let sets = [format!("load.writers.rate={rate}")];
            margin_ms(&of_text("leader-failover", text, &sets).expect("a valid scenario").scenario)
        });

        assert_eq!(margins, [120_000, 36_000, 0]);
    }
}
