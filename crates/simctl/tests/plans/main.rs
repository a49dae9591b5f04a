//! Regression plans: small scenarios that reach a rare order of events in most seeds. The [`head`] of each says what it
//! is kept for.

#![expect(clippy::disallowed_methods, reason = "a test reads its files")]

mod head;
mod known;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;

use head::Claim;
use serde_json::Value;
use sim::catalog::{ReasonKind, reasons};

/// The most seeds that a plan tries. A claim that holds in two thirds of all seeds is missed once in 20,000 builds.
const MAX_SEEDS: u64 = 12;
/// The number of seeds in which each claim must hold.
const REQUIRED_SEEDS: usize = 2;

const PASSED: Option<i32> = Some(0);
/// A guarantee was violated, or an SLO was missed.
const FAILED: [Option<i32>; 2] = [Some(1), Some(3)];
const INCONCLUSIVE: Option<i32> = Some(4);

struct Plan {
    path: PathBuf,
    claims: Vec<Claim>,
}

struct Run {
    code: Option<i32>,
    report: String,
    /// The content of `result.json`; null if there is none.
    result: Value,
}

/// The files below a folder that have this extension.
fn files(folder: &Path, extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in folder.read_dir().expect("a folder") {
        let path = entry.expect("a file").path();
        if path.is_dir() {
            found.extend(files(&path, extension));
        } else if path.extension().is_some_and(|it| it == extension) {
            found.push(path);
        }
    }
    found
}

fn claims_in(path: &Path, marker: &str) -> Vec<Claim> {
    head::claims(&std::fs::read_to_string(path).expect("a text"), marker)
}

fn plans() -> Vec<Plan> {
    let paths = files(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/plans"), "toml");
    paths.into_iter().map(|path| Plan { claims: claims_in(&path, "#"), path }).collect()
}

/// The claims of the plans and of the directed tests in all crates.
fn all_claims() -> Vec<Claim> {
    let mut claims: Vec<Claim> = plans().into_iter().flat_map(|plan| plan.claims).collect();
    for path in files(&Path::new(env!("CARGO_MANIFEST_DIR")).join(".."), "rs") {
        claims.extend(claims_in(&path, "//"));
    }
    claims
}

impl Plan {
    fn run(&self, seed: u64, plant: Option<&str>) -> Run {
        let out = tempfile::tempdir().expect("a folder");
        let mut command = Command::new(env!("CARGO_BIN_EXE_simctl"));
        command.env("WAVETANK_VERBOSE", "1");
        command.arg("run").arg(&self.path).arg("--seed").arg(seed.to_string()).arg("--out").arg(out.path());
        if let Some(plant) = plant {
            command.args(["--plant", plant, "--set", "timeline.fail_fast=true"]);
        }
        let output = command.output().expect("the program was built");
        let text = std::fs::read_to_string(out.path().join("latest/result.json")).unwrap_or_default();
        Run {
            code: output.status.code(),
            report: String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
            result: serde_json::from_str(&text).unwrap_or_default(),
        }
    }

    /// Tries seeds until each claim has held often enough. Returns what is not as it should be.
    fn find_problem(&self) -> Option<String> {
        let path = self.path.display();
        let mut open: Vec<(&Claim, usize)> = self.claims.iter().map(|claim| (claim, 0)).collect();
        for seed in 1..=MAX_SEEDS {
            let run = self.run(seed, None);
            match run.code {
                PASSED => {}
                // An event that a fault waits for did not occur with this seed.
                INCONCLUSIVE => continue,
                _ => return Some(format!("{path}: {}", run.report)),
            }

            for (claim, held) in &mut open {
                *held += usize::from(match claim {
                    Claim::Uses(id) => run.uses(id),
                    Claim::Reaches(name) => run.reaches(name),
                    Claim::Finds(name) => FAILED.contains(&self.run(seed, Some(name)).code),
                });
            }
            open.retain(|(_, held)| *held < REQUIRED_SEEDS);
            if open.is_empty() {
                return None;
            }
        }
        let lost = Vec::from_iter(open.into_iter().map(|(claim, _)| claim));
        Some(format!("{path}: {lost:?} held in fewer than {REQUIRED_SEEDS} of {MAX_SEEDS} seeds"))
    }
}

impl Run {
    fn uses(&self, id: &str) -> bool {
        self.result["reasons"].get(id).is_some()
    }

    fn reaches(&self, branch: &str) -> bool {
        self.result["sometimes"].as_array().into_iter().flatten().any(|row| row[0] == branch && row[1] != 0)
    }
}

#[test]
fn the_claims_of_every_plan_hold_in_several_seeds() {
    let all = plans();
    assert!(!all.is_empty());
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let rest = Mutex::new(all.iter());
    let problems = Mutex::new(Vec::new());
    let work = || {
        for plan in std::iter::from_fn(|| rest.lock().unwrap().next()) {
            let found = plan.find_problem();
            problems.lock().unwrap().extend(found);
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..cores {
            scope.spawn(work);
        }
    });
    let problems = problems.into_inner().unwrap();
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

/// A change of the broker changes traces. A plan that only has to pass can then miss its bug unnoticed.
#[test]
fn every_plan_has_an_assertion() {
    for plan in plans() {
        assert!(!plan.claims.is_empty(), "{} needs `# reaches:`, `# uses:` or `# finds:`", plan.path.display());
    }
}

#[test]
fn every_exemption_is_used_by_a_test_or_listed_as_without_one() {
    let exemptions = reasons().into_iter().filter(|(reason, _)| reason.kind == ReasonKind::Exemption);
    let mut unused: BTreeSet<String> = exemptions.map(|(reason, _)| reason.id.to_owned()).collect();
    assert!(!unused.is_empty());
    for claim in all_claims() {
        if let Claim::Uses(id) = claim {
            unused.remove(&id);
        }
    }
    let lines = include_str!("without-plan.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let listed: BTreeSet<String> = lines.map(str::to_owned).collect();
    let new = Vec::from_iter(unused.difference(&listed));
    assert!(new.is_empty(), "no test has `uses:` for these exemptions: {new:#?}");
    let stale = Vec::from_iter(listed.difference(&unused));
    assert!(stale.is_empty(), "these have a test or are no exemptions; remove them from without-plan.txt: {stale:#?}");
}
