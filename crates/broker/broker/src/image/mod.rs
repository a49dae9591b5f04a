//! This node's copy of the cluster metadata.
//!
//! One task, the publisher, applies committed batches in order. It stores each new [`Image`] in the [`ImageCell`], from
//! which handlers read it, and tells the subscribers (such as the shards) what has changed. As in Kafka, the first
//! image is published only when the node has caught up with the high watermark.
//!
//! A broker's image is also [held back](ImageCell::held_back) until it contains the broker's own registration. Without
//! that, records could be lost:
//!
//! 1. Broker 3 leads a partition in epoch 0, and its log ends at offset 80.
//! 2. It loses power, and with it all unflushed records. It restarts after 1 s with an empty log.
//! 3. Its session lasts 1.5 s, so the metadata still says that it leads epoch 0, and it resumes leading.
//! 4. Brokers 1 and 2 fetch from it, learn that epoch 0 ends at offset 0, and truncate their 80 records.
//!
//! On the quorum leader, the publisher also reports committed changes of partitions and brokers to the simulator's
//! checks. A restarted leader reports all changes again from the start of the log, because it learns only then that
//! they are committed. The checks recognize duplicates by their offsets.
//!
//! When a snapshot is due, the publisher hands the image to a snapshot writer. When the quorum receives a snapshot, the
//! publisher replaces the image with it, and tells the subscribers the differences.

use std::sync::{Arc, Mutex};

use instrument::inject;
use metadata::{Change, Changed, Delta, Digest, Image, Sampling};
use protocol::{MetadataRecord as Record, NodeId, Offset, Timestamp, TopicPartition};
use runtime::{Env, Fact, Inbox, Observation, Post, inbox, lock};

use crate::quorum::{self, CommittedBatch, ImageCallback, ImageEvent, State, StateWriter, decode_record};

/// Holds the latest published image. Clones are cheap, and share that image.
#[derive(Clone, Default)]
pub struct ImageCell(Arc<Mutex<Cell>>);

#[derive(Default)]
struct Cell {
    image: Arc<Image>,
    /// The offset of the newest image, published or not; `None` before there is one.
    applied: Option<Offset>,
    /// The newest image, published or not. `None` until the node has caught up with a high watermark.
    caught_up: Option<Arc<Image>>,
    /// Whether publishing waits for [`ImageCell::release`].
    held_back: bool,
    publisher: Option<Post<Message>>,
}

impl std::fmt::Debug for ImageCell {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "ImageCell(offset {})", self.load().offset())
    }
}

impl ImageCell {
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates a cell that keeps the empty image until [`ImageCell::release`] is called.
    pub fn held_back() -> Self {
        Self(Arc::new(Mutex::new(Cell { held_back: true, ..Cell::default() })))
    }

    fn with<R>(&self, f: impl FnOnce(&mut Cell) -> R) -> R {
        f(&mut lock(&self.0))
    }

    /// The latest published image.
    pub fn load(&self) -> Arc<Image> {
        self.with(|cell| Arc::clone(&cell.image))
    }

    /// The image from which to read ACLs and users; `None` until the node has caught up. It is never held back, because
    /// in a combined node the controller needs it before the broker can register.
    pub(crate) fn caught_up(&self) -> Option<Arc<Image>> {
        self.with(|cell| cell.caught_up.clone())
    }

    /// The offset up to which this node has applied the metadata, published or not.
    pub fn applied(&self) -> Offset {
        self.with(|cell| cell.applied.unwrap_or(Offset::NONE))
    }

    /// Lets the publisher publish the image that was held back. The subscribers are notified asynchronously.
    pub fn release(&self) {
        let publisher = self.with(|cell| std::mem::take(&mut cell.held_back).then(|| cell.publisher.clone()).flatten());
        if let Some(publisher) = publisher {
            publisher.post(Message::Released);
        }
    }

    /// Replaces the published image. Only the publisher and tests call this.
    pub fn store(&self, image: Arc<Image>) {
        self.with(|cell| {
            cell.applied = Some(image.offset());
            cell.image = image;
        });
    }
}

/// The notification that subscribers get for each published image.
#[derive(Clone, Debug)]
pub struct ImageChanged {
    pub image: Arc<Image>,
    /// The changes since the previous published image. For the first image, this is its whole content.
    pub delta: Arc<Delta>,
}

/// Receives every published image in order. It runs in the publisher's task, so it must not block, and usually posts to
/// an inbox.
pub type Subscriber = Box<dyn FnMut(&ImageChanged) + Send>;

