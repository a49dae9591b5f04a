//! Chooses what the screen of one run shows.

use collections::{SortedSet, StableSort};
use scenario::{FaultKind, Scenario};

use crate::document::screen::table_blocks;
use crate::document::{Block, Document, Priority, text};
use crate::measure::bottleneck::Bottleneck;
use crate::measure::circumstances::OutageRow;
use crate::measure::lower_bounds::{LowerBounds, marked};
use crate::measure::responses::Responses;
use crate::measure::{FaultRow, Totals};
use crate::render::headline::{Headline, harm, operations, warnings};
use crate::render::terminal::page::{fits_terminal, seconds};
use crate::render::terminal::screen::frame::{begin_document, excerpt, not_checked_warning, shorten};
use crate::render::terminal::screen::violation::{Failure, add_evidence, add_failure, add_other_violations};
use crate::render::terminal::screen::{hints, settings};
use crate::render::terminal::{
    applications, benchmark, checked, circumstances, metrics, notes, programs, queues, racks, responses, sparklines,
};
use crate::result::decided::RunResult;
use crate::result::evaluation::Evaluation;
use crate::result::identity::RunIdentity;
use crate::result::measurements::Measurements;
use crate::result::mechanism::MechanismRow;
use crate::result::rows::{SloRow, SloVerdict};
use crate::text::format::{count, duration};
use crate::text::layout::first_phrases;
use crate::text::style::Style;
use crate::verdict::reason::Verdict;

/// A list in one line names at most this many items, and counts the others.
const MAX_NAMED_ITEMS: usize = 3;

/// This many undecided SLOs have precedence over the explanations and the settings.
const MAX_DECISIVE_SLOS: usize = 6;

/// The table of phases omits shorter phases, whose rates would mislead. An example is a final drain phase in which no
/// records were left to consume.
const MIN_PHASE_SECONDS: f64 = 0.5;

/// Builds the screen blocks for a run of the scenario `plan`. `failure` is the diagnosis of the first violation or
/// crash, if the caller has made one.
pub fn of_run(result: &RunResult, plan: &Scenario, failure: Option<Failure<'_>>, style: Style) -> Document {
    let headline = Headline::of(result);
    let bounds = LowerBounds::of(result);
    let failure =
        failure.or(result.findings.violation().map(|(check, violation)| Failure::new(&check.slug, violation, &[])));
    let mut document =
        begin_document(result.verdict(), &describe_verdict(result, &headline), &describe_subject(result), style);

    match &failure {
        // The verdict line already names the violation of a program.
        Some(failure) if result.blames_program() => add_evidence(&mut document, failure),
        Some(failure) => add_failure(&mut document, failure),
        None => {}
    }
    add_other_violations(&mut document, &result.findings.checks, failure.as_ref().map(|failure| failure.check));
    document.add(Block::gap());

    if result.findings.programs.is_empty() {
        // The evidence and the timeline of a failure matter more than its throughput and latency.
        let priority = if failure.is_some() { Priority::Extra } else { Priority::Always };
        document.add(excerpt(&metrics::key_metrics(&headline.figures, style), style).with_priority(priority));
    } else {
        add_programs(&mut document, result, &headline);
    }
    document.add(Block::gap());

    if failure.is_none() {
        add_kafka_risks(&mut document, result);
        add_slos(&mut document, result);
        add_hints(&mut document, result);
        add_faults(&mut document, result);
        add_explanations(&mut document, result);
        add_outage(&mut document, result, &bounds);
        add_record_details(&mut document, result);
        add_limits(&mut document, result);
        add_warnings(&mut document, result);
    } else {
        add_explanations(&mut document, result);
        // After a violation, met SLOs and warnings about measurements have no meaning. The other SLOs have a lower
        // priority than the evidence of the violation, but the screen at least counts them.
        let unmet = result.evaluation.slo.iter().filter(|row| row.verdict != SloVerdict::Met);
        for (index, row) in unmet.enumerate() {
            document.add(slo_block(row, index, style).with_priority(Priority::Filler));
        }
        add_notes(&mut document, Priority::Detail, checked::crashes(result));
        add_notes(&mut document, Priority::Detail, checked::stuck(result));
    }
    settings::add_settings(&mut document, result, plan);

    if failure.is_none() && result.findings.programs.is_empty() {
        add_tables(&mut document, result, &bounds);
    }
    document.add(Block::gap());
    document
}

/// The text after the verdict. A pass covers only invariants and SLOs, so the text of a pass also names any records
/// that were left unprocessed or were duplicated.
fn describe_verdict(result: &RunResult, headline: &Headline) -> String {
    let harms = harm::key_metrics(result).into_iter().filter(|metric| metric.is_bad);
    let harms = Vec::from_iter(harms.map(|metric| metric.name_and_value()));
    if result.verdict() != Verdict::Pass || harms.is_empty() {
        return headline.reason.clone();
    }
    format!("{}; but note: {}", headline.reason, harms.join(", "))
}

