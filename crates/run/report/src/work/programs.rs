//! Finds the programs that did nothing that could be judged.

use scenario::{Life, Owed};

use crate::idle::IdleRow;
use crate::programs::ProgramRow;
use crate::result::RunResult;
use crate::work::input::WorkInput;
use crate::work::lack::with_refusal;

/// The check that judges each acknowledged record of a program.
const OF_ACKED: &str = "acked-lost";

pub(super) fn idle(input: &WorkInput<'_>, result: &RunResult) -> Vec<IdleRow> {
    let scenario = input.scenario;
    let program_of = |row: &ProgramRow| scenario.programs.iter().find(|program| program.name.value == row.name);
    let has_guests = result.programs.iter().any(|row| program_of(row).is_none() && row.activity.requests > 0);
    let mut rows = Vec::new();
    for row in &result.programs {
        let owes_work = match program_of(row).map(|program| program.life) {
            Some(Life::Service) => true,
            // A test suite may leave the work to clients that it has added.
            Some(Life::Once) => !has_guests,
            // The exit code of a check is its work.
            _ => false,
        };
        if owes_work && let Some(lack) = lack(row) {
            let missing = with_refusal(format!("{} {lack}", row.name), &row.name, result);
            let idle = IdleRow::new(scenario, Owed::Work(&row.name), missing);
            // The judge of programs reports one that never connects, and a run in which it judged none.
            let is_reported = input.has_obstacle || row.activity.requests == 0;
            if idle.excuse.is_some() || !is_reported {
                rows.push(idle);
            }
        }
    }
    rows
}

pub(super) fn lack(row: &ProgramRow) -> Option<&'static str> {
    let activity = &row.activity;
    let is_acked = row.held.iter().any(|(slug, _)| slug == OF_ACKED);
    if !row.broken.is_empty() || is_acked {
        None
    } else if activity.writes.iter().any(|it| it.records > 0 && it.acks != 0) {
        Some("had no record acknowledged")
    } else if activity.writes.iter().any(|it| it.records > 0) || activity.reads.iter().any(|it| it.records > 0) {
        None
    } else if !activity.reads.is_empty() {
        Some("read no record")
    } else if row.held.is_empty() && activity.created.is_empty() {
        Some("neither wrote nor read a record")
    } else {
        None
    }
}
