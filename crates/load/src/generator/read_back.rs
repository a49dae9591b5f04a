//! Reads the logs in the end, as runs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use check::runs::Log;
use client::{Admin, ClientConfig, Consumer, ConsumerEvent, Start};
use protocol::{Monotonic, Offset, TopicPartition};
use runtime::Env;

use super::shared::Shared;
use crate::read_back::ends;

/// The time between two requests for the ends.
const AGAIN: Duration = Duration::from_millis(100);

/// Reads the logs with these indexes into the ledger. Records that a reader had not got count there with their age.
pub(super) async fn read_back(
    env: Env,
    shared: Arc<Shared>,
    config: ClientConfig,
    indexes: Vec<usize>,
    deadline: Monotonic,
) {
    let mut logs: BTreeMap<TopicPartition, (usize, Log, u64)> = BTreeMap::new();
    for index in indexes {
        let ledger = shared.ledger();
        let log = ledger.seen.logs[index].clone();
        logs.insert(log.partition.clone(), (index, log, ledger.acked_end(index)));
    }
    let partitions: Vec<TopicPartition> = logs.keys().cloned().collect();
    let admin = Admin::new(&env, config.clone());
    // The high watermark may still be on its way to the last record that was acknowledged, or was read.
    let patience =
        env.mono() + Duration::from_nanos(deadline.0.saturating_sub(env.mono().0) / 4).min(Duration::from_secs(10));
    let mut known = loop {
        let known = ends(&admin, &partitions, deadline).await;
        let has_all = |(partition, (index, _, acked)): (&TopicPartition, &(usize, Log, u64))| {
            let seen = shared.ledger().positions(*index).map(|(_, position)| position).fold(*acked, u64::max);
            known.get(partition).is_some_and(|(_, end)| end.0 >= seen as i64)
        };
        if logs.iter().all(has_all) || env.mono() >= patience {
            break known;
        }
        env.sleep(AGAIN).await;
    };
    known.retain(|partition, (start, end)| {
        let Some((_, log, _)) = logs.get_mut(partition).filter(|_| start.0 >= 0) else { return false };
        (log.read, log.is_complete) = (start.0 as u64..start.0 as u64, start >= end);
        !log.is_complete
    });
    let mut consumer =
        Consumer::new(&env, config, known.iter().map(|(it, (start, _))| (it.clone(), Start::At(*start))));
    while !known.is_empty()
        && env.mono() < deadline
        && let Ok(event) = env.timeout_at(deadline, consumer.next()).await
    {
        let partition = event.partition();
        let (Some((index, log, _)), Some((_, end))) = (logs.get_mut(partition), known.get(partition)) else { continue };
        match &event {
            ConsumerEvent::Records { records, next, .. } => {
                shared.verify(records, &mut log.runs);
                log.read.end = next.0 as u64;
                let mut ledger = shared.ledger();
                let closed_at = ledger.closed_at.unwrap_or(0);
                for (reader, position) in ledger.positions(*index).collect::<Vec<_>>() {
                    let unread = &records[records.partition_point(|record| (record.offset.0 as u64) < position)..];
                    for (load, records) in shared.intended(unread) {
                        ledger.arrived(reader, load, records, closed_at, true);
                    }
                }
            }
            // The log has changed under the reader, which begins anew at its start.
            ConsumerEvent::Truncated { .. } => consumer.seek(partition, Start::Earliest),
            ConsumerEvent::Positioned { offset: Offset(start), .. } => {
                log.read = *start as u64..*start as u64;
                log.runs.clear();
            }
            _ => {}
        }
        if log.read.end >= end.0 as u64 {
            log.is_complete = true;
            consumer.unassign(partition);
            known.remove(partition);
        }
    }
    let mut ledger = shared.ledger();
    logs.into_values().for_each(|(index, log, _)| ledger.seen.logs[index] = log);
}
