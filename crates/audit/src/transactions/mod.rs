//! The checks of transactions in a simulated run: the black-box checks, and `logs` for markers and states on the disks.

mod logs;

use std::sync::{Arc, Mutex};

use check::transactions::{Check, Judged};
use check::{Excused, Judgement};
use runtime::lock;

use crate::checker::Checker;
use crate::event::Stamped;
use crate::groups::witness::Witness;
use crate::run_end::RunEnd;

pub fn checkers() -> impl Iterator<Item = Box<dyn Checker>> {
    let shared = Arc::default();
    (0..Check::ALL.len())
        .map(move |row| Box::new(OfTransactions { row, shared: Arc::clone(&shared), excused: Excused::new() }) as _)
}

/// One row of [`Check::ALL`]. The first one observes for all, and the first one that finishes judges for all.
struct OfTransactions {
    row: usize,
    shared: Arc<Mutex<(Witness, Option<Judged>)>>,
    excused: Excused,
}

impl Checker for OfTransactions {
    fn id(&self) -> &'static str {
        Check::ALL[self.row].1
    }

    fn observe(&mut self, event: &Stamped) {
        if self.row == 0 {
            lock(&self.shared).0.observe(event);
        }
    }

    fn excused(&self) -> Excused {
        self.excused.clone()
    }

    fn finish(&mut self, end: &RunEnd) -> Judgement {
        let (witness, judged) = &mut *lock(&self.shared);
        let judged = judged.get_or_insert_with(|| {
            let mut run = end.black_box();
            run.group_facts = witness.facts(&end.losses);
            Judged::new(&run, |facts, tallies| logs::judge(end, facts, tallies))
        });
        let (judgement, excused) = judged.take(Check::ALL[self.row]);
        self.excused = excused;
        judgement
    }
}
