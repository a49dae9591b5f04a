//! A program while the run waits for it, and the states in which its parts may be.

use std::time::Duration;

use collections::StableSort;
use history_checks::{StoryLine, Violation};
use protocol::run_time::Time;

use crate::last_requests;
use crate::view::ProgramView;
use crate::words::{Evidence, last_words, line, shown};

history_checks::rules! {
    CRASH_LOOP = "stalled/crash-loop",
        "The program crashes after every restart. See the end of its output for the cause.";
}

/// The time since all faults have ended and the cluster is whole.
#[derive(Clone, Copy)]
pub struct Wait {
    pub since: Time,
    pub now: Time,
}

impl Wait {
    pub(super) fn length(self) -> Duration {
        self.now - self.since
    }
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
    pub view: ProgramView<'a>,
    pub wait: Wait,
    /// Whether its time is up.
    pub is_due: bool,
}

impl Watched<'_> {
    /// The last exit of a program that has failed again and again during the wait.
    pub fn crash_loop(self) -> Option<StoryLine> {
        let exits =
            || self.view.program().exits.iter().filter(|it| !it.is_success && Time(it.at_ns) >= self.wait.since);
        if exits().count() < 2 {
            return None;
        }
        let last = exits().next_back()?;
        Some(line(Time(last.at_ns), &last.host, format!("{}{}", shown(&last.how), last_words(&last.last_lines))))
    }

    pub fn crashing(self, claim: String, story: Vec<StoryLine>, crash: StoryLine) -> Violation {
        let mut evidence = self.evidence(claim, story);
        evidence.story.push(crash);
        evidence.fix(CRASH_LOOP)
    }

    pub fn evidence(self, mut claim: String, story: Vec<StoryLine>) -> Evidence {
        let instances = &self.view.instances;
        if let Some(busy) = instances.of(self.view.index).find(|it| instances.busy.contains(&it.process)) {
            claim += &format!("; a thread of {} is in a busy loop", busy.host);
        }

        let exits = self.view.program().exits.iter().filter(|it| it.is_success && Time(it.at_ns) >= self.wait.since);
        if exits.count() > 1 {
            claim += "; the program keeps exiting with code 0";
        }

        let at = story.iter().map(|line| Time(line.at_ns)).max().unwrap_or(self.wait.since);
        let next =
            self.view.instances.incidents.iter().find(|it| Time(it.at_ns) > at && Time(it.at_ns) < self.wait.since);
        let mut story = self.view.with_incidents(story);
        story.extend(next.cloned());
        story.push(line(self.wait.since, "", "all faults have ended, and the cluster has recovered"));
        story.extend(last_requests::of_program(self.view));
        story.stable_sort_by_key(|line| line.at_ns);
        Evidence { claim, count: 1, at, story }
    }
}
