//! Runs the phases, and does what comes due in them.

use runtime::Observation;
use world::Stop;

use crate::measure::Window;
use crate::run::meters::Meters;
use crate::run::timeline::driver::Driver;
use crate::run::timeline::state::{TICK, Todo};
use crate::scenario::{At, Phase};

impl Driver<'_> {
    /// Runs all phases from now on.
    pub async fn phases(&mut self) {
        let origin = self.now();
        let scenario = self.scenario;
        for (index, fault) in scenario.faults.iter().enumerate() {
            if let At::Absolute(at) = fault.at.value {
                self.plan(origin.saturating_add(at), Todo::Begin(index));
            }
        }
        for phase in &scenario.phases {
            self.phase(phase).await;
        }
    }

    pub(super) async fn phase(&mut self, phase: &Phase) {
        let start = self.now();
        let name = &phase.name.value;
        self.world.observe(None, Observation::Note { what: format!("phase {name} begins") });
        self.pacer.begin(phase, start);
        let mut of_step = Meters::read(&self.world, self.scenario);
        self.phase_began = Some(of_step.clone());
        for (index, fault) in self.scenario.faults.iter().enumerate() {
            if let At::Phase(of, offset) = &fault.at.value
                && of == name
            {
                self.plan(start.saturating_add(*offset), Todo::Begin(index));
            }
        }
        let end = start.saturating_add(phase.length);
        self.windows.push(Window { name: name.clone(), start_ns: start, end_ns: end, measured: phase.measure });
        loop {
            self.due();
            let now = self.now();
            if let Some(step) = self.pacer.go_on(phase, now) {
                let before = std::mem::replace(&mut of_step, Meters::read(&self.world, self.scenario));
                step.busiest = of_step.busiest(&before).map(|row| row.to_string());
            }
            if phase.until_no_lag {
                self.with_watch(|watch| {
                    self.recorder.set_starts(|partition| watch.removals.start(partition));
                    self.recorder.set_surviving_ends(|partition| watch.removals.surviving_end(partition));
                });
            }
            if now >= end || self.pacer.is_over(phase) {
                break;
            }
            let mut next = end.min(self.pacer.deadline());
            if let Some(((at, _), _)) = self.todo.first_key_value() {
                next = next.min(*at);
            }
            let busy = !self.stopping.is_empty() || self.processes.are_busy() || self.topics.are_busy();
            if phase.until_no_lag || busy {
                next = next.min(now + TICK.as_nanos() as u64);
            }
            // At least once a second, so that the progress is visible.
            next = next.min(now + 1_000_000_000);
            self.rest_until(next).await;
            self.tell_progress();
        }
        self.end_phase();
    }

    /// Ends the phase that is running, if there is one, and adds what it has used.
    pub fn end_phase(&mut self) {
        let now = self.now();
        let (Some(first), Some(window)) = (self.phase_began.take(), self.windows.last_mut()) else { return };
        window.end_ns = now;
        if window.measured {
            Meters::read(&self.world, self.scenario).add_to(&mut self.usage, &window.name, &first);
        }
    }

    /// Does what is due.
    pub(super) fn due(&mut self) {
        self.reap();
        self.processes_go_on();
        self.topics_go_on();
        self.follow_events();
        while let Some(((at, number), todo)) = self.todo.first_key_value().map(|(key, todo)| (*key, *todo)) {
            if at > self.now() {
                break;
            }
            self.todo.remove(&(at, number));
            match todo {
                Todo::Begin(index) => self.is_due(index),
                Todo::Follow(cue) => self.follow(cue),
                Todo::End(index) if self.calls_off(index) => {}
                Todo::End(index) => self.end(index),
                Todo::Restart(index) => self.restart(index),
            }
        }
    }

    /// Ends the processes that have stopped cleanly.
    pub(super) fn reap(&mut self) {
        let stopping = std::mem::take(&mut self.stopping);
        for (host, index) in stopping {
            if !self.cluster.has_stopped(&host) {
                self.stopping.push((host, index));
                continue;
            }
            if let Some(id) = self.cluster.id(&host) {
                // The world does not count the effects of `stop`, so they are counted here.
                if self.active[index].ids.is_empty() {
                    self.faults[index].hits += 1;
                }
                self.world.stop(id, Stop::Exit);
            }
        }
    }
}
