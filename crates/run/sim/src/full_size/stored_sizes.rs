//! Measures how much space records take in the logs. That depends on the real batches, so it needs a full-size window.

use history::SendOutcome;
use scenario::Scenario;

use crate::full_size::runner::{Stop, WindowRunner};
use crate::full_size::sizing::Sizing;
use crate::full_size::state::State;
use crate::full_size::window;
use crate::outcome::Finished;

/// The records that a topic received in a window.
#[derive(Clone, Debug)]
pub struct StoredSize {
    pub topic: String,
    pub records: u64,
    pub value_bytes: u64,
    /// In one replica of each partition.
    pub log_bytes: u64,
}

/// Measures the size of the records of `plan` where it is not known, and notes it in `scenario`.
pub(crate) fn measure_stored_sizes(
    plan: &Scenario,
    scenario: &mut Scenario,
    runner: &mut WindowRunner<'_>,
) -> Result<(), Stop> {
    let names = plan.topics_of_unknown_size();
    if names.is_empty() {
        return Ok(());
    }

    for size in stored_sizes(plan, runner)?.into_iter().filter(|size| names.contains(&size.topic)) {
        scenario.set_stored_size(&size.topic, size.records, size.value_bytes, size.log_bytes);
    }
    Ok(())
}

/// Topics without records are left out.
pub(crate) fn stored_sizes(plan: &Scenario, runner: &mut WindowRunner<'_>) -> Result<Vec<StoredSize>, Stop> {
    let state = State::typical(plan);
    let window = window::build(plan, &state, &Sizing::of(plan, &state).shortest_layout());
    Ok(runner.run_all(&[(state.describe(plan), window)], &|_, finished| count_records(&finished))?.remove(0))
}

fn count_records(Finished { plan, evidence, volumes, .. }: &Finished) -> Vec<StoredSize> {
    let sampled_ns = volumes.samples.last().map_or(0, |(at_ns, _)| *at_ns);
    let mut sizes = Vec::new();
    for topic in &plan.topics {
        let name = &topic.name.value;
        let mut records = 0;
        let mut value_bytes = 0;
        for send in evidence.history.sends.iter().filter(|send| send.partition.topic == **name) {
            if matches!(send.outcome, SendOutcome::Ok(_)) && send.done_ns <= sampled_ns {
                records += 1;
                value_bytes += u64::from(send.size);
            }
        }

        if records > 0
            && let Some(log_bytes) = volumes.logs.get(name)
        {
            let log_bytes = log_bytes / u64::from(topic.replicas.value);
            sizes.push(StoredSize { topic: name.clone(), records, value_bytes, log_bytes });
        }
    }
    sizes
}
