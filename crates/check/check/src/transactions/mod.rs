//! Checks of transactions. They include the analyses of Jepsen's Kafka workload that concern transactions.
//!
//! | file | checks |
//! |---|---|
//! | `outcomes` | what became of each transaction: C-TXN-ATOM, C-TXN-FENCE, and whether it ended: C-TXN-LSO |
//! | `reads` | what consumers got, and when: C-TXN-ISO, C-TXN-CYCLE |
//! | `pipelines` | whether each record was copied once: C-EOS |
//! | `facts` | what the others share, and what exempts a transaction |

mod facts;
pub(crate) mod outcomes;
pub(crate) mod pipelines;
pub(crate) mod reads;

#[cfg(test)]
mod tests;

use history::Run;

use crate::tally::ExemptionCounts;

pub use facts::{Check, Facts, Tallies};

use crate::judgement::Judgement;
use crate::table;

/// Whether a check has something to evaluate only in runs with transactions.
pub fn is_of_transactions(id: &str) -> bool {
    id.starts_with("C-TXN-") || Check::ALL.iter().any(|(_, known)| *known == id)
}

/// The result of all checks of transactions, which are evaluated together. `None` if no transaction began.
pub struct TransactionResults(Option<Tallies>);

impl TransactionResults {
    /// Checks a run. `more` may add what else is known.
    pub fn new(run: &Run<'_>, more: impl FnOnce(&Facts<'_>, &mut Tallies)) -> Self {
        if run.history.transactions.is_empty() {
            return Self(None);
        }
        let facts = Facts::new(run);
        let mut tallies = Tallies::default();
        for judge in [outcomes::judge, outcomes::check_stable, reads::judge, pipelines::judge] {
            judge(&facts, &mut tallies);
        }
        more(&facts, &mut tallies);
        Self(Some(tallies))
    }

    /// Takes the judgement of a row of [`Check::ALL`], and what it has exempted.
    pub fn take(&mut self, (check, id): (Check, &str)) -> (Judgement, ExemptionCounts) {
        match &mut self.0 {
            Some(tallies) => {
                let unit = table::Check::of(id).expect("a row of the table").unit;
                (tallies.of(check).verdict(&format!("there were no {unit}")), tallies.of(check).excused.clone())
            }
            None => (Judgement::NothingToJudge { why: "no transaction began".to_owned() }, ExemptionCounts::new()),
        }
    }
}
