//! Begins and ends faults of clocks.

use std::sync::Arc;

use runtime::Fact;

use crate::clock::ClockSetting;
use crate::fault::clock::{ClockFault, WrongClock};
use crate::fault::registry::AnyFault;
use crate::ids::{FaultId, HostId};
use crate::inner::Inner;

impl ClockFault {
    /// The hosts of the fault, as a scenario names them.
    pub(super) fn target(&self, inner: &Inner) -> String {
        inner.names(&[self.host()])
    }
}

impl Inner {
    pub(super) fn apply_clock(&mut self, id: FaultId, fault: ClockFault) {
        let host = fault.host();
        if let ClockFault::Jump { by, .. } = fault {
            let setting = &mut self.host_mut(host).clock_setting;
            setting.offset = setting.offset.saturating_add(by);
            if self.host(host).process.is_some() {
                self.faults.hit(id);
            }
        } else {
            let before = self.readings(id, host);
            self.faults.wrong_clocks.push(WrongClock { id, host, before });
        }
        self.adjust_clock(host);
    }

    pub(super) fn heal_clock(&mut self, id: FaultId, fault: ClockFault) {
        self.count_readings();
        self.faults.wrong_clocks.retain(|wrong| wrong.id != id);
        self.adjust_clock(fault.host());
    }

    /// Updates the hit counts of clock faults. Clocks are read without the world's lock, so they count their readings
    /// themselves.
    pub(super) fn count_readings(&mut self) {
        for index in 0..self.faults.wrong_clocks.len() {
            let WrongClock { id, host, before } = self.faults.wrong_clocks[index];
            self.faults.all[id.0 as usize].hits = self.readings(id, host) - before;
        }
    }

    /// The number of readings of this host's clocks that the fault can have affected.
    fn readings(&self, id: FaultId, host: HostId) -> u64 {
        let clock = &self.host(host).clock;
        match self.faults.all[id.0 as usize].fault {
            AnyFault::Clock(ClockFault::Drift { .. }) => clock.reads(),
            _ => clock.wall_reads(),
        }
    }

    /// Sets the clocks of `host` from their base setting and all active faults.
    pub fn adjust_clock(&mut self, host: HostId) {
        let ClockSetting { mut offset, mut drift_ppm, mut frozen } = self.host(host).clock_setting;
        for wrong in self.faults.wrong_clocks.iter().filter(|wrong| wrong.host == host) {
            match self.faults.all[wrong.id.0 as usize].fault {
                AnyFault::Clock(ClockFault::Offset { by, .. }) => offset = offset.saturating_add(by),
                AnyFault::Clock(ClockFault::Drift { ppm, .. }) => drift_ppm = drift_ppm.saturating_add(ppm),
                AnyFault::Clock(ClockFault::Freeze(_)) => frozen = true,
                _ => {}
            }
        }

        let clock = Arc::clone(&self.host(host).clock);
        clock.count_reads(self.faults.wrong_clocks.iter().any(|wrong| wrong.host == host));
        let before_ns = clock.error_ns(self.now);
        clock.set(self.now, ClockSetting { offset, drift_ppm, frozen });

        let wall_ppm = if frozen { -1_000_000 } else { drift_ppm };
        self.report(host, Fact::ClockSet { before_ns, after_ns: clock.error_ns(self.now), drift_ppm: wall_ppm });
        self.report(host, Fact::TimersSet { drift_ppm });

        // A new drift changes the true time at which the host's timers expire.
        self.heap.move_timers(host, |mono| clock.true_time(mono).max(self.now));
    }
}
