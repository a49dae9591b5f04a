//! Runs all checks on all programs, and makes one finding of each check.

use collections::StableSort;
use history_checks::{Finding, Judgement};
use report::ProgramRow;
use scenario::{Guarantee, Life, PROGRAM_CHECKS, ProgramCheck};

use crate::checks::copies::Copies;
use crate::checks::{
    accepts, acked, commits, crashes, exits, external_effects, external_inputs, guarantees, inputs, outputs, positions,
    reading, retries,
};
use crate::findings::Findings;
use crate::model::log::Log;
use crate::model::traffic::Traffic;
use crate::progress::Standing;
use crate::progress::library::is_library_bug;
use crate::subject::Subject;
use crate::view::{Ending, ProgramView};
use crate::{activity, links, warnings};

/// Where a program of `simctl test` finds the brokers.
const BOOTSTRAP: &str = "$KAFKA_BOOTSTRAP_SERVERS";

const NONE_CHECKED: &str = "nothing could be checked: a program must get a record acknowledged, make progress in a \
    group, or exit with `once = true`; reading alone is not checked";

/// What the checker says of the programs of a run.
#[derive(Default)]
pub struct Verdict {
    /// One for each of [`PROGRAM_CHECKS`].
    pub findings: Vec<Finding>,
    pub programs: Vec<ProgramRow>,
    /// What keeps the run from passing, although nothing is proved against a program.
    pub obstacles: Vec<String>,
    /// Whether a busy machine may have caused an obstacle, or a case without an effect.
    pub was_machine_busy: bool,
}

impl Verdict {
    /// Fixes the advice for a cluster of `simctl serve`, which starts no program and so sets no variable.
    pub fn advise_for_served(&mut self) {
        for obstacle in &mut self.obstacles {
            *obstacle = obstacle.replace(BOOTSTRAP, "the `bootstrap` address that `simctl serve` printed");
        }
    }
}

/// `standing`: how far the programs had come when the wait for them ended. `violation`: what the cluster has done
/// wrong. Any harm may follow from that, so then no program is checked.
pub fn judge(traffic: &Traffic, ending: Ending<'_>, standing: Option<&Standing>, violation: Option<&str>) -> Verdict {
    let outcomes: Vec<_> = traffic.logs.all.iter().map(Log::outcomes).collect();
    let mut by_program = Vec::new();
    for index in 0..traffic.instances.programs.len() {
        let view = ProgramView { traffic, ending, outcomes: &outcomes, index };
        by_program.push(check_program(view, standing, violation.is_none()));
    }
    let exemption =
        violation.map(|violation| format!("the cluster is at fault ({violation}), so the programs were not checked"));
    let by_check: Vec<_> =
        PROGRAM_CHECKS.iter().map(|check| finding(check, &mut by_program, exemption.as_deref())).collect();
    let mut obstacles = Vec::from_iter(exemption);
    obstacles.extend(unconnected(traffic, ending));
    let mut was_machine_busy = false;
    if obstacles.is_empty() {
        for findings in &by_program {
            obstacles.extend_from_slice(&findings.obstacles);
            was_machine_busy |= findings.was_machine_busy;
        }
    }
    let is_none_checked = by_check.iter().all(|it| matches!(it.judgement, Judgement::NothingToJudge { .. }));
    let may_all_idle =
        !by_program.is_empty() && by_program.iter().all(|it| ending.may_idle.contains(&it.row.name.as_str()));
    if obstacles.is_empty() && is_none_checked && !may_all_idle {
        obstacles.push(NONE_CHECKED.to_owned());
    }
    // A refused request is the likeliest reason why a program could not be checked.
    if let Some(first) = obstacles.first_mut()
        && let Some(versions) = (0..by_program.len())
            .find_map(|index| ProgramView { traffic, ending, outcomes: &outcomes, index }.describe_refused_versions())
    {
        *first = format!("{versions}; {first}");
    }
    if let (Some(last), Some(busy)) = (obstacles.last_mut(), warnings::busy_machine(&traffic.instances)) {
        last.push_str(&format!("; {busy}"));
        was_machine_busy = true;
    }
    // A starved program may send the request that a case waits for too late.
    let has_missed_case = by_program.iter().flat_map(|it| &it.row.cases).any(|case| !case.end.had_effect());
    was_machine_busy |= has_missed_case && warnings::busy_machine(&traffic.instances).is_some();

    let programs = by_program.into_iter().map(|findings| findings.row).collect();
    Verdict { findings: by_check, programs, obstacles, was_machine_busy }
}

/// How many inputs this program has finished without an effect so far. It may have saved them for later.
pub fn count_missing_effects(traffic: &Traffic, ending: Ending<'_>, standing: Option<&Standing>, name: &str) -> usize {
    let outcomes: Vec<_> = traffic.logs.all.iter().map(Log::outcomes).collect();
    let view = ProgramView { traffic, ending, outcomes: &outcomes, index: traffic.index_of(name) };
    let mut findings = Findings::default();
    checks(view, &mut findings, standing);
    findings.missing_effects
}

