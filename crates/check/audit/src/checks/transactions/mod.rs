//! The checks of transactions.
//!
//! During the run, `requests`, `records` and `markers` compare each step of a coordinator with the `state` that it has
//! written to `__transaction_state`. For example, it may send commit markers only after its decision is committed. At
//! the end, [`TransactionChecker`] runs the black-box checks, and `logs` reads the markers and states on the disks.

pub(crate) mod logs;
pub(crate) mod markers;
pub(crate) mod records;
pub(crate) mod requests;
pub(crate) mod state;
pub(crate) mod stuck;

use check::transactions::{Check, TransactionResults};
use check::{Judgement, Tally};

use crate::checker::{Checker, Visit};
use crate::model::Model;
use crate::run_end::RunEnd;

/// Has the exemptions of each row of [`Check::ALL`].
#[derive(Default)]
pub struct TransactionChecker([Tally; Check::ALL.len()]);

impl Checker for TransactionChecker {
    fn tallies(&self, _: &Model, visit: Visit<'_>) {
        for ((_, id), tally) in Check::ALL.into_iter().zip(&self.0) {
            visit(id, tally);
        }
    }

    fn finish(&mut self, model: &Model, end: &RunEnd) -> Vec<Judgement> {
        let mut checked =
            TransactionResults::new(&model.history(end), |facts, tallies| logs::judge(end, model, facts, tallies));

        let mut results = Vec::new();
        for (row, tally) in Check::ALL.into_iter().zip(&mut self.0) {
            let (judgement, exempted) = checked.take(row);
            tally.excused = exempted;
            results.push(judgement);
        }
        results
    }
}
