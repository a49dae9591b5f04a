//! Property tests: replication stays safe and live for any order of events.

use proptest::prelude::*;
use proptest::test_runner::{RngAlgorithm, TestRng, TestRunner};

use crate::simulation;

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, max_shrink_iters: 20_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn random_schedules_violate_no_invariant(min_isr in 1..=2usize, actions in simulation::schedule(1..700)) {
        simulation::run(min_isr, &actions)?;
    }
}

/// The property test would prove nothing if its schedules never reached the interesting states.
#[test]
fn random_schedules_reach_divergence_truncation_and_isr_changes() {
    let config = ProptestConfig { cases: 500, failure_persistence: None, ..ProptestConfig::default() };
    let mut runner = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));
    runner
        .run(&simulation::schedule(200..700), |actions| simulation::run(2, &actions))
        .expect("no invariant is violated");
    let reached = instrument::reached();
    for name in
        ["diverging_epoch_answered", "follower_truncated", "isr_changed", "isr_expansion_asked", "isr_shrink_asked"]
    {
        assert!(reached.contains_key(name), "{name} was never reached: {reached:?}");
    }
}
