//! Makes the transcript of a run from its events, its facts and its log.

use std::backtrace::Backtrace;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};

use collections::SortedMap;
use protocol::batch::Batch;
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{ApiKey, Chunks, LeaderEpoch, Offset, TopicPartition};
use runtime::observation::{ProcessEnd, ReplicaRole};
use runtime::{Fact, Observation, WireMessage, lock};

use crate::cleaning;
use crate::content::Content;
use crate::entries::{Cleaning, Exchange, LogLine, Message, Moment, Panic, Transcript, Written};
use crate::log::{Log, LoggedLine};
use crate::read::{self, Topics};

/// Listens to a run. Clones share one transcript.
#[derive(Clone)]
pub struct Recorder(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    most: usize,
    until_ns: u64,
    /// The moment of the last entry or event.
    last: Moment,
    topics: Topics,
    /// By the serial number of the request.
    exchanges: SortedMap<u64, Exchange>,
    /// The keys of the exchanges of each API, so that frequent requests do not displace rare ones.
    by_api: SortedMap<ApiKey, VecDeque<u64>>,
    /// The keys of those whose response has not been read, by connection and correlation id.
    open: SortedMap<(u64, i32), u64>,
    /// The newest epoch of each partition that a leader has begun.
    epochs: SortedMap<TopicPartition, LeaderEpoch>,
    /// The indexes of each partition's records that are not lost, in the order of their offsets.
    logs: SortedMap<TopicPartition, Vec<usize>>,
    /// The spans that were unwound since the last end of a process.
    unwound: Vec<String>,
    /// Without the exchanges.
    transcript: Transcript,
}

impl Recorder {
    /// Keeps what happens up to `until_ns`, and of each API the last `most` requests.
    pub fn new(most: usize, until_ns: u64) -> Self {
        Self(Arc::new(Mutex::new(State { most, until_ns, ..State::default() })))
    }

    /// Forgets what was recorded, so that another run can be.
    pub fn clear(&self) {
        let mut state = lock(&self.0);
        *state = State { most: state.most, until_ns: state.until_ns, ..State::default() };
    }

    /// Takes the log lines of this thread until the result is dropped. `running` gives the time and the host of the
    /// task that is running.
    pub fn listen(&self, running: impl Fn() -> Option<(u64, Arc<str>)> + Send + Sync + 'static) -> impl Drop {
        let state = Arc::clone(&self.0);
        tracing::subscriber::set_default(Log::new(move |logged| {
            let Some((at_ns, host)) = running() else { return };
            let mut state = lock(&state);
            match logged {
                LoggedLine::Line { .. } if at_ns > state.until_ns => {}
                LoggedLine::Line { level, text } => {
                    let at = state.next(at_ns);
                    let is_warning = level <= tracing::Level::WARN;
                    let is_error = level == tracing::Level::ERROR;
                    state.transcript.log.push(LogLine { at, host, is_warning, is_error, text });
                }
                LoggedLine::Unwound(span) => state.unwound.push(span),
            }
        }))
    }

    /// Forgets when the records were committed. Traced nodes show that late or never.
    pub fn forget_commits(&self) {
        for record in &mut lock(&self.0).transcript.written {
            record.committed = record.lost.is_none().then_some(record.at);
        }
    }

    /// Takes a line that a node outside this process has logged.
    pub fn add_log_line(&self, line: LogLine) {
        let mut state = lock(&self.0);
        if line.at.at_ns <= state.until_ns {
            state.transcript.log.push(line);
        }
    }

    /// Takes an event. `files` gives the files of a partition on its host, `backtrace` that of the last panic.
    pub fn event(
        &self,
        (at, host): (Moment, Arc<str>),
        what: &Observation,
        files: impl FnOnce(&TopicPartition) -> BTreeMap<String, Chunks>,
        backtrace: impl FnOnce() -> Option<Backtrace>,
    ) {
        let mut state = lock(&self.0);
        state.last = Moment { serial: state.last.serial, ..at };
        match what {
            Observation::PartitionCommitted { partition, topic_id, .. } => {
                state.topics.insert(*topic_id, partition.topic.clone());
            }
            Observation::ReplicaRole {
                partition,
                role: ReplicaRole::Leader,
                leader_epoch,
                log_end_offset,
                high_watermark,
                ..
            } => {
                state.record_election(at, partition, (*leader_epoch, *log_end_offset));
                state.commit(at, partition, (*leader_epoch, *high_watermark));
            }
            Observation::HighWatermark { partition, role: ReplicaRole::Leader, leader_epoch, to, .. } => {
                state.commit(at, partition, (*leader_epoch, *to));
            }
            Observation::LogCleaned { partition, end } if at.at_ns <= state.until_ns => {
                let (kept, removed) = cleaning::difference(&files(partition), end.0);
                let partition = partition.clone();
                let end = end.0;
                state.transcript.cleanings.push(Cleaning { at, host, partition, end, kept, removed });
            }
            Observation::ProcessEnded { how, .. } => {
                let work = std::mem::take(&mut state.unwound);
                if *how == ProcessEnd::Panicked {
                    state.transcript.panics.push(Panic { at, host, work, backtrace: backtrace() });
                }
            }
            _ => {}
        }
    }

