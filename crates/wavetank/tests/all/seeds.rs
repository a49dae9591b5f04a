//! One seed decides a test, and the command of a failure repeats it.

#![expect(clippy::disallowed_types, reason = "a user's code may have a `HashSet`")]

use std::collections::HashSet;
use std::process::Command;

use crate::support::{test, write};

/// Fails for some seeds, by the order of a `HashSet`.
#[test]
#[ignore = "the tests below run it"]
fn flaky() {
    let test = test("once = true", "", async |process| {
        let keys: Vec<_> = HashSet::from(["a", "b", "c"]).into_iter().collect();
        for key in &keys {
            write(&process, key).await?;
            process.env.sleep(std::time::Duration::from_millis(key.as_bytes()[0].into())).await;
        }
        assert_ne!(keys[0], "a");
        Ok(())
    });
    test.assert_passes(1..30);
}

/// What [`flaky`] prints in a process of its own.
fn output_of_flaky(seeds: Option<&str>) -> String {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--ignored", "--exact", "seeds::flaky"]).env_remove("WAVETANK_SEEDS");
    let output = command.envs(seeds.map(|seeds| ("WAVETANK_SEEDS", seeds))).output().unwrap();
    assert!(!output.status.success());
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn a_seed_that_fails_after_others_fails_alone_with_the_same_report() {
    let all = output_of_flaky(None);
    let command = all.lines().find_map(|line| line.strip_prefix("repro  WAVETANK_SEEDS=")).expect(&all);
    assert!(command.ends_with(&format!("cargo test -p {} -- --exact seeds::flaky", env!("CARGO_PKG_NAME"))), "{all}");
    assert!(all.contains("seed 1 passed, trace "), "{all}");
    assert!(all.contains("FAIL   app-1 panicked") && all.contains("assertion `left != right` failed"), "{all}");

    let alone = output_of_flaky(command.split(' ').next());
    let report = |output: &str| output[output.find("did not pass").unwrap()..output.find("repro").unwrap()].to_owned();
    assert_eq!(report(&alone), report(&all));
    assert!(!alone.contains("passed, trace"), "{alone}");
}

#[test]
fn seeds_that_cannot_be_read_fail_the_test() {
    for seeds in ["seven", "", "5..5", "1..=3", "18446744073709551615"] {
        let output = output_of_flaky(Some(seeds));
        assert!(output.contains("names no seeds: write `7`, or `1..101`"), "{output}");
    }
}

#[test]
#[should_panic = "a test without a seed tests nothing"]
fn no_seed_is_no_pass() {
    test("once = true", "", async |_| Ok(())).assert_passes([]);
}
