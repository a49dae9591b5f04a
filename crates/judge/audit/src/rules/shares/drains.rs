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
use crate::rules::ruling::Unknown;
use crate::rules::shares::source::Source;
use crate::rules::shares::state::{Key, SharePartition};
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
pub fn judge(end: End<'_>, drain: &QueueDrain, shares: &[(&Key, &SharePartition)], tally: &mut Tally) {
    let about = |violation: Violation| {
        Violation { at_ns: Some(drain.ended_ns), ..violation }.with("group", drain.group.as_str())
    };
    if !drain.is_empty {
        let awaits_markers = shares.iter().any(|(_, share)| share.terms.values().any(|term| !term.reads_aborted));
        // Which partitions of the coordinators the group needs is not known before they have its records.
        let needs = |it: &TopicPartition| {
            let is_read = drain.lags.is_empty() || drain.lags.contains_key(&client_name(it));
            is_read
                || it.topic == OFFSETS_TOPIC
                || it.topic == SHARE_GROUPS_TOPIC
                || awaits_markers && it.topic == TRANSACTIONS_TOPIC
        };
        let obstacle = obstacle(&end.run.black_box(), needs).map(Reason::excuse);
        return tally.count_breach(obstacle.or_else(|| why_harmed(end, needs)), || {
            let lags = Vec::from_iter(drain.lags.iter().map(|(partition, lag)| format!("{lag} in {partition}")));
            about(Violation::new("the lag of a share group did not reach 0 after the faults"))
                .with("lag", Listed(lags.iter()).to_string())
                .with("waited", format!("from {} to {}", Seconds(drain.began_ns), Seconds(drain.ended_ns)))
        });
    }
    for (key, share) in shares {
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
        if let Some(offset) = (Source { log, ledger }).first_unfinished(start..read.end.0, term) {
            let harm = why_harmed(end, |it| *it == partition || Some(it) == share.home.as_ref());
            tally.breach_unless(harm.or(share.has_unknown_state.then_some(Unknown::Log.into())), || {
                about(Violation::new("a share group has no lag although a record is not finished"))
                    .with_place("record", (&partition, protocol::Offset(offset)))
            });
        }
    }
}

/// Whether a partition that the group `needs` has a border, or a damaged log at its leader.
fn why_harmed(end: End<'_>, needs: impl Fn(&TopicPartition) -> bool) -> Option<Reason> {
    for (partition, log) in end.ledger.logs.iter().filter(|(partition, _)| needs(partition)) {
        if log.borders().next().is_some() {
            return Some(GROUP_CROSSED);
        }
        let leader = end.ledger.leader(partition);
        if end.run.disks.iter().any(|disk| Some(disk.node) == leader && has_damaged_log(disk, partition)) {
            return Some(DAMAGED);
        }
    }
    None
}
