//! Evaluates a history with all black-box checks.

use std::collections::BTreeMap;

use collections::SortedSet;
use history::{PartitionRead, Run, SendOutcome, SendRef, Value};
use protocol::TopicPartition;

use crate::groups::{commits, fencing, members, owners, reads};
use crate::judgement::{Finding, Judgement};
use crate::reason::{Reason, reasons};
use crate::table::Check;
use crate::tally::{ExemptionCounts, Tally, in_report_order};
use crate::transactions::{self, TransactionResults};
use crate::{acknowledged, compaction, duplicates, latest, observed, order, progress, timestamps, vanished};

reasons! {
    /// Used by `acked-durable` on a history. Counts the missing records that were not sent with acks=all.
    pub(crate) UNPROTECTED: ByDesign = "acks-one-not-durable", "an acks=1 record may be lost when its leader fails";
    /// Used by `no-duplicate` on a history. Counts the duplicates that no guarantee rules out.
    NOT_IDEMPOTENT: ByDesign = "not-idempotent", "a non-idempotent producer may write duplicates";
}

/// A black-box check. It adds to a tally that may already hold what the events of the nodes have shown.
pub type Judge = fn(&Run<'_>, &mut Tally) -> Judgement;

/// The checks besides those of transactions, in the order of the report.
const JUDGES: &[(&str, Judge)] = &[
    ("C-ACK", acknowledged::judge),
    ("C-OFF", observed::one_value_per_offset),
    ("C-CONT", observed::no_gap_no_step_back),
    ("C-PHANTOM", observed::no_phantom),
    ("C-ORD", order::judge),
    ("C-TIME", timestamps::judge),
    ("C-READ-HW", vanished::judge),
    ("C-HWMONO", latest::judge),
    ("C-DUP", duplicates::judge),
    ("C-CMP-KEY", compaction::keeps_last),
    ("C-CMP-TOMB", compaction::tombstones),
    ("C-LIVE", progress::judge),
    ("C-GRP-EXCL", owners::one_owner),
    ("C-GRP-COVER", owners::all_owned),
    ("C-GRP-OFF", commits::commit_durable),
    ("C-GRP-FENCE", fencing::zombie_commit_rejected),
    ("C-GRP-LOSS", reads::at_least_once),
    ("C-GRP-LIVE", members::judge),
];

/// The black-box check with this id, unless it is one of transactions.
pub fn judge_of(id: &str) -> Option<Judge> {
    JUDGES.iter().find(|(known, _)| *known == id).map(|(_, judge)| *judge)
}

/// The items that a check has set aside for one reason.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct ExemptItems {
    /// That of the check.
    pub slug: &'static str,
    pub items: u64,
    pub reason: Reason,
}

/// What the black-box checks have found in a history.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Findings {
    /// The result of each check.
    pub checks: Vec<Finding>,
    /// The slug of each check that has exempted items, with their number and the reason. Those that Kafka's design
    /// explains are among them.
    pub excused: Vec<(&'static str, u64, &'static str)>,
    /// The partitions with acknowledged records that were not read back to their end. Records may be lost there.
    pub unread: Vec<TopicPartition>,
    /// All items that were not counted as checked, also the exempted ones.
    pub set_aside: Vec<ExemptItems>,
}

impl Findings {
    /// The checks whose guarantee was violated.
    pub fn broken(&self) -> impl Iterator<Item = &Finding> {
        self.checks.iter().filter(|check| matches!(check.judgement, Judgement::Violated(_)))
    }

    /// Whether no guarantee was violated, something was evaluated, all that was acknowledged was read back, and no item
    /// that may be harm was left unchecked.
    pub fn passed(&self) -> bool {
        let has_checked = self.checks.iter().any(|check| matches!(check.judgement, Judgement::Held { .. }));
        let is_in_doubt = self.set_aside.iter().any(|it| it.reason.prevents_pass());
        has_checked && self.broken().next().is_none() && self.unread.is_empty() && !is_in_doubt
    }

