//! What the runner has planned, and what has happened.

use std::borrow::Cow;
use std::mem::take;
use std::time::Duration;

use collections::SortedMap;
use load::curve::Curve;
use load::generator::Generator;
use load::record::Recorder;
use protocol::run_time::Time;
use report::SkippedRow;
use report::measure::{FaultSpan, RampRow, Window};
use report::operations::PlayedReassignment;
use report::played::{MissedFault, PlayedFault};
use scenario::{FaultLine, Phase, Scenario, Sides};

use crate::pacer::Pacer;
use crate::reassignments::Reassignments;

/// A planned step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Todo {
    /// The time of the fault line with this index has come.
    Begin(usize),
    /// A fault begins after the event that it follows: the cue with this index.
    Follow(usize),
    /// The fault with this index ends, or the time is over in which its hosts are down.
    End(usize),
    /// Hosts that have stopped because of the fault with this index are started again.
    Restart(usize),
}

/// An event that a fault has waited for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Cue {
    /// The index of the fault's line.
    pub line: usize,
    /// How many events the fault has followed before.
    pub before: u32,
    pub at: Time,
    /// The host of the event.
    pub there: Option<String>,
}

/// A fault that has begun.
#[derive(Debug)]
pub struct BegunFault {
    pub span: FaultSpan,
    pub(crate) sides: Option<Sides>,
    pub(crate) hit_controller: bool,
    /// Hosts that the fault took down. They are started again when it ends.
    pub down: Vec<String>,
    pub ended: bool,
    /// As in the fault's line.
    pub within_budget: bool,
}

pub struct Timeline<'a> {
    pub(crate) scenario: &'a Scenario,
    /// The scenario with the faults that were added while it ran, and with the topics and clients that these may name.
    pub current_plan: Cow<'a, Scenario>,
    pub pacer: Pacer<'a>,
    /// By time and order of planning.
    pub(crate) todo: SortedMap<(Time, usize), Todo>,
    planned: usize,
    /// Events that faults have followed, or will.
    pub(crate) cues: Vec<Cue>,
    /// Whether the last window is that of a phase that is running.
    pub(crate) in_phase: bool,
    /// The phases as they ran.
    pub windows: Vec<Window>,
    /// The faults as they happened.
    pub faults: Vec<BegunFault>,
    pub reassignments: Reassignments<'a>,
    /// The present rack of each client host that has left its own.
    pub moved_clients: SortedMap<String, String>,
    /// Faults that found no host, or could not happen.
    pub missed_faults: Vec<MissedFault>,
    /// What else has kept the run from being what its plan says.
    pub inconclusive_reasons: Vec<String>,
    /// Faults of a random plan that were left out.
    pub skipped: Vec<SkippedRow>,
    /// By phase: the time just before the runner saw that it was over.
    pub(crate) last_looks: SortedMap<String, u64>,
}

/// What a timeline leaves for the result.
pub struct Played {
    pub windows: Vec<Window>,
    pub faults: Vec<PlayedFault>,
    pub reassignments: Vec<PlayedReassignment>,
    /// Those of the scenario, and those that were added while it ran.
    pub fault_lines: Vec<FaultLine>,
    pub missed_faults: Vec<MissedFault>,
    /// What else has kept the run from being what its plan says.
    pub inconclusive_reasons: Vec<String>,
    pub skipped: Vec<SkippedRow>,
    pub ramps: Vec<RampRow>,
    /// By phase: the time just before the runner saw that it was over. A real clock goes on until its end.
    pub last_looks: SortedMap<String, u64>,
}

impl<'a> Timeline<'a> {
    pub fn new(scenario: &'a Scenario, recorder: Recorder) -> Self {
        Self {
            scenario,
            current_plan: Cow::Borrowed(scenario),
            pacer: Pacer::new(scenario, recorder),
            todo: SortedMap::new(),
            planned: 0,
            cues: Vec::new(),
            in_phase: false,
            last_looks: SortedMap::new(),
            windows: Vec::new(),
            faults: Vec::new(),
            reassignments: Reassignments::new(scenario),
            moved_clients: SortedMap::new(),
            missed_faults: Vec::new(),
            inconclusive_reasons: Vec::new(),
            skipped: Vec::new(),
        }
    }

    pub(crate) fn plan(&mut self, at: Time, todo: Todo) {
        self.planned += 1;
        let replaced = self.todo.insert((at, self.planned), todo);
        assert!(replaced.is_none(), "each planned step has a number of its own");
    }

    /// Plans the fault whose event has come.
    pub fn follow(&mut self, cue: Cue) {
        let delay = self.current_plan.faults[cue.line].on.as_ref().map_or(0, |trigger| trigger.delay);
        self.plan(cue.at + Duration::from_nanos(delay), Todo::Follow(self.cues.len()));
        self.cues.push(cue);
    }

    /// Records that the fault with this index could not do what its line says. `why` ends a sentence about it.
    pub fn miss(&mut self, index: usize, why: String) {
        self.missed_faults.push(MissedFault { label: self.faults[index].span.label.clone(), why });
    }

    /// Whether a fault is yet to begin or to end at a known time.
    pub fn has_planned_steps(&self) -> bool {
        !self.todo.is_empty()
    }

    /// Whether each `roll` of a phase has ended.
    pub(crate) fn has_rolled(&self, phase: &Phase) -> bool {
        let has_ended = |line: &FaultLine| self.faults.iter().any(|it| it.ended && it.span.label == line.label);
        self.scenario.faults.iter().filter(|line| phase.begins_roll(line)).all(has_ended)
    }

    /// Whether the planned reassignments of a phase have begun, and no reassignment is left to run.
    pub(crate) fn has_reassigned(&self, phase: &Phase) -> bool {
        let has_begun = |line: &FaultLine| self.faults.iter().any(|it| it.span.label == line.label);
        self.reassignments.are_finished()
            && self.scenario.faults.iter().filter(|line| phase.begins_reassignment(line)).all(has_begun)
    }

    /// Cancels everything that is planned.
    pub fn cancel(&mut self) {
        self.todo.clear();
    }

    /// Lets phases, ramps and `until` use the counts of a generator instead of the recorder's history.
    pub fn count_with(&mut self, generator: Generator) {
        self.pacer.generator = Some(generator);
    }

    /// The rate of the loads that follow the phases.
    pub fn rate(&self) -> Curve {
        self.pacer.curve.clone()
    }

    /// Hands over what has happened, once nothing more does.
    pub fn finish(&mut self) -> Played {
        let mut faults = Vec::new();
        for BegunFault { span, sides, hit_controller, .. } in take(&mut self.faults) {
            faults.push(PlayedFault { span, sides, hit_controller });
        }
        Played {
            windows: take(&mut self.windows),
            reassignments: self.reassignments.played(|index| faults[index].span.clone()),
            faults,
            fault_lines: self.current_plan.faults.clone(),
            missed_faults: take(&mut self.missed_faults),
            inconclusive_reasons: take(&mut self.inconclusive_reasons),
            skipped: take(&mut self.skipped),
            ramps: take(&mut self.pacer.ramps),
            last_looks: take(&mut self.last_looks),
        }
    }
}