/// For example `kip-101, seed 28, 39.6s simulated, injected bug trunc_to_hw`.
fn describe_subject(result: &RunResult) -> String {
    let RunIdentity { scenario, seed, target, real, plant, .. } = &result.identity;
    let place = if real.is_some() { format!("on real brokers ({target})") } else { "simulated".to_owned() };
    let bug = plant.as_ref().map(|plant| format!(", injected bug {plant}")).unwrap_or_default();
    format!("{scenario}, seed {seed}, {} {place}{bug}", seconds(result.measurements.counters.virtual_ns))
}

/// Joins the first phrases, and counts the others.
fn join_first(phrases: impl IntoIterator<Item = String>) -> String {
    first_phrases(phrases, MAX_NAMED_ITEMS).join(" · ")
}

/// Adds a section of the full report as a list, which the screen may end early.
fn add_notes(document: &mut Document, priority: Priority, section: Vec<Block>) {
    let style = document.style;
    let notes = section.into_iter().map(|block| Block::lines(shorten(block, style)));
    document.add_all(Block::list(priority, "note", notes));
}

fn add_programs(document: &mut Document, result: &RunResult, headline: &Headline) {
    for program in &result.findings.programs {
        add_notes(document, Priority::Answer, programs::describe_program(program));
        for warning in &program.warnings {
            document.add(Block::warning(Priority::Answer, warning));
        }
        for what in &program.unjudged {
            document.add(Block::warning(Priority::Caveat, &format!("not checked: {what}")));
        }
    }
    document.add(excerpt(&[programs::cluster(result, headline)], document.style));
}

/// Adds the situations in which Apache Kafka would have done worse than this broker. They qualify a pass; after a
/// missed SLO, its cause comes first.
fn add_kafka_risks(document: &mut Document, result: &RunResult) {
    let rank = usize::from(result.verdict() != Verdict::Pass);
    for (index, risk) in result.findings.kafka_risks.iter().filter(|risk| risk.is_in_headline).enumerate() {
        let priority = if index == 0 { Priority::Decisive } else { Priority::Caveat };
        document.add(Block::finding(priority, "risk", &risk.to_string()).counted_as("risk").with_rank(rank));
    }
}

/// Missed SLOs come first, then undecided SLOs. Only met SLOs have a lower priority than the other findings. The
/// verdict line does not name an undecided SLO beside a missed one, so missed SLOs must not displace the undecided
/// ones.
fn add_slos(document: &mut Document, result: &RunResult) {
    let mut rows = Vec::from_iter(&result.evaluation.slo);
    rows.stable_sort_by_key(|row| (row.verdict != SloVerdict::Missed, row.verdict == SloVerdict::Met));

    let mut undecided = 0;
    for (index, row) in rows.into_iter().enumerate() {
        let is_undecided = matches!(row.verdict, SloVerdict::NoSamples | SloVerdict::NotJudged);
        undecided += usize::from(is_undecided);
        let is_decisive = index < MAX_NAMED_ITEMS || is_undecided && undecided <= MAX_DECISIVE_SLOS;
        let priority = match row.verdict {
            SloVerdict::Met if index > MAX_NAMED_ITEMS => Priority::Detail,
            SloVerdict::Met => Priority::Answer,
            _ if is_decisive => Priority::Decisive,
            _ => Priority::Caveat,
        };
        let rank = usize::from(index > 0 && !is_undecided && priority == Priority::Decisive);
        let block = slo_block(row, index, document.style).with_priority(priority).with_rank(rank);
        document.add(block.after_previous(priority != Priority::Decisive && index > 0));
    }
}

/// `index` is the position of the SLO in its list. If the screen omits the SLO, it counts the SLO as met, missed or
/// undecided.
fn slo_block(row: &SloRow, index: usize, style: Style) -> Block {
    let noun = match row.verdict {
        SloVerdict::Met => "met SLO",
        SloVerdict::Missed | SloVerdict::Allowed => "missed SLO",
        SloVerdict::NoSamples | SloVerdict::NotJudged => "undecided SLO",
    };
    let block = checked::slo(if index == 0 { "slo" } else { "" }, row, style);
    Block::lines(shorten(block, style)).counted_as(noun).after_previous(index > 0)
}

