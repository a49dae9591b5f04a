//! Takes the steps of one case.

use std::collections::VecDeque;
use std::time::Duration;

use program_host::DependencyFault;
use protocol::run_time::Time;
use report::CaseEnd;
use scenario::{Case, Incident, ProgramState, quoted};

use crate::incidents::{self, Needs, needs};
use crate::profile::Profile;
use crate::requests;
use crate::script::{AWAIT_RESTART, Step, restarting, seconds};

/// Work counts only after this time, in which a process that is about to fail does so.
const SETTLING: Duration = seconds(1);
/// A request of a program at work comes within this time, apart from its commits and heartbeats.
const NEXT_REQUEST: Duration = seconds(6);
/// A program that needs longer to work again gets no further case in its run. The end of the run checks it.
const RECOVERY: Duration = seconds(15);
/// The cluster's own checks evaluate a longer time.
const CLUSTER: Duration = seconds(60);
/// A case does not wait for rarer commits, unless an error may have ended them.
const COMMIT_INTERVAL_MAX: Duration = seconds(6);

/// What a trial asks about its run.
pub trait Observed {
    /// How often the fault with this label has had an effect.
    fn hits(&self, label: &str) -> u64;
    /// Whether the present fault of the first instance's dependencies has had an effect.
    fn is_disturbed(&self) -> bool;
    fn is_cluster_whole(&self) -> bool;
    /// Whether the brokers that run lead all partitions, and can commit records in them.
    fn does_cluster_serve(&self) -> bool;
    /// Whether an instance has not connected yet, or waits for the end of a rebalance.
    fn is_starting(&self) -> bool;
    fn has_started_since(&self, since: Time) -> bool;
    fn has_worked_since(&self, since: Time, with_commit: bool) -> bool;
}

/// What the driver of a trial is to do.
#[derive(PartialEq, Eq, Debug)]
pub enum Next {
    /// Call again soon. After the others, call again at once.
    Wait,
    /// Begin a fault with these keys.
    Fault(String),
    /// End the faults with these labels.
    Heal(Vec<String>),
    /// Begin this fault of the first instance's dependencies, or end the present one.
    Dependencies(Option<DependencyFault>),
    /// Tell the checker that the program has owed work since this time.
    Standstill(Time),
    Done(CaseEnd),
}

pub struct Trial {
    case: Case,
    profile: Profile,
    steps: VecDeque<Step>,
    /// When the first of the steps began.
    since: Time,
    /// When the last fault began.
    fault_at: Time,
    /// When the program was last seen starting.
    starting_at: Time,
    phase_end: Time,
    /// The number in the label of the first fault.
    first_number: usize,
    labels: Vec<String>,
    has_dependency_fault: bool,
    end: CaseEnd,
}

impl Trial {
    /// `None` if the case does not fit the program or its scenario. `faults`: how many the run has had.
    pub fn new(profile: Profile, case: Case, now: Time, phase_end: Time, faults: usize) -> Option<Self> {
        let mut labels = Vec::new();
        match needs(case) {
            Needs::EarlyKill => labels.push(profile.dropped_first_commit.clone()?),
            Needs::SecondInstance if profile.program.instances < 2 => return None,
            Needs::AbortedInputs if !profile.has_aborted_inputs => return None,
            _ => {}
        }
        let mut steps = match case {
            Case::Incident(incident) => incidents::script(&profile, incident)?,
            Case::Request { api, fault, state } => requests::script(&profile, api, fault, state)?,
        };
        steps.extend(CLOSING);
        Some(Self {
            case,
            profile,
            steps: steps.into(),
            since: now,
            fault_at: now,
            starting_at: now,
            phase_end,
            first_number: faults + 1,
            labels,
            has_dependency_fault: false,
            end: CaseEnd::Recovered,
        })
    }

    /// The last fault could not begin, or has met nothing.
    pub fn give_up(&mut self) {
        self.end = CaseEnd::NoEffect;
        self.steps = CLOSING.into();
    }

    /// Whether the driver should remove absent members from their groups, so that the case need not wait for their
    /// sessions to expire. `second-instance` tests that wait.
    pub fn skips_sessions(&self) -> bool {
        self.profile.has_long_session() && self.case != Case::Incident(Incident::SecondInstance)
    }

    /// The paused instance whose members count as absent now.
    pub fn paused_host(&self) -> Option<String> {
        matches!(self.steps.front(), Some(Step::AwaitTakeover)).then(|| self.profile.instance(1))
    }

