//! Faults of processes that take a while: rolling restarts, crashes at an effect, duplicate brokers.
//!
//! The driver examines them as often as hosts that are stopping.

use std::time::Duration;

use history::ClientId;
use history::hosts::{is_broker, node_id, twin_of};
use report::gauges::PartitionState;
use scenario::Details;
use world::{FaultId, Stop};

use crate::timeline::driver::Driver;
use crate::timeline::state::{ArmedCrash, Roll, RollStep, Twin};

impl Driver<'_> {
    /// Begins a rolling restart.
    pub(super) fn roll(&mut self, index: usize, hosts: &[String], pause: Duration, details: &Details) {
        let step = RollStep::Resting(self.world.now());
        let Details { to, in_sync, .. } = *details;
        self.processes.rolls.push(Roll { index, rest: hosts.iter().cloned().collect(), pause, to, in_sync, step });
    }

    /// Lets a host crash at an effect.
    pub(super) fn arm(&mut self, index: usize, host: &str, restart_after: Option<Duration>) {
        // `processes_begin` sets the id of the fault.
        let id = FaultId(u32::MAX);
        self.processes.armed.push(ArmedCrash { index, id, host: host.to_owned(), restart_after, down: None });
    }

    /// Adds a duplicate broker to a host. Returns the world's number of the duplicate broker's host.
    pub(super) fn add_twin(&mut self, index: usize, host: &str) -> Option<world::HostId> {
        let on = self.cluster.add_twin(host)?;
        self.cluster.node_disks.add(on, scenario::node::layout(self.scenario, host));
        self.with_watch(|watch| watch.add_twin(on.0, host, node_id(host)));
        self.processes.twins.push(Twin { index, host: host.to_owned(), started: false });
        Some(on)
    }

    /// Ends the processes that have stopped cleanly.
    pub(super) fn reap_stopped(&mut self) {
        let stopping = std::mem::take(&mut self.stopping);
        for (host, index) in stopping {
            if !self.cluster.has_stopped(&host) {
                self.stopping.push((host, index));
                continue;
            }
            if let Some(id) = self.cluster.id(&host) {
                // The world does not count the effects of `stop`, so they are counted here.
                if self.applied[index].ids.is_empty() && !self.applied[index].were_down.contains(&host) {
                    self.timeline.faults[index].span.hits += 1;
                }
                self.world.stop(id, Stop::Exit);
            }
        }
    }

    /// Takes the ids of the world's faults for fault `index`.
    pub(super) fn processes_begin(&mut self, index: usize) {
        let mut ids = self.applied[index].ids.iter();
        for armed in self.processes.armed.iter_mut().filter(|armed| armed.index == index) {
            armed.id = *ids.next().expect("a fault for each host");
        }
        for duplicate in
            self.processes.twins.iter_mut().filter(|duplicate| duplicate.index == index && !duplicate.started)
        {
            duplicate.started = self.cluster.start(&twin_of(&duplicate.host));
        }
    }

    /// Continues the crashes at an effect. Returns the faults that are over.
    pub(super) fn crashes_go_on(&mut self) -> Vec<usize> {
        let now = self.world.now();
        let mut over = Vec::new();
        for mut armed in std::mem::take(&mut self.processes.armed) {
            let index = armed.index;
            match armed.down {
                None if self.world.fault_state(armed.id).hits > 0 => {
                    armed.down = Some(now);
                    let fault = &mut self.timeline.faults[index];
                    if fault.down.is_empty() {
                        fault.span.start_ns = now.0;
                    }
                    fault.down.push(armed.host.clone());
                }
                Some(since) if armed.restart_after.is_some_and(|after| since + after <= now) => {
                    self.cluster.start(&armed.host);
                    self.timeline.faults[index].down.retain(|host| *host != armed.host);
                    over.push(index);
                    continue;
                }
                _ => {}
            }
            self.processes.armed.push(armed);
        }
        over.retain(|index| !self.processes.armed.iter().any(|armed| armed.index == *index));
        over
    }

    /// Continues a rolling restart. Returns `false` if it is over.
    pub(super) fn rolls_on(&mut self, roll: &mut Roll) -> bool {
        let now = self.world.now();
        let is_out_of_sync =
            roll.in_sync && !self.with_watch(|watch| watch.cluster.partitions.values().all(PartitionState::is_whole));
        match &roll.step {
            RollStep::Stopping(host) if !self.stopping.iter().any(|(of, index)| of == host && *index == roll.index) => {
                let host = host.clone();
                self.cluster.start(&host);
                self.timeline.faults[roll.index].down.clear();
                self.count_restart(roll.index);
                roll.step = RollStep::Starting(host, now);
            }
            RollStep::Leaving(member) if !self.recorder.is_in_group(*member) => {
                let startup = self.scenario.loads[usize::from(member.load)].options.shape.handling.startup_time();
                self.count_restart(roll.index);
                roll.step = RollStep::Replaced(*member, now + Duration::from_nanos(startup));
            }
            RollStep::Replaced(member, ready_at) if *ready_at <= now => {
                self.applied[roll.index].resting.clear();
                self.update_resting();
                roll.step = RollStep::Joining(*member);
            }
            RollStep::Joining(member) if self.recorder.is_in_group(*member) || self.recorder.is_absent(*member) => {
                roll.step = RollStep::Resting(now + roll.pause);
            }
            // Nothing tells when a program is ready.
            RollStep::Starting(host, _) if node_id(host).is_none() => roll.step = RollStep::Resting(now + roll.pause),
            // The process crashed, or another fault stopped it, which is not the concern of this one.
            RollStep::Starting(host, _) if !self.cluster.is_up(host) => roll.step = RollStep::Resting(now),
            RollStep::Starting(..) | RollStep::Resting(_) if is_out_of_sync => {}
            RollStep::Starting(host, since) => {
                if self.with_watch(|watch| watch.cluster.serves_since(node_id(host), is_broker(host), *since)) {
                    roll.step = RollStep::Resting(now + roll.pause);
                }
            }
            RollStep::Resting(until) if *until <= now => {
                let next = loop {
                    match roll.rest.pop_front() {
                        // A host that is already down is skipped.
                        Some(host) if !self.cluster.is_up(&host) => {}
                        Some(host) if self.member_on(&host).is_some_and(|it| self.recorder.is_absent(it)) => {}
                        other => break other,
                    }
                };
                let Some(host) = next else { return false };
                if let Some(member) = self.member_on(&host) {
                    self.applied[roll.index].resting = vec![member];
                    self.update_resting();
                    roll.step = RollStep::Leaving(member);
                    return true;
                }
                if let Some((traced, to)) = self.cluster.traced.as_ref().zip(roll.to) {
                    traced.nodes.replace(&host, to);
                }
                self.cluster.ask_to_stop(&host);
                self.stopping.push((host.clone(), roll.index));
                self.timeline.faults[roll.index].down = vec![host.clone()];
                roll.step = RollStep::Stopping(host);
            }
            RollStep::Stopping(_)
            | RollStep::Leaving(_)
            | RollStep::Replaced(..)
            | RollStep::Joining(_)
            | RollStep::Resting(_) => {}
        }
        true
    }

    fn member_on(&self, host: &str) -> Option<ClientId> {
        self.scenario.client_on(host).map(|(load, client)| ClientId::new(load, client))
    }

    /// A rolling restart has had an effect.
    fn count_restart(&self, index: usize) {
        for id in &self.applied[index].ids {
            self.world.count_hits(*id, 1);
        }
    }

    /// The time of `for` is over, so crashes that have not happened are cancelled. Returns `true` if the fault goes
    /// on because hosts that crashed must be started again.
    pub(super) fn cancel_crashes(&mut self, index: usize) -> bool {
        for armed in std::mem::take(&mut self.processes.armed) {
            if armed.index == index && armed.down.is_none() {
                self.world.heal(armed.id);
                self.missed(index, &armed.host);
            } else {
                self.processes.armed.push(armed);
            }
        }
        self.processes.armed.iter().any(|armed| armed.index == index && armed.restart_after.is_some())
    }

    fn missed(&mut self, index: usize, host: &str) {
        self.timeline.miss(index, format!("never triggered: {host} did not reach the crash point"));
    }

    /// The fault ends, so crashes and restarts that have not happened are cancelled.
    pub(super) fn processes_end(&mut self, index: usize) {
        self.processes.rolls.retain(|roll| roll.index != index);
        self.processes.relocations.retain(|relocation| relocation.index != index);
        for armed in std::mem::take(&mut self.processes.armed) {
            if armed.index != index {
                self.processes.armed.push(armed);
            } else if armed.down.is_none() {
                self.missed(index, &armed.host);
            }
        }
        for duplicate in std::mem::take(&mut self.processes.twins) {
            if duplicate.index != index {
                self.processes.twins.push(duplicate);
                continue;
            }
            if let Some(id) = self.cluster.id(&twin_of(&duplicate.host)) {
                self.world.stop(id, Stop::Kill);
            }
            if self.cluster.is_up(&duplicate.host) {
                self.processes.outlived.push(duplicate.host.clone());
            }
            // The original may have given up, so it is started again.
            self.timeline.faults[index].down.push(duplicate.host);
        }
    }
}
