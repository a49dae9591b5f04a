//! Begins and ends faults of processes and of whole machines.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use runtime::{EffectPoint, Observation, Side, cause::Cause};

use crate::causes::Harm;
use crate::disk::device::Device;
use crate::fault::process::{CrashPoint, ProcessFault};
use crate::host::End;
use crate::ids::{FaultId, HostId};
use crate::inner::Inner;
use crate::words::Kind;

impl ProcessFault {
    /// The targets of the fault, as a scenario names them.
    pub(super) fn target(&self, inner: &Inner) -> String {
        match self {
            Self::Kill(host) | Self::Stop(host) | Self::Pause(host) | Self::Wipe(host) => inner.names(&[*host]),
            Self::PowerOff { hosts, .. } | Self::Roll(hosts) => inner.names(hosts),
            Self::CrashAt { host, effect, side, nth } => {
                let side = if *side == Side::Before { "before" } else { "after" };
                format!("{} {side} {} #{nth}", inner.names(&[*host]), effect.name())
            }
            Self::Twin { of, on } => format!("{} on {}", inner.names(&[*of]), inner.names(&[*on])),
        }
    }
}

impl Inner {
    pub(super) fn apply_process(&mut self, id: FaultId, fault: ProcessFault) {
        match fault {
            ProcessFault::Kill(host) => self.end_process_by_fault(id, host, End::Killed),
            ProcessFault::Stop(host) => self.end_process_by_fault(id, host, End::Exited),
            ProcessFault::Pause(host) => {
                if let Some(process) = &self.host(host).process {
                    let start = process.start;
                    self.faults.paused.push((id, start));
                    self.record_fault_hit(id, host, host, Harm::Blocks);
                    self.pause(host);
                }
            }
            ProcessFault::PowerOff { hosts, lose, torn_write } => {
                for host in hosts {
                    let was_running = self.host(host).process.is_some();
                    let loss = self.power_off(host, lose, torn_write);
                    let state = &mut self.faults.all[id.0 as usize];
                    state.hits += u64::from(was_running || !loss.is_empty());
                    state.losses.push((host, loss));
                }
            }
            // The caller stops the hosts one by one, and counts those stops as the hits.
            ProcessFault::Roll(_) => {}
            ProcessFault::CrashAt { host, effect, side, nth } => {
                let state = self.host_mut(host);
                state.crash_points.push(CrashPoint { fault: id, effect, side, left: nth.max(1) });
                if let Some(process) = &state.process {
                    process.armed.store(true, Relaxed);
                }
            }
            ProcessFault::Wipe(host) => self.wipe(id, host),
            ProcessFault::Twin { of, on } => self.copy_disks(id, of, on),
        }
    }

    /// Ends the process on `host` if a `crash_at` fault is due at this effect. Returns whether it did.
    pub fn maybe_crash_at(&mut self, host: HostId, effect: EffectPoint, side: Side) -> bool {
        let points = &mut self.host_mut(host).crash_points;
        let mut due = None;
        for (index, point) in points.iter_mut().enumerate() {
            if (point.effect, point.side) == (effect, side) {
                point.left -= 1;
                if point.left == 0 && due.is_none() {
                    due = Some(index);
                }
                point.left = point.left.max(1);
            }
        }

        let Some(index) = due else { return false };
        let fault = points.remove(index).fault;
        self.faults.hit(fault);
        self.end_process(host, End::Killed, true);
        true
    }

    fn wipe(&mut self, id: FaultId, host: HostId) {
        let had_files = self.host(host).devices.values().any(|device| device.names.files().next().is_some());
        if had_files || self.host(host).process.is_some() {
            self.faults.hit(id);
        }

        self.end_process(host, End::Killed, true);
        for device in self.host_mut(host).devices.values_mut() {
            device.wipe();
        }

        let cause = Cause(self.begin_event(Some(host), Kind::Wiped, 0));
        self.observe(Some(host), cause, Observation::DiskReplaced);
    }

    fn copy_disks(&mut self, id: FaultId, of: HostId, on: HostId) {
        assert!(self.host(on).process.is_none(), "a process runs on {}", self.host(on).name);
        for device in self.host_mut(on).devices.values_mut() {
            device.wipe();
        }

        let read = |(name, device): (&Arc<str>, &Device)| (Arc::clone(name), device.image());
        let disks: Vec<_> = self.host(of).devices.iter().map(read).collect();
        let now = self.now;
        for (name, image) in disks {
            let profile = self.host(of).devices[&name].profile;
            let device = self.device_mut(on, &name);
            device.profile = profile;
            device.restore(now, image);
        }

        self.faults.hit(id);
        let cause = Cause(self.begin_event(Some(on), Kind::Wiped, 1));
        self.observe(Some(on), cause, Observation::DiskReplaced);
    }

    pub(super) fn heal_process(&mut self, id: FaultId, fault: ProcessFault) {
        match fault {
            ProcessFault::Pause(host) => {
                let start = self.faults.paused.iter().find(|(fault, _)| *fault == id).map(|(_, start)| *start);
                if start.is_some_and(|start| self.is_running(host, start)) {
                    self.resume(host);
                }
            }
            ProcessFault::CrashAt { host, .. } => {
                let state = self.host_mut(host);
                state.crash_points.retain(|point| point.fault != id);
                if let (Some(process), true) = (&state.process, state.crash_points.is_empty()) {
                    process.armed.store(false, Relaxed);
                }
            }
            ProcessFault::Kill(_)
            | ProcessFault::Stop(_)
            | ProcessFault::PowerOff { .. }
            | ProcessFault::Roll(_)
            | ProcessFault::Wipe(_)
            | ProcessFault::Twin { .. } => {}
        }
    }

    fn end_process_by_fault(&mut self, id: FaultId, host: HostId, end: End) {
        if self.host(host).process.is_some() {
            self.faults.hit(id);
            self.end_process(host, end, true);
        }
    }
}
