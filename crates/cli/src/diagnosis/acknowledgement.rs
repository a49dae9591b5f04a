//! Finds the acknowledgement that a wrong step made untrue, and says which replicas had its records at that time.

use audit::event::{Stamped, describe, nodes, partition_of};
use history::{CommitOutcome, GroupAct, History, grouped};
use protocol::{NodeId, Offset, TopicPartition};
use report::StoryRow;
use runtime::Observation;

/// The acknowledgement of the first record that `step` lost or committed, with a text for the story.
pub fn broken_by<'a>(events: &[&'a Stamped], step: &Stamped) -> Option<(&'a Stamped, String)> {
    let (offset, follows) = match &step.what {
        Observation::Truncated { to: end, .. }
        | Observation::LogOpened { end, .. }
        | Observation::ReplicaRole { log_end_offset: end, .. } => (*end, false),
        Observation::HighWatermark { from, to, .. } if from < to => (Offset(to.0 - 1), true),
        _ => return None,
    };
    let of_partition = |event: &&Stamped| partition_of(&event.what) == partition_of(&step.what);
    let events: Vec<&Stamped> = events.iter().copied().filter(of_partition).collect();
    let mut acks = events.iter().filter(|event| {
        matches!(&event.what, Observation::Acknowledged { base, last, acks: -1, .. } if (*base..=*last).contains(&offset))
    });
    let ack = *if follows { acks.find(|it| it.id > step.id) } else { acks.rfind(|it| it.id < step.id) }?;
    let before = &events[..events.partition_point(|event| event.id < ack.id)];
    Some((ack, describe(&ack.what) + &copies(before, ack.node, offset)))
}

/// The last commit of a partition's offset that a coordinator acknowledged before a time.
pub fn last_commit(history: &History, partition: &TopicPartition, before_ns: u64) -> Option<StoryRow> {
    history.groups.iter().rev().filter(|step| step.at_ns <= before_ns).find_map(|step| {
        let GroupAct::Committed { offsets, outcome: CommitOutcome::Done, .. } = &step.what else { return None };
        let (_, offset) = offsets.iter().find(|(index, _)| history.partitions[*index as usize] == *partition)?;
        let member = history.member(step.load, step.client);
        let text = format!("the commit of {partition} offset {} is acknowledged to {member}", grouped(offset.0));
        Some(StoryRow {
            at_ns: step.at_ns,
            host: "client".to_owned(),
            text,
            first_wrong: false,
            id: 0,
            by_check: false,
        })
    })
}

/// Which replicas have the record at `offset` after these events of its partition.
fn copies(events: &[&Stamped], leader: NodeId, offset: Offset) -> String {
    let mut have: Vec<NodeId> = Vec::new();
    let mut in_sync: &[NodeId] = &[];
    for event in events {
        match &event.what {
            Observation::Appended { base, last, .. }
                if (*base..=*last).contains(&offset) && !have.contains(&event.node) =>
            {
                have.push(event.node);
            }
            Observation::Truncated { to: end, .. } | Observation::LogOpened { end, .. } if *end <= offset => {
                have.retain(|node| *node != event.node);
            }
            Observation::PartitionCommitted { isr, .. } => in_sync = isr,
            Observation::Isr { maximal, .. } if event.node == leader => in_sync = maximal,
            _ => {}
        }
    }
    let lack: Vec<NodeId> = in_sync.iter().copied().filter(|node| !have.contains(node)).collect();
    match (&have[..], &lack[..]) {
        // The appends are older than the events that were kept.
        ([], _) => String::new(),
        (_, []) => format!(", stored by {}", nodes(&have)),
        _ => format!(", too early: not yet stored by {}", nodes(&lack)),
    }
}
