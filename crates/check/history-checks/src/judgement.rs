//! The result of a check, and the description of a violation.

use std::ops::{Deref, Range};
use std::panic::Location;
use std::sync::Arc;

use protocol::{Offset, TopicPartition};

use crate::clue::Clue;
use crate::rule::{Rule, Tag};

/// The label of an evidence line that names another rule of the same check, which was violated later in the run.
pub const LATER_RULE_LABEL: &str = "later";

/// The result of one check.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Finding {
    /// The id of the check in docs/internals/checks.md, such as `C-ACK`.
    pub id: &'static str,
    /// The name of the check in scenarios and reports, such as `acked-durable`.
    pub slug: &'static str,
    /// The kind of item that the check counts, such as `acknowledged records`.
    pub unit: &'static str,
    pub judgement: Judgement,
}

/// Whether a guarantee held.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Judgement {
    /// The guarantee held for everything that was checked.
    Held {
        /// The number of checked items in the unit of [`Finding::unit`]; never 0.
        judged: u64,
    },
    /// The guarantee was violated.
    Violated(Box<Violation>),
    /// The check had no item to examine, so the guarantee was not tested.
    NothingToJudge {
        /// The explanation, such as "no record was acknowledged with acks=all".
        why: String,
    },
}

impl Judgement {
    /// Returns `Held`, or `NothingToJudge` with the explanation `why_no_items` if no item was checked.
    pub fn held(judged: u64, why_no_items: &str) -> Self {
        if judged == 0 { Self::NothingToJudge { why: why_no_items.to_owned() } } else { Self::Held { judged } }
    }
}

/// A violated guarantee, with the evidence that a person needs to investigate it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Violation {
    /// What went wrong, as part of a sentence: "an acknowledged record is gone".
    pub claim: String,
    /// The name of the violated rule, such as `acked-durable/gone`. `None` for a violation from [`Violation::new`].
    pub rule: Option<&'static str>,
    /// Whether one violation of that rule makes a nightly sweep fail.
    pub is_critical: bool,
    /// Pairs of a label and a text, such as ("record", "orders/3 offset 18204, acked to writers-2 at 20.114s").
    pub evidence: Vec<(&'static str, String)>,
    /// The times, offsets and names that the failure timeline should cover.
    pub clues: Vec<Clue>,
    /// How many items violated the guarantee. The evidence is about the first one.
    pub count: u64,
    /// The affected partition. The report shows what happened to it around the time of the first violation.
    pub partition: Option<TopicPartition>,
    /// The id of the event that first violated the guarantee, if that event is known.
    pub first_wrong: Option<u64>,
    /// When the first violation happened, if that is known.
    pub at_ns: Option<u64>,
    /// The lines that the check contributes to the failure timeline. The report adds the run's main events around them.
    pub story: Vec<StoryLine>,
    /// The source location that reported the violation: the caller of [`Violation::new`]. Sweeps group failures by this
    /// location.
    pub site: &'static Location<'static>,
}

impl Violation {
    /// Creates a violation of a declared rule. The caller then adds the evidence.
    #[doc(hidden)]
    #[track_caller]
    pub fn of(rule: &Rule) -> Self {
        Self { rule: Some(rule.name), is_critical: rule.is_critical(), ..Self::new(rule.message) }
    }

    /// Adds the rule name of a `later` violation of the same check to the evidence, unless that rule is already named.
    pub(crate) fn with_later_rule_noted(self, later: &Self) -> Self {
        let name = later.rule_name();
        let is_listed = self.evidence.iter().any(|(label, text)| *label == LATER_RULE_LABEL && text == name);
        if is_listed || name.is_empty() || name == self.rule_name() { self } else { self.with(LATER_RULE_LABEL, name) }
    }

    /// Fills in the next `{}` of the rule's message.
    #[doc(hidden)]
    #[must_use]
    pub fn naming(mut self, text: &str) -> Self {
        self.claim = self.claim.replacen("{}", text, 1);
        self
    }

    /// The name under which the violated rule is declared; empty for a violation from [`Self::new`].
    #[doc(hidden)]
    pub fn rule_name(&self) -> &str {
        self.rule.unwrap_or_default()
    }

    /// Creates a violation with a description of what went wrong, and without evidence.
    #[track_caller]
    pub fn new(claim: impl Into<String>) -> Self {
        Self {
            claim: claim.into(),
            rule: None,
            is_critical: false,
            evidence: Vec::new(),
            clues: Vec::new(),
            count: 1,
            partition: None,
            first_wrong: None,
            at_ns: None,
            story: Vec::new(),
            site: Location::caller(),
        }
    }

    /// Marks `event` as the one that violated the guarantee, and adds it to the failure timeline.
    #[must_use]
    pub fn at(mut self, event: &impl Event) -> Self {
        let line = event.story_line();
        self.first_wrong = Some(line.id);
        self.at_ns = Some(line.at_ns);
        self.partition = self.partition.or_else(|| event.partition());
        self.story.push(line);
        match event.written_record() {
            Some((partition, offset)) => self.about_record(&partition, offset),
            None => self,
        }
    }

