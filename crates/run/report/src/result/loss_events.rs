//! The permitted data-loss events of a simulated run, in which a partition lost committed records.

use std::fmt;

use cluster_checks::DataLoss;
use history::Seconds;
use history::topics::named;
use serde::{Deserialize, Serialize};
use wording::counted;

/// The stored form of a [`DataLoss`].
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct LossEventRow {
    pub partition: String,
    /// When the partition lost the records.
    pub opened_ns: u64,
    /// When all former leaders had stopped leading and all running replicas had truncated their logs. `None` if that
    /// had not happened by the end of the run.
    pub closed_ns: Option<u64>,
    /// Whether the new leader was not in the ISR. Otherwise the leader had lost the records from its own disk.
    pub is_unclean: bool,
    /// The first lost offset.
    pub from: i64,
    /// The offset after the last lost record.
    pub to: i64,
    pub records: u64,
    /// The consumer groups that the loss has affected.
    pub groups: Vec<String>,
    /// The transactional ids that the loss has affected.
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
        let mut affected = Vec::new();
        for (names, noun) in [(&self.groups, "group"), (&self.transactional_ids, "transactional id")] {
            if !names.is_empty() {
                affected.push(counted(names.len(), noun));
            }
        }
        if !affected.is_empty() {
            write!(f, "; {} affected", affected.join(" and "))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loss_event_is_shown_with_its_records_and_the_number_of_affected_groups_and_ids() {
        let partition = "orders-0".to_owned();
        let mut row =
            LossEventRow { partition, opened_ns: 2_500_000_000, from: 40, records: 3, ..LossEventRow::default() };
        assert_eq!(row.to_string(), "orders-0 lost 3 committed records from offset 40 at 2.500s");
        row.groups = vec!["billing".to_owned()];
        row.transactional_ids = vec!["a".to_owned(), "b".to_owned()];
        assert!(row.to_string().ends_with("2.500s; 1 group and 2 transactional ids affected"));
    }
}
