//! A member of a share group: it polls, works on each record, and accepts, releases, rejects or ignores it.

use std::time::Duration;

use client::{Acknowledge, Acquired, ClientConfig, ShareConsumer, ShareEvent};
use collections::StableSort;
use history::{ClientId, QueueAct};
use protocol::batch::Record;
use protocol::run_time::Time;
use protocol::{Bytes, Monotonic, TopicPartition};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use runtime::Env;
use scenario::{Queue, Shape, ThreadOrder};

use crate::member::{POLL_INTERVAL, sleep_while_absent};
use crate::read_partitions::ReadPartitions;
use crate::record::Recorder;
use crate::threads::{Task, each_done_after};
use crate::worker::{POLL_RECORDS, Worker};

#[derive(Clone)]
pub(crate) struct QueueMember {
    pub id: ClientId,
    pub queue: Queue,
    pub shape: Shape,
    pub input: ReadPartitions,
    pub config: ClientConfig,
    pub worker: Worker,
    pub recorder: Recorder,
}

/// A record of a poll.
struct Job<'a> {
    of: &'a Acquired,
    record: &'a Record,
    takes: Duration,
    done_at: Monotonic,
}

impl QueueMember {
    /// Works until the process ends.
    pub async fn run(self, env: Env) {
        let mut rng = env.rng(&format!("work {}", self.config.client_id));
        loop {
            self.recorder.set_in_group(self.id, false);
            while self.is_away(&env) {
                sleep_while_absent(&self.worker, self.id.client, &env).await;
            }
            let mut consumer = self.new_consumer(&env);
            while !self.is_away(&env) {
                let Ok(polled) = consumer.poll(env.mono() + POLL_INTERVAL).await else {
                    // The group is likely to refuse the next member, too.
                    env.sleep(self.config.retry_backoff_max).await;
                    break;
                };
                if consumer.has_assignment() {
                    self.recorder.set_in_group(self.id, true);
                }
                self.note(consumer.events(), &env);
                self.work(&polled, &mut consumer, &env, &mut rng).await;
            }
            self.note(consumer.close().await, &env);
        }
    }

    fn new_consumer(&self, env: &Env) -> ShareConsumer {
        let config = ClientConfig { group_id: self.queue.group.as_str().into(), ..self.config.clone() };
        ShareConsumer::new(env, config, self.input.topics.clone())
            .with_max_poll_records(self.shape.number("max.poll.records").unwrap_or(POLL_RECORDS) as usize)
            .with_record_limit(self.shape.config.get("share.acquire.mode").is_some_and(|mode| mode == "record_limit"))
    }

    /// A load that pauses in the end comes back to drain its queue.
    fn is_away(&self, env: &Env) -> bool {
        let pauses = self.recorder.is_paused(self.id.load, self.id.client) && !self.recorder.is_work_stopped();
        self.worker.is_absent(self.id, env, &self.recorder) || pauses
    }

    async fn work(&self, polled: &[Acquired], consumer: &mut ShareConsumer, env: &Env, rng: &mut ChaCha8Rng) {
        let Some(mut locked_at) = polled.first().map(|oldest| oldest.arrived) else { return };
        let jobs = self.jobs(polled, env, rng);
        for (index, job) in jobs.iter().enumerate() {
            let began = env.mono();
            while env.mono() < job.done_at && !self.recorder.is_work_stopped() {
                let mut until = job.done_at.min(env.mono() + POLL_INTERVAL);
                if let Some(lock) = consumer.lock_duration()
                    && self.queue.renews
                {
                    if locked_at + lock / 2 <= env.mono() {
                        locked_at = env.mono();
                        renew(&jobs[index..], consumer);
                    }
                    until = until.min(locked_at + lock / 2);
                }
                consumer.keep_alive(until).await;
                self.note(consumer.events(), env);
            }
            self.worker.report(job.takes, env.mono().since(began));
            self.finish(job, consumer, env, rng);
        }
        if self.worker.handling.commit.is_some() {
            consumer.commit_and_wait().await;
        }
    }

    /// Counts the records of a poll, and returns them in the order in which they will be done.
    fn jobs<'a>(&self, polled: &'a [Acquired], env: &Env, rng: &mut ChaCha8Rng) -> Vec<Job<'a>> {
        let began = env.mono();
        let mut jobs = Vec::new();
        let mut tasks = Vec::new();
        let mut bytes = 0;
        for of in polled {
            for shared in &of.records {
                let act = if shared.delivery_count > 1 { QueueAct::Redelivered } else { QueueAct::Delivered };
                self.count(&of.partition, act, 1, env);
                let record = &shared.record;
                let takes = self.worker.effort(&of.partition, record.offset, began, rng).takes;
                bytes += record.value.as_ref().map_or(0, Bytes::len);
                jobs.push(Job { of, record, takes, done_at: began });
                tasks.push(Task { partition: &of.partition, key: None, takes });
            }
        }
        env.charge_for(runtime::Work::Consume, jobs.len(), bytes);
        let times = each_done_after(&tasks, self.worker.handling.thread_count(), ThreadOrder::None);
        for (job, after) in jobs.iter_mut().zip(times) {
            job.done_at = began + after;
        }
        jobs.stable_sort_by_key(|job| job.done_at);
        jobs
    }

    fn finish(&self, job: &Job<'_>, consumer: &mut ShareConsumer, env: &Env, rng: &mut ChaCha8Rng) {
        if self.recorder.is_work_stopped() {
            return consumer.acknowledge(job.of, job.record.offset, Acknowledge::Accept);
        }
        let Queue { release, reject, ignore, .. } = self.queue;
        let (how, act) = match rng.random_range(0..1_000_000) {
            drawn if drawn < ignore => return self.count(&job.of.partition, QueueAct::Ignored, 1, env),
            drawn if drawn < ignore + release => (Acknowledge::Release, QueueAct::Released),
            drawn if drawn < ignore + release + reject => (Acknowledge::Reject, QueueAct::Rejected),
            _ => (Acknowledge::Accept, QueueAct::Accepted),
        };
        consumer.acknowledge(job.of, job.record.offset, how);
        self.count(&job.of.partition, act, 1, env);
        if let Some(place) = self.input.partitions.get(&job.of.partition)
            && how != Acknowledge::Release
        {
            let partition = self.recorder.index_of(place.index, job.of.topic_id);
            let member = ClientId::new(place.load, self.id.client);
            self.recorder.finished_in_queue(member, partition, job.record, Time(env.mono().0));
        }
    }

    fn note(&self, events: Vec<ShareEvent>, env: &Env) {
        for event in events {
            match event {
                ShareEvent::NotAcknowledged { partition, records, .. } => {
                    self.count(&partition, QueueAct::NotAcknowledged, records as u32, env);
                }
                ShareEvent::Evicted => {
                    self.recorder.count_in_queue(self.id.load, QueueAct::Evicted, 1, Time(env.mono().0))
                }
            }
        }
    }

    fn count(&self, partition: &TopicPartition, what: QueueAct, times: u32, env: &Env) {
        if let Some(place) = self.input.partitions.get(partition) {
            self.recorder.count_in_queue(place.load, what, times, Time(env.mono().0));
        }
    }
}

/// The acknowledgements of the finished records go along.
fn renew(unfinished: &[Job<'_>], consumer: &mut ShareConsumer) {
    for job in unfinished {
        consumer.acknowledge(job.of, job.record.offset, Acknowledge::Renew);
    }
    consumer.commit();
}
