//! The checks of transactions in a simulated run: the black-box checks, and `logs` for markers and states on the disks.

pub(crate) mod logs;
pub(crate) mod stuck;

use std::sync::Arc;

use check::transactions::{Check, Judged};
use check::{Excused, Judgement};
use runtime::SpinLock;

use crate::checker::Checker;
use crate::groups::checkers::Expiry;
use crate::groups::witness::Shared;
use crate::run_end::RunEnd;

pub fn checkers(witness: &Shared) -> Vec<Box<dyn Checker>> {
    let judged = Arc::default();
    let of_row = |row| {
        let checker =
            OfTransactions { row, witness: witness.clone(), judged: Arc::clone(&judged), excused: Excused::new() };
        Box::new(checker) as Box<dyn Checker>
    };
    let mut checkers = Vec::from(Check::ALL.map(of_row));
    checkers.push(Box::new(Expiry { witness: witness.clone(), is_of_groups: false }));
    checkers
}

/// One row of [`Check::ALL`]. The first one that finishes judges for all.
struct OfTransactions {
    row: (Check, &'static str),
    witness: Shared,
    judged: Arc<SpinLock<Option<Judged>>>,
    excused: Excused,
}

impl Checker for OfTransactions {
    fn id(&self) -> &'static str {
        self.row.1
    }

    fn excused(&self) -> Excused {
        self.excused.clone()
    }

    fn finish(&mut self, end: &RunEnd) -> Judgement {
        let mut judged = self.judged.lock();
        let judged = judged.get_or_insert_with(|| {
            let run = self.witness.run(end);
            Judged::new(&run, |facts, tallies| logs::judge(end, &self.witness.lock(), facts, tallies))
        });
        let (judgement, excused) = judged.take(self.row);
        self.excused = excused;
        judgement
    }
}
