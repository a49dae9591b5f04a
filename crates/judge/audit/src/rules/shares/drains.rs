//! At the end of a run the members of a load accept all that they get. Then their group finishes every record.

use check::lost::GROUP_CROSSED;
use check::obstacle::obstacle;
use check::{Reason, Tally, Violation};
use history::{QueueDrain, Seconds};
use protocol::TopicPartition;
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};

use crate::damage::{DAMAGED, has_damaged_log};
use crate::ledger::Ledger;
use crate::rules::model::cluster::{Cluster, client_name};
use crate::rules::shares::followed::Followed;
use crate::rules::shares::losses::{Part, has_lost_record};
use crate::rules::shares::source::Source;
use crate::rules::shares::state::Key;
use crate::run_end::RunEnd;
use crate::words::Listed;

/// What is known at the end of a run.
#[derive(Clone, Copy)]
pub struct End<'a> {
    pub run: &'a RunEnd,
    pub cluster: &'a Cluster,
    pub ledger: &'a Ledger,
}

/// `shares` are the share-partitions of the drained group.
pub fn judge(end: End<'_>, drain: &QueueDrain, shares: &[(&Key, &Followed)], tally: &mut Tally) {
    let about = |violation: Violation| {
        Violation { at_ns: Some(drain.ended_ns), ..violation }.with("group", drain.group.as_str())
    };
    if !drain.is_empty {
        let awaits_markers = shares.iter().any(|(_, it)| it.share.terms.values().any(|term| !term.reads_aborted));
        // Which partitions of the coordinators the group needs is not known before they have its records.
        let needs = |it: &TopicPartition| {
            let is_read = drain.lags.is_empty() || drain.lags.contains_key(&client_name(it));
            is_read
                || it.topic == OFFSETS_TOPIC
                || it.topic == SHARE_GROUPS_TOPIC
                || awaits_markers && it.topic == TRANSACTIONS_TOPIC
        };
        let obstacle = obstacle(&end.run.black_box(), needs).map(Reason::excuse);
        let is_lost = shares.iter().any(|(key, followed)| is_blocked_by_loss(end, drain, key, followed));
        let excuse = obstacle.or(is_lost.then_some(GROUP_CROSSED)).or_else(|| why_damaged(end, needs));
        return tally.count_breach(excuse, || {
            let lags = Vec::from_iter(drain.lags.iter().map(|(partition, lag)| format!("{lag} in {partition}")));
            about(Violation::new("the lag of a share group did not reach 0 after the faults"))
                .with("lag", Listed(lags.iter()).to_string())
                .with("waited", format!("from {} to {}", Seconds(drain.began_ns), Seconds(drain.ended_ns)))
        });
    }
    for (key, Followed { share, records }) in shares {
        let Some(topic) = end.cluster.topics.get(&key.topic_id) else { continue };
        let partition = TopicPartition::new(topic.clone(), key.partition);
        let read_back = &end.run.read_back;
        let Some(read) = read_back.committed.get(&partition).or(read_back.partitions.get(&partition)) else { continue };
        let Some(term) = share.terms.values().next_back() else { continue };
        let Some((log, ledger)) = end.cluster.logs.get(&partition).zip(end.ledger.logs.get(&partition)) else {
            continue;
        };
        let start = term.stored_start.max(term.loaded_start);
        tally.judged += 1;
        let source = Source { log, ledger };
        if let Some(offset) = source.first_unfinished(start..read.end.0, term) {
            let is_lost = has_lost_record(source, offset) || records.has_lost(end.ledger, &Part::Whole);
            let damage = why_damaged(end, |it| *it == partition || Some(it) == records.home.as_ref());
            tally.breach_unless(is_lost.then_some(GROUP_CROSSED).or(damage), || {
                about(Violation::new("a share group has no lag although a record is not finished"))
                    .with_place("record", (&partition, protocol::Offset(offset)))
            });
        }
    }
}

/// Whether a border has taken what a share-partition needs to reach a lag of 0: its state, or the end of a transaction.
fn is_blocked_by_loss(end: End<'_>, drain: &QueueDrain, key: &Key, Followed { share, records }: &Followed) -> bool {
    let Some(topic) = end.cluster.topics.get(&key.topic_id) else { return false };
    let partition = TopicPartition::new(topic.clone(), key.partition);
    if !drain.lags.is_empty() && !drain.lags.contains_key(&client_name(&partition)) {
        return false;
    }
    if records.has_lost(end.ledger, &Part::Initialization) {
        return true;
    }
    let (Some(log), Some(ledger)) = (end.cluster.logs.get(&partition), end.ledger.logs.get(&partition)) else {
        return false;
    };
    let source = Source { log, ledger };
    let committed = ledger.committed_end.0;
    let Some(term) = share.terms.values().next_back() else { return false };
    // The group has finished offsets that the log has not reached again.
    if committed.0 < term.stored_start.max(term.stored_finished.end()) {
        return has_lost_record(source, committed.0);
    }
    let stable = source.view().and_then(|view| log.last_stable(view, committed));
    let Some(open) = stable.filter(|stable| *stable < committed && !term.reads_aborted) else { return false };
    let mut of_transactions = end.ledger.logs.iter().filter(|(it, _)| it.topic == TRANSACTIONS_TOPIC);
    has_lost_record(source, open.0) || of_transactions.any(|(_, log)| log.borders().next().is_some())
}

/// Whether a partition that the group `needs` has a damaged log at its leader.
fn why_damaged(end: End<'_>, needs: impl Fn(&TopicPartition) -> bool) -> Option<Reason> {
    for (partition, _) in end.ledger.logs.iter().filter(|(partition, _)| needs(partition)) {
        let leader = end.ledger.leader(partition);
        if end.run.disks.iter().any(|disk| Some(disk.node) == leader && has_damaged_log(disk, partition)) {
            return Some(DAMAGED);
        }
    }
    None
}
