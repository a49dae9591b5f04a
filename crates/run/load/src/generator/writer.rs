//! The task of a producer: it makes each batch when it is due, and counts its outcome.

use std::pin::pin;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use client::{ClientConfig, Delivered, Outcome, Producer, ProducerLimits, SendError};
use futures_util::future::select;
use protocol::batch::BatchBuilder;
use protocol::{Monotonic, Str};
use runtime::os::PreciseTimer;
use runtime::{Env, Inbox, Post, Work, lock};

use super::pacing::{Next, Pacing, Rules};
use super::shared::Shared;
use super::tally::Batch;
use super::values::Label;
use crate::schedule::let_others_run;

/// The shortest and the longest sleep, in ns.
const SLEEP: (u64, u64) = (50_000, 100_000_000);
/// A producer that is behind lets the other tasks of its thread run after so many batches.
const IN_A_ROW: u32 = 8;

/// How others reach a producer.
#[derive(Clone)]
pub(super) struct Handle {
    /// The index of its load in the scenario, and among those that write.
    pub load: (u16, usize),
    pub follows_phases: bool,
    pub pacing: Arc<Mutex<Pacing>>,
    pub wake: Post<()>,
}

pub(super) struct ProducerTask {
    pub handle: Handle,
    pub woken: Inbox<()>,
    pub topic: Str,
    pub rules: Rules,
    /// By partition; empty without keys.
    pub keys: Arc<Vec<Vec<Bytes>>>,
    pub config: ClientConfig,
    pub limits: ProducerLimits,
    pub is_like_java: bool,
    pub version: Option<i16>,
}

impl ProducerTask {
    pub(super) async fn run(mut self, env: Env, shared: Arc<Shared>) {
        let producer = Producer::with_sink(&env, self.config.clone(), sink(self.handle.clone(), shared.clone()));
        let producer =
            producer.like_java(self.is_like_java).with_limits(self.limits).with_produce_version(self.version);
        let mut timer = PreciseTimer::new(&env);
        let mut value = Vec::new();
        let mut in_a_row = 0;
        loop {
            match self.next(&shared) {
                Next::Send(batch, tag, partition) => {
                    let records = self.make(&batch, partition, &env, &shared, &mut value);
                    producer.submit_batch(&self.topic, partition as i32, records, tag);
                }
                Next::Expire(..) => {}
                Next::Wait(until) => {
                    let now = shared.now();
                    let until = Monotonic(shared.origin + until.clamp(now + SLEEP.0, now + SLEEP.1));
                    select(pin!(timer.sleep_until(until)), pin!(self.woken.recv())).await;
                    while self.woken.try_recv().is_some() {}
                    in_a_row = 0;
                }
            }
            in_a_row += 1;
            if in_a_row % IN_A_ROW == 0 {
                let_others_run().await;
            }
        }
    }

    /// Decides the next step, and counts it.
    fn next(&self, shared: &Shared) -> Next {
        let mut pacing = lock(&self.handle.pacing);
        let now = shared.now();
        if let Some(end) = shared.recorder.ended_ns() {
            pacing.end(end.saturating_sub(shared.origin));
        }
        let next = pacing.next(now);
        let load = self.handle.load.1;
        match &next {
            Next::Send(batch, ..) => shared.tally().record_send(load, batch),
            Next::Expire(writer, records) => {
                let outcome = Outcome::Failed { error: SendError::TimedOut };
                shared.tally().count(load, *writer, *records, Some(&outcome), now);
            }
            Next::Wait(_) => {}
        }
        next
    }

    fn make(&self, batch: &Batch, partition: usize, env: &Env, shared: &Shared, value: &mut Vec<u8>) -> BatchBuilder {
        let Batch { records, writer, sequence, .. } = *batch;
        let share = shared.sources[self.handle.load.1].random_share;
        let keys = self.keys.get(partition).map_or(&[][..], Vec::as_slice);
        let interval = (records.last - records.first) as f64 / (records.count - 1).max(1) as f64;
        let wall = env.now().wall;
        let mut builder = BatchBuilder::new(self.config.compression);
        builder.reserve(self.rules.bytes(records));
        value.resize(records.size, 0);
        for index in 0..records.count {
            let label = Label {
                writer,
                sequence: sequence + index,
                intended: records.first + (interval * index as f64) as u64,
            };
            shared.pool.write(label, share, value);
            let key = (label.sequence as usize).checked_rem(keys.len()).map(|key| &keys[key][..]);
            builder.append_borrowed(wall, key, value);
        }
        env.charge_for(Work::Produce, records.count as usize, builder.size());
        builder
    }
}

fn sink(handle: Handle, shared: Arc<Shared>) -> impl FnMut(Delivered) + Send {
    move |delivered| {
        let since = |time: Monotonic| time.0.saturating_sub(shared.origin);
        let now = since(delivered.done);
        shared.follow_end();
        let mut pacing = lock(&handle.pacing);
        let Some((batch, has_made_room)) = pacing.done(delivered.tag, now) else { return };
        let Delivered { outcome, attempts, first_sent, .. } = delivered;
        shared.tally().ended(handle.load.1, &batch, Some(&outcome), attempts, first_sent.map(since), now);
        if has_made_room {
            handle.wake.post(());
        }
    }
}
