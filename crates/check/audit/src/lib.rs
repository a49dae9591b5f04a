//! The checks of a simulated run, which also read the events of the nodes and the bytes on their disks.
//!
//! A [`Checker`] judges one promise of Kafka's. It follows the stream of [`event`]s and judges the [`RunEnd`]; [`all`]
//! has every one, also the black-box checks of the crate `check`. A checker never calls the code that it judges: this
//! crate has its own readers of batches and files, and does not know the broker.

#![doc(hidden)]

mod batch_sizes;
mod borders;
mod by_partition;
pub mod catalog;
mod checker;
mod clocks;
mod compaction;
pub mod conduct;
mod crashes;
mod damage;
pub mod disk;
pub mod event;
mod fields;
mod groups;
mod known;
mod ledger;
mod metadata;
mod of_clients;
mod owed;
mod producer_id;
mod program_records;
mod progress;
mod quorum;
pub mod released;
mod renamed;
mod replication;
mod rules;
mod run_end;
mod shadow;
mod stopwatch;
pub mod survey;
mod takeovers;
pub mod topics;
mod transactions;
mod words;

use check::{Finding, Judgement};
use collections::{SortedMap, SortedSet};
use history::{LogFacts, Run, Setup};
use protocol::NodeId;

pub use borders::Border;
pub use checker::{Checker, Hindered};
pub use crashes::Crashes;
pub use program_records::ProgramRecords;
#[doc(hidden)]
pub use released::Today;
pub use rules::{Limits, Policy, TransactionPhase};
pub use run_end::{HostDisk, RunEnd};
pub use takeovers::DiskChange;

use crate::groups::witness::Shared;
use crate::of_clients::{Acknowledged, OfClients};

#[cfg(test)]
mod tests;

/// Every checker, in the order of the report.
pub fn all(setup: &Setup) -> Vec<Box<dyn Checker>> {
    all_with(setup, SortedSet::new(), SortedMap::new(), Policy::default())
}

/// The same for a cluster in which these topics allow unclean elections. Rules that need the limits of a node are
/// judged for the nodes that have some.
pub fn all_with(
    setup: &Setup,
    unclean: SortedSet<String>,
    limits: SortedMap<NodeId, Limits>,
    policy: Policy,
) -> Vec<Box<dyn Checker>> {
    let mut checkers: Vec<Box<dyn Checker>> = vec![Box::<Acknowledged>::default()];
    checkers.extend(["C-OFF", "C-CONT", "C-PHANTOM", "C-ORD"].map(OfClients::boxed));
    checkers.push(Box::<producer_id::ProducerIdUnique>::default());
    checkers.push(OfClients::boxed("C-TIME"));
    let ledger = ledger::Shared::new(setup, unclean);
    checkers.extend(replication::checkers(setup, &ledger));
    checkers.extend(metadata::checkers());
    let recovery_sound = disk::RecoverySound::new(setup);
    let epochs = recovery_sound.epochs();
    let parsed = recovery_sound.parsed.clone();
    checkers.push(Box::new(recovery_sound));
    checkers.push(Box::new(epochs));
    checkers.extend(compaction::checkers(setup, parsed.clone()));
    checkers.push(Box::<progress::Progress>::default());
    checkers.extend(quorum::checkers(setup));
    let witness = Shared::new(setup, &ledger);
    witness.lock().disks = parsed;
    let initial_delays = limits.iter().map(|(node, limits)| (*node, limits.initial_rebalance)).collect();
    checkers.extend(groups::all(setup, initial_delays, &witness));
    checkers.extend(transactions::checkers(&witness));
    checkers.extend(rules::checkers(setup, limits, policy, &ledger));
    checkers.push(Box::<owed::WorkDone>::default());
    checkers.push(Box::new(conduct::ApiConduct::new(&witness)));
    checkers
}

/// Gives the end of a run the facts that the checkers have seen, so that only these excuse anything.
pub fn gather_facts(checkers: &mut [Box<dyn Checker>], run: &mut RunEnd) {
    let mut facts = LogFacts::default();
    facts.are_complete = true;
    for checker in checkers.iter_mut() {
        checker.add_facts(run, &mut facts);
    }
    let cleaned = facts.partitions.iter().filter(|(_, facts)| !facts.cleanings.is_empty());
    for (partition, _) in cleaned {
        disk::note_compacted(&mut run.setup, partition);
    }
    run.crashes.log_facts = facts;
}

pub fn judge(checkers: &mut [Box<dyn Checker>], run: &RunEnd) -> Vec<Finding> {
    findings(checkers, |checker| checker.finish(run))
}

/// Judges a run that was stopped before its end: only the breaches that its events have shown count.
pub fn judge_stopped(checkers: &mut [Box<dyn Checker>]) -> Vec<Finding> {
    findings(checkers, |checker| match checker.breach() {
        Some(violation) => Judgement::Violated(Box::new(violation)),
        None => Judgement::NothingToJudge { why: "the run stopped at its first failure".to_owned() },
    })
}

/// The items that a checker has excused for one reason.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct ExcusedItems {
    /// The slug of the checker.
    pub slug: &'static str,
    pub items: u64,
    pub reason: check::Reason,
}

/// What the checkers have excused.
pub fn excused(checkers: &[Box<dyn Checker>]) -> Vec<ExcusedItems> {
    let mut all = Vec::new();
    for checker in checkers {
        for (reason, items) in check::in_report_order(checker.excused()) {
            if items > 0 {
                all.push(ExcusedItems { slug: checker.slug(), items, reason });
            }
        }
    }
    all
}

/// The borders of a run, in the order in which they opened.
pub fn borders(checkers: &[Box<dyn Checker>]) -> Vec<Border> {
    checkers.iter().flat_map(|checker| checker.borders()).collect()
}

/// The history of a run with the facts that the black-box checks need, for a file.
pub fn history_of<'a>(end: &'a RunEnd, checkers: &[Box<dyn Checker>]) -> Run<'a> {
    let mut run = end.black_box();
    for checker in checkers.iter() {
        checker.add_to_history(end, &mut run);
    }
    run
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