fn add_hints(document: &mut Document, result: &RunResult) {
    let missing =
        result.findings.reached.iter().filter(|row| row.times == 0).map(|row| format!("{} never happened", row.what));
    document.add(Block::finding(Priority::Decisive, "reach", &join_first(missing)));

    if result.verdict() == Verdict::Inconclusive {
        for hint in result.why().0.iter().filter_map(hints::for_reason).collect::<SortedSet<_>>() {
            document.add(Block::finding(Priority::Cause, "hint", hint));
        }
    }
}

fn add_faults(document: &mut Document, result: &RunResult) {
    let end_ns = result.measurements.windows.last().map_or(0, |window| window.end_ns);
    let mut phrases = Vec::new();
    for FaultRow { span, recover_ns, recover_after_ns, .. } in &result.measurements.measured.faults {
        let outcome = match (recover_ns, recover_after_ns) {
            _ if span.hits == 0 => ", no effect".to_owned(),
            _ if span.is(FaultKind::Roll) => {
                format!(", took {}", marked(span.end_ns.saturating_sub(span.start_ns), span.end_ns >= end_ns))
            }
            (Some(nanos @ 1..), _) => format!(", recovered after {}", duration(*nanos)),
            (None, Some(nanos @ 1..)) => format!(", not recovered after {}", duration(*nanos)),
            _ => String::new(),
        };

        let mut reassignments = result.measurements.operations.reassignments.iter();
        let reassignment = reassignments.find(|row| row.label == span.label && row.start_ns == span.start_ns);
        let outcome = reassignment.map_or(outcome, |row| format!(", {}", operations::describe_outcome(row)));

        // The target of a config change does not say what was changed, but the user's label may.
        let is_labelled = span.is(FaultKind::AlterConfig) && span.label != span.kind;
        let label = if is_labelled { format!(" ({})", span.label) } else { String::new() };
        phrases.push(format!("{} {}{label}{outcome}", seconds(span.start_ns), span.describe()));
    }
    document.add(Block::finding(Priority::Cause, "faults", &join_first(phrases)));
}

/// Adds the explanations of why the run behaved as it did. Each one has a lower priority than the one before it.
fn add_explanations(document: &mut Document, result: &RunResult) {
    let mut explained_slos = SortedSet::new();
    for (index, mechanism) in result.notes.mechanisms.iter().enumerate() {
        let is_first_of_an_slo = mechanism.slos.iter().any(|slo| !explained_slos.contains(&slo));
        explained_slos.extend(&mechanism.slos);
        let priority = match index {
            0 => Priority::Decisive,
            _ if is_first_of_an_slo => Priority::Caveat,
            1 => Priority::Cause,
            2 => Priority::Answer,
            _ => Priority::Detail,
        };
        document.add(Block::finding(priority, "why", &mechanism.text).counted_as("cause").after_previous(index > 0));
    }
}

/// The longest outage, with its causes.
fn add_outage(document: &mut Document, result: &RunResult, bounds: &LowerBounds) {
    let outages = result.measurements.outages.iter().zip(&bounds.outages);
    let Some((outage, is_bound)) = outages.max_by_key(|(outage, _)| outage.longest_ns) else { return };

    let mut text = circumstances::describe_outage(outage, *is_bound);
    if result.measurements.outages.len() > 1 {
        text += &format!(" (the longest of {})", result.measurements.outages.len());
    }
    document.add(Block::finding(Priority::Cause, "outage", &text));

    // If no fault was injected, the causes of the outage would only repeat the `why` lines of `add_explanations`.
    let is_explained = result.notes.mechanisms.iter().any(|row| row.kind != MechanismRow::UNKNOWN);
    if result.measurements.measured.faults.is_empty() && is_explained || is_beside_missed_slos(result, outage) {
        return;
    }
    for (cause, (label, priority)) in outage.causes.iter().zip([("cause", Priority::Cause), ("", Priority::Detail)]) {
        document.add(Block::finding(priority, label, cause).after_previous(true));
    }
}

/// Whether SLOs were missed, but none because of this outage's length. Its causes would be taken for theirs.
fn is_beside_missed_slos(result: &RunResult, outage: &OutageRow) -> bool {
    let Evaluation { slo: rows, slo_outages, .. } = &result.evaluation;
    let is_missed = |row: &SloRow| row.verdict == SloVerdict::Missed;
    let mut own = slo_outages.iter().filter(|(_, it)| (outage.from_ns..outage.to_ns).contains(&it.gap.from_ns));
    rows.iter().any(is_missed) && !own.any(|(index, _)| is_missed(&rows[*index]))
}

