//! `simctl compare`: two runs or two sweeps, paired by seed. Runs on real targets go to [`unpaired`].

pub mod arguments;
mod comparing;
mod screen;
mod unpaired;
mod welch;

use pages::plot::Axis;
use report::document::{Block, Cell, Document, Table};
use report::metrics::{self, Kind, Unit};
use scenario::Metric;
use seed_search::child::ChildRun;
use seed_search::divergence;

use crate::shared::answers::batch;
use crate::shared::answers::overview::{self, ComparedCase, Words};
use crate::shared::answers::pairs::{self, Difference, MetricVerdict, Pair};
use crate::shared::error::CommandError;
use crate::shared::output::publish;
use crate::shared::side::{Run, Side};
use crate::shared::terminal::Terminal;
use arguments::CompareArguments;
use comparing::{ALLOWED, Outcome, SIDES, WHEN, allowed, changed_lines, describe_lacking, describe_undecided, is_main};
use screen::Change;

const WORDS: Words = Words { subject: "scenario", sides: SIDES, when: WHEN };

pub fn compare(arguments: &CompareArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let requested = comparing::requested(arguments);
    let a = Side::read(&arguments.a).map_err(CommandError::usage)?;
    let b = Side::read(&arguments.b).map_err(CommandError::usage)?;
    let harm = a.find_unchecked_harm(&b, &requested);
    let [a, b] = [a, b].map(|side| side.select(&requested));

    let mut document = Document::new(format!("compare {} with {}", arguments.a.display(), arguments.b.display()));
    document.add_caveats(harm);
    let is_paired = a.is_simulated() && b.is_simulated();
    let pairs = if is_paired { a.pairs(&b) } else { Vec::new() };
    if is_paired && pairs.is_empty() {
        let [a, b] = [&a, &b].map(|side| format!("seed {} of {}", side.runs[0].child.seed, side.runs[0].scenario));
        return Err(CommandError::Usage(format!("the sides have no seed in common: A begins with {a}, B with {b}")));
    }
    let sides = [format!("A: {}", a.about), format!("B: {}", b.about)];
    document.add_notes(sides.clone());

    let outcome = if is_paired {
        compare_pairs([&a, &b], &pairs, arguments, &mut document)
    } else {
        unpaired::compare([&a, &b], arguments, &mut document)?
    };
    let out = batch::claim_folder(&arguments.out, "compare")?;
    if let Some(table) = a.plan.as_deref().zip(b.plan.as_deref()).and_then(|(a, b)| changed_lines([a, b])) {
        document.add(Block::names("differs", "in the scenarios", table.below.clone()));
        document.add(Block::table(table));
    }
    if !arguments.no_event
        && let Some(pair) = pairs.iter().find(|[a, b]| a.trace != b.trace)
    {
        terminal.progress("  rerunning both runs to find the first event that differs");
        document.add(Block::table(first_event(*pair, arguments)?));
    }

    let code = outcome.set_verdict(&mut document);
    screen::add_changes(&mut document, outcome.changes);
    document.add_all(sides.map(|side| Block::note(side).only_on_screen()));
    document.add_all(outcome.next.map(|command| Block::command("next", command)));
    publish(document, &out, arguments.verbose, terminal)?;
    Ok(if arguments.gate { code } else { 0 })
}