/// Starts the publisher. Pass the returned callback to the quorum, and then give the quorum's handle to
/// [`QuorumLeadership::set_quorum`].
pub fn start(
    env: &Env,
    node: NodeId,
    cell: ImageCell,
    subscribers: Vec<Subscriber>,
) -> (ImageCallback, QuorumLeadership) {
    // The inbox needs no bound: the quorum must not wait, and the sizes of its fetches limit how far it reads ahead.
    let (post, inbox) = inbox(usize::MAX);
    let leads = QuorumLeadership { node, quorum: Arc::default() };
    cell.with(|cell| cell.publisher = Some(post.clone()));

    let publisher = Publisher {
        env: env.clone(),
        cell,
        subscribers,
        image: Arc::default(),
        timestamp: Timestamp::NONE,
        previous_image: Arc::default(),
        writer: None,
        unpublished: Delta::default(),
        published: None,
        high_watermark: Offset::ZERO,
        sampling: Sampling::default(),
    };
    publisher.report_applied(&[]);
    env.spawn_detached("image", publisher.run(inbox));

    // Leadership is sampled when the quorum reports the event, not when the publisher gets to it. The node that leads
    // when the high watermark advances is the first to know, and so the one to report the changes.
    let leadership = leads.clone();
    (Box::new(move |event| post.post(Message::Quorum(event, leadership.is_leader()))), leads)
}

/// Tells the publisher whether this node leads the quorum. The quorum starts after the publisher, so its handle is set
/// later.
#[derive(Clone, Debug)]
pub struct QuorumLeadership {
    node: NodeId,
    quorum: Arc<Mutex<Option<quorum::Handle>>>,
}

impl QuorumLeadership {
    /// Sets the quorum whose status is consulted.
    pub fn set_quorum(&self, quorum: quorum::Handle) {
        *lock(&self.quorum) = Some(quorum);
    }

    fn is_leader(&self) -> bool {
        let quorum = lock(&self.quorum);
        quorum.as_ref().is_some_and(|quorum| quorum.status().leader == Some(self.node))
    }
}

enum Message {
    /// An event from the quorum, and whether this node was its leader at that time.
    Quorum(ImageEvent, bool),
    /// The image is no longer held back.
    Released,
}

struct Publisher {
    env: Env,
    cell: ImageCell,
    subscribers: Vec<Subscriber>,
    image: Arc<Image>,
    /// The time at which the newest applied record was written.
    timestamp: Timestamp,
    /// The image before its latest change. Only an injected bug uses it.
    previous_image: Arc<Image>,
    /// The writer of a requested snapshot. It waits here while a metadata transaction is open.
    writer: Option<StateWriter>,
    /// The changes since the published image.
    unpublished: Delta,
    /// The offset of the published image; `None` before there is one.
    published: Option<Offset>,
    /// The highest high watermark from the quorum.
    high_watermark: Offset,
    /// Limits how often a digest of the image is computed for the simulator's checks.
    sampling: Sampling,
}

impl Publisher {
    async fn run(mut self, mut inbox: Inbox<Message>) {
        while let Some(first) = inbox.recv().await {
            // Everything that is queued is applied first, so that a backlog results in one published image.
            self.on_message(first);
            while let Some(next) = inbox.try_recv() {
                self.on_message(next);
            }

            let offset = self.image.offset();
            self.cell.with(|cell| {
                cell.applied = Some(offset);
                if cell.caught_up.is_some() || !offset.is_none() && offset >= self.high_watermark.plus(-1) {
                    cell.caught_up = Some(Arc::clone(&self.image));
                }
            });
            self.publish();
        }
    }

    fn on_message(&mut self, message: Message) {
        // `Released` only wakes the task, which then publishes.
        let Message::Quorum(event, is_leader) = message else { return };

        let high_watermark = match event {
            ImageEvent::Load { state, high_watermark } => {
                self.load_snapshot(&state, is_leader);
                high_watermark
            }
            ImageEvent::Replay { batches, high_watermark } => {
                for batch in batches.iter() {
                    self.apply_batch(batch, is_leader);
                }
                high_watermark
            }
            ImageEvent::Write(writer) => {
                self.writer = Some(writer);
                self.high_watermark
            }
        };

        self.high_watermark = self.high_watermark.max(high_watermark);
        self.write_requested_snapshot();
    }

    /// Replaces the image with the content of a snapshot.
    fn load_snapshot(&mut self, state: &State, is_leader: bool) {
        let id = state.snapshot.id;
        let last = id.end.plus(-1);
        let records = || state.records.iter().map(|value| decode_record(last, value));
        let mut image = Image::load(last, id.epoch, records());

        inject!(snapshot_keeps_acls, {
            let former_acls = self.image.records().filter(|it| matches!(it, Record::AccessControlEntry(_)));
            image = Image::load(last, id.epoch, records().chain(former_acls));
        });
        inject!(start_forgets_denials, {
            let is_denial = |record: &Record| match record {
                Record::AccessControlEntry(acl) => acl.permission_type == security::acl::DENY,
                _ => false,
            };
            image = Image::load(last, id.epoch, records().filter(|it| !is_denial(it)));
        });
        inject!(start_forgets_users, {
            image = Image::load(last, id.epoch, records().filter(|it| !matches!(it, Record::UserScramCredential(_))));
        });
        inject!(snapshot_removes_nothing, {
            // The bug merges the snapshot into the previous image instead of replacing it.
            let is_gone = |id| self.image.topic(id).is_some_and(|topic| image.topic_named(&topic.name).is_none());
            let leftovers = self.image.records().filter(|record| match record {
                Record::Topic(topic) => is_gone(topic.topic_id),
                Record::Partition(partition) => is_gone(partition.topic_id),
                Record::RegisterBroker(_) | Record::Config(_) => true,
                _ => false,
            });
            image = Image::load(image.offset(), image.epoch(), leftovers.chain(image.records()));
        });

        let delta = image.since(&self.image);
        self.set_image(image, delta, is_leader);
        self.timestamp = state.snapshot.timestamp;
        self.report_applied(&[]);
    }

