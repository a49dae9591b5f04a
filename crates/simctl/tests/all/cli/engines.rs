//! The scripts for Slurm and Kubernetes, with stand-ins for `sbatch`, `srun` and `kubectl` that run the tasks here.
//! `scripts/check/engines` runs them on the real engines.

#![cfg(unix)]
#![expect(clippy::disallowed_methods, reason = "tests write programs and run scripts")]

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use crate::cli::support::{Workdir, require};
use crate::cli::text;

/// Runs the tasks that the file `tasks` lists, or refuses the job if there are none.
const SBATCH: &str = r#"#!/bin/sh
[ -s tasks ] || exit 1
while [ "${1##*/}" != task ]; do shift; done
for task in $(cat tasks); do SLURM_ARRAY_TASK_ID=$task SLURM_CPUS_PER_TASK=1 sh "$@"; done
"#;

/// Runs the tasks that the file `steps` lists, all at once.
const SRUN: &str = r#"#!/bin/sh
while [ "$1" != sh ]; do shift; done
for task in $(cat steps); do SLURM_PROCID=$task "$@" & done
wait
"#;

/// A Job ends as the file with its name says.
const KUBECTL: &str = r#"#!/bin/sh
case $1-$2 in
  create-*) cat >>created ;;
  get-pods) printf 1 ;;
  get-job/*) echo "{\"status\": {\"conditions\": [{\"type\": \"$(cat "${2#job/}")\", \"status\": \"True\"}]}}" ;;
  logs-*) echo "the summary" ;;
esac
"#;

fn workdir_with(program: &str, script: &str) -> Workdir {
    let workdir = Workdir::new();
    add_program(&workdir, program, script);
    workdir
}

fn add_program(workdir: &Workdir, program: &str, script: &str) {
    workdir.write(program, script);
    std::fs::set_permissions(workdir.path(program), PermissionsExt::from_mode(0o755)).unwrap();
}

#[track_caller]
fn script(workdir: &Workdir, command: &str, code: i32, words: &str) {
    let (name, arguments) = command.split_once(' ').unwrap();
    let output = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scripts").join(name))
        .args(arguments.split(' '))
        .current_dir(workdir.path(""))
        .env("PATH", format!("{}:{}", workdir.path("").display(), std::env::var("PATH").unwrap()))
        .env("LEAD", "12")
        .env("SIMCTL", env!("CARGO_BIN_EXE_simctl"))
        .output()
        .unwrap();
    let all = text(&output.stdout) + &text(&output.stderr);
    assert_eq!((output.status.code(), all.contains(words)), (Some(code), true), "{command}\n{all}");
}

#[test]
#[cfg(target_os = "linux")]
fn slurm_never_passes_on_the_results_of_an_earlier_job() {
    require("bash", "Bash 4.4 or later");
    let workdir = workdir_with("sbatch", SBATCH);
    let sweep = "sweep-slurm 2 night echo --seeds 2";
    workdir.write("tasks", "1 2");
    script(&workdir, sweep, 0, "2 runs");
    workdir.write("tasks", "");
    script(&workdir, sweep, 2, "the sweep has not run");
    assert!(!workdir.path("night/report/echo/junit.xml").exists());
    workdir.write("tasks", "1");
    script(&workdir, sweep, 4, "no results from shard 2/2");
}

#[test]
fn kubernetes_ends_at_a_failed_job_and_with_the_code_of_the_merge() {
    require("python3", "Python 3");
    let workdir = workdir_with("kubectl", KUBECTL);
    let sweep = "sweep-kubernetes --image image --claim volume --run night -- echo --seeds 2";
    workdir.write("night", "Failed");
    script(&workdir, sweep, 4, "job/night has failed");
    assert!(!workdir.read("created").contains("night-merge"));
    workdir.write("night", "Complete");
    for (end, code) in [("Failed", 1), ("Complete", 0)] {
        workdir.write("night-merge", end);
        script(&workdir, sweep, code, "the summary");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn slurm_shares_a_load_among_its_tasks() {
    require("bash", "Bash 4.4 or later");
    let workdir = workdir_with("sbatch", SBATCH);
    add_program(&workdir, "srun", SRUN);
    let (_broker, on) = super::targets::foreign(&workdir);
    workdir.write("tasks", "1");
    workdir.write("steps", "0 2");
    script(&workdir, &format!("sweep-slurm 4 night run probe.toml {on}"), 4, "2 of 4 merged");

    // The shards of the first run are still in the folder.
    add_program(&workdir, "srun", &SRUN.replace(r#""$@" &"#, r#""$1" "$2" "$3" ./refused "$5" "$6" "$7" &"#));
    add_program(&workdir, "refused", "#!/bin/sh\nexit 6\n");
    script(&workdir, &format!("sweep-slurm 4 night run probe.toml {on}"), 6, "a shard has ended with 6");
}
