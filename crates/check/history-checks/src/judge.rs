//! Evaluates a history with all black-box checks.

use collections::SortedSet;
use history::{ACKS_ALL, PartitionRead, Run, SendOutcome, SendRef, Value};
use protocol::TopicPartition;

use crate::groups::{commits, fencing, members, owners, reads};
use crate::judgement::{Finding, Judgement};
use crate::reason::{Reason, reasons};
use crate::table::Check;
use crate::tally::{ExemptionCounts, Tally, in_report_order};
use crate::transactions::{self, TransactionResults};
use crate::{acknowledged, compaction, consumed, duplicates, latest, observed, order, progress, timestamps};

reasons! {
    /// Used by `acked-durable` on a history. Counts the missing records that were not sent with acks=all.
    pub(crate) ACKS_ONE_NOT_DURABLE: ByDesign = "acks-one-not-durable",
        "an acks=1 record may be lost when its leader fails";
    /// Used by `no-duplicate` on a history. Counts the duplicates of producers that Kafka allows to write duplicates.
    NOT_IDEMPOTENT: ByDesign = "not-idempotent", "a non-idempotent producer may write duplicates";
}

/// The function of a black-box check. It adds to a tally, which may already hold results from the events of the nodes.
pub type BlackBoxCheck = fn(&Run<'_>, &mut Tally) -> Judgement;

/// The black-box checks by id, in the order of the report. The transaction checks run separately.
const BLACK_BOX_CHECKS: &[(&str, BlackBoxCheck)] = &[
    ("C-ACK", acknowledged::check_acknowledged_records),
    ("C-OFF", observed::one_value_per_offset),
    ("C-CONT", observed::no_gap_no_step_back),
    ("C-PHANTOM", observed::no_phantom),
    ("C-ORD", order::check_producer_order),
    ("C-TIME", timestamps::check_timestamps),
    ("C-READ-HW", consumed::check_consumed_records),
    ("C-HWMONO", latest::check_latest_offsets),
    ("C-DUP", duplicates::check_no_duplicates),
    ("C-CMP-KEY", compaction::keeps_last),
    ("C-CMP-TOMB", compaction::tombstones),
    ("C-LIVE", progress::check_progress),
    ("C-GRP-EXCL", owners::one_owner),
    ("C-GRP-COVER", owners::all_owned),
    ("C-GRP-OFF", commits::commit_durable),
    ("C-GRP-FENCE", fencing::zombie_commit_rejected),
    ("C-GRP-LOSS", reads::at_least_once),
    ("C-GRP-LIVE", members::check_members_rejoined),
];

/// Looks up the function of a black-box check by its id. Returns `None` for a transaction check.
pub fn find_black_box_check(id: &str) -> Option<BlackBoxCheck> {
    BLACK_BOX_CHECKS.iter().find(|(listed_id, _)| *listed_id == id).map(|(_, check)| *check)
}

/// The items that a check has skipped for one reason.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ExemptItems {
    /// The name of the check, such as `acked-durable`.
    pub slug: &'static str,
    /// The number of skipped items.
    pub items: u64,
    pub reason: Reason,
}

/// What the black-box checks have found in a history.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Findings {
    /// The result of each check.
    pub checks: Vec<Finding>,
    /// The exempted items, as the slug of the check, the number of items and the reason. This includes items that are
    /// missing by Kafka's design, but not items that the check could not decide.
    pub excused: Vec<(&'static str, u64, &'static str)>,
    /// The partitions that have acknowledged records but could not be read to their end after the run. Data loss in
    /// these partitions would go unnoticed.
    pub unread: Vec<TopicPartition>,
    /// All items that the checks skipped: the exempted items, and those that a check could not decide.
    pub set_aside: Vec<ExemptItems>,
}

impl Findings {
    /// The checks whose guarantee was violated.
    pub fn broken(&self) -> impl Iterator<Item = &Finding> {
        self.checks.iter().filter(|check| matches!(check.judgement, Judgement::Violated(_)))
    }

