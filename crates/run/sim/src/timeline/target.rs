//! The simulated world as a target of the scenario runner.

use std::convert::Infallible;
use std::time::Duration;

use history::hosts::{host_of, node_id};
use protocol::run_time::Time;
use rand_chacha::ChaCha8Rng;
use report::measure::Window;
use report::meters::{LinkMeters, Meters, Utilization};
use runtime::{Observation, lock};
use scenario::{FaultKind, Harm, InterruptedBy, Phase};
use scenario_runner::{Begun, Fault, Roles, SkipReason, Target, Timeline, faults};

use crate::overload::Busy;
use crate::timeline::driver::Driver;
use scenario_runner::budget::Impact;

impl<'a> Target<'a> for Driver<'a> {
    type Error = Infallible;

    fn timeline(&mut self) -> &mut Timeline<'a> {
        &mut self.timeline
    }

    fn now(&self) -> Time {
        self.world.now()
    }

    async fn wait(&mut self, until: Time) -> Result<(), Infallible> {
        // A command may have planned something for an earlier time.
        if !self.serve().await {
            self.rest_until(until.min(self.processes.next_interruption()).0).await;
        }
        self.report_progress();
        Ok(())
    }

    fn rng(&self, name: &str) -> ChaCha8Rng {
        self.world.rng(name)
    }

    fn start(&mut self, host: &str) {
        self.cluster.start(host);
    }

    async fn with_roles<R>(&mut self, look: impl FnOnce(&dyn Roles) -> R) -> R {
        let watch = &mut *lock(&self.watch);
        if let Some(traffic) = &watch.programs.traffic {
            watch.cluster.transactions.clone_from(&lock(traffic).transactions);
        }
        look(&watch.cluster)
    }

    fn begin(&mut self, fault: &Fault<'_>) -> Result<Begun, SkipReason> {
        let Fault { index, line, hosts, sides, involved, .. } = *fault;
        let mut impact = Impact::of_action(&line.action, hosts, sides, &self.scenario.cluster);
        if matches!(line.action.kind(), FaultKind::Kill | FaultKind::PowerOff) {
            impact.downtime = line.restart_after.map(Duration::from_nanos);
        }
        if line.action.kind() == FaultKind::BadStart {
            self.admit_bad_start(hosts)?;
        }
        if line.details.interrupt.is_some_and(|interruption| interruption.by == InterruptedBy::PowerOff) {
            impact.harm.extend(hosts.iter().map(|host| (node_id(host), Harm::DropsPages)));
        }
        if line.within_budget {
            self.admit(line, hosts, &impact)?;
        }
        let start = self.now();
        let controller = self.with_watch(|watch| watch.cluster.controller());
        let hit_controller = involved.iter().any(|host| Some(node_id(host)) == controller);
        self.busy_before.get_or_insert_with(|| Busy::now(&self.world, self.scenario));
        self.with_watch(|watch| watch.fault_begins(&line.label));
        // The budget must know the fault first, since events that it causes are reported while it is applied.
        self.with_watch(|watch| watch.budget.begin(start, index, &impact));
        let (mut applied, down) = self.apply(line, hosts, sides, index);
        for host in &down {
            load::start::client_ended(self.scenario, &self.recorder, host, Time(start));
        }
        // A fault without a duration ends at once.
        let instant = down.is_empty() && !line.action.has_length() && !line.action.goes_on();
        // A fault that holds messages must leave room for those that bring its state about.
        applied.counted = line.within_budget && !instant && line.details.until.is_none();
        applied.is_instant = instant;
        if instant {
            let mattered = self.mattered(&applied);
            self.with_watch(|watch| watch.budget.end(start, index, mattered));
        }
        // The world counts the effects of its own faults.
        let hits = applied.resting.len() as u64;
        assert_eq!(index, self.applied.len(), "what was applied has the index of its fault");
        self.applied.push(applied);
        Ok(Begun { down, hits, hit_controller })
    }

    fn after_begin(&mut self, index: usize) {
        self.with_watch(|watch| watch.anchors.record_fault(&self.timeline.faults[index].span, &watch.cluster));
        self.update_resting();
        self.processes_begin(index);
        self.plan_relocations(index);
        self.start_with_mistake(index);
        self.security_changed(index);
        self.topics_go_on();
    }

    fn end(&mut self, index: usize) {
        self.update_resting();
        self.processes_end(index);
        self.undo_mistake(index);
        self.topics_end(index);
        self.security_changed(index);
        for id in &self.applied[index].ids {
            self.world.heal(*id);
        }
        let mattered = self.mattered(&self.applied[index]);
        let now = self.now();
        self.with_watch(|watch| watch.budget.end(now, index, mattered));
        self.with_watch(|watch| watch.processes.fault_ends(Time(now)));
    }

    fn after_end(&mut self, index: usize) {
        let fault = &self.timeline.faults[index].span;
        let lacked_room = |host: &String| self.with_watch(|watch| watch.processes.has_lacked_room(node_id(host)));
        if fault.is(FaultKind::DiskFull)
            && (self.scenario.cluster.conduct().is_kafka() || fault.hosts.iter().any(lacked_room))
        {
            faults::restart(self, index);
        }
    }

    fn is_stopping(&self, index: usize) -> bool {
        self.stopping.iter().any(|(_, of)| *of == index)
    }

    fn outlasts(&mut self, index: usize) -> bool {
        self.cancel_crashes(index)
    }

    fn has_client_hosts(&self) -> bool {
        true
    }

    fn has_settled(&mut self) -> bool {
        self.is_settled()
    }

    fn go_on(&mut self) {
        self.with_watch(|watch| watch.sampler.sample_if_due(&self.world));
        self.reap_stopped();
        self.interrupt_bad_starts();
        self.relocate_due_clients();
        for index in self.crashes_go_on() {
            faults::end(self, index);
        }
        for mut roll in std::mem::take(&mut self.processes.rolls) {
            if self.rolls_on(&mut roll) {
                self.processes.rolls.push(roll);
            } else {
                faults::end(self, roll.index);
            }
        }
        self.topics_go_on();
        self.release_due();
        for cue in self.with_watch(|watch| watch.triggers.take()) {
            self.timeline.follow(cue);
        }
    }

    fn is_busy(&self) -> bool {
        !self.stopping.is_empty() || self.processes.are_busy() || self.topics.are_busy() || !self.repaired().is_empty()
    }

    /// Like a supervisor, also starts them again. A host with a duplicate broker waits until that has ended.
    fn reap_failed(&mut self) {
        let outlived = std::mem::take(&mut self.processes.outlived);
        let mut running = outlived.clone();
        self.with_watch(|watch| running.extend(watch.processes.to_start.iter().copied().map(host_of)));
        running.retain(|host| {
            !self.processes.twins.iter().any(|duplicate| duplicate.host == *host) || outlived.contains(host)
        });
        running.retain(|host| self.cluster.is_up(host));
        self.cluster.end_failed_processes();
        let (running, ended): (Vec<_>, Vec<_>) = running.into_iter().partition(|host| self.cluster.is_up(host));
        self.processes.outlived = running;
        if ended.iter().any(|host| outlived.contains(host)) {
            instrument::sometimes!("superseded_broker_restarted");
        }
        faults::start_again(self, &ended);
        self.restart_repaired();
    }

    fn await_event(&mut self, line: usize) {
        let now = self.now();
        let trigger = self.timeline.current_plan.faults[line].on.as_ref().expect("the fault follows an event");
        self.with_watch(|watch| watch.triggers.wait(line, trigger, now));
    }

    fn forget_events(&mut self, is_meant: &dyn Fn(usize) -> bool) {
        self.with_watch(|watch| watch.triggers.forget(is_meant));
    }

    fn note(&mut self, what: String) {
        self.world.observe(None, Observation::Note { what });
    }

    async fn follow_program(&mut self, phase: &Phase, end: Time) -> bool {
        self.follow_programs(phase, end).await
    }

    fn phase_begins(&mut self) {
        self.world.set_page_caches_full(self.timeline.pacer.needs_full_page_cache());
        let meters = self.read_meters();
        self.step_began = Some(meters.clone());
        self.phase_began = Some(meters);
        self.links_began = self.usage.racks.as_ref().map(|_| self.read_link_meters());
    }

    fn step_ends(&mut self) -> Option<Utilization> {
        let meters = self.read_meters();
        let utilization =
            meters.utilization(self.scenario, &self.timeline.windows.last()?.name, self.step_began.as_ref()?);
        self.step_began = Some(meters);
        Some(utilization)
    }

    fn phase_ends(&mut self, window: &Window) {
        self.with_watch(|watch| watch.sampler.sample(&self.world));
        if let Some(first) = self.phase_began.take()
            && window.measured
        {
            let meters = self.read_meters();
            meters.add_to(&mut self.usage, &window.name, &first);
            let utilization = meters.utilization(self.scenario, &window.name, &first);
            let follows_fault = self.busy_before.is_some();
            self.usage.bottlenecks.extend(self.timeline.pacer.bottleneck(window, &utilization, follows_fault));
            if let Some(first) = self.links_began.take() {
                LinkMeters::read(&self.world).add_to(&mut self.usage, self.scenario, &first);
            }
        }
    }

    fn update_lag(&mut self) {
        self.with_watch(|watch| {
            self.recorder.set_starts(|partition| watch.removals.start(partition));
            self.recorder.set_surviving_ends(|partition| watch.removals.surviving_end(partition));
        });
    }
}

impl Driver<'_> {
    fn read_meters(&self) -> Meters {
        let counts_dirty_pages = self.timeline.pacer.measures_sustained_rate();
        let meters = Meters::read(&self.world, self.scenario).counting_dirty_pages(counts_dirty_pages);
        // After a fault, producers wait for the fault. In a scaled timeline, their requests are not the real ones.
        if self.busy_before.is_some() || self.scenario.scale.applied().is_some() {
            return meters;
        }
        meters.with_producer_waits(self.producers.waits())
    }

    /// Reports how far the run has come, ends processes that cannot go on, and undoes late changes of properties.
    pub(crate) fn report_progress(&mut self) {
        self.reap_failed();
        self.restore_properties();
        self.accept_losses();
        let now = self.now();
        (self.progress)(now);
    }

    /// Lets the world run until this time.
    pub async fn wait_until(&mut self, at: u64) {
        while self.now() < at {
            let next = at.min(self.now() + 1_000_000_000);
            self.rest_until(next).await;
            self.report_progress();
        }
    }
}