    pub fn step(&mut self, now: Time, run: &impl Observed) -> Next {
        if run.is_starting() {
            self.starting_at = now;
        }
        while let Some(step) = self.steps.pop_front() {
            let next = self.take(&step, now, run);
            if next == Some(Next::Wait) {
                self.steps.push_front(step);
            } else {
                self.since = now;
            }
            if let Some(next) = next {
                return next;
            }
        }
        Next::Done(self.end)
    }

    /// `None` if the step is over without anything to do.
    fn take(&mut self, step: &Step, now: Time, run: &impl Observed) -> Option<Next> {
        let waited = now - self.since;
        let interval = self.profile.commit_interval();
        let since = self.since + SETTLING / 2;
        let works = || waited >= SETTLING && run.has_worked_since(since, interval <= COMMIT_INTERVAL_MAX);
        let has_struck = || self.labels.last().is_some_and(|label| run.hits(label) > 0);
        match step {
            Step::Fault(keys) => return Some(self.begin(now, keys)),
            Step::OnStrike(delay, keys) => {
                let before = self.labels.last().expect("a fault follows another");
                return Some(self.begin(now, &format!(r#"on = "struck({before}) + {}ms", {keys}"#, delay.as_millis())));
            }
            Step::Heal => return Some(Next::Heal(self.labels.clone())),
            Step::Dependencies(fault) => {
                self.has_dependency_fault = true;
                self.fault_at = now;
                return Some(Next::Dependencies(Some(*fault)));
            }
            Step::HealDependencies => {
                return std::mem::take(&mut self.has_dependency_fault).then_some(Next::Dependencies(None));
            }
            Step::AwaitDisturbance if run.is_disturbed() => {}
            Step::AwaitDisturbance if self.is_late(now, RECOVERY) => self.give_up(),
            Step::Sleep(length) if waited >= *length => {}
            Step::AwaitEffect | Step::AwaitEffectOrWork if has_struck() => {}
            Step::AwaitEffect if self.is_late(now, NEXT_REQUEST + self.heartbeat_interval_max()) => self.give_up(),
            Step::AwaitEffectOrWork if works() || self.is_late(now, RECOVERY) => self.give_up(),
            Step::AwaitStartWithinPhase(_) if now >= self.phase_end => {}
            Step::AwaitStart(most) | Step::AwaitStartWithinPhase(most)
                if waited >= *most || run.has_started_since(self.fault_at) => {}
            Step::AwaitWhole if waited >= CLUSTER || run.is_cluster_whole() => {}
            Step::AwaitLeaders if waited >= RECOVERY || run.does_cluster_serve() => {}
            Step::OweWork if works() || !run.does_cluster_serve() => {}
            Step::OweWork if self.is_late(now, Duration::from_nanos(self.profile.program.patience)) => {
                self.steps = CLOSING.into();
                return Some(Next::Standstill(self.since));
            }
            Step::AwaitTakeover if works() || waited >= self.profile.session() => {}
            Step::AwaitWork if works() => {}
            Step::AwaitWork if self.is_late(now, RECOVERY) => {
                if self.steps.is_empty() {
                    self.end = CaseEnd::NotRecovered;
                }
            }
            Step::AwaitWorkOrRestart if waited >= 2 * SETTLING && run.has_worked_since(since + SETTLING, true) => {
                self.steps.clear();
            }
            Step::AwaitWorkOrRestart if self.is_late(now, NEXT_REQUEST) => {
                self.end = CaseEnd::Restarted;
                self.steps.push_front(AWAIT_RESTART);
                return Some(self.begin(now, &restarting("stop", &self.profile.instance(1))));
            }
            _ => return Some(Next::Wait),
        }
        None
    }

    fn begin(&mut self, now: Time, keys: &str) -> Next {
        let label = self.case.label(self.first_number + self.labels.len());
        let keys = format!("{keys}, label = {}", quoted(&label));
        self.labels.push(label);
        self.fault_at = now;
        Next::Fault(keys)
    }

    /// A request may follow the next heartbeat, unless a failover calls for it.
    fn heartbeat_interval_max(&self) -> Duration {
        match self.case {
            Case::Request { state: ProgramState::Failover, .. } => Duration::ZERO,
            _ => self.profile.session() / 3,
        }
    }

    /// Whether the present step has taken `usual` and two commits. The time for a start and a rebalance does not count.
    fn is_late(&self, now: Time, usual: Duration) -> bool {
        let longest_start = Duration::from_nanos(self.profile.program.startup) + 2 * self.profile.session();
        let from = self.starting_at.clamp(self.since, self.since + longest_start);
        now - from >= usual + 2 * self.profile.commit_interval()
    }
}

/// The last steps of each case.
const CLOSING: [Step; 4] = [Step::HealDependencies, Step::Heal, Step::AwaitWhole, Step::AwaitWork];