    /// Whether the run passed. That requires all of the following:
    ///
    /// 1. At least one check examined an item.
    /// 2. No guarantee was violated.
    /// 3. Every partition with acknowledged records was read back.
    /// 4. No item that may be real damage was left unchecked.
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
            self.add_skipped(ExemptItems { slug, items, reason });
        }
    }

    /// Takes the result of a check that has had more evidence than the history, in place of any result so far.
    pub fn replace(&mut self, finding: Finding, exempted: ExemptionCounts) {
        let is_replaced = |slug: &str, why: &str| slug == finding.slug && exempted.keys().any(|it| it.why == why);
        self.excused.retain(|(slug, _, why)| !is_replaced(slug, why));
        self.set_aside.retain(|skipped| !is_replaced(skipped.slug, skipped.reason.why));
        self.checks.retain(|known| known.id != finding.id);
        self.add(finding.id, finding.judgement, exempted);
    }

    /// Merges in the violations that an earlier evaluation of the same run found. Their evidence may have been deleted
    /// since, for example by retention. A violation of the current evaluation takes precedence.
    pub fn keep_broken(&mut self, earlier: impl IntoIterator<Item = Finding>) {
        for finding in earlier {
            match self.checks.iter_mut().find(|current| current.id == finding.id) {
                Some(Finding { judgement: Judgement::Violated(_), .. }) => {}
                Some(current) => *current = finding,
                None => self.checks.push(finding),
            }
        }
    }

    fn add_skipped(&mut self, skipped: ExemptItems) {
        if skipped.items == 0 {
            return;
        }
        if !skipped.reason.leaves_unchecked() {
            self.excused.push((skipped.slug, skipped.items, skipped.reason.why));
        }
        self.set_aside.push(skipped);
    }

    /// Forgets the items that were skipped for a reason, because another check is about to evaluate them.
    pub(crate) fn remove_skipped(&mut self, reason: Reason) {
        self.excused.retain(|(.., why)| *why != reason.why);
        self.set_aside.retain(|skipped| skipped.reason != reason);
    }
}

/// Runs all black-box checks on a history.
pub fn judge(run: &Run<'_>) -> Findings {
    let mut findings = Findings { unread: find_unread_partitions(run), ..Findings::default() };
    for (id, check) in BLACK_BOX_CHECKS {
        let mut tally = Tally::default();
        let judgement = check(run, &mut tally);
        findings.add(id, judgement, tally.exempted);
    }

    // Two of the transaction checks read the brokers' disks, which a history does not include.
    let mut transaction_results = TransactionResults::new(run, |_, _| {});
    let needs_disks = [transactions::Check::Markers, transactions::Check::Compaction];
    for (check, id) in transactions::Check::ALL.into_iter().filter(|(check, _)| !needs_disks.contains(check)) {
        let (judgement, exempted) = transaction_results.take((check, id));
        findings.add(id, judgement, exempted);
    }

    // Losses without acks=all and duplicates without idempotence violate no guarantee, but reports show their number.
    let lost = run.history.sends.iter().filter(|send| send.acks != ACKS_ALL && is_missing_from_log(run, *send));
    findings.add_skipped(ExemptItems {
        slug: "acked-durable",
        items: lost.count() as u64,
        reason: ACKS_ONE_NOT_DURABLE,
    });
    let duplicate_count = duplicates::count_permitted_duplicates(run);
    findings.add_skipped(ExemptItems { slug: "no-duplicate", items: duplicate_count, reason: NOT_IDEMPOTENT });
    findings
}

/// Whether an acknowledged record is missing from its offset in the read-back, although neither retention nor
/// compaction can have removed it.
fn is_missing_from_log(run: &Run<'_>, send: SendRef<'_>) -> bool {
    let SendOutcome::Ok(offset) = send.outcome else { return false };
    let Some(log) = run.read_back.partitions.get(send.partition) else { return false };
    let covers_offset = log.incomplete.is_none() && log.start <= offset;
    covers_offset && run.setup.compacted(send.partition).is_none() && log.at(offset) != Some(Value::Of(send.id))
}

/// Finds the partitions that have acknowledged records and still exist, but were not read back completely.
fn find_unread_partitions(run: &Run<'_>) -> Vec<TopicPartition> {
    let history = &run.history;
    let acknowledged = history.sends.iter().filter(|send| matches!(send.outcome, SendOutcome::Ok(_)));
    let mut partitions: SortedSet<&TopicPartition> = acknowledged.map(|send| send.partition).collect();
    for (deleted, _) in history.partitions.iter().zip(&history.gone).filter(|(_, is_deleted)| **is_deleted) {
        partitions.remove(deleted);
    }
    partitions.into_iter().filter(|partition| !was_read_back(run, partition)).cloned().collect()
}

/// Whether the read-back has the whole partition. A partition with transactions must be read at both isolation levels.
fn was_read_back(run: &Run<'_>, partition: &TopicPartition) -> bool {
    let is_complete = |log: &&PartitionRead| log.incomplete.is_none();
    let Some(log) = run.read_back.partitions.get(partition).filter(is_complete) else { return false };
    if !run.setup.is_transacted(partition) {
        return true;
    }

    // The partition is read with `read_committed` first. The log start offset cannot decrease afterwards, so a higher
    // start in that first read means that it missed records.
    run.read_back.committed.get(partition).filter(is_complete).is_some_and(|committed| committed.start <= log.start)
}