    pub fn fact(&self, at_ns: u64, host: &Arc<str>, fact: &Fact) {
        let mut state = lock(&self.0);
        let at = state.next(at_ns);
        match fact {
            Fact::MessageWritten(message) => state.record_message(at, message),
            Fact::MessageRead(message) => state.read(at, message),
            Fact::BatchWritten { partition, leader_epoch, base, batch }
                if at_ns <= state.until_ns
                    && (batch.header.is_control()
                        || [OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_GROUPS_TOPIC].contains(&&*partition.topic)) =>
            {
                state.record_append(at, host, partition, &batch.assign(*base, *leader_epoch));
            }
            _ => {}
        }
    }

    pub fn finish(&self) -> Transcript {
        let state = std::mem::take(&mut *lock(&self.0));
        Transcript { exchanges: state.exchanges.into_values().collect(), ..state.transcript }
    }
}

impl State {
    const fn next(&mut self, at_ns: u64) -> Moment {
        self.last = Moment { at_ns, event: self.last.event, serial: self.last.serial + 1 };
        self.last
    }

    fn record_message(&mut self, at: Moment, wire: &WireMessage) {
        let message = |topics: &Topics| {
            let content = read::message(wire.frame, wire.version, &wire.body, topics);
            Message { sent: at, read: None, bytes: wire.frame.bytes, content }
        };
        let key = (wire.route.connection, wire.correlation_id);
        if wire.frame.is_answer {
            if let Some(exchange) = self.open.get(&key).and_then(|serial| self.exchanges.get_mut(serial)) {
                exchange.response = Some(message(&self.topics));
            }
        } else if at.at_ns <= self.until_ns {
            let api = wire.frame.api;
            let from = Arc::clone(&wire.route.from);
            let to = Arc::clone(&wire.route.to);
            self.exchanges
                .insert(at.serial, Exchange { api, from, to, request: message(&self.topics), response: None });
            self.open.insert(key, at.serial);
            let kept = self.by_api.entry(api).or_default();
            kept.push_back(at.serial);
            if kept.len() > self.most
                && let Some(oldest) = kept.pop_front()
            {
                self.exchanges.remove(&oldest);
            }
        }
    }

    fn read(&mut self, at: Moment, wire: &WireMessage) {
        let key = (wire.route.connection, wire.correlation_id);
        let serial = if wire.frame.is_answer { self.open.remove(&key) } else { self.open.get(&key).copied() };
        if let Some(exchange) = serial.and_then(|serial| self.exchanges.get_mut(&serial)) {
            match &mut exchange.response {
                Some(response) if wire.frame.is_answer => response.read = Some(at),
                _ => exchange.request.read = Some(at),
            }
        }
    }

    fn record_append(&mut self, at: Moment, host: &Arc<str>, partition: &TopicPartition, batch: &Batch) {
        let span = read::span(batch);
        let leader_epoch = batch.header.leader_epoch;
        let is_replaced = self.epochs.get(partition).is_some_and(|newest| *newest > leader_epoch);
        for record in batch.records().into_iter().flatten().flatten() {
            let (kind, content) = match span.marker {
                Some(_) => ("", Content::default()),
                None => read::record(&partition.topic, &record, &self.topics),
            };
            let at = self.next(at.at_ns);
            let written = &mut self.transcript.written;
            self.logs.entry(partition.clone()).or_default().extend((!is_replaced).then_some(written.len()));
            written.push(Written {
                at,
                host: Arc::clone(host),
                partition: partition.clone(),
                leader_epoch,
                offset: record.offset.0,
                kind,
                key: record.key.map(|key| key.to_vec().into()).unwrap_or_default(),
                content,
                producer: span.is_transactional.then_some(span.producer),
                marker: span.marker,
                committed: None,
                lost: is_replaced.then_some(at),
            });
        }
    }

    /// A leader begins its epoch with a log that has this end.
    fn record_election(&mut self, at: Moment, partition: &TopicPartition, (epoch, end): (LeaderEpoch, Offset)) {
        if self.epochs.get(partition).is_some_and(|newest| *newest >= epoch) {
            return;
        }
        self.epochs.insert(partition.clone(), epoch);
        let log = self.logs.entry(partition.clone()).or_default();
        let written = &mut self.transcript.written;
        while let Some(index) = log.pop_if(|index| written[*index].offset >= end.0) {
            written[index].lost = Some(at);
        }
    }

    /// The leader of an epoch has this high watermark.
    fn commit(&mut self, at: Moment, partition: &TopicPartition, (epoch, high_watermark): (LeaderEpoch, Offset)) {
        for index in self.logs.get(partition).into_iter().flatten().rev() {
            let record = &mut self.transcript.written[*index];
            if record.committed.is_some() {
                return;
            } else if epoch >= record.leader_epoch && high_watermark.0 > record.offset {
                record.committed = Some(at);
            }
        }
    }
}
