//! Random faults: nodes stop, lose their disks, and cannot reach each other.

use super::*;

impl Cluster {
    pub(super) fn inject_fault(&mut self) -> Verdict {
        if !self.has_faults {
            return Ok(());
        }

        // Half of the faults target the leader.
        let ids: Vec<NodeId> = self.nodes.keys().copied().collect();
        let victim = if self.rng.random_bool(0.5) {
            let leader = self.views().find(|(_, view)| view.role == RoleName::Leader).map(|(id, _)| id);
            leader.unwrap_or(ids[0])
        } else {
            ids[self.rng.random_range(0..ids.len())]
        };

        match self.rng.random_range(0..12) {
            0..5 => {
                // One process is killed, possibly by a power failure.
                let power = self.parameters.power_failures && self.rng.random_bool(0.6);
                self.stop(victim, power);
                if victim.0 > self.parameters.voters && self.rng.random_bool(0.3) {
                    // An observer returns with an empty disk.
                    self.nodes.get_mut(&victim).expect("known").disk = Disk::new();
                    self.invariants.on_disk_lost(victim);
                }
                let downtime = if self.rng.random_bool(0.5) {
                    self.random_micros(1_000..150_000)
                } else {
                    self.random_micros(0..4_000_000)
                };
                self.schedule_after(downtime, ScheduledEvent::Restart(victim));
            }
            5..8 => {
                // One link fails, in one or both directions.
                let other = ids[self.rng.random_range(0..ids.len())];
                let is_two_way = self.rng.random_bool(0.7);
                let outbound_outage = self.random_micros(0..3_000_000);
                let inbound_outage = self.random_micros(0..3_000_000);
                self.blocked_links.insert((victim, other));
                self.schedule_after(outbound_outage, ScheduledEvent::Heal(victim, other));
                if is_two_way {
                    self.blocked_links.insert((other, victim));
                    self.schedule_after(inbound_outage, ScheduledEvent::Heal(other, victim));
                }
            }
            8 => {
                // One node is isolated.
                let downtime = self.random_micros(0..4_000_000);
                for other in ids.into_iter().filter(|other| *other != victim) {
                    for pair in [(victim, other), (other, victim)] {
                        self.blocked_links.insert(pair);
                        self.schedule_after(downtime, ScheduledEvent::Heal(pair.0, pair.1));
                    }
                }
            }
            9 => {
                // The active controller resigns.
                if let Some(epoch) = self.nodes[&victim].process.as_ref().and_then(|process| process.active_epoch) {
                    self.step_or_hold(victim, Event::Resign { epoch })?;
                }
            }
            10 => {
                // A process is asked to stop, and starts again some time later.
                if self.nodes[&victim].process.is_some() {
                    self.step_or_hold(victim, Event::Shutdown)?;
                    let downtime = self.random_micros(5_500_000..7_000_000);
                    self.schedule_after(downtime, ScheduledEvent::Restart(victim));
                }
            }
            _ => {
                // All processes end at once.
                let power = self.parameters.power_failures;
                for id in ids {
                    self.stop(id, power);
                    let downtime = self.random_micros(1_000..500_000);
                    self.schedule_after(downtime, ScheduledEvent::Restart(id));
                }
            }
        }

        let next = self.parameters.fault_every.map(|every| self.random_duration(every)).expect("there are faults");
        self.schedule_after(next, ScheduledEvent::Fault);
        Ok(())
    }
}
