//! What a check finds.

use std::ops::Deref;
use std::panic::Location;
use std::sync::Arc;

use protocol::{Offset, TopicPartition};

/// The result of one check.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Finding {
    /// As in docs/checks.md: `C-ACK`.
    pub id: &'static str,
    /// Its name in scenarios and reports: `acked-durable`.
    pub slug: &'static str,
    /// What it counts as judged: `acknowledged records`.
    pub unit: &'static str,
    pub judgement: Judgement,
}

/// Whether a promise held.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Judgement {
    /// The promise held for everything that was judged.
    Held {
        /// The number of judged items in the unit of [`Finding::unit`]; never 0.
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
    /// Labelled lines: ("record", "orders/3 offset 18204, acked to writers-2 at 20.114s").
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

    /// Sets the first wrong step and adds it to the story.
    #[must_use]
    pub fn at(mut self, event: &impl Event) -> Self {
        let line = event.story_line();
        self.first_wrong = Some(line.id);
        self.at_ns = Some(line.at_ns);
        self.partition = self.partition.or_else(|| event.partition());
        self.story.push(line);
        self
    }

    /// Adds a line with the place of a record, whose partition the story is then about.
    #[must_use]
    pub fn with_place(mut self, label: &'static str, (partition, offset): (&TopicPartition, Offset)) -> Self {
        self.partition = Some(partition.clone());
        self.with(label, format!("{partition} offset {}", offset.0))
    }

    /// Adds a labelled line of evidence.
    #[must_use]
    pub fn with(mut self, label: &'static str, text: impl Into<String>) -> Self {
        self.evidence.push((label, text.into()));
        self
    }
}

/// One line in the story of a violation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoryLine {
    pub id: u64,
    pub at_ns: u64,
    pub host: Arc<str>,
    /// What happened, in a few words.
    pub text: String,
}

impl StoryLine {
    pub fn of(event: &impl Event) -> Self {
        event.story_line()
    }
}

/// Something that happened in a cluster. The checks of this crate never get one; those that do can point at it.
pub trait Event {
    fn story_line(&self) -> StoryLine;

    /// The partition that it is about.
    fn partition(&self) -> Option<TopicPartition>;
}

impl<T: Deref<Target: Event>> Event for T {
    fn story_line(&self) -> StoryLine {
        (**self).story_line()
    }

    fn partition(&self) -> Option<TopicPartition> {
        (**self).partition()
    }
}
