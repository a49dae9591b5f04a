//! The simulation finds the injected bug `hw_uses_committed_isr`. This test has a binary of its own, because an
//! injected bug applies to the whole process.

#[path = "all/simulation/mod.rs"]
mod simulation;

use proptest::test_runner::{Config, RngAlgorithm, TestError, TestRng, TestRunner};

#[test]
fn simulation_detects_a_high_watermark_that_ignores_a_pending_isr_expansion() {
    instrument::plant("hw_uses_committed_isr");
    let config = Config { cases: 4_000, max_shrink_iters: 0, failure_persistence: None, ..Config::default() };
    let rng = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    let mut runner = TestRunner::new_with_rng(config, rng);
    let outcome = runner.run(&simulation::schedule(200..700), |actions| simulation::run(1, &actions));
    match outcome {
        Err(TestError::Fail(why, _)) => {
            let why = why.message().to_owned();
            assert!(why.starts_with("C-"), "expected a violated invariant, not a panic: {why}");
        }
        other => panic!("no schedule violated an invariant: {other:?}"),
    }
}
