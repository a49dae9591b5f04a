//! A client that writes in transactions, and notes each step in the history before it takes it.
//!
//! The transactional id is the name of the client's host. A producer that cannot go on is replaced by a new one with
//! the same id, as an application would do it. Only after a data-loss event does it take [another id](crate::renaming).

use std::sync::{Arc, Mutex};
use std::time::Duration;

use client::{Admin, ClientConfig, CommitOutcome, Membership, ProducerLimits, TransactionError, TransactionalProducer};
use futures_util::future::join;
use history::{Bookmark, Input, SendOutcome, Takeover, Transaction};
use instrument::{Timer, TimerKind};
use protocol::run_time::Time;
use protocol::{ErrorCode, LeaderEpoch, Offset, Str, TopicPartition};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use runtime::{Env, lock};
use scenario::Conduct;

use crate::activity_schedule::ActivitySchedule;
use crate::producer::RunningProducers;
use crate::record::Recorder;
use crate::records::Records;
use crate::renaming::Renaming;
use crate::schedule::Schedule;

const FILLING: Timer = Timer::of(TimerKind::Delay, "transaction", "the other records of a transaction");
const NEXT_PRODUCER: Timer = Timer::fixed(TimerKind::Repeat, "the next attempt to initialize a transactional producer");

/// The pause after a producer could not be made.
const PAUSE: Duration = Duration::from_millis(500);

/// What is the same for all processes of a client.
#[derive(Clone)]
pub struct TransactorContext {
    pub load: u16,
    pub client: u16,
    pub records: Records,
    pub config: ClientConfig,
    pub limits: ProducerLimits,
    pub compatibility_mode: Conduct,
    pub recorder: Recorder,
    pub producers: RunningProducers,
    /// The transactional id with which a process starts.
    pub id: Arc<Mutex<Str>>,
}

/// One process of a client.
pub struct Transactor {
    own: TransactorContext,
    env: Env,
    producer: Option<TransactionalProducer>,
    /// The id and epoch of the last transaction.
    last: Option<(i64, i16)>,
    rng: ChaCha8Rng,
    renaming: Renaming,
}

/// A transaction that has begun: its producer, and its index in the history.
struct Open {
    producer: TransactionalProducer,
    index: usize,
}

impl TransactorContext {
    /// A process starts.
    pub fn start(&self, env: &Env) -> Transactor {
        self.recorder.transactor_started(self.load, self.client, self.records.load, Time(env.mono().0));
        let mut own = self.clone();
        own.config.transactional_id = Some(lock(&self.id).clone());
        let renaming = Renaming::default();
        Transactor { own, env: env.clone(), producer: None, last: None, rng: env.rng("transactions"), renaming }
    }

    /// Makes a new producer, which fences the earlier ones.
    async fn take_over(&self, env: &Env) -> Option<TransactionalProducer> {
        let sink = self.records.sink(&self.recorder);
        let producer = Box::pin(TransactionalProducer::init(env, self.config.clone(), sink)).await.ok()?;
        self.recorder.took_over(Takeover { producer: producer.identity(), at_ns: env.mono().0 });
        Some(producer.like_java(self.compatibility_mode.is_kafka()).with_limits(self.limits))
    }
}

/// The offset behind the inputs from one partition, with its leader epoch.
pub struct InputEnd {
    pub partition: TopicPartition,
    pub offset: Offset,
    pub epoch: LeaderEpoch,
}

impl Transactor {
    /// Writes transactions by the schedule until the loads end.
    pub async fn write(mut self, mut schedule: Schedule) {
        let env = self.env.clone();
        let recorder = self.own.recorder.clone();
        let options = self.own.records.options.clone();
        let admin = (options.offsets > 0).then(|| Admin::new(&env, self.own.config.clone()));
        let mut rhythm = ActivitySchedule::new(&env, &options);
        while self.get_ready().await
            && let Some(first) = schedule.due(&env, &recorder, self.own.load).await
        {
            let Some(mut open) = self.begin(Vec::new()) else { continue };
            // A slow load ends its transaction early, so that it does not time out.
            let began = env.mono();
            let until = began + self.own.config.transaction_timeout / 2;
            let mut due = Some(first);
            for number in 1..=options.transaction {
                let Some(intended) = due else { break };
                if !self.send(&mut open, intended).await {
                    break;
                }
                if number % options.burst == 0 && number < options.transaction {
                    let before = env.mono();
                    due = env.timeout_at(until, schedule.due(&env, &recorder, self.own.load)).await.ok().flatten();
                    let is_last = due.is_none() || number + options.burst >= options.transaction;
                    if is_last && before < env.mono() {
                        FILLING.ran_out(env.mono().since(began));
                    }
                }
            }
            if self.happens(options.abandons) {
                self.abandon(open).await;
            } else if self.happens(options.twins) {
                self.meet_zombie(open).await;
            } else if let Some(admin) = &admin
                && self.happens(options.offsets)
            {
                self.end_with_bookmark(open, admin).await;
            } else {
                self.end(open).await;
            }
            if rhythm.keep_silence(&env, || recorder.is_ended()).await {
                schedule.restart(env.mono().0);
            }
            if rhythm.is_replaced(&env) {
                self.replace(None);
            }
        }
        self.give_up(&mut schedule);
        self.finish();
    }

