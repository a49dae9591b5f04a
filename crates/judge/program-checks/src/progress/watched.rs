//! A program while the run waits for it, and the states in which its parts may be.

use check::{StoryLine, Violation};

use crate::case::Case;
use crate::words::{Accusation, last_words, line, shown};

/// The time since all faults have ended and the cluster is whole.
#[derive(Clone, Copy)]
pub struct Wait {
    pub since_ns: u64,
    pub now_ns: u64,
}

/// How far a writer or a group has come.
pub(super) enum State {
    Waiting,
    /// With a warning, if a little work is left.
    CaughtUp(Option<String>),
    Unclear(String),
    /// Harm is under way, and the run has ended too early to show it.
    Unproved(String),
    Stalled(Box<Violation>),
}

#[derive(Clone, Copy)]
pub(super) struct Watched<'a> {
    pub case: Case<'a>,
    pub wait: Wait,
    /// Whether its time is up.
    pub is_due: bool,
}

impl Watched<'_> {
    /// The last exit of a program that has failed again and again during the wait.
    pub fn crash_loop(self) -> Option<StoryLine> {
        let exits = || self.case.program().exits.iter().filter(|it| !it.is_success && it.at_ns >= self.wait.since_ns);
        let last = exits().next_back().filter(|_| exits().count() > 1)?;
        Some(line(last.at_ns, &last.host, format!("{}{}", shown(&last.how), last_words(&last.last_lines))))
    }

    pub fn crashing(self, claim: String, story: Vec<StoryLine>, crash: StoryLine) -> Violation {
        let mut accusation = self.accusation(claim, story);
        accusation.story.push(crash);
        accusation.cure("It fails again after each start. Its last lines say why.")
    }

    pub fn accusation(self, claim: String, story: Vec<StoryLine>) -> Accusation {
        let at_ns = story.iter().map(|line| line.at_ns).max().unwrap_or(self.wait.since_ns);
        let next = self.case.instances.incidents.iter().find(|it| it.at_ns > at_ns && it.at_ns < self.wait.since_ns);
        let mut story = self.case.with_incidents(story);
        story.extend(next.cloned());
        story.push(line(self.wait.since_ns, "", "all faults have ended, and the cluster is whole"));
        Accusation { claim, count: 1, at_ns, story }
    }
}
