//! Checkers of transactions. They include the analyses of Jepsen's Kafka workload that concern transactions.
//!
//! | file | judges |
//! |---|---|
//! | `outcomes` | what became of each transaction: C-TXN-ATOM, C-TXN-FENCE |
//! | `reads` | what consumers got, and when: C-TXN-ISO, C-TXN-CYCLE |
//! | `pipelines` | whether each record was copied once: C-EOS |
//! | `logs` | markers and states on the disks: C-TXN-MARK, C-CMP-TXN, C-TXN-LSO |
//! | `facts` | what the others share, and which breaches count for C-TXN-V1 |

mod facts;
mod logs;
mod outcomes;
mod pipelines;
mod reads;
#[cfg(test)]
mod tests;

use std::sync::{Arc, Mutex};

use runtime::lock;

use crate::checker::groups::expiry::Absences;
use crate::checker::judgement::{Checker, Judgement};
use crate::checker::run_end::RunEnd;
use crate::checker::setup::Keep;
use crate::event::Stamped;
use facts::{Check, Facts, Tallies};

/// Each check with its id, slug and unit.
const CHECKS: [(Check, &str, &str, &str); Check::COUNT] = [
    (Check::Atomic, "C-TXN-ATOM", "txn-atomic", "transactions"),
    (Check::Isolation, "C-TXN-ISO", "read-committed", "reads of topics with transactions"),
    (Check::Stable, "C-TXN-LSO", "lso-advances", "partitions and logs"),
    (Check::Fence, "C-TXN-FENCE", "producer-fenced", "transactions"),
    (Check::Markers, "C-TXN-MARK", "markers", "markers and states"),
    (Check::Cycle, "C-TXN-CYCLE", "no-cycle", "dependencies of transactions"),
    (Check::Hole, "C-TXN-V1", "version-1-hole", "transactions that share an epoch"),
    (Check::Once, "C-EOS", "exactly-once", "records of pipelines"),
    (Check::Compaction, "C-CMP-TXN", "compaction-keeps-view", "batches of compacted logs"),
];

/// Whether a check has something to judge only in runs with transactions.
pub fn is_of_transactions(id: &str) -> bool {
    CHECKS.iter().any(|check| check.1 == id)
}

pub fn checkers() -> impl Iterator<Item = Box<dyn Checker>> {
    let shared = Arc::default();
    (0..CHECKS.len()).map(move |row| Box::new(OfTransactions { row, shared: Arc::clone(&shared) }) as _)
}

/// One row of [`CHECKS`]. The first one observes for all, and the first one that finishes judges for all.
struct OfTransactions {
    row: usize,
    shared: Arc<Mutex<(Absences, Option<Tallies>)>>,
}

impl Checker for OfTransactions {
    fn id(&self) -> &'static str {
        CHECKS[self.row].1
    }

    fn slug(&self) -> &'static str {
        CHECKS[self.row].2
    }

    fn unit(&self) -> &'static str {
        CHECKS[self.row].3
    }

    fn observe(&mut self, event: &Stamped) {
        if self.row == 0 {
            lock(&self.shared).0.observe(event);
        }
    }

    fn excused(&self) -> Option<(u64, &'static str)> {
        let items = lock(&self.shared).1.as_mut()?.of(CHECKS[self.row].0).excused;
        Some((items, "the pipeline's group was seen without members until its offsets expired"))
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement {
        if run.history.transactions.is_empty() {
            return Judgement::NothingToJudge { why: "no transaction began".to_owned() };
        }
        if run.setup.keep == Keep::Nothing && !run.losses.is_empty() {
            return Judgement::NothingToJudge { why: "the faults may have taken parts of transactions".to_owned() };
        }
        let (absences, tallies) = &mut *lock(&self.shared);
        let tallies = tallies.get_or_insert_with(|| {
            let facts = Facts::new(run);
            let mut tallies = Tallies::default();
            for judge in [outcomes::judge, reads::judge, logs::judge] {
                judge(&facts, &mut tallies);
            }
            pipelines::judge(&facts, absences, &mut tallies);
            tallies
        });
        tallies.of(CHECKS[self.row].0).verdict(&format!("there were no {}", self.unit()))
    }
}
