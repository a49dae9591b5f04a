//! What a real node makes of its log directories at startup.

use std::os::unix::fs::symlink;
use std::path::Path;

use crate::common::{Program, free_ports};

fn start(root: &Path, settings: &[&str]) -> Program {
    let port = free_ports(1);
    let voters = format!("controller.quorum.voters=1@127.0.0.1:{}", port + 10_000);
    let listeners = format!("listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{}", port + 10_000);

    let mut arguments = vec!["--set", "node.id=1", "--set", &voters, "--set", &listeners];
    for setting in settings {
        arguments.extend(["--set", setting]);
    }
    Program::start(root, &arguments)
}

/// Starts a node, and stops it once it serves. Returns its warnings.
fn start_and_stop(root: &Path, settings: &[&str]) -> String {
    let mut node = start(root, settings);
    node.until_ready();
    node.ask_to_end(false);
    let (status, warnings) = node.end();
    assert!(status.success(), "{warnings}");
    warnings
}

#[test]
fn several_directories_get_a_warning_only_at_a_level_without_directory_ids() {
    for (directories, level, warns) in [
        ("log.dirs=a,b", "wavetank.metadata.version=16", true),
        ("log.dirs=a,b", "wavetank.metadata.version=17", false),
        ("log.dirs=a", "wavetank.metadata.version=16", false),
    ] {
        let root = tempfile::tempdir().expect("a temporary directory");
        let warnings = start_and_stop(root.path(), &[directories, level]);
        assert_eq!(warnings.contains("below 3.7-IV2"), warns, "{directories} {level}: {warnings}");
    }
}

#[test]
fn a_node_does_not_start_while_its_metadata_log_is_a_broken_link() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let settings = ["log.dirs=data"];
    start_and_stop(root.path(), &settings);

    let log = root.path().join("data/__cluster_metadata-0");
    let unmounted = root.path().join("unmounted");
    let target = root.path().join("elsewhere");
    std::fs::rename(&log, &unmounted).expect("a sound disk");
    symlink(&target, &log).expect("a new link");
    let (status, errors) = start(root.path(), &settings).end();
    assert!(!status.success() && errors.contains("is a symbolic link"), "{errors}");

    std::fs::rename(&unmounted, &target).expect("the start has not created the target");
    start_and_stop(root.path(), &settings);
}
