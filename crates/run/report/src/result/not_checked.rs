//! Items that a check did not evaluate: it cannot know, or the target was not seen to make its guarantee.

use std::fmt;

use check::Reason;
use history::counted;
use serde::{Deserialize, Serialize};

use crate::verdict::reason::VerdictReason;

/// The items of one check that are not evaluated for one reason.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NotChecked {
    /// That of the check.
    pub slug: String,
    pub items: u64,
    /// The end of a sentence.
    pub why: String,
    /// Whether such an item may be harm, like a record that is gone.
    pub prevents_pass: bool,
}

impl NotChecked {
    pub(crate) fn new(slug: &str, items: u64, reason: Reason) -> Self {
        Self { slug: slug.to_owned(), items, why: reason.why.to_owned(), prevents_pass: reason.prevents_pass() }
    }

    /// Adds the items to the row with the same check and reason, or as a new row.
    #[doc(hidden)]
    pub fn add_to(self, rows: &mut Vec<Self>) {
        match rows.iter_mut().find(|row| row.slug == self.slug && row.why == self.why) {
            Some(row) => row.items += self.items,
            None => rows.push(self),
        }
    }
}

impl fmt::Display for NotChecked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}, because {}", self.slug, counted(self.items, "item"), self.why)
    }
}

/// The reasons that keep a run from passing. The guarantees that are `allowed` to break need no proof.
pub(crate) fn obstacles(rows: &[NotChecked], allowed: &[String]) -> Vec<VerdictReason> {
    let doubtful: Vec<&NotChecked> =
        rows.iter().filter(|row| row.prevents_pass && !allowed.contains(&row.slug)).collect();
    let mut reasons = Vec::new();
    for row in &doubtful {
        let checks = doubtful.iter().filter(|it| it.why == row.why).map(|it| it.slug.clone()).collect();
        let reason = VerdictReason::ItemsNotChecked { checks, why: row.why.clone() };
        if !reasons.contains(&reason) {
            reasons.push(reason);
        }
    }
    reasons
}

#[cfg(test)]
mod tests {
    use history::Premise;

    use super::*;

    #[test]
    fn only_what_may_be_harm_and_is_not_allowed_keeps_a_run_from_passing() {
        let retention = Reason::without(Premise::Retention);
        let rows = [
            NotChecked::new("timestamps", 9, Reason::without(Premise::TimestampType)),
            NotChecked::new("acked-durable", 2, retention),
            NotChecked::new("acks-one", 1, retention),
        ];
        let texts: Vec<_> = obstacles(&rows, &[]).iter().map(ToString::to_string).collect();
        assert_eq!(texts, [format!("acked-durable, acks-one not checked: {}", retention.why)]);
        assert!(obstacles(&rows[..2], &["acked-durable".to_owned()]).is_empty());
    }
}