    /// Counts as errors the records that were due while the client was stuck in its last transaction.
    fn give_up(&mut self, schedule: &mut Schedule) {
        let TransactorContext { records, recorder, load, client, .. } = &mut self.own;
        let Some(end) = recorder.ended_at() else { return };
        if recorder.is_paused(*load, *client) {
            return;
        }
        for intended in schedule.overdue(end) {
            for _ in 0..records.options.burst {
                let (_, id) = records.next(&self.env, recorder, intended, |_, _, _| 0);
                recorder.done(id, Time(self.env.mono().0), SendOutcome::NOT_TAKEN);
            }
        }
    }

    /// Writes a record for each input, and commits the offsets behind the inputs with them. Each input has the time at
    /// which it was read.
    pub async fn copy(&mut self, inputs: &[(Input, Time)], member: &Membership, ends: Vec<InputEnd>) -> CommitOutcome {
        let Some(mut open) = self.begin(inputs.iter().map(|(input, _)| *input).collect()) else { return ABORTED };
        for (_, read_at) in inputs {
            if !self.send(&mut open, *read_at).await {
                break;
            }
        }
        let offsets = Vec::from_iter(ends.into_iter().map(|end| (end.partition, end.offset, end.epoch)));
        // The producer keeps an error, and refuses the commit then.
        let _kept = open.producer.send_offsets_with_epochs(member, &offsets).await;
        self.end(open).await
    }

    /// Gets a producer for the next transaction. Returns `false` if the loads end before that succeeds.
    pub(crate) async fn get_ready(&mut self) -> bool {
        if !self.make_producer().await {
            return false;
        }
        let TransactorContext { config, recorder, .. } = &mut self.own;
        if !config.transactional_id.as_ref().is_some_and(|id| self.renaming.is_due(recorder, id)) {
            return true;
        }
        let id = Str::from(format!("{}.at-{}", config.client_id, self.env.mono().0));
        config.transactional_id = Some(id.clone());
        *lock(&self.own.id) = id;
        self.replace(None);
        self.make_producer().await
    }

    /// Makes a producer unless there is one, which ends an open transaction of its id.
    async fn make_producer(&mut self) -> bool {
        while self.producer.is_none() {
            let producer = self.own.take_over(&self.env).await;
            self.replace(producer);
            if self.producer.is_none() {
                if self.own.recorder.is_ended() {
                    return false;
                }
                self.env.sleep(PAUSE).await;
                NEXT_PRODUCER.ran_out(PAUSE);
            }
        }
        true
    }

    /// No further transaction follows.
    pub fn finish(mut self) {
        self.replace(None);
        self.own.recorder.transactor_finished(self.own.load, self.own.client);
    }

    /// The next producer is a new client in the history.
    fn replace(&mut self, next: Option<TransactionalProducer>) {
        if next.is_some() {
            self.own.records.client = self.own.recorder.new_reader(self.own.records.load);
        }
        if let Some(old) = std::mem::replace(&mut self.producer, next) {
            self.own.producers.ended(old.counters());
        }
    }

    fn happens(&mut self, share: u64) -> bool {
        self.rng.random_range(0..1_000_000) < share
    }

    fn begin(&mut self, inputs: Vec<Input>) -> Option<Open> {
        let producer = self.producer.take()?;
        let identity = producer.identity();
        let has_own_epoch = producer.has_epoch_per_transaction();
        let index = self.own.recorder.begin(Transaction {
            load: self.own.load,
            client: self.own.client,
            id: self.own.config.transactional_id.clone().unwrap_or_default(),
            producer: identity,
            has_own_epoch,
            shares_epoch: self.last.replace(identity) == Some(identity),
            inputs,
            began_ns: self.env.mono().0,
            ..Transaction::default()
        });
        Some(Open { producer, index })
    }

