//! Finds the acks=all acknowledgement that a first violation contradicts, and says which replicas had the record then.

use cluster_checks::event::{Stamped, describe, nodes, partition_of};
use protocol::{NodeId, Offset};
use runtime::Observation;

use crate::ACKS_ALL;

/// Finds the acknowledgement that `step` contradicts, and returns it with its text for the failure timeline.
///
/// If `step` shortened a log, this is the earlier acknowledgement of the first record that was lost. If `step` advanced
/// the high watermark, it is the later acknowledgement of the last record that was committed.
pub(crate) fn find_contradicted<'a>(events: &[&'a Stamped], step: &Stamped) -> Option<(&'a Stamped, String)> {
    let (offset, ack_follows_step) = match &step.what {
        Observation::Truncated { to: end, .. }
        | Observation::LogOpened { end, .. }
        | Observation::ReplicaRole { log_end_offset: end, .. } => (*end, false),
        Observation::HighWatermark { from, to, .. } if from < to => (Offset(to.0 - 1), true),
        _ => return None,
    };

    let of_partition = |event: &&Stamped| partition_of(&event.what) == partition_of(&step.what);
    let events: Vec<&Stamped> = events.iter().copied().filter(of_partition).collect();
    let mut acks = events.iter().filter(|event| match event.what {
        Observation::Acknowledged { base, last, acks, .. } => acks == ACKS_ALL && (base..=last).contains(&offset),
        _ => false,
    });
    let ack = *if ack_follows_step { acks.find(|it| it.id > step.id) } else { acks.rfind(|it| it.id < step.id) }?;

    let before = &events[..events.partition_point(|event| event.id < ack.id)];
    Some((ack, describe(&ack.what) + &describe_copies(before, ack.node, offset)))
}

/// Describes which replicas have the record at `offset` after these events of its partition, as the end of a sentence.
fn describe_copies(events: &[&Stamped], leader: NodeId, offset: Offset) -> String {
    let mut holders: Vec<NodeId> = Vec::new();
    let mut in_sync: &[NodeId] = &[];
    for event in events {
        match &event.what {
            Observation::Appended { base, last, .. }
                if (*base..=*last).contains(&offset) && !holders.contains(&event.node) =>
            {
                holders.push(event.node);
            }
            Observation::Truncated { to: end, .. } | Observation::LogOpened { end, .. } if *end <= offset => {
                holders.retain(|node| *node != event.node);
            }
            Observation::PartitionCommitted { isr, .. } => in_sync = isr,
            Observation::Isr { maximal, .. } if event.node == leader => in_sync = maximal,
            _ => {}
        }
    }

    let lacking: Vec<NodeId> = in_sync.iter().copied().filter(|node| !holders.contains(node)).collect();
    match (&holders[..], &lacking[..]) {
        // The appends are older than the events that were kept.
        ([], _) => String::new(),
        (_, []) => format!(", stored by {}", nodes(&holders)),
        _ => format!(", too early: not yet stored by {}", nodes(&lacking)),
    }
}
