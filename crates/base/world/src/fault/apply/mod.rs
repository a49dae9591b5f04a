//! Begins and ends faults. Each family of faults has its own file.

mod clock;
mod disk;
mod network;
mod process;

use std::time::Duration;

use protocol::run_time::{Time, nanos};
use runtime::{Observation, WireMessage, cause::Cause};

use crate::fault::refinement::Refinement;
use crate::fault::registry::{AnyFault, FaultState};
use crate::fault::vocabulary::VOCABULARY;
use crate::ids::{FaultId, HostId};
use crate::inner::Inner;
use crate::net::aim::Effect;
use crate::words::Kind;
use crate::world::World;

impl World {
    /// Applies a fault now. `label` is its name in reports.
    pub fn begin_fault(&self, label: String, fault: AnyFault, refinement: Refinement) -> FaultId {
        self.with(|inner| inner.apply(label, fault, refinement))
    }

    /// Lets a message that a fault is holding arrive `after` this delay. Returns whether that is earlier than planned.
    pub fn release_message(&self, message: &WireMessage, after: Duration) -> bool {
        self.with(|inner| inner.release(message, inner.now.saturating_add(nanos(after))))
    }

    /// Ends a lasting fault. Does nothing if it has ended.
    pub fn heal(&self, id: FaultId) {
        self.with(|inner| inner.heal(id));
    }

    /// The state of every fault that has been applied so far.
    pub fn fault_states(&self) -> Vec<FaultState> {
        self.with(|inner| {
            inner.count_readings();
            inner.faults.all.clone()
        })
    }

    /// Counts the hits of a fault that is carried out by code outside the world.
    pub fn count_hits(&self, id: FaultId, hits: u64) {
        self.with(|inner| {
            for _ in 0..hits {
                inner.faults.hit(id);
            }
        });
    }

    /// The state of one fault.
    pub fn fault_state(&self, id: FaultId) -> FaultState {
        self.with(|inner| {
            inner.count_readings();
            inner.faults.all[id.0 as usize].clone()
        })
    }
}

impl Inner {
    fn apply(&mut self, label: String, fault: AnyFault, refinement: Refinement) -> FaultId {
        let id = FaultId(self.faults.all.len() as u32);
        let kind = VOCABULARY.iter().position(|word| word.word == fault.word()).unwrap_or_default();
        let cause = Cause(self.begin_event(None, Kind::Fault, kind as u64));
        let what = self.describe(&fault);
        self.observe(None, cause, Observation::FaultBegan { label: label.clone(), what });
        self.report_hindrance(&fault, true);

        let began = Time(self.now);
        let state = FaultState { id, label, fault: fault.clone(), began, ended: None, hits: 0, losses: Vec::new() };
        self.faults.all.push(state);

        match fault {
            AnyFault::Network(fault) => self.apply_network(id, fault, refinement),
            AnyFault::Process(fault) => self.apply_process(id, fault),
            AnyFault::Disk(fault) => self.apply_disk(id, fault, refinement),
            AnyFault::Clock(fault) => self.apply_clock(id, fault),
            AnyFault::ForceError(fault) => {
                self.add_message_fault(id, fault.requests(), refinement, Effect::Force(fault))
            }
        }
        id
    }

    fn heal(&mut self, id: FaultId) {
        let now = self.now;
        let Some(state) = self.faults.all.get_mut(id.0 as usize) else { return };
        if state.ended.is_some() {
            return;
        }
        state.ended = Some(Time(now));

        let fault = state.fault.clone();
        let label = state.label.clone();
        let cause = Cause(self.begin_event(None, Kind::Healed, u64::from(id.0)));
        self.observe(None, cause, Observation::FaultEnded { label });
        self.report_hindrance(&fault, false);

        match fault {
            AnyFault::Network(fault) => self.heal_network(id, fault),
            AnyFault::Process(fault) => self.heal_process(id, fault),
            AnyFault::Disk(fault) => self.heal_disk(id, fault),
            AnyFault::Clock(fault) => self.heal_clock(id, fault),
            AnyFault::ForceError(_) => self.net.message_faults.retain(|aim| aim.fault != id),
        }
    }

    /// The fault as a scenario describes it.
    fn describe(&self, fault: &AnyFault) -> String {
        let target = match fault {
            AnyFault::Network(fault) => fault.target(self),
            AnyFault::Process(fault) => fault.target(self),
            AnyFault::Disk(fault) => fault.target(self),
            AnyFault::Clock(fault) => fault.target(self),
            AnyFault::ForceError(fault) => fault.requests().describe(self),
        };
        format!("{} {target}", fault.word())
    }

    /// The names of hosts, in braces if there are several.
    fn names(&self, hosts: &[HostId]) -> String {
        let names: Vec<&str> = hosts.iter().map(|host| &*self.host(*host).name).collect();
        if let [name] = names[..] { name.to_owned() } else { format!("{{{}}}", names.join(", ")) }
    }
}
