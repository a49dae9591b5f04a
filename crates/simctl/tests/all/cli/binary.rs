//! Properties of the built program that a new compiler, Cargo or allocator can change without an error.

use std::path::Path;

use crate::cli::support::{ENDLESS, Workdir};

const SIMCTL: &str = env!("CARGO_BIN_EXE_simctl");

#[test]
fn a_result_names_the_profile_of_its_build() {
    let workdir = Workdir::new();
    workdir.write("short.toml", &ENDLESS.replace("40h", "3s"));
    workdir.run("run short.toml --seed 1 --out out", 0, "PASS");

    let profile = Path::new(SIMCTL).parent().unwrap().file_name().unwrap().to_str().unwrap();
    assert_eq!(workdir.json("out/endless/1/result.json")["build"]["profile"], profile);
}

#[test]
#[cfg(target_os = "linux")]
#[expect(clippy::disallowed_methods, reason = "reads the kernel's description of a real process")]
fn the_allocator_asks_for_no_huge_pages_and_leaves_the_setting_that_children_inherit() {
    let workdir = Workdir::new();
    workdir.write("endless.toml", ENDLESS);
    let mut command = crate::program::with_default_output();
    let mut simctl = command.current_dir(workdir.path("")).args(["run", "endless.toml", "--quiet"]).spawn().unwrap();
    let read = |process: &str, file: &str| std::fs::read_to_string(format!("/proc/{process}/{file}")).unwrap();

    // A second thread shows that `main` has begun, and has allocated memory.
    let id = simctl.id().to_string();
    crate::cli::support::wait_until(|| !read(&id, "status").contains("Threads:\t1\n"));
    let status = read(&id, "status");
    let mappings = read(&id, "smaps");
    simctl.kill().unwrap();
    simctl.wait().unwrap();

    let is_advised = |line: &str| line.starts_with("VmFlags:") && line.split(' ').any(|flag| flag == "hg");
    assert!(!mappings.lines().any(is_advised), "{mappings}");
    let is_enabled = |status: &str| status.contains("THP_enabled:\t1");
    assert_eq!(is_enabled(&status), is_enabled(&read("self", "status")));
}
