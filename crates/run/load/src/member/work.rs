//! What a member does with the records of a poll: it works on them, gives some up, or crashes.

use std::time::Duration;

use client::{ConsumerEvent, GroupConsumer};
use collections::StableSort;
use history::{ClientId, GroupAct, IncidentKind, SendOutcome};
use instrument::{Timer, TimerKind};
use protocol::batch::Record;
use protocol::run_time::Time;
use protocol::{Bytes, Monotonic, TopicPartition, Uuid};
use rand_chacha::ChaCha8Rng;
use runtime::Env;
use scenario::{CommitAt, GiveUp, Threads};

use super::{Crash, Member, POLL_INTERVAL, Restarts};
use crate::consumer::charge_for;
use crate::record::Recorder;
use crate::threads::{Task, done_after};
use crate::worker::Effort;

const RESTART: Timer = Timer::fixed(TimerKind::Delay, "the restart of a member that has crashed");

/// Kubernetes waits so long before it starts a container again, and twice as long after each further crash.
const FIRST_BACK_OFF: Duration = Duration::from_secs(10);
const MAX_BACK_OFF: Duration = Duration::from_secs(300);
/// It forgets the crashes of a container that has run for so long.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(600);

/// A record of a poll.
struct Job<'a> {
    partition: &'a TopicPartition,
    topic_id: Uuid,
    record: &'a Record,
    effort: Effort,
    done_at: Monotonic,
}

/// A member during one poll.
struct Working<'a> {
    member: &'a mut Member,
    consumer: &'a mut GroupConsumer,
    env: &'a Env,
    recorder: &'a Recorder,
}

impl Working<'_> {
    async fn poll(mut self, first: ConsumerEvent, rng: &mut ChaCha8Rng) -> Result<(), Crash> {
        let polled = self.consumer.poll(first);
        self.commit_if(CommitAt::BeforeWork).await;
        match self.member.worker.handling.threads {
            Some(threads) => self.side_by_side(&polled, threads, rng).await?,
            None => self.in_turn(&polled, rng).await?,
        }
        self.commit_if(CommitAt::AfterWork).await;
        Ok(())
    }

    async fn in_turn(&mut self, polled: &[ConsumerEvent], rng: &mut ChaCha8Rng) -> Result<(), Crash> {
        let mut done_at = self.env.mono();
        for event in polled {
            charge_for(self.env, event);
            let ConsumerEvent::Records { partition, topic_id, records, .. } = event else { continue };
            for record in records {
                let effort = self.member.worker.effort(partition, record.offset, done_at, rng);
                done_at = done_at + effort.takes;
                self.finish(&Job { partition, topic_id: *topic_id, record, effort, done_at }).await?;
                if effort.fails {
                    done_at = self.env.mono();
                }
            }
        }
        Ok(())
    }

    async fn side_by_side(
        &mut self,
        polled: &[ConsumerEvent],
        threads: Threads,
        rng: &mut ChaCha8Rng,
    ) -> Result<(), Crash> {
        let began = self.env.mono();
        let mut jobs = Vec::new();
        let mut tasks = Vec::new();
        for event in polled {
            charge_for(self.env, event);
            let ConsumerEvent::Records { partition, topic_id, records, .. } = event else { continue };
            for record in records {
                let effort = self.member.worker.effort(partition, record.offset, began, rng);
                jobs.push(Job { partition, topic_id: *topic_id, record, effort, done_at: began });
                tasks.push(Task { partition, key: record.key.as_ref(), takes: effort.takes });
            }
        }
        for (job, after) in jobs.iter_mut().zip(done_after(&tasks, threads.count, threads.order)) {
            job.done_at = began + after;
        }
        jobs.stable_sort_by_key(|job| job.done_at);
        for job in &jobs {
            self.finish(job).await?;
        }
        Ok(())
    }

    /// Waits until a record is done.
    async fn finish(&mut self, job: &Job<'_>) -> Result<(), Crash> {
        let began = self.env.mono();
        self.stay_until(job.done_at, job.partition).await;
        self.member.worker.report(job.effort.takes, self.env.mono().since(began));
        if job.effort.fails && !self.recorder.is_work_stopped() {
            self.give_up(job).await?;
        }
        let records = std::slice::from_ref(job.record);
        self.member.read_records((job.partition, job.topic_id), records, self.env.mono(), self.recorder);
        Ok(())
    }

    async fn give_up(&mut self, job: &Job<'_>) -> Result<(), Crash> {
        let what = match self.member.worker.handling.poison.as_ref().map(|poison| &poison.then) {
            Some(GiveUp::Skip) => IncidentKind::Skipped,
            Some(GiveUp::DeadLetter(_)) => {
                self.send_dead_letter(job).await;
                IncidentKind::DeadLettered
            }
            _ => {
                let partition = self.member.index_of(job.partition);
                return Err(Crash(IncidentKind::Crashed { partition, offset: job.record.offset }));
            }
        };
        self.recorder.incident(self.member.load, Time(self.env.mono().0), what);
        Ok(())
    }

    /// Sends a record of the same size until one is acknowledged. Nothing is sent once the loads have ended.
    async fn send_dead_letter(&mut self, job: &Job<'_>) {
        let size = job.record.value.as_ref().map_or(0, Bytes::len);
        let mut pause = Duration::from_millis(1);
        while !self.recorder.is_ended()
            && let Some(letters) = &mut self.member.dead_letters
        {
            let id = letters.send(size, self.env, self.recorder);
            loop {
                self.stay_until(self.env.mono() + pause, job.partition).await;
                pause = (pause * 5 / 4).min(POLL_INTERVAL);
                match self.recorder.outcome(id) {
                    SendOutcome::Ok(_) => return,
                    SendOutcome::Unresolved if !self.recorder.is_work_stopped() => {}
                    _ => break,
                }
            }
        }
    }

    /// Keeps the session while the member works on a partition.
    async fn stay_until(&mut self, until: Monotonic, partition: &TopicPartition) {
        while self.env.mono() < until && !self.recorder.is_work_stopped() {
            let stays = self.consumer.keep_alive(until.min(self.env.mono() + POLL_INTERVAL)).await;
            if !stays {
                let load = self.member.load;
                let partition = self.member.index_of(partition);
                let what =
                    IncidentKind::Evicted { partition, committed: self.recorder.committed_offset(load, partition) };
                self.recorder.incident(load, Time(self.env.mono().0), what);
            }
            self.note_stays(stays);
        }
    }

    /// Commits and waits for the outcome, if the load does that at this point.
    async fn commit_if(&mut self, at: CommitAt) {
        if self.member.worker.handling.commit == Some(at) {
            self.consumer.commit();
            while self.consumer.is_committing() && !self.recorder.is_work_stopped() {
                let stays = self.consumer.await_commit(self.env.mono() + POLL_INTERVAL).await;
                self.note_stays(stays);
            }
        }
    }

    /// A member that is evicted leaves with its partitions.
    fn note_stays(&mut self, stays: bool) {
        if !stays {
            self.member.note(GroupAct::Left, 0, self.consumer.heard(), self.env.mono(), self.recorder);
        }
        self.member.note_heard(self.consumer, self.env, self.recorder);
    }
}

