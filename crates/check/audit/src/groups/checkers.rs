//! The checkers that need nothing but the witness.

use check::{Excused, Judgement, Tally, Violation};
use history::{LogFacts, Run};
use protocol::Str;

use crate::borders::Border;
use crate::checker::Checker;
use crate::event::{Stamped, StampedFact};
use crate::groups::requests::Requests;
use crate::groups::witness::{Shared, Witness};
use crate::run_end::RunEnd;

/// A black-box check of groups.
pub struct OfGroups {
    id: &'static str,
    witness: Shared,
    tally: Tally,
}

impl OfGroups {
    pub fn boxed(id: &'static str, witness: &Shared) -> Box<dyn Checker> {
        Box::new(Self { id, witness: witness.clone(), tally: Tally::default() })
    }
}

impl Checker for OfGroups {
    fn id(&self) -> &'static str {
        self.id
    }

    fn finish(&mut self, end: &RunEnd) -> Judgement {
        check::judge_of(self.id).expect("a black-box check")(&self.witness.run(end), &mut self.tally)
    }

    fn excused(&self) -> Excused {
        self.tally.excused.clone()
    }
}

/// C-GRP-EXP, which also observes for all that share its witness, or C-TXN-EXP.
pub struct Expiry {
    pub witness: Shared,
    pub is_of_groups: bool,
}

impl Expiry {
    const fn tally<'w>(&self, witness: &'w mut Witness) -> &'w mut Tally {
        if self.is_of_groups { &mut witness.offsets_expire } else { &mut witness.ids_expire }
    }
}

impl Checker for Expiry {
    fn id(&self) -> &'static str {
        if self.is_of_groups { "C-GRP-EXP" } else { "C-TXN-EXP" }
    }

    fn follows_records(&self) -> bool {
        self.is_of_groups
    }

    fn observe(&mut self, event: &Stamped) {
        if self.is_of_groups {
            self.witness.lock().observe(event);
        }
    }

    fn follows_messages(&self) -> bool {
        self.is_of_groups
    }

    fn observe_fact(&mut self, fact: &StampedFact) {
        if self.is_of_groups && fact.what.message().is_none_or(|message| Requests::follows(message)) {
            self.witness.lock().observe_fact(fact);
        }
    }

    fn add_facts(&mut self, run: &RunEnd, facts: &mut LogFacts) {
        if self.is_of_groups {
            self.witness.lock().add_facts(run, facts);
        }
    }

    fn borders(&self) -> Vec<Border> {
        if !self.is_of_groups {
            return Vec::new();
        }
        let witness = self.witness.lock();
        witness.crossings.borders(&witness.ledger.lock())
    }

    fn is_past_border(&self, transactional_id: &Str) -> bool {
        self.is_of_groups && self.witness.lock().is_past_border(transactional_id)
    }

    fn add_to_history(&self, end: &RunEnd, run: &mut Run<'_>) {
        if self.is_of_groups {
            self.witness.lock().add_to_history(end, run);
        }
    }

    fn breach(&self) -> Option<Violation> {
        self.tally(&mut self.witness.lock()).first()
    }

    fn finish(&mut self, _: &RunEnd) -> Judgement {
        let mut witness = self.witness.lock();
        witness.run_ended();
        self.tally(&mut witness).verdict("the run ended before a coordinator looked for what has expired")
    }

    fn excused(&self) -> Excused {
        self.tally(&mut self.witness.lock()).excused.clone()
    }
}
