//! A log follows settings that change.

use protocol::Offset;
use runtime::Observation;

use crate::checks::background::tests::lab::{BEGINNING_MS, Lab, orders};

/// An act is allowed under the first value and just after the change to the second, and a violation later.
fn changes(key: &str, values: [&str; 2], act: impl Fn(&mut Lab), claim: &str) {
    let mut lab = Lab::new(&[]);
    lab.configure(key, values[0]);
    lab.wait(1_000);
    act(&mut lab);
    lab.wait(1_000);
    lab.configure(key, values[1]);
    lab.wait(100);
    act(&mut lab);
    lab.wait(1_500);
    act(&mut lab);
    lab.breaks_after(0, claim);
}

fn append(lab: &mut Lab) {
    let last = lab.wall_ms() - BEGINNING_MS;
    lab.append(&[1, 2], last, BEGINNING_MS);
}

#[test]
fn compaction_ends_with_its_policy() {
    let compact = |lab: &mut Lab| lab.event(1, Observation::LogCleaned { partition: orders(), end: Offset(5) });
    changes("cleanup.policy", ["compact", "delete"], compact, "work-done/compaction-without-policy");
}

#[test]
fn retention_ends_with_its_limit() {
    let raise = |lab: &mut Lab| {
        for node in [1, 2] {
            lab.event(node, Observation::LogStart { partition: orders(), from: Offset(0), to: Offset(5) });
        }
    };
    changes("retention.bytes", ["50", "-1"], raise, "work-done/deletion-without-limit");
}

#[test]
fn a_request_allows_only_the_deletion_that_it_names() {
    for (asked, allowed) in [(3, 3), (-1, 5)] {
        let raise = |lab: &mut Lab, to| {
            for node in [1, 2] {
                lab.event(node, Observation::LogStart { partition: orders(), from: Offset(0), to: Offset(to) });
            }
        };
        let mut lab = Lab::new(&[]);
        let process = lab.checker.model.hosts.get_mut("b1").unwrap().process.as_mut().unwrap();
        let deletions = process.asked_deletions.entry(orders()).or_default();
        deletions.add(asked);
        for refused in [9, -1] {
            deletions.add(refused);
            deletions.refused(refused);
        }
        raise(&mut lab, allowed);
        lab.wait(1_000);
        raise(&mut lab, allowed + 1);
        lab.breaks_after(0, "work-done/deletion-without-limit");
    }
}

#[test]
fn a_lower_limit_of_batches_applies() {
    changes("max.message.bytes", ["1000", "60"], append, "work-done/batch-limit");
}

#[test]
fn a_higher_minimum_isr_applies() {
    changes("min.insync.replicas", ["1", "2"], append, "work-done/minimum-isr");
}