/// Compares simulated runs seed by seed, and adds the sentences and the tables of their metrics.
fn compare_pairs(
    sides: [&Side; 2],
    pairs: &[[&Run; 2]],
    arguments: &CompareArguments,
    document: &mut Document,
) -> Outcome {
    document.caption = format!("Simulated hardware: {} in A, {} in B", sides[0].hardware, sides[1].hardware);
    document.add(Block::note("syncs, requests, bytes, events and cpu are per acknowledged record"));
    let scenarios = || pairs.chunk_by(|one, other| one[0].scenario == other[0].scenario);
    let all: Vec<ComparedCase> = scenarios().map(|runs| add_scenario(document, runs, arguments)).collect();
    overview::add(document, &all, &WORDS);
    document.add_report_sentences(scenarios().flat_map(describe_one_sided));

    // A run that fails only in B is a regression, whatever its metrics are.
    let mut outcome = Outcome::default();
    let has_begun_to_fail = |[a, b]: &&[&Run; 2]| a.has_passed && !b.has_passed || !a.has_failed && b.has_failed;
    let failing: Vec<&Run> = pairs.iter().filter(has_begun_to_fail).map(|[_, b]| *b).collect();
    if let Some(first) = failing.first() {
        let command = first.child.command();
        let count = failing.len();
        document.add(Block::sentence(format!("Runs with a worse verdict in B than in A: {count}, first {command}")));
        outcome.next = Some(command);
    }
    let failing_before = pairs.iter().filter(|[a, b]| !a.has_passed && !b.has_passed).count();
    if failing_before > 0 {
        document.add(Block::sentence(format!("Runs that pass on neither side: {failing_before}.")));
    }

    let mut gaps = gaps(sides, pairs, arguments);
    for (runs, compared) in scenarios().zip(&all) {
        // Two runs with the same trace hash are equal, even if a metric is only a lower bound.
        let differ = |key: &String| {
            let has_bound = |run: &&Run| run.figures.get(key).is_some_and(|amount| amount.is_lower_bound);
            runs.iter().any(|pair| pair[0].trace != pair[1].trace && pair.iter().any(has_bound))
        };
        let open = compared.differences.iter().filter(|it| it.call == MetricVerdict::Unknown && differ(&it.kind.key));
        gaps.extend(describe_undecided(&compared.name, open.map(|it| &it.kind), arguments));

        let is_undecided = |it: &&Difference| it.is_undecided(allowed(arguments, &it.kind).unwrap_or(ALLOWED));
        outcome.undecided.extend(compared.differences.iter().filter(is_undecided).map(|it| it.kind.key.clone()));
    }
    outcome.is_worse = overview::has_verdict(&all, MetricVerdict::Worse) || !failing.is_empty();
    outcome.is_incomplete = !gaps.is_empty();
    outcome.is_better = overview::has_verdict(&all, MetricVerdict::Better);
    outcome.has_equal_traces = pairs.iter().all(|[a, b]| a.trace == b.trace);
    document.add_caveats(gaps);

    if outcome.is_unchanged() && outcome.has_equal_traces {
        document.add(Block::sentence("Each pair of runs has the same trace hash: the difference is exactly 0."));
    } else if outcome.is_unchanged() {
        document.add(Block::sentence("The runs differ, but no metric is worse than allowed."));
    }
    collect_changes(&all, &mut outcome, document);
    outcome
}

/// Lists the changes for the screen, and adds what the screen's table does not show.
fn collect_changes(all: &[ComparedCase], outcome: &mut Outcome, document: &mut Document) {
    for case in all {
        let not_recovered = overview::not_recovered_sentence(&case.name, case.not_recovered, WHEN);
        document.add_all(not_recovered.map(|text| Block::caveat(text).only_on_screen()));
        for (Difference { kind, means, call, .. }, worst) in case.differences.iter().zip(&case.worst) {
            let scenario = case.name.clone();
            outcome.changes.push(Change { scenario, kind: kind.clone(), means: *means, call: *call });
            if *call == MetricVerdict::Worse && outcome.next.is_none() {
                outcome.next.clone_from(worst);
            }
        }
    }
}

/// A sentence for each thing that could not be compared.
fn gaps(sides: [&Side; 2], pairs: &[[&Run; 2]], arguments: &CompareArguments) -> Vec<String> {
    let mut gaps = Vec::new();
    for (index, side) in sides.iter().enumerate() {
        let own = SIDES[index];
        let other = SIDES[1 - index];
        gaps.extend(side.gaps.iter().map(|gap| format!("In {own}, {gap}.")));
        let unpaired = side.runs.len() - pairs.len();
        if unpaired > 0 {
            gaps.push(format!("Runs of {own} that {other} lacks: {unpaired}."));
        }
    }
    let without = pairs.iter().filter(|pair| pair.iter().any(|run| run.figures.is_empty())).count();
    if without > 0 {
        gaps.push(format!("Pairs with a run that has no metrics: {without}."));
    }
    for runs in pairs.chunk_by(|one, other| one[0].scenario == other[0].scenario) {
        let is_checked = |kind: &Kind| !is_cost(kind.metric) && allowed(arguments, kind).is_none_or(f64::is_finite);
        let missing_in_b: Vec<String> = only_in(0, runs).filter(is_checked).map(|kind| kind.key).collect();
        gaps.extend(describe_lacking(&runs[0][0].scenario, &missing_in_b));
    }
    gaps
}

/// Whether a metric is the CPU or disk cost of some work. A side that never did that work rightly lacks the metric.
const fn is_cost(metric: Metric) -> bool {
    matches!(metric, Metric::Service(_) | Metric::Cpu | Metric::ClientCpu | Metric::SyncTime)
}

/// The whole-run metrics that only the side with this index has.
fn only_in(side: usize, runs: &[[&Run; 2]]) -> impl Iterator<Item = Kind> {
    let own = metrics::all_in(&Vec::from_iter(runs.iter().map(|pair| &pair[side].figures))).into_iter();
    own.filter(move |kind| kind.is_of_run() && !runs.iter().any(|pair| pair[1 - side].figures.contains_key(&kind.key)))
}

