//! The rate of a load over time, as far as it is decided. The phases add to it while the clients follow it.

use std::sync::{Arc, Mutex};

use runtime::lock;
use scenario::RateStep;

#[derive(Debug, Default)]
struct State {
    /// With the times of the clients' clocks. Invariant: they do not fall.
    steps: Vec<RateStep>,
    /// When the next step is expected.
    planned: u64,
    /// Whether the last step is a closed loop.
    is_closed: bool,
}

/// Clones share the curve. Before its first step the rate is 0.
#[derive(Debug, Clone, Default)]
pub struct Curve(Arc<Mutex<State>>);

impl Curve {
    /// A curve that is known to its end.
    pub fn of(origin: u64, steps: &[RateStep]) -> Self {
        let steps = steps.iter().map(|step| RateStep { from: origin.saturating_add(step.from), ..*step }).collect();
        Self(Arc::new(Mutex::new(State { steps, planned: u64::MAX, is_closed: false })))
    }

    /// Sets the rate from a time on. It will probably hold until `planned`.
    pub fn set(&self, from: u64, rate: u64, planned: u64) {
        let mut state = lock(&self.0);
        state.steps.push(RateStep { from, rate, record: None });
        state.planned = planned;
        state.is_closed = false;
    }

    /// From a time on no record comes by a schedule: each producer sends whenever its buffer has room.
    pub fn close_loop(&self, from: u64, planned: u64) {
        self.set(from, 0, planned);
        lock(&self.0).is_closed = true;
    }

    /// Whether the loop is closed now.
    pub fn is_closed(&self) -> bool {
        lock(&self.0).is_closed
    }

    /// The step that holds at a time, and its end as far as that is known.
    pub fn at(&self, time: u64) -> (RateStep, u64) {
        let steps = &lock(&self.0).steps;
        let (begun, later) = steps.split_at(steps.partition_point(|step| step.from <= time));
        (begun.last().copied().unwrap_or_default(), later.first().map_or(u64::MAX, |step| step.from))
    }

    pub fn planned(&self) -> u64 {
        lock(&self.0).planned
    }
}
