//! This node's copy of the metadata.
//!
//! One task applies committed batches in order, puts each new [`Image`] into the [`ImageCell`], where handlers read it,
//! and tells the subscribers (such as the shards) what changed. As in Kafka, the first image is published once the node
//! has reached the first high watermark that it learned. The image of a broker is also [held
//! back](ImageCell::held_back) until it contains the broker's own registration. This prevents a loss of records: a
//! broker that lost its unsynced records in a power failure, and restarted before its session ended, would otherwise
//! lead in its old epoch with the remaining records, and its followers would truncate their logs:
//!
//! ```text
//! b3 leads orders/2 in epoch 0, log end 80; power fails; back after 1 s, session 1.5 s, log end 0
//! the metadata still says: b3 leads epoch 0.  b1, b2 fetch, learn that epoch 0 ends at 0, truncate 80 -> 0
//! ```
//!
//! On the leader of the quorum, the task also reports committed changes of partitions and brokers to observers. A
//! leader that was restarted reports all changes from the beginning again, because it learns only then that they are
//! committed. Observers recognize repetitions by their offsets.
//!
//! When a snapshot is due, the task gives the image to a writer. When the quorum receives a snapshot, it replaces the
//! image, and subscribers learn the differences.

use std::sync::{Arc, Mutex};

use instrument::inject;
use metadata::{Change, Changed, Delta, Digest, Image, Sampling};
use protocol::{MetadataRecord as Record, NodeId, Offset, Timestamp, TopicPartition};
use runtime::{Env, Fact, Inbox, Observation, Post, inbox, lock};

use crate::quorum::{self, CommittedBatch, ImageCallback, ImageEvent, State, StateWriter, decode_record};

/// Contains the newest image. Clones are cheap and contain the same image.
#[derive(Clone, Default)]
pub struct ImageCell(Arc<Mutex<Cell>>);

#[derive(Default)]
struct Cell {
    image: Arc<Image>,
    /// The offset of the newest image, published or not; `None` before there is one.
    applied: Option<Offset>,
    /// The newest image, published or not, once the node has reached a high watermark.
    caught_up: Option<Arc<Image>>,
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

    /// A cell with the empty image, which does not change before [`ImageCell::release`].
    pub fn held_back() -> Self {
        Self(Arc::new(Mutex::new(Cell { held_back: true, ..Cell::default() })))
    }

    fn with<R>(&self, f: impl FnOnce(&mut Cell) -> R) -> R {
        f(&mut lock(&self.0))
    }

    pub fn load(&self) -> Arc<Image> {
        self.with(|cell| Arc::clone(&cell.image))
    }

    /// The image that has the ACLs and users. A controller needs them before the broker beside it has registered.
    pub(crate) fn caught_up(&self) -> Option<Arc<Image>> {
        self.with(|cell| cell.caught_up.clone())
    }

    /// The offset up to which this node has applied the metadata, published or not.
    pub fn applied(&self) -> Offset {
        self.with(|cell| cell.applied.unwrap_or(Offset::NONE))
    }

    /// Publishes an image that was held back. The subscribers learn of it soon.
    pub fn release(&self) {
        let publisher = self.with(|cell| std::mem::take(&mut cell.held_back).then(|| cell.publisher.clone()).flatten());
        if let Some(publisher) = publisher {
            publisher.post(Message::Released);
        }
    }

    /// Puts a newer image in. Only the publisher and tests do this.
    pub fn store(&self, image: Arc<Image>) {
        self.with(|cell| {
            cell.applied = Some(image.offset());
            cell.image = image;
        });
    }
}

/// A new image.
#[derive(Clone, Debug)]
pub struct ImageChanged {
    pub image: Arc<Image>,
    /// The changes since the previous image. The first image has all its content here.
    pub delta: Arc<Delta>,
}

/// Receives every image in order, in the publisher's task. It must not wait, and usually posts to an inbox.
pub type Subscriber = Box<dyn FnMut(&ImageChanged) + Send>;

