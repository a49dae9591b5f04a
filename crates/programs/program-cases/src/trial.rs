//! Takes the steps of one case.

use std::collections::VecDeque;
use std::time::Duration;

use program_checks::{HOPELESS_EXITS, StandstillCause};
use program_host::DependencyFault;
use protocol::run_time::Time;
use report::CaseEnd;
use scenario::{BadRecord, Case, Incident, ProgramState, quoted};

use crate::incidents::{self, Needs, needs, takes_minutes};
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
/// A program may retry a bad input for this long before it gives the input up.
const BAD_INPUT_RETRIES: Duration = seconds(30);
/// Three polls of 500 records take less time with a slow dependency.
const SLOW_COMMIT_MAX: Duration = seconds(1_200);
/// So many rereads of the same records, or exits, show that more time would change nothing.
const REPEATS: usize = 2;

const UNSENT: &str = "the program did not send the request that the fault waited for";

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
    fn has_committed_since(&self, since: Time) -> bool;
    fn count_exits_since(&self, since: Time) -> usize;
    /// How often the program has begun again at its committed offset, after its group had removed it.
    fn count_rereads_since(&self, since: Time) -> usize;
    /// Whether the program has got past the bad input that came after `since`. `None` if none has come.
    fn has_passed_bad_input(&self, since: Time) -> Option<bool>;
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
    /// Let a load send the bad value that has this index among those of its kind.
    BadRecord {
        load: u16,
        kind: BadRecord,
        index: usize,
    },
    /// Tell the checker that the program has not got past the last bad input.
    Held,
    /// Tell the checker that the program has owed work since this time.
    Standstill(StandstillCause, Time),
    Done(CaseEnd),
}

/// Why a case cannot have an effect in a run.
#[derive(Debug, thiserror::Error)]
pub enum Unfit {
    #[error("it needs a run of its own, which `simctl test --case` makes")]
    UndeclaredFaults,
    #[error("it needs `instances = 2`")]
    OneInstance,
    #[error("no load aborts transactions")]
    NoAborts,
    #[error("it needs a phase of 20 minutes, and so simulated time")]
    ShortPhase,
    #[error("it does not apply to what the program did before it")]
    Behaviour,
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
    /// Why the case has had no effect.
    pub why: String,
}

impl Trial {
    /// `faults`: how many the run has had.
    pub fn new(profile: Profile, case: Case, now: Time, phase_end: Time, faults: usize) -> Result<Self, Unfit> {
        let mut labels = Vec::new();
        match needs(case) {
            Needs::EarlyKill | Needs::AddedPartition if profile.fault_labels.contains(&case.label(1)) => {
                labels.push(case.label(1));
            }
            Needs::EarlyKill | Needs::AddedPartition => return Err(Unfit::UndeclaredFaults),
            Needs::SecondInstance if profile.program.instances < 2 => return Err(Unfit::OneInstance),
            Needs::AbortedInputs if !profile.has_aborted_inputs => return Err(Unfit::NoAborts),
            Needs::Time if takes_minutes(case) && phase_end - now < SLOW_COMMIT_MAX => {
                return Err(Unfit::ShortPhase);
            }
            _ => {}
        }

        let steps = match case {
            Case::Incident(incident) => incidents::script(&profile, incident),
            Case::Request { api, fault, state } => requests::script(&profile, api, fault, state),
        };
        let mut steps = steps.ok_or(Unfit::Behaviour)?;
        steps.extend(CLOSING);
        Ok(Self {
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
            why: String::new(),
        })
    }

    /// The last fault could not begin, or has met nothing.
    pub fn give_up(&mut self, why: &str) {
        why.clone_into(&mut self.why);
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
            Step::AwaitDisturbance if self.is_late(now, RECOVERY) => {
                self.give_up("the program sent nothing to the dependency that was to fail");
            }
            &Step::BadRecord { load, kind, index } => {
                self.fault_at = now;
                return Some(Next::BadRecord { load, kind, index });
            }
            Step::AwaitPassed => match run.has_passed_bad_input(self.fault_at) {
                Some(true) => {}
                _ if !self.is_late(now, BAD_INPUT_RETRIES) && run.count_exits_since(self.since) < HOPELESS_EXITS => {
                    return Some(Next::Wait);
                }
                Some(false) => {
                    self.end = CaseEnd::NotRecovered;
                    self.steps = [Step::HealDependencies].into();
                    return Some(Next::Held);
                }
                None => self.give_up("no bad record reached the program"),
            },
            Step::OweCommit if run.has_committed_since(self.since) => {}
            Step::OweCommit if run.count_rereads_since(self.fault_at) >= REPEATS => {
                self.steps = CLOSING.into();
                return Some(Next::Standstill(StandstillCause::SlowDependency, self.since));
            }
            // A program whose timeouts are shorter than the delay meets a failing dependency.
            Step::OweCommit if waited >= SLOW_COMMIT_MAX || run.count_exits_since(self.since) > REPEATS => {
                self.steps = CLOSING.into();
            }
            Step::AwaitExit(most) if waited >= *most || run.count_exits_since(self.fault_at) > 0 => {}
            Step::Sleep(length) if waited >= *length => {}
            Step::AwaitEffect | Step::AwaitEffectOrWork if has_struck() => {}
            Step::AwaitEffect if self.is_late(now, NEXT_REQUEST + self.heartbeat_interval_max()) => {
                self.give_up(UNSENT)
            }
            Step::AwaitEffectOrWork if works() || self.is_late(now, RECOVERY) => self.give_up(UNSENT),
            Step::AwaitStartWithinPhase(_) if now >= self.phase_end => {}
            Step::AwaitStart(most) | Step::AwaitStartWithinPhase(most)
                if waited >= *most || run.has_started_since(self.fault_at) => {}
            Step::AwaitWhole if waited >= CLUSTER || run.is_cluster_whole() => {}
            Step::AwaitLeaders if waited >= RECOVERY || run.does_cluster_serve() => {}
            Step::OweWork if works() || !run.does_cluster_serve() => {}
            Step::OweWork if self.is_late(now, Duration::from_nanos(self.profile.program.patience)) => {
                self.steps = CLOSING.into();
                return Some(Next::Standstill(StandstillCause::BrokerDown, self.since));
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
