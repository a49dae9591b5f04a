//! At the end of a run the members of a load accept all that they get. Then their group finishes every record.

use check::lost::GROUP_CROSSED;
use check::obstacle::obstacle;
use check::{Reason, Rule, Tally, Violation};
use collections::SortedMap;
use history::{QueueDrain, Seconds, UpsetBy};
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{Offset, TopicPartition};

use crate::checks::requests::ruling::Unknown;
use crate::checks::share_groups::followed::Followed;
use crate::checks::share_groups::losses::{Part, has_lost_record, items_of};
use crate::checks::share_groups::source::Source;
use crate::checks::share_groups::state::Key;
use crate::disk::damage::{DAMAGED, has_damaged_log};
use crate::model::Model;
use crate::model::node::client_name;
use crate::reasons::DELETED;
use crate::run_end::RunEnd;
use crate::words::Listed;

check::rules! {
    /// Applies to a workload's share group, whose members eventually accept every record. Does not apply if the
    /// partition or a coordinator has not recovered, or if its leader's log is corrupt. Trouble in another partition
    /// that the group reads exempts only an unreported lag.
    NOT_DRAINED = "share-complete/not-drained",
        "a share group's lag did not reach 0 after the faults ended", tags: [Group];
    /// Checked together with `share-complete/not-drained`.
    LEFT_OVER = "share-complete/left-over", "a share group reports no lag although a record's delivery is not finished",
        tags: [ClientHarm, DataLoss, Group];
}

/// What is known at the end of a run.
#[derive(Clone, Copy)]
pub struct End<'a> {
    pub run: &'a RunEnd,
    pub model: &'a Model,
}

impl<'a> End<'a> {
    fn partition(self, key: &Key) -> Option<TopicPartition> {
        Some(TopicPartition::new(self.model.topics.get(&key.topic_id)?.clone(), key.partition))
    }

    /// Whether a load of the group reads the topic of this partition.
    fn reads(self, group: &str, partition: &TopicPartition) -> bool {
        let history = &self.run.history;
        let topic = client_name(partition).topic;
        let mut loads = history.queues.groups.iter().filter(|(_, name)| *name == group);
        loads.any(|(load, _)| history.loads[usize::from(*load)].topic == topic.as_str())
    }

    fn source(self, partition: &TopicPartition) -> Option<Source<'a>> {
        Some(Source { log: self.model.written_log(partition)?, committed: self.model.committed_log(partition)? })
    }
}

/// `shares` are the share-partitions of the drained group.
pub fn judge(end: End<'_>, drain: &QueueDrain, shares: &[(&Key, &Followed)], tally: &mut Tally) {
    let mut present = SortedMap::new();
    for (key, followed) in shares {
        match end.partition(key) {
            _ if end.model.deleted.contains_key(&key.topic_id) => tally.exempt(1, DELETED),
            Some(partition) => _ = present.insert(partition, *followed),
            None => tally.exempt(1, Reason::from(Unknown::Topic)),
        }
    }
    if !drain.is_empty {
        check_lags(end, drain, &present, tally);
    }
    for (partition, followed) in &present {
        if (drain.is_empty || has_no_lag(drain, partition))
            && let Err(unknown) = check_finished(end, drain, partition, followed, tally)
        {
            tally.exempt(1, Reason::from(unknown));
        }
    }
}

fn has_no_lag(drain: &QueueDrain, partition: &TopicPartition) -> bool {
    drain.lags.get(&client_name(partition)) == Some(&0)
}

fn violation(drain: &QueueDrain, rule: &Rule) -> Violation {
    Violation { at_ns: Some(drain.ended_ns), ..Violation::of(rule) }.with("group", drain.group.as_str())
}

