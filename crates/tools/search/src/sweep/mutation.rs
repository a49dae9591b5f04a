//! Changes the random faults of a plan: drops one, moves one, or copies some from the same plan or from another.

use protocol::hash::splitmix64;
use protocol::run_time::MILLISECOND;
use scenario::{At, FaultLine, Scenario, TriggerEvent};

/// A plan with so many faults gets no copies.
const FULL: usize = 200;

/// Random numbers that follow from a seed (SplitMix64).
pub struct Rng(pub u64);

impl Rng {
    /// A number below `end`; 0 if there is none.
    pub fn below(&mut self, end: u64) -> u64 {
        splitmix64(&mut self.0) % end.max(1)
    }

    pub fn index(&mut self, length: usize) -> usize {
        self.below(length as u64) as usize
    }
}

/// The plan with one to four changes of the faults in the phase `window`. It need not be a valid scenario.
pub fn mutate(plan: &Scenario, donor: &Scenario, window: &str, rng: &mut Rng) -> Scenario {
    let is_drawn =
        |fault: &FaultLine| fault.within_budget && matches!(&fault.at.value, At::Phase(name, _) if name == window);
    let length = plan.phases.iter().find(|phase| phase.name.value == window).map_or(1, |phase| phase.length);
    let shift = |fault: &mut FaultLine, by: u64| {
        if let At::Phase(_, offset) = &mut fault.at.value {
            *offset = (*offset + by) % length;
        }
    };
    let (mut drawn, fixed): (Vec<FaultLine>, Vec<FaultLine>) = plan.faults.iter().cloned().partition(is_drawn);
    // Another fault budget has other faults.
    let donor = if donor.expect.keep == plan.expect.keep { donor } else { plan };
    for _ in 0..=rng.below(4) {
        let index = rng.index(drawn.len());
        match rng.below(if drawn.len() < FULL { 100 } else { 45 }) {
            0..20 if !drawn.is_empty() => drop(drawn.remove(index)),
            // Up to a twentieth of the phase earlier or later.
            20..45 if !drawn.is_empty() => {
                shift(&mut drawn[index], length - length / 20 + rng.below(length / 10 / MILLISECOND) * MILLISECOND)
            }
            choice => {
                let source = if choice < 70 { plan } else { donor };
                let from = &source.faults;
                let some = from.iter().skip(rng.index(from.len())).filter(|it| is_drawn(it)).take(1 + rng.index(5));
                let mut copies = relabelled(some.cloned().collect(), rng);
                let by = rng.below(length / MILLISECOND) * MILLISECOND;
                for fault in &mut copies {
                    shift(fault, by);
                }
                drawn.extend(copies);
            }
        }
    }
    Scenario { faults: [fixed, drawn].concat(), ..plan.clone() }
}

/// Gives faults new labels. One that follows another of them still does.
fn relabelled(mut faults: Vec<FaultLine>, rng: &mut Rng) -> Vec<FaultLine> {
    for index in 0..faults.len() {
        let new = format!("copy-{}-{}", rng.below(100_000), faults[index].action.word());
        let old = std::mem::replace(&mut faults[index].label, new.clone());
        for trigger in faults.iter_mut().filter_map(|fault| fault.on.as_mut()) {
            if matches!(&trigger.event.value, TriggerEvent::Struck(label) if *label == old) {
                trigger.event.value = TriggerEvent::Struck(new.clone());
            }
        }
    }
    faults
}