    /// Adds an evidence line with a record's partition and offset, and makes that partition the subject of the failure
    /// timeline.
    #[must_use]
    pub fn with_place(mut self, label: &'static str, (partition, offset): (&TopicPartition, Offset)) -> Self {
        self.partition = Some(partition.clone());
        self.about_record(partition, offset).with(label, format!("{partition} offset {}", offset.0))
    }

    /// Adds a labelled line of evidence.
    #[must_use]
    pub fn with(mut self, label: &'static str, text: impl Into<String>) -> Self {
        self.evidence.push((label, text.into()));
        self
    }

    /// Adds a line of evidence that the check did not write itself. See [`Clue::Quote`].
    #[must_use]
    pub fn with_quote(mut self, label: &'static str, text: impl Into<String>) -> Self {
        let text = text.into();
        self.clues.push(Clue::Quote(text.clone()));
        self.with(label, text)
    }

    /// Records that the violation concerns this partition.
    #[must_use]
    pub fn about_partition(mut self, partition: &TopicPartition) -> Self {
        self.clues.push(Clue::Partition(partition.clone()));
        self
    }

    /// Records that the violation concerns the group with this id.
    #[must_use]
    pub fn about_group(mut self, id: &str) -> Self {
        self.clues.push(Clue::Group(id.to_owned()));
        self.tagged(Tag::Group)
    }

    /// Records that the violation concerns this transactional id.
    #[must_use]
    pub fn about_transactional_id(mut self, id: &str) -> Self {
        self.clues.push(Clue::TransactionalId(id.to_owned()));
        self.tagged(Tag::Transaction)
    }

    /// Makes the failure timeline show what it would show if the violated rule had this tag.
    #[must_use]
    pub fn tagged(mut self, tag: Tag) -> Self {
        self.clues.push(Clue::Tag(tag));
        self
    }

    /// Makes the failure timeline show what happened around these times.
    #[must_use]
    pub fn about_times(mut self, times_ns: impl IntoIterator<Item = u64>) -> Self {
        self.clues.extend(times_ns.into_iter().map(Clue::Time));
        self
    }

    /// Records that only the state at the end of the run shows the violation.
    #[must_use]
    pub fn found_at_end(mut self) -> Self {
        self.clues.push(Clue::FoundAtEnd);
        self
    }

    /// Makes the failure timeline show what happened to the records at these offsets of the violation's partition.
    #[must_use]
    pub fn about_offsets(mut self, offsets: impl IntoIterator<Item = Offset>) -> Self {
        self.clues.extend(offsets.into_iter().map(|offset| Clue::Record { partition: None, offset }));
        self
    }

    /// Makes the failure timeline show what happened to a record of any partition.
    #[must_use]
    pub fn about_record(mut self, partition: &TopicPartition, offset: Offset) -> Self {
        self.clues.push(Clue::Record { partition: Some(partition.clone()), offset });
        self
    }

    /// Makes the failure timeline show what happened to one of the records that a consumer skipped in the violation's
    /// partition.
    #[must_use]
    pub fn about_gap(mut self, gap: Range<Offset>) -> Self {
        self.clues.push(Clue::Gap(gap));
        self
    }
}

/// One line in the failure timeline of a violation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoryLine {
    /// The id of the event.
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

/// Something that happened in a cluster. The checks of this crate never see events. Checks that do see them can attach
/// one to a violation with [`Violation::at`].
pub trait Event {
    /// Describes the event as a line of a failure timeline.
    fn story_line(&self) -> StoryLine;

    /// The partition that the event is about, if any.
    fn partition(&self) -> Option<TopicPartition>;

    /// The first record that the event wrote.
    #[doc(hidden)]
    fn written_record(&self) -> Option<(TopicPartition, Offset)> {
        None
    }
}

impl<T: Deref<Target: Event>> Event for T {
    fn story_line(&self) -> StoryLine {
        (**self).story_line()
    }

    fn partition(&self) -> Option<TopicPartition> {
        (**self).partition()
    }

    fn written_record(&self) -> Option<(TopicPartition, Offset)> {
        (**self).written_record()
    }
}

#[test]
fn clues_keep_their_order_and_are_not_evidence() {
    let orders = TopicPartition::new("orders", 1);
    let violation = Violation::new("lost")
        .about_times([7])
        .about_offsets([Offset(3)])
        .about_record(&orders, Offset(4))
        .about_gap(Offset(5)..Offset(9))
        .with("note", "time 8");

    let record = |partition, offset| Clue::Record { partition, offset: Offset(offset) };
    let gap = Clue::Gap(Offset(5)..Offset(9));
    assert_eq!(violation.clues, [Clue::Time(7), record(None, 3), record(Some(orders), 4), gap]);
    assert_eq!(violation.evidence, [("note", "time 8".to_owned())]);
}
