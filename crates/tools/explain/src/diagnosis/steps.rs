//! Merges the steps of a failure timeline from their sources. Each step has a rank, which decides whether it is still
//! shown when the screen is too short for all steps.

use collections::StableSort;
use report::{StepRank, StoryRow};
use transcript::Moment;

use super::line::Line;

/// The text in the host column for a step that no process took, such as a fault.
pub const NO_HOST: &str = "world";
/// The text in the host column for a violation of which a check knows only when some client saw it.
pub(crate) const UNKNOWN_CLIENT: &str = "client";

struct Step {
    at: Moment,
    row: StoryRow,
    rank: StepRank,
    is_harm: bool,
}

/// The steps of a failure timeline. Invariant: no step occurs twice.
#[derive(Default)]
pub struct Steps(Vec<Step>);

impl Steps {
    pub fn add_row(&mut self, row: StoryRow, rank: StepRank) {
        self.add(Step { at: moment_of(&row), row, rank, is_harm: false });
    }

    pub fn add_line(&mut self, line: Line, rank: StepRank) {
        self.add(Step { at: line.at, row: line.row(), rank, is_harm: false });
    }

    /// Adds the step at which a client was harmed.
    pub fn add_harm(&mut self, row: StoryRow) {
        let row = StoryRow { first_wrong: false, ..row };
        self.add(Step { at: moment_of(&row), row, rank: StepRank::Violation, is_harm: true });
    }

    /// Adds a step. If the step is already there, it keeps its text and gets the more important of the two ranks.
    fn add(&mut self, step: Step) {
        let is_same = |known: &&mut Step| {
            let is_same_event = step.row.id > 0 && known.row.id == step.row.id;
            known.row.at_ns == step.row.at_ns
                && known.row.host == step.row.host
                && (is_same_event || known.row.text == step.row.text)
        };
        match self.0.iter_mut().find(is_same) {
            Some(known) => {
                known.rank = known.rank.min(step.rank);
                known.is_harm |= step.is_harm;
            }
            None => self.0.push(step),
        }
    }

    /// Whether a step says that a fault began at this time.
    pub(crate) fn has_fault_at(&self, at_ns: u64) -> bool {
        self.0.iter().any(|step| step.row.host == NO_HOST && step.row.at_ns == at_ns)
    }

    /// Makes the step at this moment the first violation, in place of the one that the check named.
    pub(crate) fn move_first_violation(&mut self, to: Moment) {
        for step in &mut self.0 {
            step.row.first_wrong = step.at == to;
        }
    }

    /// The steps in order of time, and their ranks.
    pub fn finish(mut self) -> (Vec<StoryRow>, Vec<StepRank>) {
        self.0.stable_sort_by_key(|step| step.at);

        let mut rows = Vec::new();
        let mut ranks = Vec::new();
        for Step { mut row, rank, is_harm, .. } in self.0 {
            if is_harm && !row.first_wrong {
                row.text.insert_str(0, "client harm: ");
            }
            ranks.push(if row.first_wrong { StepRank::Violation } else { rank });
            rows.push(row);
        }
        (rows, ranks)
    }
}

/// The moment by which a row is sorted. Among rows without an event, a fault comes before all events of the same time,
/// and any other row comes after them.
pub(crate) fn moment_of(row: &StoryRow) -> Moment {
    if row.id == 0 && row.host != NO_HOST { Moment::end_of(row.at_ns) } else { Moment::of_event(row.at_ns, row.id) }
}
