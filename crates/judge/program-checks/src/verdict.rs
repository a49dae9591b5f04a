//! Runs all checks on all programs, and makes one finding of each check.

use check::{Finding, Judgement};
use report::ProgramRow;
use scenario::{Life, PROGRAM_CHECKS, ProgramCheck, Promise};

use crate::case::{Case, Ending};
use crate::checks::copies::Copies;
use crate::checks::{acked, commits, exits, inputs, outputs, reading, retries, said};
use crate::model::log::Log;
use crate::model::traffic::Traffic;
use crate::progress::Standing;
use crate::sheet::Sheet;
use crate::subject::Subject;
use crate::{activity, warnings};

/// What the judge says of the programs of a run.
#[derive(Default)]
#[non_exhaustive]
pub struct Verdict {
    /// One for each of [`PROGRAM_CHECKS`].
    pub findings: Vec<Finding>,
    pub programs: Vec<ProgramRow>,
    /// What keeps the run from passing, although nothing is proved against a program.
    pub obstacles: Vec<String>,
}

/// `standing`: how far the programs had come when the wait for them ended. `breach`: what the cluster has done wrong.
/// Any harm may follow from that, so then no program is judged.
pub fn judge(traffic: &Traffic, ending: Ending<'_>, standing: Option<&Standing>, breach: Option<&str>) -> Verdict {
    let fates: Vec<_> = traffic.logs.all.iter().map(Log::fates).collect();
    let cases = (0..traffic.instances.programs.len()).map(|index| Case { traffic, ending, fates: &fates, index });
    let mut sheets: Vec<Sheet> = cases.map(|case| sheet(case, standing, breach.is_none())).collect();
    let excuse = breach.map(|breach| format!("the cluster is at fault ({breach}), so no program is judged"));
    let findings: Vec<_> = PROGRAM_CHECKS.iter().map(|check| finding(check, &mut sheets, excuse.as_deref())).collect();
    let mut obstacles = Vec::from_iter(excuse);
    obstacles.extend(unconnected(traffic));
    if obstacles.is_empty() {
        obstacles.extend(sheets.iter().flat_map(|sheet| sheet.obstacles.clone()));
    }
    if obstacles.is_empty() && findings.iter().all(|it| matches!(it.judgement, Judgement::NothingToJudge { .. })) {
        obstacles.push("no program has written a record or read in a group, so none was judged".to_owned());
    }
    if let (Some(last), Some(busy)) = (obstacles.last_mut(), warnings::busy_machine(&traffic.instances)) {
        last.push_str(&format!("; {busy}"));
    }
    Verdict { findings, programs: sheets.into_iter().map(|sheet| sheet.row).collect(), obstacles }
}

/// A check at the end may look elsewhere, and a test suite may use only clients that it has added.
fn unconnected(traffic: &Traffic) -> impl Iterator<Item = String> {
    let programs = &traffic.instances.programs;
    let has_guests = programs.iter().any(|program| program.subject.is_guest && program.requests > 0);
    let must_connect =
        move |it: &Subject| !it.is_guest && (it.life == Life::Service || it.life == Life::Once && !has_guests);
    let silent = programs.iter().filter(move |program| program.requests == 0 && must_connect(&program.subject));
    silent.map(|it| format!("{} never sent a request: it must connect to $KAFKA_BOOTSTRAP_SERVERS", it.subject.name))
}

fn sheet(case: Case<'_>, standing: Option<&Standing>, is_judged: bool) -> Sheet {
    let mut sheet = Sheet::default();
    sheet.row.name = case.name().to_owned();
    sheet.row.hosts = case.instances.of(case.index).map(|instance| instance.host.to_string()).collect();
    sheet.row.activity = activity::of(case);
    if is_judged {
        acked::judge(case, &mut sheet);
    }
    if is_judged && !sheet.blames_cluster {
        checks(case, &mut sheet, standing);
    }
    warnings::add(case, &mut sheet);
    sheet
}

fn checks(case: Case<'_>, sheet: &mut Sheet, standing: Option<&Standing>) {
    retries::judge(case, sheet);
    commits::foreign(case, sheet);
    let readings = reading::readings(case, sheet);
    commits::skipped(case, sheet, &readings);
    let copies = Copies::of(case, sheet);
    if let Some(copies) = &copies {
        outputs::unfounded(copies, sheet);
        outputs::twice(copies, sheet);
        if copies.pipeline.promises.contains(&Promise::Order) {
            outputs::order(copies, sheet);
        }
    }
    if case.ending.is_cut_short {
        return sheet.unjudged("stalled", "the run ended early, so what was left undone is not judged");
    }
    copies.iter().for_each(|copies| inputs::judge(copies, sheet, &readings));
    said::accepted(case, sheet);
    said::done(case, sheet, &readings);
    exits::judge(case, sheet);
    match standing {
        Some(standing) => standing.judge(case, sheet),
        None if case.subject().life == Life::Service => sheet.unjudged("stalled", "the cluster was not whole in time"),
        None => {}
    }
}

/// Also writes each program's share of the finding into its row.
fn finding(check: &ProgramCheck, sheets: &mut [Sheet], excuse: Option<&str>) -> Finding {
    let ProgramCheck { id, slug, unit, .. } = *check;
    let (mut judged, mut violations, mut why) = (0, Vec::new(), excuse.map(str::to_owned));
    for sheet in sheets {
        let Some(entry) = sheet.entries.remove(slug) else { continue };
        if entry.violation.is_some() && !sheet.blames_cluster {
            sheet.row.broken.push(slug.to_owned());
        } else if entry.violation.is_none() && entry.judged > 0 {
            sheet.row.held.push((slug.to_owned(), entry.judged));
        }
        judged += entry.judged;
        violations.extend(entry.violation);
        why = why.or(entry.why_idle);
    }
    let judgement = match violations.into_iter().reduce(|first, other| first.with("also", other.claim)) {
        Some(violation) => Judgement::Violated(Box::new(violation)),
        None => Judgement::held(judged, &why.unwrap_or_else(|| format!("there were no {unit} that it applies to"))),
    };
    Finding { id, slug, unit, judgement }
}
