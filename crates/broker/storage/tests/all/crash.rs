//! After a crash or a power loss at any point, the recovered log is the longest valid prefix and contains everything
//! that was fsynced.

use crate::support::Random;
use crate::support::model::Model;

/// Ten thousand crashes, a few during the life of each log.
#[test]
fn crashes_lose_no_synced_batches() {
    let mut crashes = 0;
    let mut failures = 0;
    for seed in 0..2_000 {
        let outcome = std::panic::catch_unwind(|| life(seed));
        let (crashed, failed) = outcome.unwrap_or_else(|_| panic!("seed {seed}"));
        crashes += crashed;
        failures += failed;
    }
    assert!(crashes >= 10_000, "{crashes} crashes");
    assert!(failures >= 1_000, "the disk was full {failures} times");
}

/// The same for open and aborted transactions.
#[test]
fn crashes_keep_transactions_consistent() {
    for seed in 0..1_000 {
        let outcome = std::panic::catch_unwind(|| {
            let mut random = Random::new(seed);
            live(Model::transactional(&mut random), random)
        });
        outcome.unwrap_or_else(|_| panic!("seed {seed}"));
    }
}

fn life(seed: u64) -> (u64, u64) {
    let mut random = Random::new(seed);
    live(Model::new(&mut random), random)
}

fn live(mut model: Model, mut random: Random) -> (u64, u64) {
    for _ in 0..5 {
        for _ in 0..10 + random.below(90) {
            model.act(&mut random);
        }
        model.crash(&mut random);
        if random.chance(8) {
            model.close(&mut random);
        }
    }
    (model.crashes, model.failures)
}
