//! The trait of a checker, and what it finds.

use std::panic::Location;

use protocol::TopicPartition;

use crate::checker::run_end::{HostDisk, RunEnd};
use crate::event::{self, Stamped, StoryLine};

/// A checker judges one promise.
pub trait Checker: Send {
    /// Its id in the documentation (`docs/checks.md`): `C-ACK`.
    fn id(&self) -> &'static str;

    /// Its name in scenarios and reports: `acked-durable`.
    fn slug(&self) -> &'static str;

    /// What [`Judgement::Held`] counts: `acknowledged records`.
    fn unit(&self) -> &'static str;

    /// A process is about to start on a host. `disk` is what its disk holds at this moment.
    fn before_start(&mut self, disk: &HostDisk) {
        let _ = disk;
    }

    /// A node is about to delete the beginning of its metadata log, or has a new snapshot, which lets it delete older
    /// ones. `disk` is what its disk holds of that log at this moment.
    fn before_trim(&mut self, disk: &HostDisk) {
        let _ = disk;
    }

    /// Whether [`Self::observe`] needs the events that each batch of records causes: `Appended`, `HighWatermark`,
    /// `Acknowledged` and `Served`. They are most of a run's events.
    fn follows_records(&self) -> bool {
        false
    }

    /// Takes an event. This is called for the events of the run, in order of time.
    fn observe(&mut self, event: &Stamped) {
        let _ = event;
    }

    /// The first breach that the events so far have shown. [`Self::finish`] reports it too, whatever follows. A checker
    /// that needs the end of the run has none.
    fn breach(&self) -> Option<Violation> {
        None
    }

    /// Judges the whole run. This is called once.
    fn finish(&mut self, run: &RunEnd) -> Judgement;

    /// How many items [`Self::finish`] has excused, and the event that excuses each.
    fn excused(&self) -> Option<(u64, &'static str)> {
        None
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Judgement {
    /// The promise held for everything that was judged.
    Held {
        /// The number of judged items in the unit of [`Checker::unit`]; never 0.
        judged: u64,
    },
    /// The promise was broken.
    Violated(Box<Violation>),
    NothingToJudge {
        /// For example "no record was acknowledged with acks=all".
        why: String,
    },
}

impl Judgement {
    /// `Held`, or `NothingToJudge` if `judged` is 0.
    pub fn held(judged: u64, nothing: &str) -> Self {
        if judged == 0 { Self::NothingToJudge { why: nothing.to_owned() } } else { Self::Held { judged } }
    }
}

/// A broken promise, with all that a person needs to follow it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Violation {
    /// A part of a sentence: "an acknowledged record is gone".
    pub claim: String,
    /// Labelled lines: ("record", "orders/3 offset 18 204, acked to writers-2 at 20.114s").
    pub evidence: Vec<(&'static str, String)>,
    /// How many items broke the promise. The evidence is about the first one.
    pub count: u64,
    /// The report adds what happened to this partition around the first wrong step.
    pub partition: Option<TopicPartition>,
    /// The id of the first wrong event, if it is known.
    pub first_wrong: Option<u64>,
    /// When the first wrong step happened, if that is known.
    pub at_ns: Option<u64>,
    /// The checker's lines of the story. The report adds the run's milestones around them.
    pub story: Vec<StoryLine>,
    /// The rule that found the breach: the caller of [`Violation::new`]. Sweeps group their failures by it.
    pub site: &'static Location<'static>,
}

impl Violation {
    /// A violation that has only its claim yet.
    #[track_caller]
    pub fn new(claim: impl Into<String>) -> Self {
        Self {
            claim: claim.into(),
            evidence: Vec::new(),
            count: 1,
            partition: None,
            first_wrong: None,
            at_ns: None,
            story: Vec::new(),
            site: Location::caller(),
        }
    }

    /// Adds a labelled line of evidence.
    #[must_use]
    pub fn with(mut self, label: &'static str, text: impl Into<String>) -> Self {
        self.evidence.push((label, text.into()));
        self
    }

    /// Sets the first wrong step and adds it to the story.
    #[must_use]
    pub fn at(mut self, event: &Stamped) -> Self {
        self.first_wrong = Some(event.id);
        self.at_ns = Some(event.at_ns);
        if self.partition.is_none() {
            self.partition = event::partition_of(&event.what).cloned();
        }
        self.story.push(StoryLine::of(event));
        self
    }
}