/// The details behind the key metrics that count failed, lost and unread records.
fn add_record_details(document: &mut Document, result: &RunResult) {
    let style = document.style;
    add_notes(document, Priority::Cause, checked::stuck(result));
    add_notes(document, Priority::Answer, checked::crashes(result));

    let losses = result.findings.loss_events.iter().flatten().map(ToString::to_string);
    document.add(Block::finding(Priority::Cause, "allowed", &join_first(losses)));
    add_notes(document, Priority::Answer, notes::unread(result));
    add_notes(document, Priority::Answer, circumstances::weak_acks(result));
    add_notes(document, Priority::Answer, applications::applications(result, style));

    let Some(exchanges) = &result.measurements.counters.exchanges else { return };
    let responses = Responses::of(exchanges);
    let throttled = responses.throttled.iter().map(|row| format!("throttled {}", responses::describe_throttling(row)));
    document.add(Block::finding(Priority::Answer, "quota", &join_first(throttled)));

    // Errors that the clients retried successfully did no harm.
    if Totals::of(&result.measurements.measured.phases).errors > 0 || !result.findings.programs.is_empty() {
        let errors = responses.errors.iter().filter(|row| !row.is_handshake());
        let errors = errors.map(|row| format!("{}: {} {}x", row.load.escape_debug(), row.error, count(row.times)));
        document.add(Block::finding(Priority::Detail, "errors", &join_first(errors)));
    }
}

/// What limits the throughput, and what could not be checked on real brokers.
fn add_limits(document: &mut Document, result: &RunResult) {
    let Measurements { measured, usage, .. } = &result.measurements;
    if let Some(limit) = measured.ramps.last().and_then(|ramp| ramp.limit.as_ref()) {
        document.add(Block::finding(Priority::Cause, "limit", limit));
    } else if let Some(bottleneck) = Bottleneck::worst(&usage.bottlenecks).filter(|it| it.is_notable()) {
        let priority = if bottleneck.is_saturated { Priority::Cause } else { Priority::Detail };
        document.add(Block::finding(priority, "limit", &format!("in {}: {bottleneck}", bottleneck.phase)));
    }
    if result.identity.real.is_some() {
        document.add_all(result.findings.not_checked.iter().map(not_checked_warning));
    }
}

fn add_warnings(document: &mut Document, result: &RunResult) {
    let important = if result.findings.programs.is_empty() {
        warnings::of_outcome(result)
    } else {
        let users = result.measurements.counters.users.iter().map(ToString::to_string);
        warnings::warn_of_missing_work(result).into_iter().chain(users).collect()
    };
    let mut decisive = warnings::of_lower_bounds(result);
    decisive.extend(result.identity.traced().and_then(|traced| traced.complaints.clone()));
    for warning in &important {
        let priority = if decisive.contains(warning) { Priority::Decisive } else { Priority::Caveat };
        document.add(Block::warning(priority, warning));
    }

    // A note about a distorted phase matters more if the run did not pass, because it may explain a missed SLO.
    let priority = if result.verdict() == Verdict::Pass { Priority::Filler } else { Priority::Detail };
    if result.findings.programs.is_empty() {
        for warning in warnings::of_measurements(result) {
            document.add(Block::finding(priority, "note", &warning).counted_as("note"));
        }
    }
}

fn add_tables(document: &mut Document, result: &RunResult, bounds: &LowerBounds) {
    let Measurements { measured, delivery, usage, .. } = &result.measurements;
    let style = document.style;

    document.add(Block::gap());
    document.add(excerpt(&benchmark::metrics(result, style), style).with_priority(Priority::Cause));
    document.add(Block::gap());
    let has_price = usage.racks.as_ref().is_some_and(|traffic| traffic.month_cost_micros().is_some());
    let priority = if has_price { Priority::Cause } else { Priority::Extra };
    document.add(excerpt(&racks::rack_traffic(result), style).with_priority(priority));
    document.add(Block::gap());

    let rows = |section: Vec<Block>, priority| table_blocks(&text::write_blocks(&section, style), priority);
    // The key metrics already describe a single group that never rebalanced after its start.
    if delivery.readers.len() > 1 || measured.groups.iter().any(|group| group.rebalances.len() > 1) {
        document.add_all(rows(metrics::groups(result, bounds), Priority::Answer));
    }
    document.add_all(rows(queues::share_groups(result, bounds), Priority::Cause));
    document.add_all(rows(metrics::hot_partitions(result, bounds), Priority::Answer));

    let has_several_loads = measured.phases.iter().any(|row| row.load != measured.phases[0].load);
    let phases = metrics::phases(result, bounds, style, MIN_PHASE_SECONDS);
    if fits_terminal(&phases) {
        let priority = if has_several_loads { Priority::Answer } else { Priority::Extra };
        document.add(excerpt(&phases, style).with_priority(priority));
    }

    document.add(Block::gap());
    for (index, line) in sparklines::sparklines(result).into_iter().enumerate() {
        document.add(line.with_priority(Priority::Extra).after_previous(index > 0));
    }
}
