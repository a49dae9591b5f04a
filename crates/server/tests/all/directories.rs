//! What a real node makes of its log directories at startup.

use std::os::unix::fs::{PermissionsExt, symlink};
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

#[test]
fn only_its_owner_may_enter_the_metadata_folder_of_a_new_or_an_older_node() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let folder = root.path().join("data/__cluster_metadata-0");
    let permissions_after_start = || {
        start_and_stop(root.path(), &["log.dirs=data"]);
        folder.metadata().expect("the folder exists").permissions().mode() & 0o777
    };
    assert_eq!(permissions_after_start(), 0o700);

    std::fs::set_permissions(&folder, PermissionsExt::from_mode(0o755)).expect("the test owns the folder");
    assert_eq!(permissions_after_start(), 0o700);
}

#[test]
#[expect(clippy::disallowed_methods, reason = "damages and repairs a file of a real node")]
fn a_controller_leaves_a_corrupt_metadata_log_alone_until_the_operator_accepts_the_loss() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let settings = ["log.dirs=data"];
    start_and_stop(root.path(), &settings);
    start_and_stop(root.path(), &settings);

    let segment = root.path().join("data/__cluster_metadata-0/00000000000000000000.log");
    let mut bytes = std::fs::read(&segment).expect("the log has one segment");
    let listener = bytes.windows(9).rposition(|it| it == b"PLAINTEXT").expect("the broker has registered");
    bytes[listener] ^= 1;
    std::fs::write(&segment, &bytes).expect("a sound disk");

    let (status, errors) = start(root.path(), &settings).end();
    assert!(!status.success() && errors.contains("00000000000000000000.log"), "{errors}");
    assert_eq!(std::fs::read(&segment).expect("the segment stays"), bytes);

    let (_, advice) = errors.split_once("truncate the file to ").expect("the message has a way out");
    let length: usize = advice.split(' ').next().and_then(|it| it.parse().ok()).expect("a number of bytes");
    std::fs::write(&segment, &bytes[..length]).expect("a sound disk");
    let (status, errors) = start(root.path(), &settings).end();
    assert!(!status.success() && errors.contains("lost-changes"), "a shortened log is refused: {errors}");

    let marker = segment.with_file_name("lost-changes");
    std::fs::write(&marker, "").expect("a sound disk");
    start_and_stop(root.path(), &settings);
    assert!(!marker.exists(), "the loss is accepted only once");
    start_and_stop(root.path(), &settings);
}

#[test]
#[expect(clippy::disallowed_methods, reason = "moves the folders of a real node")]
fn an_only_controller_with_partitions_does_not_start_without_its_metadata_log() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let settings = ["log.dirs=data"];
    start_and_stop(root.path(), &settings);
    let [metadata, aside] = ["data/__cluster_metadata-0", "aside"].map(|path| root.path().join(path));
    std::fs::rename(&metadata, aside).expect("a sound disk");
    let partition = root.path().join("data/orders-0");
    std::fs::create_dir(&partition).expect("a sound disk");
    std::fs::write(partition.join("partition.metadata"), "version: 0\ntopic_id: 4tJ1ZQfVTq2yzDQdTtY9Bg")
        .expect("a file");

    let (status, errors) = start(root.path(), &settings).end();
    assert!(!status.success() && errors.contains("move the partitions away"), "{errors}");

    std::fs::rename(&partition, root.path().join("orders-0")).expect("a sound disk");
    start_and_stop(root.path(), &settings);
}