    fn apply_batch(&mut self, batch: &CommittedBatch, is_leader: bool) {
        let (image, delta) = apply(&self.image, batch);
        self.set_image(image, delta, is_leader);
        self.timestamp = batch.timestamp;
        self.report_applied(&batch.records);
    }

    /// Reports the applied records to the simulator's checks.
    fn report_applied(&self, records: &[(Offset, bytes::Bytes)]) {
        if self.env.observed() {
            let records = records.iter().map(|(_, value)| value.clone()).collect();
            self.env.report(Fact::MetadataApplied { last: self.image.offset(), records });
        }
    }

    /// Makes `image` the newest image, and keeps its changes until it is published.
    fn set_image(&mut self, image: Image, delta: Delta, is_leader: bool) {
        inject!(snapshot_lacks_last_change if !delta.is_empty(), self.previous_image = Arc::clone(&self.image));
        self.image = Arc::new(image);
        if is_leader && self.env.observed() {
            for observed in delta.changes.iter().filter_map(observation) {
                self.env.observe(observed);
            }
        }
        self.unpublished.changes.extend(delta.changes);
    }

    /// If a snapshot was requested, hands the image to its writer. A snapshot must not contain part of a metadata
    /// transaction, so the writer waits while one is open.
    fn write_requested_snapshot(&mut self) {
        let last = self.image.offset();
        let epoch = self.image.epoch();
        if self.image.in_transaction() || last.is_none() {
            return;
        }
        let Some(writer) = self.writer.take() else { return };

        // A snapshot contains everything below the offset in its name (KIP-630).
        let mut image = &self.image;
        inject!(snapshot_lacks_last_change, image = &self.previous_image);
        writer.write(last, epoch, self.timestamp, image.framed());
    }

    /// Publishes the newest image, unless it is unchanged or held back, or the node has never caught up.
    fn publish(&mut self) {
        let offset = self.image.offset();
        if offset.is_none() || self.published == Some(offset) || self.cell.with(|cell| cell.held_back) {
            return;
        }
        if self.published.is_none() && offset < self.high_watermark.plus(-1) {
            return;
        }

        self.published = Some(offset);
        self.cell.store(Arc::clone(&self.image));
        if self.env.observed() && !self.unpublished.is_empty() && self.sampling.due() {
            let digest = Digest::of(&self.cell.load());
            self.sampling.paid(digest.things);
            self.env.observe(Observation::ImageApplied { offset, digest: digest.sum });
        }

        let changed =
            ImageChanged { image: Arc::clone(&self.image), delta: Arc::new(std::mem::take(&mut self.unpublished)) };
        for subscriber in &mut self.subscribers {
            subscriber(&changed);
        }
    }
}

/// Applies a committed batch, and returns the new image with its changes.
///
/// # Panics
/// If a record cannot be decoded or contradicts an earlier one. A node that continued would act on different metadata
/// than the rest of the cluster.
pub fn apply(image: &Image, batch: &CommittedBatch) -> (Image, Delta) {
    if batch.records.is_empty() {
        return (image.advance(batch.last, batch.epoch), Delta::default());
    }
    let records: Vec<_> = batch.records.iter().map(|(offset, value)| decode_record(*offset, value)).collect();
    image.apply(batch.base, batch.epoch, &records)
}

/// The observation that reports a committed change to the simulator's checks, if they need one.
pub fn observation(changed: &Changed) -> Option<Observation> {
    match &changed.change {
        Change::Partition { id, topic, new, .. } => Some(Observation::PartitionCommitted {
            partition: TopicPartition::new(topic.clone(), id.partition),
            topic_id: id.topic_id,
            leader: new.leader,
            leader_epoch: new.leader_epoch,
            partition_epoch: new.partition_epoch,
            isr: new.isr.clone(),
            elr: new.elr.clone(),
            last_known_elr: new.last_known_elr.clone(),
            replicas: new.replicas.clone(),
            offset: changed.offset,
        }),
        Change::TopicRemoved { id, name, .. } => {
            Some(Observation::TopicDeleted { topic: name.clone(), topic_id: *id, offset: changed.offset })
        }
        // A directory has failed or is cordoned. That neither fences nor unfences the broker.
        Change::Broker { old: Some(old), new: Some(new), .. }
            if (old.epoch, old.fenced) == (new.epoch, new.fenced)
                && (old.log_dirs.len() > new.log_dirs.len() || old.cordoned != new.cordoned) =>
        {
            None
        }
        Change::Broker { id, new: Some(new), .. } => Some(Observation::BrokerCommitted {
            broker: *id,
            epoch: new.epoch,
            fenced: new.fenced,
            offset: changed.offset,
        }),
        _ => None,
    }
}
