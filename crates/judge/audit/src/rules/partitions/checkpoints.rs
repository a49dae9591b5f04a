//! A checkpoint has no offset that its replica has not reached, and a replica no high watermark that no leader had.

use std::collections::BTreeMap;

use protocol::{Offset, TopicPartition};
use runtime::observation::ReplicaRole;

use crate::rules::judge::{Judge, Promise};

const DAMAGED: &str = "a fault had damaged a checkpoint";

pub fn written(judge: &Judge<'_>, file: &str, offsets: &BTreeMap<TopicPartition, Offset>) {
    for (partition, offset) in offsets {
        // The entry of a log that is not open is what the former process wrote.
        let replica = judge.node.replicas.get(partition);
        let Some(replica) = replica.filter(|replica| replica.role.now().kind != ReplicaRole::Offline) else { continue };
        let (reached, what) = match file {
            "recovery-point-offset-checkpoint" => (replica.peaks.durable, "was durable below"),
            "log-start-offset-checkpoint" => (replica.peaks.start, "began at"),
            _ => (replica.peaks.high_watermark, "was committed below"),
        };
        let is_damaged = judge.node.has_damaged_checkpoint;
        judge.on(&replica.partition).require_unless(
            Promise::Early,
            offset.0 <= reached,
            is_damaged.then_some(DAMAGED),
            "a checkpoint has an offset that its replica has never reached",
            format_args!("{offset}, although the log {what} {reached} at most"),
        );
    }
}

/// A replica has this high watermark from its checkpoint or from a leader.
pub fn adopted(judge: &Judge<'_>, partition: &TopicPartition, high_watermark: Offset) -> Option<()> {
    let Judge { cluster, node, .. } = judge;
    let log = cluster.logs.get(partition)?;
    let known = log.committed.unwrap_or(Offset::ZERO).max(*cluster.replica(node.id, partition)?.start.now());
    let has_had_twin = || log.lineage.leaders().any(|id| cluster.nodes.get(&id).is_some_and(|it| it.has_had_twin));
    let excuse = match high_watermark > known {
        true if node.has_damaged_checkpoint => Some(DAMAGED),
        true if has_had_twin() => Some("a leader may have committed it after its twin had taken over"),
        _ => None,
    };
    judge.on(partition).require_unless(
        Promise::Early,
        high_watermark <= known,
        excuse,
        "a replica has a high watermark that no leader has reached",
        format_args!("{high_watermark}, although no more is committed than below {known}"),
    );
    Some(())
}
