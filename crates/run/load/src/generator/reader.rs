//! The task of a consumer: it verifies what it reads, and counts it a fetch at a time.

use std::sync::Arc;
use std::time::Duration;

use client::{ClassicAssignor, ClientConfig, Consumer, ConsumerEvent, GroupConsumer, GroupEvent, Start};
use collections::SortedMap;
use history::{ClientId, GroupAct, GroupStep};
use history_checks::runs::Reading;
use protocol::{Str, TopicPartition};
use runtime::Env;
use scenario::Handling;

use super::shared::Shared;
use crate::consumer::charge_for;

/// How often a consumer without records looks whether it has to pause, and one that pauses whether it may go on.
const POLL_INTERVAL: (Duration, Duration) = (Duration::from_millis(250), Duration::from_millis(10));

pub(super) struct ConsumerTask {
    pub id: ClientId,
    /// The index among the readers of the counts.
    pub reader: usize,
    pub topic: Str,
    /// The partitions that it may read, each with the index of its log.
    pub logs: SortedMap<TopicPartition, usize>,
    pub config: ClientConfig,
    pub is_like_java: bool,
    pub version: Option<i16>,
    pub assignor: ClassicAssignor,
    pub handling: Handling,
    /// By log: the index of the reading that its next records continue.
    pub readings: SortedMap<usize, usize>,
}

impl ConsumerTask {
    pub(super) async fn run(self, env: Env, shared: Arc<Shared>) {
        if self.config.group_id.is_empty() {
            self.read_alone(&env, &shared).await
        } else {
            self.read_in_group(&env, &shared).await
        }
    }

    fn pauses(&self, shared: &Shared) -> bool {
        shared.recorder.is_paused(self.id.load, self.id.client)
            || !self.handling.has_member(self.id.client, shared.now())
    }

    async fn wait_out_pause(&self, env: &Env, shared: &Shared) {
        while self.pauses(shared) {
            env.sleep(POLL_INTERVAL.1).await;
        }
    }

    async fn read_alone(mut self, env: &Env, shared: &Shared) {
        let partitions = self.logs.keys().map(|partition| (partition.clone(), Start::Earliest));
        let consumer = Consumer::new(env, self.config.clone(), partitions);
        let mut consumer = consumer.like_java(self.is_like_java).with_fetch_version(self.version);
        loop {
            let event = consumer.next().await;
            self.wait_out_pause(env, shared).await;
            self.take(&event, env, shared);
        }
    }

    /// While it pauses, it is not in its group.
    async fn read_in_group(mut self, env: &Env, shared: &Shared) {
        for earlier in 0..u32::MAX {
            self.wait_out_pause(env, shared).await;
            let member =
                GroupConsumer::new(env, self.config.clone(), [self.topic.clone()]).with_assignor(self.assignor);
            let mut member = member.like_java(self.is_like_java).after_members(earlier);
            let mut leaves = false;
            self.note(GroupAct::Started, 0, shared);
            loop {
                match env.timeout_at(env.mono() + POLL_INTERVAL.0, member.next()).await {
                    Ok(GroupEvent::Read(event)) => self.take(&event, env, shared),
                    Ok(GroupEvent::Assigned { partitions, epoch, asked }) => {
                        self.note(GroupAct::Assigned { partitions: Vec::new(), asked_ns: asked.0 }, epoch, shared);
                        for log in partitions.iter().filter_map(|(partition, _)| self.logs.get(partition)) {
                            self.readings.remove(log);
                        }
                    }
                    Ok(GroupEvent::Revoked { .. } | GroupEvent::Lost { .. }) => {
                        self.note(GroupAct::Revoked(Vec::new()), 0, shared);
                    }
                    Ok(GroupEvent::Left | GroupEvent::Failed { .. }) => break,
                    _ => {}
                }
                if !leaves && self.pauses(shared) {
                    leaves = true;
                    member.leave();
                }
            }
            env.sleep(POLL_INTERVAL.0).await;
        }
    }

    /// Records a step of a rebalance. Only its time is used, so it has no partitions.
    fn note(&self, what: GroupAct, epoch: i32, shared: &Shared) {
        let ClientId { load, client, .. } = self.id;
        shared.recorder.step(GroupStep { load, client, at_ns: shared.env.mono().0, heard_ns: 0, epoch, what });
    }

    fn take(&mut self, event: &ConsumerEvent, env: &Env, shared: &Shared) {
        let Some(&log) = self.logs.get(event.partition()) else { return };
        let now = shared.now();
        shared.follow_end();
        match event {
            ConsumerEvent::Records { records, high_watermark, .. } => {
                charge_for(env, event);
                let end = records.last().map_or(0, |last| last.offset.0 as u64 + 1);
                let position =
                    shared.tally().positions(log).find(|(reader, _)| *reader == self.reader).map_or(0, |it| it.1);
                let repeated = records.partition_point(|record| (record.offset.0 as u64) < position);
                let arrivals = shared.intended(&records[repeated..]);
                let mut runs = Vec::new();
                shared.verify(records, &mut runs);

                let mut tally = shared.tally();
                if tally.closed_at.is_some() {
                    return;
                }
                let sent = tally.sent_records(log);
                let readings = &mut tally.seen.readings;
                let index = *self.readings.entry(log).or_insert_with(|| {
                    let mut reading = Reading::default();
                    reading.name = self.config.client_id.to_string();
                    reading.log = log;
                    readings.push(reading);
                    readings.len() - 1
                });
                readings[index].add(&runs, high_watermark.0.max(0) as u64, sent);
                tally.counts.readers[self.reader].repeated += repeated as u64;
                tally.advance(self.reader, log, end, now);
                for (load, records) in arrivals {
                    tally.record_arrival(self.reader, load, records, now, false);
                }
            }
            ConsumerEvent::Positioned { offset, .. } => {
                shared.tally().skip(self.reader, log, offset.0.max(0) as u64, now)
            }
            ConsumerEvent::OutOfRange { .. } | ConsumerEvent::Truncated { .. } => _ = self.readings.remove(&log),
            ConsumerEvent::Failed { .. } | ConsumerEvent::Corrupt { .. } => {}
        }
    }
}
