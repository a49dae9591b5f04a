//! The black-box checks as checkers of a simulated run.

use check::{Excused, Judgement, StoryLine, Tally, Violation};
use history::{Seconds, SendRef};
use protocol::Offset;
use runtime::Observation;

use crate::checker::Checker;
use crate::event::Stamped;
use crate::run_end::RunEnd;

/// A check that needs nothing but the history.
pub(crate) struct OfClients {
    id: &'static str,
    tally: Tally,
}

impl OfClients {
    pub fn boxed(id: &'static str) -> Box<dyn Checker> {
        Box::new(Self { id, tally: Tally::default() })
    }
}

impl Checker for OfClients {
    fn id(&self) -> &'static str {
        self.id
    }

    fn finish(&mut self, end: &RunEnd) -> Judgement {
        check::judge_of(self.id).expect("a black-box check")(&end.black_box(), &mut self.tally)
    }

    fn excused(&self) -> Excused {
        self.tally.excused.clone()
    }
}

/// C-ACK, which also names the truncation that took a lost record.
#[derive(Default)]
pub(crate) struct Acknowledged {
    truncations: Vec<Stamped>,
    excused: Excused,
}

impl Checker for Acknowledged {
    fn id(&self) -> &'static str {
        "C-ACK"
    }

    fn observe(&mut self, event: &Stamped) {
        if matches!(event.what, Observation::Truncated { .. }) {
            self.truncations.push(event.clone());
        }
    }

    fn finish(&mut self, end: &RunEnd) -> Judgement {
        let mut tally = Tally::default();
        let judgement =
            check::acknowledged::judge_and_explain(&end.black_box(), &mut tally, |violation, send, offset| {
                self.explain(violation, send, offset)
            });
        self.excused = tally.excused;
        judgement
    }

    fn excused(&self) -> Excused {
        self.excused.clone()
    }
}

impl Acknowledged {
    fn explain(&self, mut violation: Violation, send: SendRef<'_>, offset: Offset) -> Violation {
        for event in self.truncations.iter().filter(|event| event.at_ns >= send.sent_ns) {
            if let Observation::Truncated { partition, from, to, .. } = &event.what
                && *partition == *send.partition
                && (*to..*from).contains(&offset)
            {
                violation.first_wrong = Some(event.id);
                violation.story.push(StoryLine::of(event));
                let cut = format!("{} truncated to {} at {}", event.host, to.0, Seconds(event.at_ns));
                return violation.with("cut", cut);
            }
        }
        violation
    }
}
