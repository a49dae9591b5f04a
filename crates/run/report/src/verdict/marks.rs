//! Finds the [`Mark`] of a violation: an earlier data loss, disk corruption or duplicate process that affected the same
//! partition, group or host.

use cluster_checks::event::{Stamped, partition_of};
use history::hosts::{original_of, partition_of_file};
use history::topics::{name_of, named};
use history_checks::clue::Clue;
use protocol::TopicPartition;
use protocol::run_time::Time;
use protocol::topics::METADATA_TOPIC;
use runtime::Observation;

use crate::result::loss_events::LossEventRow;
use crate::result::rows::ViolationRow;
use crate::verdict::fingerprint::Mark;

/// The partitions, groups and host that a violation concerns. Partitions have the names that clients use.
struct Subject<'a> {
    partitions: Vec<String>,
    /// Whether the violation concerns a group whose partition of `__consumer_offsets` is unknown.
    has_unknown_partition: bool,
    /// The names of the groups and the transactional ids.
    names: Vec<&'a str>,
    /// The host of the first violation. For a twin (a second process with the same node id), the original host.
    host: Option<&'a str>,
}

impl<'a> Subject<'a> {
    fn of(violation: &'a ViolationRow, past: &[Stamped]) -> Self {
        let step = violation.story.iter().find(|line| line.first_wrong);
        let host = step.map(|line| original_of(&line.host).unwrap_or(&line.host));
        let mut subject = Self { partitions: Vec::new(), has_unknown_partition: false, names: Vec::new(), host };
        if let Some(partition) = &violation.partition {
            subject.add_partition(partition);
        }
        for clue in &violation.clues {
            match clue {
                Clue::Partition(partition) => subject.partitions.push(named(partition).to_string()),
                Clue::Group(name) | Clue::TransactionalId(name) => subject.names.push(name),
                Clue::Time(_)
                | Clue::Record { .. }
                | Clue::Gap(_)
                | Clue::FoundAtEnd
                | Clue::Tag(_)
                | Clue::Quote(_) => {}
            }
        }

        // A violation of a group also concerns the partition that stores the group's state.
        for event in past {
            if event.what.group().is_none_or(|group| !subject.names.contains(&group.as_str())) {
                continue;
            }
            match partition_of(&event.what) {
                Some(partition) if subject.has_partition(partition) => {}
                Some(partition) => subject.partitions.push(partition.to_string()),
                None => subject.has_unknown_partition = true,
            }
        }
        subject
    }

    fn add_partition(&mut self, text: &str) {
        if let Some((topic, index)) = text.rsplit_once('/') {
            self.partitions.push(format!("{}/{index}", name_of(topic)));
        }
    }

    fn has_partition(&self, partition: &TopicPartition) -> bool {
        self.partitions.contains(&named(partition).to_string())
    }

    fn is_on_host(&self, host: &str) -> bool {
        self.host == Some(original_of(host).unwrap_or(host))
    }

    fn is_affected_by(&self, loss_event: &LossEventRow) -> bool {
        let mut affected = loss_event.groups.iter().chain(&loss_event.transactional_ids);
        self.partitions.contains(&loss_event.partition) || affected.any(|name| self.names.contains(&name.as_str()))
    }

    /// Whether the event corrupted a file of the subject. If the subject has partitions, the logs of other partitions
    /// do not count, even on the same host.
    fn is_damaged_by(&self, event: &Stamped) -> bool {
        let Observation::DiskFault { path, error: false, .. } = &event.what else { return false };
        let has_partitions = self.has_unknown_partition || !self.partitions.is_empty();
        match partition_of_file(path) {
            Some(log) if log.topic != METADATA_TOPIC && has_partitions => self.has_partition(&log),
            _ => self.is_on_host(&event.host),
        }
    }

    fn is_twinned_by(&self, event: &Stamped) -> bool {
        original_of(&event.host).is_some()
            && (self.is_on_host(&event.host)
                || partition_of(&event.what).is_some_and(|partition| self.has_partition(partition)))
    }
}

