//! Clues are the times and offsets that a violation is about, in a form that code can read. The report uses them to
//! select the events for the violation's failure timeline.
//!
//! [`Violation`] is a released type and cannot gain a field, so a clue is encoded as an evidence line. Reports neither
//! print nor store such lines.

use std::ops::Range;

use protocol::{Offset, TopicPartition};

use crate::judgement::{CLUE_LABEL, Violation};

/// A time or a log position that a violation is about.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Clue<'a> {
    /// Nanoseconds since the start of the run.
    Time(u64),
    /// A record. Without a `partition`, it is in the violation's partition.
    Record { partition: Option<&'a str>, offset: i64 },
    /// Skipped offsets of the violation's partition.
    Gap(Range<i64>),
    /// Only the state at the end of the run shows the violation. The time in the violation is that of an earlier,
    /// correct event, such as the acknowledgement of the lost record.
    FoundAtEnd,
}

const FOUND_AT_END: &str = "end";

impl<'a> Clue<'a> {
    /// Decodes an evidence line. Returns `None` if the line is not a clue.
    pub fn decode(label: &str, text: &'a str) -> Option<Self> {
        if label != CLUE_LABEL {
            return None;
        }
        if text == FOUND_AT_END {
            return Some(Self::FoundAtEnd);
        }
        let mut parts = text.splitn(3, ' ');
        let kind = parts.next()?;
        let number = parts.next()?;
        match kind {
            "time" => Some(Self::Time(number.parse().ok()?)),
            "record" => Some(Self::Record { partition: parts.next(), offset: number.parse().ok()? }),
            "gap" => Some(Self::Gap(number.parse().ok()?..parts.next()?.parse().ok()?)),
            _ => None,
        }
    }
}

#[doc(hidden)]
impl Violation {
    /// Makes the failure timeline show what happened around these times.
    #[must_use]
    pub fn about_times(mut self, times_ns: impl IntoIterator<Item = u64>) -> Self {
        for at_ns in times_ns {
            self = self.with(CLUE_LABEL, format!("time {at_ns}"));
        }
        self
    }

    /// Records that only the state at the end of the run shows the violation.
    #[must_use]
    pub fn found_at_end(self) -> Self {
        self.with(CLUE_LABEL, FOUND_AT_END)
    }

    /// Makes the failure timeline show what happened to the records at these offsets of the violation's partition.
    #[must_use]
    pub fn about_offsets(mut self, offsets: impl IntoIterator<Item = Offset>) -> Self {
        for offset in offsets {
            self = self.with(CLUE_LABEL, format!("record {}", offset.0));
        }
        self
    }

    /// Makes the failure timeline show what happened to a record of any partition.
    #[must_use]
    pub fn about_record(self, partition: &TopicPartition, offset: Offset) -> Self {
        self.with(CLUE_LABEL, format!("record {} {partition}", offset.0))
    }

    /// Makes the failure timeline show what happened to one of the records that a consumer skipped in the violation's
    /// partition.
    #[must_use]
    pub fn about_gap(self, gap: Range<Offset>) -> Self {
        self.with(CLUE_LABEL, format!("gap {} {}", gap.start.0, gap.end.0))
    }
}

#[test]
fn clues_are_decoded_in_order_and_sorted_after_the_printed_evidence() {
    let violation = Violation::new("lost")
        .about_times([7])
        .about_offsets([Offset(3)])
        .about_record(&TopicPartition::new("orders", 1), Offset(4))
        .about_gap(Offset(5)..Offset(9))
        .with("note", "time 8");

    let clues: Vec<_> = violation.evidence.iter().filter_map(|(label, text)| Clue::decode(label, text)).collect();
    let record = |partition, offset| Clue::Record { partition, offset };
    assert_eq!(clues, [Clue::Time(7), record(None, 3), record(Some("orders/1"), 4), Clue::Gap(5..9)]);
    assert_eq!(Vec::from_iter(violation.details()), [&violation.evidence[0]]);
}
