//! A producer that reports the outcome of each record.
//!
//! [`Producer::send`] appends a record to the open batch of its partition and returns immediately. A background task
//! (`sender`) sends batches to the leaders when they are full or have waited for `linger.ms`, and retries them after
//! failures. Outcomes are delivered as [`Delivery`] futures, or through one callback for callers with many records
//! ([`Producer::with_sink`], [`Producer::submit`]). A record or batch is *complete* once it has an [`Outcome`].
//!
//! An idempotent producer ([`ClientConfig::is_idempotent`]) gets a producer id from a broker (`identity`) and gives its
//! batches sequence numbers (`sequences`). Each record is then written at most once, and acknowledged records keep
//! their order, with up to five batches per partition in flight.

mod accumulator;
mod identity;
mod outcome;
mod partition;
mod record;
mod responses;
mod sender;
mod sequences;
mod sticky;
mod waits;

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};

use protocol::Str;
use protocol::batch::BatchBuilder;
use runtime::{Env, Post, inbox};
use tokio::sync::oneshot;

use crate::cluster::Cluster;
use crate::config::ClientConfig;
use accumulator::{Accumulator, with};
pub use accumulator::{MAX_BLOCK, ProducerCounters, ProducerLimits};
use outcome::Completion;
pub use outcome::{Delivered, Outcome, SendError};
pub use record::ProducerRecord;
use sender::{Event, Sender};
pub use waits::ProducerWaits;

/// Sends records. Clones share the producer. When the last clone is dropped, the producer stops: records that were
/// never sent have failed, and the outcome of all others is unknown. To avoid that, call [`Producer::flush`] first.
#[derive(Clone)]
pub struct Producer(Arc<Handle>);

struct Handle {
    env: Env,
    cluster: Cluster,
    shared: Arc<Mutex<Accumulator>>,
    events: Post<Event>,
}

impl Drop for Handle {
    fn drop(&mut self) {
        with(&self.shared, |accumulator| accumulator.open = false);
        self.events.post(Event::Wake);
    }
}

impl std::fmt::Debug for Producer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Producer({})", self.0.cluster.config().client_id)
    }
}

impl Producer {
    /// Makes a producer for [`Producer::send`], which returns a future for each record.
    pub fn new(env: &Env, config: ClientConfig) -> Self {
        Self::with_sink(env, config, |_| ())
    }

    /// Makes a producer that passes the outcomes of [`Producer::submit`] to `sink`, in the order in which they become
    /// known. The producer's task calls `sink`.
    pub fn with_sink(env: &Env, config: ClientConfig, sink: impl FnMut(Delivered) + Send + 'static) -> Self {
        // The inbox needs no bound: `buffer.memory` limits the records, and the in-flight limit bounds the responses.
        let (events, inbox) = inbox(usize::MAX);
        let cluster = Cluster::new(env, config.clone());

        // Give each producer its own random stream, or short-lived producers with the same `client.id` would all choose
        // the same partition.
        let purpose = format!("partitioner {}", config.client_id);
        let random = match env.serial(&purpose) {
            0 => env.rng(&purpose),
            earlier => env.rng(&format!("{purpose} {earlier}")),
        };

        let shared = Arc::new(Mutex::new(Accumulator::new(config, random)));
        let sender = Sender::new(cluster.clone(), Arc::clone(&shared), events.clone(), inbox, Box::new(sink));
        env.spawn_detached("producer", sender.run());
        Self(Arc::new(Handle { env: env.clone(), cluster, shared, events }))
    }

    /// Enables Java-compatible mode, which follows Java's producer wherever that affects throughput or latency:
    ///
    /// - If the buffer is full, a record waits for up to [`MAX_BLOCK`]. The call still returns immediately, as if each
    ///   record had its own thread.
    /// - A request takes a batch from every partition on its broker, even if the batch's `linger.ms` has not expired.
    /// - `delivery.timeout.ms` also applies to batches in flight.
    /// - An idempotent producer retries one batch per partition at a time. Outside this mode it does so only after it
    ///   has been throttled.
    #[must_use]
    pub fn like_java(self, is_like_java: bool) -> Self {
        with(&self.0.shared, |accumulator| accumulator.is_like_java = is_like_java);
        self
    }

    /// Sets the limits.
    #[must_use]
    pub fn with_limits(self, limits: ProducerLimits) -> Self {
        with(&self.0.shared, |accumulator| accumulator.limits = limits);
        self
    }

    /// Sets the highest Produce version to use. This must be called before the first send.
    #[must_use]
    pub fn with_produce_version(self, version: Option<i16>) -> Self {
        if let Some(version) = version {
            self.0.cluster.limit_version(protocol::ApiKey::Produce, version);
        }
        self
    }

