//! Plans of `swarm` that reach a rare order of events. Each scenario in this folder is what
//! `simctl explain swarm --seed N` printed, and is named after its seed and its bug: `N-WORDS.toml`. Unlike the seed
//! alone, it keeps its meaning when the swarm draws other plans. A plan may be replaced by a smaller, written one.
//!
//! The plans in `open/` raise an alarm that nobody has explained. Each begins with `# open: SLUG: what is known`.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;

fn plans(folder: &str) -> impl Iterator<Item = PathBuf> {
    let files = Path::new(env!("CARGO_MANIFEST_DIR")).join(folder).read_dir().into_iter().flatten();
    files.map(|entry| entry.expect("a file").path()).filter(|path| path.extension().is_some_and(|it| it == "toml"))
}

/// The exit code and the report.
fn run(plan: &Path) -> (Option<i32>, String) {
    let seed = plan.file_stem().and_then(|stem| stem.to_str()?.split('-').next()).expect("a seed");
    let out = tempfile::tempdir().expect("a folder");
    let mut command = Command::new(env!("CARGO_BIN_EXE_simctl"));
    command.arg("run").arg(plan).arg("--seed").arg(seed).arg("--out").arg(out.path());
    let output = command.output().expect("the program was built");
    (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
}

#[test]
fn every_kept_plan_passes() {
    assert!(plans("tests/plans").next().is_some());
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let all: Vec<PathBuf> = plans("tests/plans").collect();
    let rest = Mutex::new(all.iter());
    let failed = Mutex::new(Vec::new());
    let work = || {
        for plan in std::iter::from_fn(|| rest.lock().unwrap().next()) {
            let (code, report) = run(plan);
            if code != Some(0) {
                failed.lock().unwrap().push(format!("{}: {report}", plan.display()));
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..cores {
            scope.spawn(work);
        }
    });
    let failed = failed.into_inner().unwrap();
    assert!(failed.is_empty(), "{}", failed.join("\n"));
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a test reads its files")]
fn every_open_plan_still_raises_its_alarm() {
    for plan in plans("tests/plans/open") {
        let text = std::fs::read_to_string(&plan).expect("a text");
        let (slug, _) = text.strip_prefix("# open: ").and_then(|rest| rest.split_once(':')).expect("its first line");
        let (code, report) = run(&plan);
        assert!(
            code == Some(1) && report.contains(&format!("FAIL  {slug}")),
            "{}: if its cause is mended, move it to the kept plans; else find another seed for it\n{report}",
            plan.display()
        );
    }
}
