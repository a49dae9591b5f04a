//! Selects and orders the cases of one command.

use std::io;
use std::path::Path;

use collections::{SortedMap, StableSort};
use local_machine::folder;
use program_cases::{CORE, Needs, Profile, fitting, needs, takes_minutes};
use scenario::{Case, Life};

use super::calm::Calm;
use super::queue::{Entry, Outcome};
use crate::arguments::test::TestArguments;

/// Stores for each case how many commands have tried it since it last failed.
const HISTORY_FILE: &str = "tried.json";

pub struct Selection {
    pub entries: Vec<Entry>,
    /// Notes for the user about the cases that were not selected.
    pub notes: Vec<String>,
}

pub fn select(arguments: &TestArguments, calm: &Calm) -> Selection {
    let mut entries = fitting_entries(calm);
    let mut notes = Vec::new();
    if !arguments.cases.is_empty() {
        entries.retain(|entry| {
            entry.program.is_none() && arguments.cases.iter().any(|name| is_selected(entry.case, name))
        });
    } else {
        entries.retain(|entry| !calm.scenario.allows_case(entry.case));
        if !calm.is_in_simulated_time() {
            let names = Vec::from_iter(entries.extract_if(.., |entry| takes_minutes(entry.case)).map(|it| it.name()));
            if !names.is_empty() {
                notes.push(format!("not tried, because they take minutes on the wall clock: {}", names.join(", ")));
            }
        }

        order(&mut entries, &arguments.out);
        if arguments.budget.is_none() {
            let others = entries.extract_if(.., |entry| !entry.is_core).count();
            notes.push(format!("{others} further cases mostly test the client library; try them with --budget 10m"));
        }
    }

    // A connection to a fixed address does not tell which instance has opened it.
    if arguments.listen.is_some() {
        let needs_other_instance =
            |entry: &mut Entry| entry.program.is_some() || needs(entry.case) == Needs::SecondInstance;
        let names: Vec<String> = entries.extract_if(.., needs_other_instance).map(|entry| entry.name()).collect();
        if !names.is_empty() {
            notes.push(format!("not tried, because --listen serves one instance: {}", names.join(", ")));
        }
    }
    Selection { entries, notes }
}

/// Whether `--case NAME` selects this case. A complete name selects only that case, and any other text selects the
/// cases that begin with it.
pub fn is_selected(case: Case, name: &str) -> bool {
    case.to_string().to_lowercase().starts_with(&name.to_lowercase())
        && Case::read(name).ok().is_none_or(|it| it == case)
}

/// The cases that apply to the observed requests of each service in the scenario.
fn fitting_entries(calm: &Calm) -> Vec<Entry> {
    let mut entries = Vec::new();
    for program in &calm.scenario.programs {
        let is_first = program.name == calm.program().name;
        if (is_first || program.life == Life::Service && program.startup > 0)
            && let Some(row) = calm.programs.iter().find(|row| row.name == program.name.value)
        {
            for case in fitting(&Profile::new(&calm.scenario, program, row.activity.clone())) {
                entries.push(Entry::new(case, (!is_first).then(|| row.name.clone())));
            }
        }
    }
    entries
}

/// Marks the core cases and puts them first. The other cases follow, beginning with those that earlier commands have
/// tried least often.
pub fn order(entries: &mut [Entry], out: &Path) {
    for entry in entries.iter_mut() {
        entry.is_core = CORE.contains(&entry.case);
    }

    let history = read_history(out);
    entries.stable_sort_by_key(|entry| match CORE.iter().position(|case| *case == entry.case) {
        Some(place) => (place, 0),
        None => (CORE.len(), history.get(&entry.name()).copied().unwrap_or(0)),
    });
}

/// The history affects only the order, so a missing or damaged file counts as empty.
fn read_history(out: &Path) -> SortedMap<String, u32> {
    serde_json::from_str(&folder::read(&out.join(HISTORY_FILE)).unwrap_or_default()).unwrap_or_default()
}

pub(crate) fn save_history(entries: &[Entry], out: &Path) -> io::Result<()> {
    let mut history = read_history(out);
    for entry in entries {
        let times = history.entry(entry.name()).or_default();
        match entry.outcome {
            Outcome::Passed | Outcome::NoEffect => *times = times.saturating_add(1),
            // Repeating the command must not make a failure disappear.
            Outcome::Failed | Outcome::Unconfirmed | Outcome::NoVerdict => *times = 0,
            Outcome::NotTried => {}
        }
    }
    folder::save(&out.join(HISTORY_FILE), &serde_json::to_vec_pretty(&history)?)
}