    /// Adds the result of the check with this id.
    pub fn add(&mut self, id: &str, judgement: Judgement, exempted: ExemptionCounts) {
        let Check { id, slug, unit, .. } = *Check::of(id).expect("a row of the table");
        self.checks.push(Finding { id, slug, unit, judgement });
        for (reason, items) in in_report_order(exempted) {
            self.set(ExemptItems { slug, items, reason });
        }
    }

    /// Takes the violated guarantees of an earlier look at the same run, whose evidence may be gone by now.
    pub fn keep_broken(&mut self, earlier: impl IntoIterator<Item = Finding>) {
        for finding in earlier {
            match self.checks.iter_mut().find(|own| own.id == finding.id) {
                Some(Finding { judgement: Judgement::Violated(_), .. }) => {}
                Some(own) => *own = finding,
                None => self.checks.push(finding),
            }
        }
    }

    fn set(&mut self, aside: ExemptItems) {
        if aside.items == 0 {
            return;
        }
        if !aside.reason.leaves_unchecked() {
            self.excused.push((aside.slug, aside.items, aside.reason.why));
        }
        self.set_aside.push(aside);
    }

    /// Takes back what was set aside for a reason, before a check evaluates those items.
    pub(crate) fn take_back(&mut self, reason: Reason) {
        self.excused.retain(|(.., why)| *why != reason.why);
        self.set_aside.retain(|aside| aside.reason != reason);
    }
}

/// Runs all black-box checks on a history.
pub fn judge(run: &Run<'_>) -> Findings {
    let mut findings = Findings { unread: unread(run), ..Findings::default() };
    for (id, judge) in JUDGES {
        let mut tally = Tally::default();
        let judgement = judge(run, &mut tally);
        findings.add(id, judgement, tally.excused);
    }
    let mut checked = TransactionResults::new(run, |_, _| {});
    let needs_disks = [transactions::Check::Markers, transactions::Check::Compaction];
    for row in transactions::Check::ALL.into_iter().filter(|(check, _)| !needs_disks.contains(check)) {
        let (judgement, exempted) = checked.take(row);
        findings.add(row.1, judgement, exempted);
    }
    let unprotected = run.history.sends.iter().filter(|send| send.acks != -1 && is_missing(run, *send)).count() as u64;
    findings.set(ExemptItems { slug: "acked-durable", items: unprotected, reason: UNPROTECTED });
    let copies = duplicates::unprotected_copies(run);
    findings.set(ExemptItems { slug: "no-duplicate", items: copies, reason: NOT_IDEMPOTENT });
    findings
}

/// Whether the read-back lacks a record at the offset of its acknowledgement, although neither retention nor compaction
/// can have taken it.
fn is_missing(run: &Run<'_>, send: SendRef<'_>) -> bool {
    let SendOutcome::Ok(offset) = send.outcome else { return false };
    let read =
        run.read_back.partitions.get(send.partition).filter(|read| read.incomplete.is_none() && read.start <= offset);
    run.setup.compacted(send.partition).is_none()
        && read.is_some_and(|read| read.at(offset) != Some(Value::Of(send.id)))
}

fn unread(run: &Run<'_>) -> Vec<TopicPartition> {
    let history = &run.history;
    let acknowledged = history.sends.iter().filter(|send| matches!(send.outcome, SendOutcome::Ok(_)));
    let mut partitions: SortedSet<&TopicPartition> = acknowledged.map(|send| send.partition).collect();
    for (deleted, _) in history.partitions.iter().zip(&history.gone).filter(|(_, gone)| **gone) {
        partitions.remove(deleted);
    }
    let is_unread = |partition: &&TopicPartition| {
        let committed = run.setup.is_transacted(partition).then_some(&run.read_back.committed);
        let mut views = committed.into_iter().chain([&run.read_back.partitions]);
        let start = |view: &BTreeMap<TopicPartition, PartitionRead>| view.get(*partition).map(|read| read.start);
        // The reading with `read_committed` comes first, so the log cannot have begun later then.
        let begins_late = committed.is_some_and(|view| start(view) > start(&run.read_back.partitions));
        begins_late || views.any(|view| view.get(*partition).is_none_or(|read| read.incomplete.is_some()))
    };
    partitions.into_iter().filter(is_unread).cloned().collect()
}
