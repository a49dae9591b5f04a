//! The verdicts of fuzzer clients on the operating system, which takes no facts.

use std::sync::Arc;

use protocol::Str;
use runtime::surprise::Surprise;

use crate::record::state::Recorder;

#[derive(Default)]
pub struct CheckedResponses {
    /// By load: how many responses its clients have checked, with those that they did not permit.
    pub counts: Vec<u64>,
    /// Those that they did not permit, each with the name of its client.
    pub surprises: Vec<(Str, Arc<Surprise>)>,
}

impl Recorder {
    pub fn note_response(&self, load: u16, client: &Str, surprise: Option<Arc<Surprise>>) {
        self.with(|state| {
            *state.checked_responses.entry(load).or_default() += 1;
            if let Some(surprise) = surprise {
                state.surprises.push((client.clone(), surprise));
            }
        });
    }

    /// The brokers of the run are not ours.
    pub fn set_other_brokers(&self) {
        self.with(|state| state.has_other_brokers = true);
    }

    /// Whether the brokers have the limits of docs/broker/operation.md, which Kafka lacks.
    pub fn has_own_limits(&self) -> bool {
        self.with(|state| !state.has_other_brokers)
    }

    /// The verdicts so far. Empty if there are none.
    pub fn checked_responses(&self) -> CheckedResponses {
        self.with(|state| {
            let mut counts = Vec::new();
            for (load, count) in &state.checked_responses {
                *history::counts::slot(&mut counts, usize::from(*load)) = *count;
            }
            CheckedResponses { counts, surprises: state.surprises.clone() }
        })
    }
}
