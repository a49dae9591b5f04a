//! The checker of programs reads the traffic of the project's own loads. They are correct, so it must accuse none.

use report::{Build, CheckOutcome, RunResult};
use sim::{Extras, Options};

fn run(text: &str, seed: u64) -> RunResult {
    let build = Build { version: String::new(), commit: String::new(), profile: String::new() };
    let options = Options { path: String::new(), sets: Vec::new(), seed, trace: None, build, record: None };
    let extras = Extras { checks_loads: true, ..Extras::default() };
    sim::run(&scenario::good(text), &options, extras, &mut |_| {}).expect("a run").result
}

#[test]
fn no_load_is_accused_under_random_faults() {
    let mut held = Vec::new();
    for seed in 1..=3 {
        let result = run(include_str!("../../../../../scenarios/swarm.toml"), seed);
        assert_eq!(result.findings.violation(), None, "seed {seed}");
        let rows = result.findings.checks.iter().filter(|row| matches!(row.outcome, CheckOutcome::Held { .. }));
        held.extend(rows.map(|row| row.slug.clone()));
    }
    for slug in ["acked-lost", "retry-duplicate", "reordered", "foreign-commit", "skipped", "stalled"] {
        assert!(held.iter().any(|it| it == slug), "{slug} judged nothing");
    }
}
