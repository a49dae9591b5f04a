//! Plans of `swarm` that reach a rare order of events. Each scenario in this folder is what
//! `simctl explain swarm --seed N` printed, and is named after its seed and its bug: `N-WORDS.toml`. Unlike the seed
//! alone, it keeps its meaning when the swarm draws other plans. A plan may be replaced by a smaller, written one. Its
//! [`head`] says what it is kept for.

#![expect(clippy::disallowed_methods, reason = "a test reads its files")]

mod head;
mod known;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;

use head::{Claim, Shown};
use serde_json::Value;
use sim::catalog::{ReasonKind, reasons};

struct Plan {
    path: PathBuf,
    text: String,
    seed: u64,
}

struct Run {
    code: Option<i32>,
    report: String,
    /// The content of `result.json`; null if there is none.
    result: Value,
}

fn plans(folder: &str) -> Vec<Plan> {
    let mut plans = Vec::new();
    for entry in Path::new(env!("CARGO_MANIFEST_DIR")).join(folder).read_dir().into_iter().flatten() {
        let path = entry.expect("a file").path();
        if path.extension().is_some_and(|it| it == "toml") {
            let seed = path.file_stem().and_then(|stem| stem.to_str()?.split('-').next()?.parse().ok());
            let text = std::fs::read_to_string(&path).expect("a text");
            plans.push(Plan { path, text, seed: seed.expect("a seed") });
        }
    }
    plans
}

impl Plan {
    fn claims(&self) -> Vec<Claim> {
        head::claims(&self.text, self.seed)
    }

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

    /// Runs each seed that the head names. Returns what is not as it should be.
    fn flaws(&self) -> Vec<String> {
        let claims = self.claims();
        let seeds: BTreeSet<u64> = claims.iter().map(|claim| claim.seed).collect();
        let path = self.path.display();
        let mut flaws = Vec::new();
        for seed in seeds {
            let run = self.run(seed, None);
            if run.code != Some(0) {
                flaws.push(format!("{path}: {}", run.report));
                continue;
            }
            for Claim { shown, .. } in claims.iter().filter(|claim| claim.seed == seed) {
                let holds = match shown {
                    Shown::Reason(id) => run.uses(id),
                    Shown::Branch(name) => run.reaches(name),
                    Shown::Plant(name) => self.run(seed, Some(name)).code == Some(1),
                };
                if !holds {
                    let advice = format!("scripts/check/plans {} {path} --write", env!("CARGO_BIN_EXE_simctl"));
                    flaws.push(format!("seed {seed} no longer shows {shown:?}; search another one: {advice}"));
                }
            }
        }
        flaws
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
fn every_kept_plan_passes_and_shows_what_it_is_kept_for() {
    let all = plans("tests/plans");
    assert!(!all.is_empty());
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let rest = Mutex::new(all.iter());
    let flaws = Mutex::new(Vec::new());
    let work = || {
        for plan in std::iter::from_fn(|| rest.lock().unwrap().next()) {
            let found = plan.flaws();
            flaws.lock().unwrap().extend(found);
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..cores {
            scope.spawn(work);
        }
    });
    let flaws = flaws.into_inner().unwrap();
    assert!(flaws.is_empty(), "{}", flaws.join("\n"));
}

/// A change of the broker changes traces. A plan that only has to pass can then miss its bug unnoticed.
#[test]
fn every_plan_has_an_assertion() {
    for plan in plans("tests/plans") {
        assert!(!plan.claims().is_empty(), "{} needs `# reaches:`, `# uses:` or `# finds:`", plan.path.display());
    }
}

#[test]
fn every_exemption_is_used_by_a_kept_plan_or_listed_as_without_one() {
    let exemptions = reasons().into_iter().filter(|(reason, _)| reason.kind == ReasonKind::Exemption);
    let mut unused: BTreeSet<String> = exemptions.map(|(reason, _)| reason.id.to_owned()).collect();
    assert!(!unused.is_empty());
    for claim in plans("tests/plans").iter().flat_map(Plan::claims) {
        if let Shown::Reason(id) = claim.shown {
            unused.remove(&id);
        }
    }
    let lines = include_str!("without-plan.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let listed: BTreeSet<String> = lines.map(str::to_owned).collect();
    let new = Vec::from_iter(unused.difference(&listed));
    assert!(new.is_empty(), "no plan has `# uses:` for these excuses: {new:#?}");
    let stale = Vec::from_iter(listed.difference(&unused));
    assert!(stale.is_empty(), "these have a plan or are no excuses; remove them from without-plan.txt: {stale:#?}");
}