/// Each partition that still has a lag needs its own exemption.
fn check_lags(end: End<'_>, drain: &QueueDrain, shares: &SortedMap<TopicPartition, &Followed>, tally: &mut Tally) {
    let awaits_markers = shares.values().any(|it| it.share.terms.values().any(|term| !term.reads_aborted));
    // Which partitions of the coordinators the group needs is not known before they have its records.
    let coordinates = |it: &TopicPartition| {
        it.topic == OFFSETS_TOPIC || it.topic == SHARE_GROUPS_TOPIC || awaits_markers && it.topic == TRANSACTIONS_TOPIC
    };
    let is_read = |it: &TopicPartition| end.reads(&drain.group, it);
    let run = end.run.black_box();
    let of_group = obstacle(&run, coordinates).or_else(|| why_damaged(end, coordinates));
    // One request has the lags of all partitions, and waits for each leader.
    let of_report = obstacle(&run, is_read);
    let breach = || {
        let lags = Vec::from_iter(drain.lags.iter().map(|(partition, lag)| format!("{lag} in {partition}")));
        violation(drain, NOT_DRAINED)
            .with("lag", Listed(lags.iter()).to_string())
            .about_times([drain.began_ns])
            .with("waited", format!("from {} to {}", Seconds(drain.began_ns), Seconds(drain.ended_ns)))
    };
    let mut lagging = Vec::new();
    for (partition, read) in &end.run.read_back.partitions {
        if is_read(partition) && !read.records.is_empty() && !has_no_lag(drain, partition) {
            lagging.push(partition);
        }
    }
    if lagging.is_empty() {
        return tally.count_violation(of_group.or(of_report), breach);
    }
    for partition in lagging {
        let is_lost = shares.get(partition).is_some_and(|followed| is_blocked_by_loss(end, partition, followed));
        let is_reported = drain.lags.get(&client_name(partition)).is_some_and(|lag| *lag >= 0);
        let of_leader = if is_reported { obstacle(&run, |it| it == partition) } else { of_report };
        let exemption = of_group.or(of_leader).or(is_lost.then_some(GROUP_CROSSED));
        let exemption = exemption.or_else(|| why_damaged(end, |it| it == partition));
        tally.count_violation(exemption, || breach().with("partition", partition.to_string()));
    }
}

/// Checks a share-partition without a lag.
fn check_finished(
    end: End<'_>,
    drain: &QueueDrain,
    partition: &TopicPartition,
    Followed { share, records }: &Followed,
    tally: &mut Tally,
) -> Result<(), Unknown> {
    let read_back = &end.run.read_back;
    let read = read_back.committed.get(partition).or(read_back.partitions.get(partition)).ok_or(Unknown::Log)?;
    let term = share.terms.values().next_back().ok_or(Unknown::Unwritten)?;
    let source = end.source(partition).ok_or(Unknown::Log)?;
    let start = term.stored_start.max(term.loaded_start);
    let unfinished = items_of(source, source.unfinished(start..read.end.0, term));
    tally.judged += u64::from(unfinished.is_empty());
    for offset in unfinished {
        let is_lost = has_lost_record(source, offset) || records.has_lost(end.model, &Part::Whole);
        let damage = why_damaged(end, |it| it == partition || Some(it) == records.home.as_ref());
        tally.count_violation(is_lost.then_some(GROUP_CROSSED).or(damage), || {
            violation(drain, LEFT_OVER).with_place("record", (partition, Offset(offset)))
        });
    }
    Ok(())
}

/// Whether a data-loss event has taken what a share-partition needs to reach a lag of 0: its state, or the end of a
/// transaction.
fn is_blocked_by_loss(end: End<'_>, partition: &TopicPartition, Followed { share, records }: &Followed) -> bool {
    if records.has_lost(end.model, &Part::Initialization) {
        return true;
    }
    let Some(source) = end.source(partition) else { return false };
    let Some(term) = share.terms.values().next_back() else { return false };
    let committed = source.committed.committed_end.0;
    // The group has finished offsets that the log has not reached again.
    if committed.0 < term.stored_start.max(term.stored_finished.end()) {
        return has_lost_record(source, committed.0);
    }
    let stable = source.view().and_then(|view| source.log.last_stable(view, committed));
    let Some(open) = stable.filter(|stable| *stable < committed && !term.reads_aborted) else { return false };
    let producer = source.batch_at(open.0).and_then(|(_, batch)| batch.producer).map(|it| (it.id, it.epoch));
    let mut upsets = end.run.crashes.log_facts.upsets.iter();
    has_lost_record(source, open.0) || upsets.any(|it| it.by == UpsetBy::Loss && Some(it.producer) == producer)
}

/// Whether a partition that the group `needs` has a damaged log at its leader.
fn why_damaged(end: End<'_>, needs: impl Fn(&TopicPartition) -> bool) -> Option<Reason> {
    for partition in end.model.partitions.iter().map(|it| &it.name).filter(|partition| needs(partition)) {
        let leader = end.model.leader(partition);
        if end.run.disks.iter().any(|disk| Some(disk.node) == leader && has_damaged_log(disk, partition)) {
            return Some(DAMAGED);
        }
    }
    None
}
