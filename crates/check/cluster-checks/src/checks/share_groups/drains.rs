//! The rules for the end of a run. A workload's share consumers then accept every record that they receive (the
//! *drain*), so their group must finish every record and reach a lag of 0.

use collections::SortedMap;
use history::{QueueDrain, Seconds, UpsetBy};
use history_checks::data_loss::GROUP_LOST_DATA;
use history_checks::obstacle::find_obstacle;
use history_checks::{Reason, Rule, Tally, Violation};
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{Offset, TopicPartition};

use crate::checks::share_groups::losses::{StatePart, has_lost_record, offsets_to_report};
use crate::checks::share_groups::partitions::TrackedPartition;
use crate::checks::share_groups::source::SourceLog;
use crate::checks::share_groups::state::SharePartitionKey;
use crate::disk::damage::{DAMAGED, has_damaged_log};
use crate::display::BracedList;
use crate::model::Model;
use crate::model::node::client_name;
use crate::protocol_rule::skip::Unknown;
use crate::reasons::TOPIC_DELETED;
use crate::run_end::RunEnd;

history_checks::rules! {
    /// Applies to a workload's share group, whose members eventually accept every record. Does not apply if the
    /// partition or a coordinator has not recovered, or if the leader's log is corrupt. A failure of another partition
    /// that the group consumes is an exemption only if no lag was reported for this partition.
    NOT_DRAINED = "share-complete/not-drained",
        "a share group's lag did not reach 0 after the faults ended", tags: [Group];
    /// Checked together with `share-complete/not-drained`.
    LEFT_OVER = "share-complete/left-over", "a share group reports no lag although a record's delivery is not finished",
        tags: [ClientHarm, DataLoss, Group];
}

/// The final state of a run, and the cluster model.
#[derive(Clone, Copy)]
pub struct FinalState<'a> {
    pub run: &'a RunEnd,
    pub model: &'a Model,
}

impl<'a> FinalState<'a> {
    fn partition(self, key: &SharePartitionKey) -> Option<TopicPartition> {
        Some(TopicPartition::new(self.model.topics.get(&key.topic_id)?.clone(), key.partition))
    }

    /// Whether a workload of `group` consumes the topic of `partition`.
    fn is_consumed_by(self, group: &str, partition: &TopicPartition) -> bool {
        let history = &self.run.history;
        let topic = client_name(partition).topic;
        let mut loads = history.queues.groups.iter().filter(|(_, name)| *name == group);
        loads.any(|(load, _)| history.loads[usize::from(*load)].topic == topic.as_str())
    }

    fn source(self, partition: &TopicPartition) -> Option<SourceLog<'a>> {
        Some(SourceLog { log: self.model.written_log(partition)?, committed: self.model.committed_log(partition)? })
    }
}

/// Checks the drain of one group. `shares` are the group's share-partitions.
pub(crate) fn check_drain(
    end: FinalState<'_>,
    drain: &QueueDrain,
    shares: &[(&SharePartitionKey, &TrackedPartition)],
    tally: &mut Tally,
) {
    let mut existing = SortedMap::new();
    for (key, tracked) in shares {
        match end.partition(key) {
            _ if end.model.topics_deleted_at.contains_key(&key.topic_id) => tally.exempt(1, TOPIC_DELETED),
            Some(partition) => _ = existing.insert(partition, *tracked),
            None => tally.exempt(1, Reason::from(Unknown::Topic)),
        }
    }

    if !drain.is_empty {
        check_lags(end, drain, &existing, tally);
    }
    for (partition, tracked) in &existing {
        if (drain.is_empty || has_no_lag(drain, partition))
            && let Err(unknown) = check_finished(end, drain, partition, tracked, tally)
        {
            tally.exempt(1, Reason::from(unknown));
        }
    }
}

fn has_no_lag(drain: &QueueDrain, partition: &TopicPartition) -> bool {
    drain.lags.get(&client_name(partition)) == Some(&0)
}

fn violation(drain: &QueueDrain, rule: &Rule) -> Violation {
    Violation { at_ns: Some(drain.ended_ns), ..Violation::of(rule) }
        .about_group(&drain.group)
        .with("group", drain.group.as_str())
}

