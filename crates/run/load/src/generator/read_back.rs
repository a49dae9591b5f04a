//! Follows the starts of the logs, and reads them in the end, as runs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use check::runs::Log;
use client::{Admin, ClientConfig, Consumer, ConsumerEvent, OffsetSpec, Start};
use protocol::{Monotonic, Offset, TopicPartition};
use runtime::Env;

use super::shared::Shared;
use crate::epochs::epoch_starts;
use crate::read_back::ends;

/// The time between two requests for the starts or the ends.
const AGAIN: Duration = Duration::from_millis(100);

/// How long leaders may take to know their high watermarks, and to name their epochs.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A log that is being read back.
struct Reading {
    /// Its index in the tally.
    index: usize,
    log: Log,
    /// The offset behind its last acknowledged record.
    acked_end: u64,
}

/// Notes the starts of the logs whose retention may act, so that a record is judged by its age when it was deleted.
pub(super) async fn follow_starts(env: Env, shared: Arc<Shared>, config: ClientConfig) {
    let shrinking = |(index, log): (usize, &Log)| log.retention.may_act().then(|| (log.partition.clone(), index));
    let logs: BTreeMap<_, _> = shared.tally().seen.logs.iter().enumerate().filter_map(shrinking).collect();
    let asked: Vec<_> = logs.keys().map(|partition| (partition.clone(), OffsetSpec::Earliest)).collect();
    let admin = Admin::new(&env, config);
    while !asked.is_empty() {
        for (partition, start) in admin.list_offsets(&asked).await.unwrap_or_default() {
            if let Some(log) = logs.get(&partition) {
                shared.tally().note_start(*log, start.offset.0.max(0) as u64, shared.now());
            }
        }
        env.sleep(AGAIN).await;
    }
}

/// Reads the logs with these indexes into the tally. Records that a reader had not got count there with their age.
pub(super) async fn read_back(
    env: Env,
    shared: Arc<Shared>,
    config: ClientConfig,
    indexes: Vec<usize>,
    deadline: Monotonic,
) {
    let mut logs: BTreeMap<TopicPartition, Reading> = BTreeMap::new();
    for index in indexes {
        let tally = shared.tally();
        let log = tally.seen.logs[index].clone();
        logs.insert(log.partition.clone(), Reading { index, log, acked_end: tally.acked_end(index) });
    }
    let partitions: Vec<TopicPartition> = logs.keys().cloned().collect();
    let admin = Admin::new(&env, config.clone());
    // The high watermark may still be on its way to the last record that was acknowledged, or was read.
    let patience = env.mono() + Duration::from_nanos(deadline.0.saturating_sub(env.mono().0) / 4).min(TIMEOUT);
    let mut known = loop {
        let known = ends(&admin, &partitions, deadline).await;
        let has_all = |(partition, Reading { index, acked_end, .. }): (&TopicPartition, &Reading)| {
            let seen = shared.tally().positions(*index).map(|(_, position)| position).fold(*acked_end, u64::max);
            known.get(partition).is_some_and(|(_, end)| end.0 >= seen as i64)
        };
        if logs.iter().all(has_all) || env.mono() >= patience {
            break known;
        }
        env.sleep(AGAIN).await;
    };
    known.retain(|partition, (start, end)| {
        let Some(Reading { index, log, .. }) = logs.get_mut(partition) else { return false };
        if start.0 < 0 {
            return false;
        }
        log.note_start(start.0 as u64, shared.now(), shared.tally().sent_bytes(*index));
        log.read = start.0 as u64..start.0 as u64;
        log.is_complete = start >= end;
        !log.is_complete
    });
    let mut epochs = epoch_starts(&admin, &partitions, deadline.min(env.mono() + TIMEOUT)).await;
    let mut consumer =
        Consumer::new(&env, config, known.iter().map(|(it, (start, _))| (it.clone(), Start::At(*start))));
    while !known.is_empty()
        && env.mono() < deadline
        && let Ok(event) = env.timeout_at(deadline, consumer.next()).await
    {
        let partition = event.partition();
        let Some(Reading { index, log, .. }) = logs.get_mut(partition) else { continue };
        let Some((_, end)) = known.get(partition) else { continue };
        match &event {
            ConsumerEvent::Records { records, next, .. } => {
                shared.verify(records, &mut log.runs);
                log.read.end = next.0 as u64;
                let mut tally = shared.tally();
                let closed_at = tally.closed_at.unwrap_or(0);
                for (reader, position) in tally.positions(*index).collect::<Vec<_>>() {
                    let unread = &records[records.partition_point(|record| (record.offset.0 as u64) < position)..];
                    for (load, records) in shared.intended(unread) {
                        tally.arrived(reader, load, records, closed_at, true);
                    }
                }
            }
            // The log has changed under the reader, which begins anew at its start.
            ConsumerEvent::Truncated { .. } => consumer.seek(partition, Start::Earliest),
            ConsumerEvent::Positioned { offset: Offset(start), .. } => {
                log.read = *start as u64..*start as u64;
                log.runs.clear();
                log.note_start(*start as u64, shared.now(), shared.tally().sent_bytes(*index));
            }
            _ => {}
        }
        if log.read.end >= end.0 as u64 {
            log.is_complete = true;
            consumer.unassign(partition);
            known.remove(partition);
        }
    }
    let mut tally = shared.tally();
    for (partition, Reading { index, mut log, .. }) in logs {
        // A leader that does not name its epochs gives no excuse for a loss.
        log.epoch_starts = epochs.remove(&partition).unwrap_or_default();
        tally.seen.logs[index] = log;
    }
}