/// Starts the publisher. The callback is for the quorum. [`Leads`] learns later which quorum to ask.
pub fn start(env: &Env, node: NodeId, cell: ImageCell, subscribers: Vec<Subscriber>) -> (ImageCallback, Leads) {
    // The inbox needs no bound: the quorum must not wait, and the sizes of its fetches limit how far it reads ahead.
    let (post, inbox) = inbox(usize::MAX);
    let leads = Leads { node, quorum: Arc::default() };
    cell.with(|cell| cell.publisher = Some(post.clone()));
    let publisher = Publisher {
        env: env.clone(),
        cell,
        subscribers,
        image: Arc::default(),
        timestamp: Timestamp::NONE,
        before: Arc::default(),
        writer: None,
        unpublished: Delta::default(),
        published: None,
        high_watermark: Offset::ZERO,
        sampling: Sampling::default(),
    };
    publisher.report(&[]);
    env.spawn_detached("image", publisher.run(inbox));
    // Whether this node leads is decided when the high watermark advances, since all other nodes learn of that from the
    // leader.
    let requested = leads.clone();
    (Box::new(move |event| post.post(Message::Quorum(event, requested.now()))), leads)
}

/// Knows whether this node leads the quorum. The quorum starts after the publisher, so its handle arrives later.
#[derive(Clone, Debug)]
pub struct Leads {
    node: NodeId,
    quorum: Arc<Mutex<Option<quorum::Handle>>>,
}

impl Leads {
    /// Sets the quorum to ask.
    pub fn ask(&self, quorum: quorum::Handle) {
        *lock(&self.quorum) = Some(quorum);
    }

    fn now(&self) -> bool {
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
    /// The image before its newest change. Only an injected bug uses it.
    before: Arc<Image>,
    /// Set when a snapshot is due, until no metadata transaction is open.
    writer: Option<StateWriter>,
    /// The changes since the published image.
    unpublished: Delta,
    /// The offset of the published image; `None` before there is one.
    published: Option<Offset>,
    /// The highest high watermark from the quorum.
    high_watermark: Offset,
    sampling: Sampling,
}

impl Publisher {
    async fn run(mut self, mut inbox: Inbox<Message>) {
        while let Some(first) = inbox.recv().await {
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
        let Message::Quorum(event, leads) = message else { return };
        let high_watermark = match event {
            ImageEvent::Load { state, high_watermark } => {
                self.load(&state, leads);
                high_watermark
            }
            ImageEvent::Replay { batches, high_watermark } => {
                for batch in batches.iter() {
                    self.take(batch, leads);
                }
                high_watermark
            }
            ImageEvent::Write(writer) => {
                self.writer = Some(writer);
                self.high_watermark
            }
        };
        self.high_watermark = self.high_watermark.max(high_watermark);
        self.write();
    }

    fn load(&mut self, state: &State, leads: bool) {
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
            // The image of the snapshot is laid over the former one.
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
        self.changed(image, delta, leads);
        self.timestamp = state.snapshot.timestamp;
        self.report(&[]);
    }

    fn take(&mut self, batch: &CommittedBatch, leads: bool) {
        let (image, delta) = apply(&self.image, batch);
        self.changed(image, delta, leads);
        self.timestamp = batch.timestamp;
        self.report(&batch.records);
    }

    fn report(&self, records: &[(Offset, bytes::Bytes)]) {
        if self.env.observed() {
            let records = records.iter().map(|(_, value)| value.clone()).collect();
            self.env.report(Fact::MetadataApplied { last: self.image.offset(), records });
        }
    }

    fn changed(&mut self, image: Image, delta: Delta, leads: bool) {
        inject!(snapshot_lacks_last_change if !delta.is_empty(), self.before = Arc::clone(&self.image));
        self.image = Arc::new(image);
        if leads && self.env.observed() {
            for what in delta.changes.iter().filter_map(observation) {
                self.env.observe(what);
            }
        }
        self.unpublished.changes.extend(delta.changes);
    }

    /// Gives the image to the writer of a snapshot. A snapshot never contains half a metadata transaction.
    fn write(&mut self) {
        let last = self.image.offset();
        let epoch = self.image.epoch();
        if self.image.in_transaction() || last.is_none() {
            return;
        }
        let Some(writer) = self.writer.take() else { return };
        // A snapshot contains everything below the offset in its name (KIP-630).
        let mut image = &self.image;
        inject!(snapshot_lacks_last_change, image = &self.before);
        writer.write(last, epoch, self.timestamp, image.framed());
    }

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

/// The image after a committed batch.
///
/// # Panics
/// If a record cannot be read or contradicts an earlier one: a node that continued would act on another state than the
/// rest of the cluster.
pub fn apply(image: &Image, batch: &CommittedBatch) -> (Image, Delta) {
    if batch.records.is_empty() {
        return (image.advance(batch.last, batch.epoch), Delta::default());
    }
    let records: Vec<_> = batch.records.iter().map(|(offset, value)| decode_record(*offset, value)).collect();
    image.apply(batch.base, batch.epoch, &records)
}

/// The event that reports a committed change, if there is one.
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
