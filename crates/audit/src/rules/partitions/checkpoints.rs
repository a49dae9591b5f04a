//! A checkpoint has no offset that its replica has not reached.

use std::collections::BTreeMap;

use protocol::{Offset, TopicPartition};
use runtime::observation::ReplicaRole;

use crate::rules::judge::{Judge, Promise};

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
            is_damaged.then_some("a fault had damaged a checkpoint"),
            "a checkpoint has an offset that its replica has never reached",
            format_args!("{offset}, although the log {what} {reached} at most"),
        );
    }
}
