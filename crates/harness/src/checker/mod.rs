//! Checkers: each judges one promise of Kafka's. This file has the list of all.
//!
//! A white-box checker reads the stream in [`Checker::observe`]. A black-box checker reads only [`RunEnd::history`]
//! and [`RunEnd::read_back`]. A checker that found nothing to judge says so: an empty check never passes. A checker
//! never calls the code that it judges, and it does not know planted bugs.

mod acknowledged;
mod compaction;
mod crashes;
pub mod disk;
mod fields;
pub(crate) mod groups;
mod judgement;
mod known;
mod lost;
mod metadata;
mod observed;
mod order;
mod producer_id;
mod progress;
mod quorum;
mod renamed;
mod replication;
mod run_end;
mod setup;
mod shadow;
mod tally;
mod timestamps;
mod transactions;

pub use crashes::Crashes;
pub use judgement::{Checker, Judgement, Violation};
pub use run_end::{CoreEnd, GroupAnswer, GroupEnd, HostDisk, Loss, RunEnd, Stuck, StuckClass};
pub use setup::{Keep, NodeInfo, Retention, Setup, TopicInfo};
pub(crate) use transactions::is_of_transactions;
pub use world::Damage;

#[cfg(test)]
mod tests;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Finding {
    /// [`Checker::id`].
    pub id: &'static str,
    /// [`Checker::slug`].
    pub slug: &'static str,
    /// [`Checker::unit`].
    pub unit: &'static str,
    pub judgement: Judgement,
}

/// Ids and slugs of the checks that scenarios may name.
pub const NAMES: &[(&str, &str)] = &[
    ("C-ACK", "acked-durable"),
    ("C-OFF", "one-value-per-offset"),
    ("C-CONT", "no-gap-no-step-back"),
    ("C-PHANTOM", "no-phantom"),
    ("C-HWSAFE", "high-watermark-safe"),
    ("C-LOGMATCH", "log-matching"),
    ("C-LEADERCOMP", "leader-complete"),
    ("C-DISK", "recovery-sound"),
    ("C-LIVE", "progress"),
    ("C-ORD", "producer-order"),
    ("C-PID", "producer-id-unique"),
    ("C-TIME", "timestamps"),
    ("C-ACK1", "acks-one"),
    ("C-READ-HW", "reads-below-high-watermark"),
    ("C-HWMONO", "latest-never-back"),
    ("C-START", "log-start-monotone"),
    ("C-DUP", "no-duplicate"),
    ("C-ISR", "isr-sound"),
    ("C-EPOCH", "epoch-cache-sound"),
    ("C-META", "metadata-same"),
    ("C-CMP-KEY", "compaction-keeps-last"),
    ("C-CMP-TOMB", "tombstones"),
    ("C-RAFT-ELECT", "one-quorum-leader"),
    ("C-RAFT-HW", "quorum-high-watermark"),
    ("C-RAFT-MATCH", "quorum-logs-equal"),
    ("C-RAFT-DUR", "quorum-durable"),
    ("C-RAFT-CFG", "snapshot-at-start"),
    ("C-GRP-EXCL", "one-owner"),
    ("C-GRP-COVER", "all-owned"),
    ("C-GRP-OFF", "commit-durable"),
    ("C-GRP-FENCE", "zombie-commit-rejected"),
    ("C-GRP-LOSS", "at-least-once"),
    ("C-GRP-LIVE", "rebalance-ends"),
    ("C-GRP-FOLD", "coordinator-state"),
    ("C-TXN-ATOM", "txn-atomic"),
    ("C-TXN-ISO", "read-committed"),
    ("C-TXN-LSO", "lso-advances"),
    ("C-TXN-FENCE", "producer-fenced"),
    ("C-TXN-MARK", "markers"),
    ("C-TXN-CYCLE", "no-cycle"),
    ("C-TXN-V1", "version-1-hole"),
    ("C-EOS", "exactly-once"),
    ("C-CMP-TXN", "compaction-keeps-view"),
];

/// Every checker, in the order of the report.
pub fn all(setup: &Setup) -> Vec<Box<dyn Checker>> {
    let mut checkers: Vec<Box<dyn Checker>> = vec![
        Box::<acknowledged::Acknowledged>::default(),
        Box::<observed::OneValuePerOffset>::default(),
        Box::<observed::NoGapNoStepBack>::default(),
        Box::<observed::NoPhantom>::default(),
        Box::<order::ProducerOrder>::default(),
        Box::<producer_id::ProducerIdUnique>::default(),
        Box::<timestamps::Timestamps>::default(),
    ];
    checkers.extend(replication::checkers(setup));
    checkers.extend(metadata::checkers());
    let recovery_sound = disk::RecoverySound::new(setup);
    let epochs = recovery_sound.epochs();
    checkers.push(Box::new(recovery_sound));
    checkers.push(Box::new(epochs));
    checkers.extend(compaction::checkers(setup));
    checkers.push(Box::<progress::Progress>::default());
    checkers.extend(quorum::checkers(setup));
    checkers.extend(groups::checkers(setup));
    checkers.extend(transactions::checkers());
    checkers
}

pub fn judge(checkers: &mut [Box<dyn Checker>], run: &RunEnd) -> Vec<Finding> {
    findings(checkers, |checker| checker.finish(run))
}

/// Judges a run that was stopped before its end: only the breaches that its events have shown count.
pub(crate) fn judge_stopped(checkers: &mut [Box<dyn Checker>]) -> Vec<Finding> {
    findings(checkers, |checker| match checker.breach() {
        Some(violation) => Judgement::Violated(Box::new(violation)),
        None => Judgement::NothingToJudge { why: "the run stopped at its first failure".to_owned() },
    })
}

/// The slug of each checker that has excused items, with their number and the reason.
pub(crate) fn excused(checkers: &[Box<dyn Checker>]) -> Vec<(&'static str, u64, &'static str)> {
    let all = checkers.iter().filter_map(|checker| checker.excused().map(|(items, why)| (checker.slug(), items, why)));
    all.filter(|(_, items, _)| *items > 0).collect()
}

fn findings(checkers: &mut [Box<dyn Checker>], judge: impl Fn(&mut dyn Checker) -> Judgement) -> Vec<Finding> {
    checkers
        .iter_mut()
        .map(|checker| Finding {
            id: checker.id(),
            slug: checker.slug(),
            unit: checker.unit(),
            judgement: judge(checker.as_mut()),
        })
        .collect()
}
