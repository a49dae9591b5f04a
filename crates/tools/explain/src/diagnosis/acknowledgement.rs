//! Finds the acknowledgement that a first violation made untrue, and says which replicas had its records at that time.

use audit::event::{Stamped, describe, nodes, partition_of};
use protocol::{NodeId, Offset};
use runtime::Observation;

/// The acknowledgement of the first record that `step` lost or committed, with a text for the failure timeline.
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
