//! Drives the phases that wait until the programs work, and those that try cases on the first of them.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::time::Duration;

use collections::{SortedSet, StableSort};
use history::hosts::host_of;
use program_cases::{Needs, Next, Observed, Profile, Trial, fitting, needs};
use program_checks::{Live, Traffic};
use program_host::Bridge;
use protocol::run_time::Time;
use rand::RngExt;
use report::{CaseEnd, CaseRow};
use runtime::lock;
use scenario::{Case, Cases, Life, Phase, Program, Requirement, timers};
use scenario_runner::{Target, faults};

use crate::timeline::driver::Driver;
use crate::timeline::state::CasePhase;

/// A run at one moment.
struct Moment<'m, 'a> {
    driver: &'m Driver<'a>,
    program: Live<'m>,
    /// The host of the program's first instance.
    host: &'m str,
}

impl Observed for Moment<'_, '_> {
    fn hits(&self, label: &str) -> u64 {
        self.driver.fault_status(label).map_or(0, |fault| fault.hits)
    }

    fn is_disturbed(&self) -> bool {
        self.driver.bridge().is_some_and(|bridge| bridge.is_disturbed(self.host))
    }

    fn is_cluster_whole(&self) -> bool {
        self.driver.with_watch(|watch| self.driver.is_whole(watch))
    }

    fn does_cluster_serve(&self) -> bool {
        let up: SortedSet<String> = self.driver.up();
        self.driver.with_watch(|watch| {
            watch.cluster.partitions.iter().all(|(partition, state)| {
                let is_led = !state.leader.is_none() && state.isr.iter().all(|node| up.contains(&host_of(*node)));
                is_led && state.isr.len() >= self.program.min_isr(partition)
            })
        })
    }

    fn is_starting(&self) -> bool {
        self.program.is_starting()
    }

    fn has_started_since(&self, since: Time) -> bool {
        self.program.has_started_since(since)
    }

    fn has_worked_since(&self, since: Time, with_commit: bool) -> bool {
        self.program.has_worked_since(since, with_commit)
    }

    fn has_committed_since(&self, since: Time) -> bool {
        self.program.last_commit_at() > Some(since)
    }

    fn count_exits_since(&self, since: Time) -> usize {
        self.program.count_exits_since(since)
    }

    fn count_rereads_since(&self, since: Time) -> usize {
        self.program.count_rereads_since(since)
    }

    fn has_passed_bad_input(&self, since: Time) -> Option<bool> {
        self.program.has_passed_bad_input(since)
    }
}

impl<'a> Driver<'a> {
    /// Returns whether the phase is over. It is at once if the run has not started the programs itself.
    pub(super) async fn follow_programs(&mut self, phase: &Phase, end: Time) -> bool {
        let is_awaited = |program: &&Program| program.life == Life::Service && program.startup > 0;
        let programs: Vec<&'a Program> = self.scenario.programs.iter().filter(is_awaited).collect();
        let traffic = self.with_watch(|watch| watch.programs.traffic.clone());
        let (Some(traffic), Some(first)) = (traffic, programs.first()) else { return true };
        match &phase.pacing.cases {
            Some(_) if !self.timeline.inconclusive_reasons.is_empty() => true,
            Some(cases) => self.try_cases(&traffic, first, cases, end).await,
            None => self.await_working(&lock(&traffic), &programs, end),
        }
    }

    fn bridge(&self) -> Option<&Bridge> {
        self.queue.as_ref()?.bridge.as_ref()
    }

