//! Plans of `swarm` that reach a rare order of events. Each scenario in this folder is what
//! `simctl explain swarm --seed N` printed, and is named after its seed. Unlike the seed alone, it keeps its meaning
//! when the swarm draws other plans.

use std::path::Path;
use std::process::Command;

#[test]
fn every_kept_plan_passes() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/plans");
    let files = folder.read_dir().expect("a folder").map(|entry| entry.expect("a file").path());
    let plans: Vec<_> = files.filter(|path| path.extension().is_some_and(|it| it == "toml")).collect();
    assert!(!plans.is_empty());
    for plan in plans {
        let out = tempfile::tempdir().expect("a folder");
        let mut command = Command::new(env!("CARGO_BIN_EXE_simctl"));
        command.arg("run").arg(&plan).arg("--seed").arg(plan.file_stem().expect("a seed")).arg("--out").arg(out.path());
        let output = command.output().expect("the program was built");
        assert_eq!(output.status.code(), Some(0), "{}: {}", plan.display(), String::from_utf8_lossy(&output.stdout));
    }
}
