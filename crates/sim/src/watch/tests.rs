//! Which exits of a process are crashes.

use audit::event::Stamped;
use protocol::{NodeId, Offset};
use runtime::Observation;

use super::processes::{Processes, SUPERSEDED, TIMED_OUT};

const MS: u64 = 1_000_000;

fn event(ms: u64, node: i32, what: Observation) -> Stamped {
    Stamped { id: 0, at_ns: ms * MS, host: format!("b{node}").into(), node: NodeId(node), cause: 0, what }
}

#[test]
fn a_fault_of_the_disk_explains_only_an_exit_that_names_it() {
    let (full, failed) = ("No space left on device (os error 28)", "Input/output error (os error 5)");
    for (fault, path, ends_when_full, why, is_explained) in [
        ("disk_full", "a-1/0.log", true, full, true),
        ("disk_full", "a-1/0.log", false, full, false),
        ("disk_full", "a-1/0.log", true, failed, false),
        ("disk_full", "a-1/0.log", true, TIMED_OUT, false),
        ("read_error", "a-1/0.log", true, failed, true),
        ("read_error", "a-1/0.log", true, full, false),
        ("read_error", "a-1/0.log", true, "epoch 3 has two leaders", false),
        ("bit_rot", "a-1/0.log", true, "log of a/1: bad", true),
        ("bit_rot", "a-1/0.log", true, "a-1/partition.metadata: bad", true),
        ("bit_rot", "a-1/0.log", true, "log of a/10: bad", false),
        ("bit_rot", "a-1/0.log", true, "committed metadata is corrupt", false),
        ("bit_rot", "__cluster_metadata-0/0.log", true, "committed metadata is corrupt", true),
        ("bit_rot", "meta.properties", true, "the log directory belongs to node 3", true),
        ("bit_rot", "meta.properties", true, TIMED_OUT, false),
        ("bit_rot", "meta.properties", true, SUPERSEDED, false),
    ] {
        let mut processes = Processes::default();
        processes.ends_when_full = ends_when_full;
        for what in [
            Observation::QuorumOpened { start: Offset(0), end: Offset(0) },
            Observation::DiskFault { fault: fault.to_owned(), path: path.to_owned(), error: fault != "bit_rot" },
            Observation::Fatal { why: why.to_owned() },
        ] {
            processes.observe(&event(0, 2, what));
        }
        assert_eq!(processes.crashes.is_empty(), is_explained, "{fault} of {path}: {why}");
    }
}