/// Finds the mark of a violation that first occurred at the time `at`.
pub(crate) fn find_mark(
    violation: &ViolationRow,
    at: Time,
    loss_events: &[LossEventRow],
    milestones: &[Stamped],
) -> Option<Mark> {
    let past = &milestones[..milestones.partition_point(|event| event.at() <= at)];
    let subject = Subject::of(violation, past);
    if loss_events.iter().any(|loss_event| Time(loss_event.opened_ns) <= at && subject.is_affected_by(loss_event)) {
        Some(Mark::LossEvent)
    } else if past.iter().any(|event| subject.is_damaged_by(event)) {
        Some(Mark::Damaged)
    } else if past.iter().any(|event| subject.is_twinned_by(event)) {
        Some(Mark::Twinned)
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::result::rows::StoryRow;

    const AT: Time = Time(10);

    /// A violation on broker b1 at the time [`AT`], which concerns partition orders/0 and the group `billing`.
    fn violation() -> ViolationRow {
        let host = "b1".to_owned();
        ViolationRow {
            claim: String::new(),
            rule: None,
            evidence: Vec::new(),
            clues: vec![Clue::Group("billing".to_owned())],
            count: 1,
            first_wrong: Some(1),
            allowed: false,
            story: vec![StoryRow { at_ns: AT.0, host, text: String::new(), first_wrong: true, id: 1, by_check: true }],
            site: String::new(),
            partition: Some("orders~2/0".to_owned()),
            at_ns: Some(AT.0),
        }
    }

    /// The mark of that violation in a run with this one event.
    fn mark_with_event(at_ns: u64, host: &str, what: Observation) -> Option<Mark> {
        find_mark(&violation(), AT, &[], &[crate::tests::event(0, at_ns, host, what)])
    }

    #[test]
    fn a_violation_is_marked_only_by_earlier_corruption_of_its_partition_or_host() {
        let corruption = |path: &str| Observation::DiskFault {
            fault: runtime::DiskFaultKind::BitRot,
            path: path.to_owned(),
            error: false,
        };
        assert_eq!(mark_with_event(9, "b2", corruption("orders-0/0.log")), Some(Mark::Damaged));
        assert_eq!(mark_with_event(9, "b1", corruption("meta.properties")), Some(Mark::Damaged));
        assert_eq!(mark_with_event(11, "b2", corruption("orders-0/0.log")), None);
        assert_eq!(mark_with_event(9, "b1", corruption("orders-1/0.log")), None);
        assert_eq!(mark_with_event(9, "b2", corruption("meta.properties")), None);
    }

    #[test]
    fn a_violation_is_marked_only_by_a_twin_of_its_node_or_a_twin_with_its_partition() {
        let removed = Observation::LogRemoved { partition: TopicPartition::new("orders", 0) };
        assert_eq!(mark_with_event(9, "b1-twin", Observation::ProcessStarted), Some(Mark::Twinned));
        assert_eq!(mark_with_event(9, "b2-twin", removed.clone()), Some(Mark::Twinned));
        assert_eq!(mark_with_event(9, "b2-twin", Observation::ProcessStarted), None);
        assert_eq!(mark_with_event(9, "b1", removed), None);
    }

    #[test]
    fn a_violation_is_marked_only_by_an_earlier_data_loss_in_its_partition_or_group() {
        let is_marked = |partition: &str, group: &str, opened_ns| {
            let partition = partition.to_owned();
            let loss_event =
                LossEventRow { partition, groups: vec![group.to_owned()], opened_ns, ..LossEventRow::default() };
            find_mark(&violation(), AT, &[loss_event], &[]) == Some(Mark::LossEvent)
        };
        assert!(is_marked("orders/0", "other", 9) && is_marked("orders/1", "billing", 9));
        assert!(!is_marked("orders/0", "billing", 11) && !is_marked("orders/1", "other", 9));
    }
}