    /// Chooses the sticky partition for a record with no key and a value of `size` bytes, among the first `count`
    /// partitions of the topic. This is for callers that must know the partition before they send.
    ///
    /// # Panics
    /// If `count` is not positive.
    pub fn sticky_partition(&self, topic: &Str, size: usize, count: i32) -> i32 {
        with(&self.0.shared, |accumulator| accumulator.choose_sticky_partition(topic, size, count))
    }

    /// Sends a record. The order of the calls is the order of the records.
    pub fn send(&self, record: ProducerRecord) -> Delivery {
        let (sender, receiver) = oneshot::channel();
        if let Err((error, Completion::Once(sender))) = self.push(record, Completion::Once(sender)) {
            drop(sender.send(Delivered::refused(error, 0, self.0.env.mono())));
        }
        Delivery(receiver)
    }

    /// Sends a record whose outcome is passed to the sink with `tag`. If this function returns an error, the record is
    /// not sent, and the sink is not called.
    pub fn submit(&self, record: ProducerRecord, tag: u64) -> Result<(), SendError> {
        self.push(record, Completion::Tagged(tag)).map_err(|(error, _)| error)
    }

    /// Sends a complete batch without waiting for `linger.ms`. The sink gets one outcome for it, with `tag` and the
    /// offset of its first record, and the counters count it as one record. The caller must respect `buffer.memory`.
    ///
    /// # Panics
    /// If the batch is empty.
    pub fn submit_batch(&self, topic: &Str, partition: i32, records: BatchBuilder, tag: u64) {
        assert!(!records.is_empty(), "a batch without records has no sequence numbers");
        let now = self.0.env.mono();
        if with(&self.0.shared, |accumulator| accumulator.push_batch(topic, partition, records, tag, now)) {
            self.0.events.post(Event::Wake);
        }
    }

    fn push(&self, record: ProducerRecord, completion: Completion) -> Result<(), (SendError, Completion)> {
        let now = self.0.env.now();
        let wake = with(&self.0.shared, |accumulator| accumulator.push(record, completion, now))?;
        if wake {
            self.0.events.post(Event::Wake);
        }
        Ok(())
    }

    /// Sends all records without waiting for `linger.ms`, and waits until every record so far has an outcome.
    pub async fn flush(&self) {
        let (sender, receiver) = oneshot::channel();
        self.0.events.post(Event::Flush(sender));

        // An error means that the sender task has ended, so no record is left to wait for.
        let _gone = receiver.await;
    }

    /// Sends all further records transactionally with this producer id and epoch. All earlier records must be complete.
    pub(crate) fn begin_epoch(&self, producer: (i64, i16)) {
        with(&self.0.shared, |accumulator| accumulator.begin_epoch(producer));
    }

    /// The first error of a record in the current transactional epoch.
    pub(crate) fn failure(&self) -> Option<SendError> {
        with(&self.0.shared, |accumulator| accumulator.failure.clone())
    }

    /// The number of records without an outcome.
    pub fn pending(&self) -> usize {
        with(&self.0.shared, |accumulator| accumulator.pending)
    }

    /// Whether `buffer.memory` has `bytes` free and no record is blocked.
    pub fn has_room(&self, bytes: usize) -> bool {
        with(&self.0.shared, |accumulator| accumulator.blocked_until().is_none() && accumulator.has_room(bytes))
    }

    /// The counters so far.
    pub fn counters(&self) -> ProducerCounters {
        with(&self.0.shared, |accumulator| accumulator.counters)
    }

    /// How long the buffer or the connections have limited the producer, as of the sender's last scan.
    pub fn waits(&self) -> ProducerWaits {
        with(&self.0.shared, |accumulator| accumulator.waits.total)
    }

    /// The connections and the metadata of this producer.
    pub fn cluster(&self) -> &Cluster {
        &self.0.cluster
    }
}

/// The future outcome of a record.
#[derive(Debug)]
#[must_use = "the record is sent, but nobody hears what became of it"]
pub struct Delivery(oneshot::Receiver<Delivered>);

impl Future for Delivery {
    type Output = Delivered;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Delivered> {
        // The sender's task completes every record, unless its process ends. Then nothing polls this future.
        match Pin::new(&mut self.0).poll(cx) {
            Poll::Ready(Ok(delivered)) => Poll::Ready(delivered),
            Poll::Ready(Err(_)) => Poll::Ready(Delivered::lost()),
            Poll::Pending => Poll::Pending,
        }
    }
}