/// Reports a group that did not drain. Each partition that still has a lag needs its own exemption.
fn check_lags(
    end: FinalState<'_>,
    drain: &QueueDrain,
    shares: &SortedMap<TopicPartition, &TrackedPartition>,
    tally: &mut Tally,
) {
    let awaits_markers = shares
        .values()
        .any(|it| it.share.epoch_histories.values().any(|epoch_history| !epoch_history.is_read_uncommitted));
    // The group may depend on any partition of these internal topics. Which ones is not known until they hold records
    // of the group.
    let is_coordinator_log = |it: &TopicPartition| {
        it.topic == OFFSETS_TOPIC || it.topic == SHARE_GROUPS_TOPIC || awaits_markers && it.topic == TRANSACTIONS_TOPIC
    };
    let is_consumed = |it: &TopicPartition| end.is_consumed_by(&drain.group, it);
    let run = end.run.black_box();
    let coordinator_exemption =
        find_obstacle(&run, is_coordinator_log).or_else(|| damaged_log_exemption(end, is_coordinator_log));
    // One DescribeShareGroupOffsets request returns the lags of all partitions, so one unavailable leader blocks them
    // all.
    let lag_request_exemption = find_obstacle(&run, is_consumed);

    let not_drained = || {
        let lags = Vec::from_iter(drain.lags.iter().map(|(partition, lag)| format!("{lag} in {partition}")));
        violation(drain, NOT_DRAINED)
            .with("lag", BracedList(lags.iter()).to_string())
            .about_times([drain.began_ns])
            .with("waited", format!("from {} to {}", Seconds(drain.began_ns), Seconds(drain.ended_ns)))
    };

    let mut lagging = Vec::new();
    for (partition, read) in &end.run.read_back.partitions {
        if is_consumed(partition) && !read.records.is_empty() && !has_no_lag(drain, partition) {
            lagging.push(partition);
        }
    }
    if lagging.is_empty() {
        return tally.count_violation(coordinator_exemption.or(lag_request_exemption), not_drained);
    }

    for partition in lagging {
        let is_lost = shares.get(partition).is_some_and(|tracked| is_blocked_by_loss(end, partition, tracked));
        let is_reported = drain.lags.get(&client_name(partition)).is_some_and(|lag| *lag >= 0);
        let leader_exemption =
            if is_reported { find_obstacle(&run, |it| it == partition) } else { lag_request_exemption };
        let exemption = coordinator_exemption.or(leader_exemption).or(is_lost.then_some(GROUP_LOST_DATA));
        let exemption = exemption.or_else(|| damaged_log_exemption(end, |it| it == partition));
        tally.count_violation(exemption, || {
            not_drained().about_partition(partition).with("partition", partition.to_string())
        });
    }
}

/// Checks that every record of a share-partition that reports no lag is really finished.
fn check_finished(
    end: FinalState<'_>,
    drain: &QueueDrain,
    partition: &TopicPartition,
    TrackedPartition { share, records }: &TrackedPartition,
    tally: &mut Tally,
) -> Result<(), Unknown> {
    let read_back = &end.run.read_back;
    let read =
        read_back.committed.get(partition).or(read_back.partitions.get(partition)).ok_or(Unknown::LogContents)?;
    let epoch_history = share.epoch_histories.values().next_back().ok_or(Unknown::UnwrittenState)?;
    let source = end.source(partition).ok_or(Unknown::LogContents)?;
    let start = epoch_history.stored_start.max(epoch_history.loaded_start);
    let unfinished = offsets_to_report(source, source.unfinished(start..read.end.0, epoch_history));
    tally.checked += u64::from(unfinished.is_empty());
    for offset in unfinished {
        let is_lost = has_lost_record(source, offset) || records.has_lost(end.model, &StatePart::Whole);
        let damage = damaged_log_exemption(end, |it| it == partition || Some(it) == records.state_partition.as_ref());
        tally.count_violation(is_lost.then_some(GROUP_LOST_DATA).or(damage), || {
            violation(drain, LEFT_OVER).with_place("record", (partition, Offset(offset)))
        });
    }
    Ok(())
}

/// Whether a data-loss event lost something that a share-partition needs to reach a lag of 0: its stored state, records
/// that it has already finished, or a transaction marker.
fn is_blocked_by_loss(
    end: FinalState<'_>,
    partition: &TopicPartition,
    TrackedPartition { share, records }: &TrackedPartition,
) -> bool {
    if records.has_lost(end.model, &StatePart::Initialization) {
        return true;
    }
    let Some(source) = end.source(partition) else { return false };
    let Some(epoch_history) = share.epoch_histories.values().next_back() else { return false };
    let committed = source.committed.committed_end.0;
    // The log was truncated below offsets that the group had finished, and has not grown back to them.
    if committed.0 < epoch_history.stored_start.max(epoch_history.stored_finished.end()) {
        return has_lost_record(source, committed.0);
    }

    // With `read_committed`, a transaction that a data-loss event left open blocks the group.
    let stable = source.view().and_then(|view| source.log.last_stable_offset(view, committed));
    let Some(open) = stable.filter(|stable| *stable < committed && !epoch_history.is_read_uncommitted) else {
        return false;
    };
    let producer = source.batch_at(open.0).and_then(|(_, batch)| batch.producer).map(|it| (it.id, it.epoch));
    let mut upsets = end.run.crashes.log_facts.upsets.iter();
    has_lost_record(source, open.0) || upsets.any(|it| it.by == UpsetBy::Loss && Some(it.producer) == producer)
}

/// The exemption that applies if a partition that the group `needs` has a corrupt log on its leader.
fn damaged_log_exemption(end: FinalState<'_>, needs: impl Fn(&TopicPartition) -> bool) -> Option<Reason> {
    for partition in end.model.partitions.iter().map(|it| &it.name).filter(|partition| needs(partition)) {
        let leader = end.model.leader(partition);
        if end.run.disks.iter().any(|disk| Some(disk.node) == leader && has_damaged_log(disk, partition)) {
            return Some(DAMAGED);
        }
    }
    None
}