/// A check at the end may look elsewhere, and a test suite may use only clients that it has added.
fn unconnected(traffic: &Traffic, ending: Ending<'_>) -> Vec<String> {
    let programs = &traffic.instances.programs;
    let has_guests = programs.iter().any(|program| program.subject.is_guest && program.requests > 0);
    let mut obstacles = Vec::new();
    for (index, program) in programs.iter().enumerate() {
        let Subject { name, life, is_guest, .. } = &program.subject;
        let must_connect = !is_guest
            && !traffic.instances.is_driver(index)
            && (*life == Life::Service || *life == Life::Once && !has_guests);
        if must_connect && program.requests == 0 && !ending.may_idle.contains(&name.as_str()) {
            obstacles.push(format!("{name} never sent a request: it must connect to {BOOTSTRAP}"));
        }
    }
    obstacles
}

fn check_program(view: ProgramView<'_>, standing: Option<&Standing>, is_checked: bool) -> Findings {
    let mut findings = Findings::default();
    findings.row.name = view.name().to_owned();
    findings.row.hosts = view.instances.of(view.index).map(|instance| instance.host.to_string()).collect();
    findings.row.is_auxiliary = view.subject().life == Life::Supporting || view.instances.is_lister(view.name());
    findings.row.activity = activity::of(view);
    findings.row.activity.copies = links::find(view);
    findings.row.cases.clone_from(&view.program().cases);
    let unreadable = view.describe_unreadable_versions();
    let is_checked = is_checked && unreadable.is_none();
    findings.obstacles.extend(unreadable.map(|versions| format!("{versions}; simctl cannot check such records")));
    if is_checked {
        acked::judge(view, &mut findings);
    }
    if is_checked && !findings.blames_cluster {
        checks(view, &mut findings, standing);
    }
    warnings::add(view, &mut findings);
    findings
}

fn checks(view: ProgramView<'_>, findings: &mut Findings, standing: Option<&Standing>) {
    retries::judge(view, findings);
    commits::foreign(view, findings);
    let readings = reading::readings(view, findings);
    commits::skipped(view, findings, &readings);
    commits::skipped_in_added(view, findings);
    let accepted = accepts::accepted(view, findings);
    let copies = Copies::of(view, findings);
    if let Some(copies) = &copies
        && !copies.has_undecodable_input
    {
        outputs::unfounded(copies, findings);
        outputs::twice(copies, findings);
        if view.subject().guarantees(Guarantee::Order) {
            outputs::order(copies, findings);
        }
    }
    if view.ending.is_cut_short && findings.row.is_auxiliary {
        return;
    }
    if view.ending.is_cut_short {
        return findings.unchecked("stalled", "the run ended early, so unfinished work was not checked");
    }
    let has_caught_up = standing.is_some_and(|standing| standing.has_caught_up(view));
    match &copies {
        Some(copies) if view.reads_as_queue(&copies.pipeline.from) => accepts::inputs(copies, findings, &accepted),
        Some(copies) if view.keeps_offsets_elsewhere() => {
            positions::judge(copies, findings, has_caught_up);
        }
        Some(copies) => inputs::judge(copies, findings, &readings),
        None => {}
    }
    crashes::judge(view, findings);
    external_inputs::judge(view, findings, has_caught_up);
    external_effects::judge(view, findings, &readings, &accepted, has_caught_up);
    guarantees::require_evidence(view, findings);
    exits::judge(view, findings);
    match standing {
        Some(standing) => standing.judge(view, findings),
        None if view.subject().life == Life::Service => {
            findings.unchecked("stalled", "the cluster did not recover in time")
        }
        None => {}
    }
}

/// Also writes each program's share of the finding into its row.
fn finding(check: &ProgramCheck, by_program: &mut [Findings], exemption: Option<&str>) -> Finding {
    let ProgramCheck { id, slug, unit, .. } = *check;
    let mut checked = 0;
    let mut violations = Vec::new();
    let mut why = exemption.map(str::to_owned);
    for findings in by_program {
        let Some(entry) = findings.entries.remove(slug) else { continue };
        if entry.violation.is_some() && !findings.blames_cluster {
            findings.row.broken.push(slug.to_owned());
        } else if entry.violation.is_none() && entry.judged > 0 {
            findings.row.held.push((slug.to_owned(), entry.judged));
        }
        checked += entry.judged;
        violations.extend(entry.violation);
        why = why.or(entry.why_idle);
    }
    violations.stable_sort_by_key(is_library_bug);
    let judgement = match violations.into_iter().reduce(|first, other| first.with("also", other.claim)) {
        Some(violation) => Judgement::Violated(Box::new(violation)),
        None => Judgement::held(checked, &why.unwrap_or_else(|| format!("there were no {unit} to check"))),
    };
    Finding { id, slug, unit, judgement }
}
