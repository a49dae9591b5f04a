//! Random faults: nodes stop, lose their disks, and cannot reach each other.

use super::*;

impl Cluster {
    pub(super) fn fault(&mut self) -> Verdict {
        if !self.chaos {
            return Ok(());
        }
        let ids: Vec<NodeId> = self.nodes.keys().copied().collect();
        let victim = if self.rng.random_bool(0.5) {
            let leader = self.views().find(|(_, view)| view.role == RoleName::Leader).map(|(id, _)| id);
            leader.unwrap_or(ids[0])
        } else {
            ids[self.rng.random_range(0..ids.len())]
        };
        match self.rng.random_range(0..12) {
            0..5 => {
                let power = self.life.power && self.rng.random_bool(0.6);
                self.stop(victim, power);
                if victim.0 > self.life.voters && self.rng.random_bool(0.3) {
                    // An observer returns with an empty disk.
                    self.nodes.get_mut(&victim).expect("known").disk = Disk::new();
                    self.promises.forgets(victim);
                }
                let away =
                    if self.rng.random_bool(0.5) { self.micros(1_000..150_000) } else { self.micros(0..4_000_000) };
                self.at(away, Happening::Restart(victim));
            }
            5..8 => {
                let other = ids[self.rng.random_range(0..ids.len())];
                let both = self.rng.random_bool(0.7);
                let forth = self.micros(0..3_000_000);
                let back = self.micros(0..3_000_000);
                self.cut.insert((victim, other));
                self.at(forth, Happening::Heal(victim, other));
                if both {
                    self.cut.insert((other, victim));
                    self.at(back, Happening::Heal(other, victim));
                }
            }
            8 => {
                // One node is isolated.
                let away = self.micros(0..4_000_000);
                for other in ids.into_iter().filter(|other| *other != victim) {
                    for pair in [(victim, other), (other, victim)] {
                        self.cut.insert(pair);
                        self.at(away, Happening::Heal(pair.0, pair.1));
                    }
                }
            }
            9 => {
                // The host of a leader gives up.
                if let Some(epoch) = self.nodes[&victim].process.as_ref().and_then(|process| process.leads) {
                    self.step_or_hold(victim, Event::Resign { epoch })?;
                }
            }
            10 => {
                // A process is asked to stop, and starts again some time later.
                if self.nodes[&victim].process.is_some() {
                    self.step_or_hold(victim, Event::Shutdown)?;
                    let away = self.micros(5_500_000..7_000_000);
                    self.at(away, Happening::Restart(victim));
                }
            }
            _ => {
                // All processes end at once.
                let power = self.life.power;
                for id in ids {
                    self.stop(id, power);
                    let away = self.micros(1_000..500_000);
                    self.at(away, Happening::Restart(id));
                }
            }
        }
        let next = self.life.fault_every.map(|every| self.around(every)).expect("there are faults");
        self.at(next, Happening::Fault);
        Ok(())
    }
}