    /// Sends a record. Returns whether the transaction can still be committed.
    async fn send(&mut self, open: &mut Open, intended: Time) -> bool {
        let TransactorContext { records, recorder, .. } = &mut self.own;
        records.update_partitions(open.producer.cluster());
        let sticky = |topic: &Str, size, count| open.producer.sticky_partition(topic, size, count);
        let (record, id) = records.next(&self.env, recorder, intended, sticky);
        recorder.amend(open.index, |transaction| transaction.sends.push(id));
        let is_sent = open.producer.submit(record, id).await.is_ok();
        if !is_sent {
            recorder.done(id, Time(self.env.mono().0), SendOutcome::NOT_TAKEN);
        }
        is_sent
    }

    /// Commits or aborts. The producer is kept if it can go on.
    async fn end(&mut self, Open { mut producer, index }: Open) -> CommitOutcome {
        let recorder = self.own.recorder.clone();
        producer.flush().await;
        let mut outcome = ABORTED;
        if self.happens(self.own.records.options.aborts) {
            recorder.abort_on_purpose(index);
        } else {
            recorder.amend(index, |transaction| transaction.asked_ns = Some(self.env.mono().0));
            match producer.commit().await {
                Ok(()) => {
                    recorder.committed(index, Time(self.env.mono().0));
                    outcome = CommitOutcome::Done;
                }
                // No request to commit has left.
                Err(TransactionError::Abortable(_)) => recorder.amend(index, |transaction| transaction.asked_ns = None),
                Err(TransactionError::Fatal(_)) => outcome = CommitOutcome::Unknown,
            }
        }
        let goes_on = outcome == CommitOutcome::Done || producer.abort().await.is_ok();
        self.producer = Some(producer);
        if !goes_on {
            self.replace(None);
        }
        outcome
    }

    /// Leaves the transaction open, and goes on under another transactional id.
    async fn abandon(&mut self, open: Open) {
        self.own.recorder.abort_on_purpose(open.index);
        open.producer.flush().await;
        self.own.producers.ended(open.producer.counters());
        self.own.config.transactional_id = Some(self.name_after(&open));
    }

    /// A name that only this transaction leads to.
    fn name_after(&self, open: &Open) -> Str {
        format!("{}.{}", self.own.config.client_id, open.index).into()
    }

    /// A second producer takes the transactional id. The first one knows nothing of it, and goes on a moment later.
    async fn meet_zombie(&mut self, mut open: Open) {
        open.producer.flush().await;
        let twin = self.own.clone();
        let env = self.env.clone();
        let delay = Duration::from_millis(1 << self.rng.random_range(0..9));
        let writes = self.rng.random_bool(0.5);
        let zombie = async {
            env.sleep(delay).await;
            if writes {
                self.send(&mut open, Time(env.mono().0)).await;
            }
            self.end(open).await
        };
        let (next, _) = join(twin.take_over(&env), zombie).await;
        self.replace(next);
    }

    /// Adds an offset of a new group to the transaction, which a plain commit follows in half of the cases.
    async fn end_with_bookmark(&mut self, mut open: Open, admin: &Admin) {
        let group = self.name_after(&open);
        let index = open.index;
        let partition = TopicPartition::new(self.own.records.topic.clone(), 0);
        let written = Offset(1);
        let unanswered = open.producer.unanswered();
        let sent = open.producer.send_offsets(&Membership::none(group.clone()), &[(partition.clone(), written)]).await;
        // A request without a response may write the offset again at any time.
        let mut is_certain = sent.is_ok() && open.producer.unanswered() == unanswered;
        let overwritten = if is_certain && self.rng.random_bool(0.5) { Some(Offset(2)) } else { None };
        if let Some(offset) = overwritten {
            is_certain = admin.set_group_offset(&group, &partition, offset).await.is_ok();
        }
        let bookmark = is_certain.then_some(Bookmark { group, partition, written, overwritten, found: None });
        self.own.recorder.amend(index, |transaction| transaction.bookmark = bookmark);
        self.end(open).await;
    }
}

const ABORTED: CommitOutcome = CommitOutcome::Refused(ErrorCode::TransactionAbortable);