impl Member {
    /// Works on the records of one poll. Each counts as read when it is done, also after an eviction.
    pub(super) async fn work(
        &mut self,
        first: ConsumerEvent,
        consumer: &mut GroupConsumer,
        env: &Env,
        recorder: &Recorder,
        rng: &mut ChaCha8Rng,
    ) -> Result<(), Crash> {
        Working { member: self, consumer, env, recorder }.poll(first, rng).await
    }

    /// Waits until the next process is ready after a crash. At the end of the run it is ready at once.
    pub(super) async fn restart(&self, crash: Crash, restarts: &mut Restarts, env: &Env, recorder: &Recorder) {
        let now = env.mono();
        let handling = &self.worker.handling;
        recorder.incident(self.load, Time(now.0), crash.0);
        self.note(GroupAct::Started, 0, Monotonic::default(), now, recorder);
        self.note(GroupAct::Left, 0, Monotonic::default(), now, recorder);
        if now.since(restarts.started_at) >= FORGOTTEN_AFTER {
            restarts.back_off = Duration::ZERO;
        }
        restarts.back_off = (restarts.back_off * 2).clamp(FIRST_BACK_OFF, MAX_BACK_OFF);
        let fixed = handling.poison.as_ref().and_then(|poison| poison.restart_after);
        restarts.started_at = now + fixed.map_or(restarts.back_off, Duration::from_nanos);
        let ready_at = restarts.started_at + Duration::from_nanos(handling.startup_time());
        let is_over = || if handling.works() { recorder.is_work_stopped() } else { recorder.is_ended() };
        recorder.set_absent(ClientId::new(self.load, self.client), true);
        while env.mono() < ready_at && !is_over() {
            let pause = ready_at.since(env.mono()).min(POLL_INTERVAL);
            env.sleep(pause).await;
            RESTART.ran_out(pause);
        }
        recorder.set_absent(ClientId::new(self.load, self.client), false);
    }
}