    fn live<'t>(&self, traffic: &'t Traffic, program: &Program) -> Live<'t> {
        traffic.live(&program.name.value, self.world.now())
    }

    fn profile(&self, traffic: &Mutex<Traffic>, program: &Program) -> Profile {
        let session = Duration::from_nanos(timers::ms(self.scenario, "group.consumer.session.timeout.ms"));
        Profile::new(self.scenario, program, self.live(&lock(traffic), program).activity(session))
    }

    fn await_working(&mut self, traffic: &Traffic, programs: &[&Program], end: Time) -> bool {
        let Some(idle) = programs.iter().find(|program| !self.live(traffic, program).has_begun()) else { return true };
        let live = self.live(traffic, idle);
        if self.world.now() < end && !live.cannot_begin() {
            return false;
        }
        if !live.has_worked_since(Time::ZERO, false)
            && self.scenario.why_not_owed(Requirement::Work(&idle.name.value)).is_none()
        {
            self.timeline.inconclusive_reasons.push(format!("{} did not start to produce or consume", idle.name.value));
        }
        true
    }

    async fn try_cases(&mut self, traffic: &Mutex<Traffic>, program: &Program, cases: &Cases, end: Time) -> bool {
        let name = &program.name.value;
        let host = &format!("{name}-1");
        let mut phase = match self.cases.take() {
            Some(phase) => phase,
            None => CasePhase { waiting: self.order(cases, &self.profile(traffic, program)), trial: None },
        };
        loop {
            let now = self.world.now();
            let Some(trial) = &mut phase.trial else {
                let Some(case) = phase.waiting.pop_front() else { break };
                if now >= end {
                    break;
                }
                let faults = self.timeline.current_plan.faults.len();
                let mut row = CaseRow { name: case.to_string(), start_ns: now.0, ..CaseRow::default() };
                match Trial::new(self.profile(traffic, program), case, now, end, faults) {
                    Ok(trial) => phase.trial = Some(trial),
                    Err(why) => row = CaseRow { end: CaseEnd::NoEffect, why: why.to_string(), ..row },
                }
                lock(traffic).cases(name).push(row);
                continue;
            };
            let next = trial.step(now, &Moment { driver: self, program: self.live(&lock(traffic), program), host });
            match next {
                Next::Wait => {
                    if trial.skips_sessions() {
                        let absent = lock(traffic).take_absent_members(name, trial.paused_host().as_deref());
                        for (member, group) in absent {
                            self.remove_member(group, member);
                        }
                    }
                    self.cases = Some(phase);
                    return false;
                }
                Next::Fault(keys) => match self.add_fault(&keys).await {
                    Ok(fault) => _ = self.faults_of_cases.insert(fault.label),
                    Err(error) => {
                        self.note(format!("a case is given up: {error}"));
                        trial.give_up("one of its faults could not begin; see the notes of the run");
                    }
                },
                Next::Heal(labels) => faults::heal_labels(self, &labels),
                Next::Dependencies(fault) => {
                    if let Some(bridge) = self.bridge() {
                        bridge.set_dependency_fault(now, host, fault);
                    }
                }
                Next::BadRecord { load, kind, index } => self.recorder.order_bad_record(load, kind, index),
                Next::Held => lock(traffic).note_held(name, now),
                Next::Standstill(cause, since) => lock(traffic).note_standstill(name, cause, since, now),
                Next::Done(end) => {
                    let mut traffic = lock(traffic);
                    let row = traffic.cases(name).last_mut().expect("the case has begun");
                    row.end = end;
                    row.why.clone_from(&trial.why);
                    phase.trial = None;
                    if end == CaseEnd::NotRecovered {
                        break;
                    }
                }
            }
        }
        // A seed may draw faults in vain.
        if *cases != Cases::Random && !lock(traffic).cases(name).iter().any(|row| row.end.had_effect()) {
            self.timeline.inconclusive_reasons.push("no fault case had an effect".to_owned());
        }
        true
    }

    fn order(&self, cases: &Cases, profile: &Profile) -> VecDeque<Case> {
        if let Cases::Named(named) = cases {
            return named.clone().into();
        }
        let mut all = fitting(profile);
        all.retain(|case| !self.scenario.allows_case(*case));
        if *cases == Cases::Random {
            let mut rng = self.rng("cases");
            all.sort_by_cached_key(|_| rng.random::<u64>());
        } else {
            all.stable_sort_by_key(|case| needs(*case) == Needs::Time);
        }
        all.into()
    }
}
