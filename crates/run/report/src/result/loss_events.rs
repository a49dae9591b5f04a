//! The data-loss events of a simulated run: where a partition lost committed records, as the run allows.

use std::fmt;

use audit::DataLoss;
use history::topics::named;
use history::{Seconds, counted};
use serde::{Deserialize, Serialize};

/// See [`DataLoss`].
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LossEventRow {
    pub partition: String,
    pub opened_ns: u64,
    /// `None` if it was still open in the end.
    pub closed_ns: Option<u64>,
    /// Whether the new leader was not in sync. Otherwise it had lost the records from its disk.
    pub is_unclean: bool,
    /// The first lost offset.
    pub from: i64,
    /// The offset behind the last lost one.
    pub to: i64,
    pub records: u64,
    /// The groups that have crossed it.
    pub groups: Vec<String>,
    /// The transactional ids that have crossed it.
    pub transactional_ids: Vec<String>,
}

impl From<&DataLoss> for LossEventRow {
    fn from(loss_event: &DataLoss) -> Self {
        Self {
            partition: named(&loss_event.partition).to_string(),
            opened_ns: loss_event.opened_at.0,
            closed_ns: loss_event.closed_at.map(|at| at.0),
            is_unclean: loss_event.is_unclean,
            from: loss_event.offsets.start.0,
            to: loss_event.offsets.end.0,
            records: loss_event.records,
            groups: loss_event.groups.iter().map(ToString::to_string).collect(),
            transactional_ids: loss_event.transactional_ids.iter().map(ToString::to_string).collect(),
        }
    }
}

impl fmt::Display for LossEventRow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lost = match self.records {
            0 => "committed transaction markers".to_owned(),
            records => counted(records, "committed record"),
        };
        write!(f, "{} lost {lost} from offset {} at {}", self.partition, self.from, Seconds(self.opened_ns))?;
        let mut crossed = Vec::new();
        for (names, noun) in [(&self.groups, "group"), (&self.transactional_ids, "transactional id")] {
            if !names.is_empty() {
                crossed.push(counted(names.len(), noun));
            }
        }
        if !crossed.is_empty() {
            write!(f, "; {} affected", crossed.join(" and "))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_line_names_the_loss_and_counts_what_has_crossed() {
        let partition = "orders-0".to_owned();
        let mut row =
            LossEventRow { partition, opened_ns: 2_500_000_000, from: 40, records: 3, ..LossEventRow::default() };
        assert_eq!(row.to_string(), "orders-0 lost 3 committed records from offset 40 at 2.500s");
        row.groups = vec!["billing".to_owned()];
        row.transactional_ids = vec!["a".to_owned(), "b".to_owned()];
        assert!(row.to_string().ends_with("2.500s; 1 group and 2 transactional ids affected"));
    }
}
