//! What only madsim has: its own tasks, signals and nodes.

use std::future::pending;
use std::time::Duration;

use madsim::runtime::Handle;
use wavetank::{Exit, Process, Verdict};

use crate::support::{AtEnd, Notes, test, write, write_on};

#[test]
fn tasks_of_madsim_get_ctrl_c_and_end_with_their_instance() {
    let notes = Notes::default();
    let own = notes.clone();
    let faults = r#"{ at = "1s", kill = "app-1", restart_after = "1s" }"#;
    let test = test("", faults, move |process| {
        let notes = own.clone();
        async move {
            let at_end = AtEnd(notes.clone(), "task dropped");
            madsim::task::spawn(async move { (pending::<()>().await, drop(at_end)) });
            madsim::task::spawn(write_on(process));
            madsim::signal::ctrl_c().await?;
            notes.add("ctrl-c");
            Ok(())
        }
    });
    test.assert_passes([1]);
    assert_eq!(notes.take(), ["task dropped", "ctrl-c", "task dropped"]);
}

#[test]
fn a_panic_in_a_task_of_madsim_fails_the_run() {
    let test = test("", "", async |_| {
        madsim::task::spawn(async { panic!("the books do not balance") });
        pending().await
    });
    let report = test.run(1).unwrap();
    assert!(report.verdict() == Verdict::Safety && report.to_string().contains("the books do not balance"), "{report}");
}

/// Writes from a node of its own.
async fn delegate(mut process: Process) -> Exit {
    let node = Handle::current().create_node().ip([10, 0, 0, 1].into()).build();
    process.env = wavetank::madsim::env(&node);
    madsim::time::timeout(Duration::from_secs(5), node.spawn(async move { write(&process, "own").await })).await??
}

#[test]
fn only_a_body_may_have_nodes_of_its_own() {
    test("once = true", "", delegate).assert_passes([1]);
    let report = test("", "", delegate).run(1).unwrap();
    assert!(!report.passed() && report.to_string().contains("10.0.0.1 is no instance"), "{report}");
}
