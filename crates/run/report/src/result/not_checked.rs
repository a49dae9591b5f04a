//! Items that a check could not decide, or for which the target was not seen to offer the guarantee.

use std::fmt;

use history_checks::Reason;
use serde::{Deserialize, Serialize};
use wording::counted;

use crate::verdict::reason::VerdictReason;

/// The items of one check that are not evaluated for one reason.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotChecked {
    /// The slug of the check, such as `acked-durable`.
    pub slug: String,
    pub items: u64,
    /// The reason, as the words that follow "because".
    pub why: String,
    /// Whether the items may be violations, such as missing records. The run is then inconclusive.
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

/// Turns the rows that prevent a pass into verdict reasons, one for each distinct `why`. Checks that the scenario has
/// `allowed` to fail are ignored.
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
    fn unchecked_items_prevent_a_pass_only_if_they_may_be_violations_that_are_not_allowed() {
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