/// For each side, a sentence that names the whole-run metrics that only this side has.
fn describe_one_sided(runs: &[[&Run; 2]]) -> Vec<String> {
    let mut sentences = Vec::new();
    for (side, word) in SIDES.iter().enumerate() {
        let only = Vec::from_iter(only_in(side, runs).map(|kind| kind.key));
        if !only.is_empty() {
            sentences.push(format!("In {} only {word} has: {}.", runs[0][0].scenario, only.join(", ")));
        }
    }
    sentences
}

/// Compares the runs of one scenario, and adds their table. The first scenario with latencies also gets a plot.
fn add_scenario(document: &mut Document, runs: &[[&Run; 2]], arguments: &CompareArguments) -> ComparedCase {
    let name = &runs[0][0].scenario;
    let pairs: Vec<Pair<'_>> = runs.iter().map(|pair| pair.map(|run| &run.figures)).collect();
    let kinds = metrics::distinct_or_requested(pairs.as_flattened(), &comparing::requested(arguments));
    let differences = kinds.into_iter().filter_map(|kind| {
        let allowed = allowed(arguments, &kind);
        // A single pair gives no estimate of chance, so a tolerance that the user set is applied strictly.
        let chance = if allowed.is_some() && pairs.len() == 1 { 0.0 } else { pairs::chance(&kind, &pairs) };
        Difference::of(kind, &pairs, allowed.unwrap_or(ALLOWED), chance)
    });
    let differences: Vec<_> = differences
        .filter(|it| {
            arguments.verbose || it.call != MetricVerdict::Same || !matches!(it.kind.metric, Metric::Service(_))
        })
        .collect();

    let file: String = name.chars().filter(|letter| letter.is_ascii_alphanumeric() || "-_".contains(*letter)).collect();
    let mut table = pairs::table(&file, &pairs::title(name, runs.len(), runs[0][0].child.seed), SIDES);
    let mut worst = Vec::new();
    for difference in &differences {
        let child = difference.worst.map(|index| &runs[index][1].child);
        let cell = child.map(|child| Cell::text(child.seed).of_run(&child.command())).unwrap_or_default();
        worst.push(cell.command.clone());
        table.rows.push(difference.row(cell));
        document.explain(&difference.kind);
    }

    let latencies: Vec<&Difference> =
        differences.iter().filter(|it| it.kind.is_of_run() && matches!(it.kind.metric, Metric::Produce(_))).collect();
    if !document.blocks.iter().any(|block| block.is_chart("latency")) && !latencies.is_empty() {
        let axis = Axis { name, values: latencies.iter().map(|it| it.label(&it.kind.key)).collect(), mark: None };
        let series = [0, 1].map(|side| (SIDES[side], latencies.iter().map(|it| Some(it.means[side].value)).collect()));
        document.add(Block::chart("latency", axis.bars(&format!("Latency in {name}"), Unit::Micros, &series)));
    }

    document.add(Block::table(table));
    let shown = differences.iter().filter(|it| arguments.verbose || is_main(&it.kind));
    let main = shown.map(|it| it.kind.key.clone()).collect();
    ComparedCase { name: name.clone(), differences, main, worst, not_recovered: overview::not_recovered(&pairs) }
}

/// Repeats both runs, and describes the first event in which their traces differ.
fn first_event([a, b]: [&Run; 2], arguments: &CompareArguments) -> Result<Table, CommandError> {
    let again = [(a, &arguments.program_a), (b, &arguments.program_b)]
        .map(|(run, program)| ChildRun { program: program.clone(), ..run.child.clone() });
    let found = divergence::between([(&again[0], &a.trace), (&again[1], &b.trace)]).map_err(|error| {
        CommandError::Usage(format!("cannot rerun one of the runs; see --program-a and --program-b: {error}"))
    })?;
    let below = match found {
        Ok(Some(divergence)) => [divergence.short()].into_iter().chain(divergence.story()).collect(),
        Ok(None) => vec!["the last event differs in a field that the trace does not print".to_owned()],
        Err(side) => vec![
            format!("unknown: this build does not reproduce run {}, or its scenario has changed", SIDES[side]),
            format!("name the simctl executable that produced it with --program-{}", SIDES[side].to_lowercase()),
        ],
    };
    let title = format!("The first event that differs, {} seed {}", a.scenario, a.child.seed);
    Ok(Table { below, ..Table::new("", &title, 0, &[]) })
}
