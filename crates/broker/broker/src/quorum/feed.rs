//! Delivers committed batches to this node's controller and to its metadata image, each batch once and in order.
//!
//! ```text
//! 0                   image_end      controller_end      high_watermark
//! |─ the image has these ─|                 |                   |
//! |─────── the controller has these ────────|                   |
//! ```
//!
//! The active controller applies its own records when it proposes them, so it is told only that they are committed. The
//! image gets them after they have been read back from the log. So `controller_end` may be ahead of `image_end`, but
//! never behind it. A snapshot is delivered as soon as all of it is known to be committed.

use std::sync::Arc;

use instrument::inject;
use protocol::{LeaderEpoch, Offset};

use super::callbacks::{ControllerCallback, ControllerEvent, ImageCallback, ImageEvent};
use super::committed::{CommittedBatch, State};
use super::writer::StateWriter;

pub struct Feed {
    /// `None` if this node is not a controller.
    controller: Option<ControllerCallback>,
    image: ImageCallback,
    /// A snapshot that has to be delivered before any further batch.
    snapshot: Option<State>,
    /// The image has received everything below this offset.
    image_end: Offset,
    /// The controller has received everything below this offset. It is never less than `image_end`.
    controller_end: Offset,
    high_watermark: Offset,
    /// The epoch in which this node's controller is active, if it is.
    active_epoch: Option<LeaderEpoch>,
}

impl Feed {
    /// `snapshot` is the content of the newest snapshot on the disk.
    pub fn new(controller: Option<ControllerCallback>, image: ImageCallback, snapshot: Option<State>) -> Self {
        Self {
            controller,
            image,
            snapshot,
            image_end: Offset::ZERO,
            controller_end: Offset::ZERO,
            high_watermark: Offset::ZERO,
            active_epoch: None,
        }
    }

    /// Queues a snapshot from the leader, which replaces the log up to its end offset.
    pub(crate) fn set_snapshot(&mut self, state: State) {
        self.snapshot = Some(state);
    }

    /// Asks the image to write a snapshot.
    pub(crate) fn request_snapshot(&mut self, writer: StateWriter) {
        (self.image)(ImageEvent::Write(writer));
    }

    /// Delivers the queued snapshot if all of it is known to be committed. Returns whether it did.
    pub(crate) fn deliver_snapshot(&mut self) -> bool {
        let high_watermark = self.high_watermark;
        let Some(state) = self.snapshot.take_if(|state| state.snapshot.id.end <= high_watermark) else { return false };
        let end = state.snapshot.id.end;
        assert!(end >= self.image_end, "a snapshot of offset {end} for an image that is at {}", self.image_end);

        let state = Arc::new(state);
        self.image_end = end;
        if self.controller_end < end {
            self.controller_end = end;
            self.notify_controller(ControllerEvent::Load(Arc::clone(&state)));
        }
        (self.image)(ImageEvent::Load { state, high_watermark });
        true
    }

    /// Sends an event to the controller, if this node has one.
    pub(crate) fn notify_controller(&mut self, event: ControllerEvent) {
        if let Some(controller) = &mut self.controller {
            controller(event);
        }
    }

    /// Records that everything below `offset` is committed, and tells the controller if it is active.
    pub fn advance_high_watermark(&mut self, offset: Offset) {
        self.high_watermark = offset;
        if self.active_epoch.is_some() {
            self.controller_end = offset;
            self.notify_controller(ControllerEvent::Committed { offset });
        }
    }

    pub(crate) fn on_elected(&mut self, epoch: LeaderEpoch, start: Offset) {
        assert_eq!(start, self.controller_end, "the host has not replayed everything below its first record");
        self.active_epoch = Some(epoch);
        self.notify_controller(ControllerEvent::Elected { epoch, start });
    }

    pub(crate) fn on_leadership_lost(&mut self, epoch: LeaderEpoch) {
        assert_eq!(self.active_epoch.take(), Some(epoch), "the host lost an epoch that it did not lead");
        self.notify_controller(ControllerEvent::Lost { epoch });
    }

    /// The range that has to be read from the log next, if there is one. The end is exclusive.
    pub(crate) fn range_to_read(&self) -> Option<(Offset, Offset)> {
        inject!(metadata_applied_in_bulk if self.controller.is_none() && self.controller_end == self.image_end, {
            if self.high_watermark < self.image_end.plus(4) {
                return None;
            }
        });
        (self.snapshot.is_none() && self.image_end < self.high_watermark)
            .then_some((self.image_end, self.high_watermark))
    }

    /// The base offset of the next batch to deliver.
    pub fn next_offset(&self) -> Offset {
        self.image_end
    }

    /// The offset below which the controller has replayed the log. While the controller is active, or if there is none,
    /// this is the progress of the image.
    pub fn replayed_offset(&self) -> Offset {
        if self.active_epoch.is_some() { self.image_end } else { self.controller_end }
    }

    /// Delivers committed batches to the image, and to a standby controller those that it does not have yet.
    pub(crate) fn deliver_batches(&mut self, batches: Vec<CommittedBatch>) {
        let Some(last) = batches.last() else { return };
        assert_eq!(batches[0].base, self.image_end, "a gap in what is committed");
        self.image_end = last.last.plus(1);
        let batches: Arc<[CommittedBatch]> = batches.into();

        if self.active_epoch.is_none() && self.controller_end < self.image_end {
            // A controller that was active until recently already has the batches that were committed in its epoch.
            let known_count = batches.partition_point(|batch| batch.base < self.controller_end);
            let new_batches = if known_count == 0 { Arc::clone(&batches) } else { batches[known_count..].into() };
            self.controller_end = self.image_end;
            self.notify_controller(ControllerEvent::Replay(new_batches));
        }
        (self.image)(ImageEvent::Replay { batches, high_watermark: self.high_watermark });
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;
    use protocol::Timestamp;
    use raft::{Snapshot, SnapshotId};

    fn batch(base: i64, last: i64) -> CommittedBatch {
        CommittedBatch {
            base: Offset(base),
            last: Offset(last),
            epoch: LeaderEpoch(1),
            timestamp: Timestamp(0),
            records: Vec::new(),
        }
    }

    /// A feed, and a list of the events that it has delivered to the controller and to the image.
    fn feed() -> (Feed, Arc<Mutex<Vec<String>>>) {
        let delivered = Arc::new(Mutex::new(Vec::new()));
        let controller = Arc::clone(&delivered);
        let image = Arc::clone(&delivered);
        let controller: ControllerCallback = Box::new(move |event| {
            let line = match event {
                ControllerEvent::Load(state) => format!("load {}", state.snapshot.id.end),
                ControllerEvent::Replay(batches) => {
                    format!("replay {}..{}", batches[0].base, batches.last().unwrap().last)
                }
                ControllerEvent::Elected { start, .. } => format!("elected {start}"),
                ControllerEvent::Committed { offset } => format!("committed {offset}"),
                ControllerEvent::Lost { .. } => "lost".to_owned(),
                other => format!("{other:?}"),
            };
            controller.lock().unwrap().push(line);
        });
        let image: ImageCallback = Box::new(move |event| {
            let line = match event {
                ImageEvent::Load { state, .. } => format!("image {}", state.snapshot.id.end),
                ImageEvent::Replay { batches, .. } => {
                    format!("image {}..{}", batches[0].base, batches.last().unwrap().last)
                }
                ImageEvent::Write(_) => "write".to_owned(),
            };
            image.lock().unwrap().push(line);
        });
        (Feed::new(Some(controller), image, None), delivered)
    }

    #[test]
    fn batches_committed_while_the_controller_was_active_are_not_replayed_to_it() {
        let (mut feed, delivered) = feed();
        feed.advance_high_watermark(Offset(3));
        feed.deliver_batches(vec![batch(0, 0), batch(1, 2)]);
        feed.on_elected(LeaderEpoch(1), Offset(3));
        feed.advance_high_watermark(Offset(5));
        feed.on_leadership_lost(LeaderEpoch(1));
        feed.advance_high_watermark(Offset(8));
        feed.deliver_batches(vec![batch(3, 4), batch(5, 7)]);
        let delivered = delivered.lock().unwrap();
        let expected = ["replay 0..2", "image 0..2", "elected 3", "committed 5", "lost", "replay 5..7", "image 3..7"];
        assert_eq!(*delivered, expected);
    }

    #[test]
    fn a_snapshot_is_delivered_only_after_the_high_watermark_reaches_its_end() {
        let (mut feed, delivered) = feed();
        let id = SnapshotId { end: Offset(5), epoch: LeaderEpoch(1) };
        feed.set_snapshot(State { snapshot: Snapshot { id, size: 1, timestamp: Timestamp(0) }, records: Vec::new() });
        feed.advance_high_watermark(Offset(4));
        assert!(!feed.deliver_snapshot() && feed.range_to_read().is_none(), "nothing below it is in the log");
        feed.advance_high_watermark(Offset(8));
        assert!(feed.deliver_snapshot());
        assert_eq!(feed.range_to_read(), Some((Offset(5), Offset(8))));
        feed.deliver_batches(vec![batch(5, 7)]);
        assert_eq!(*delivered.lock().unwrap(), ["load 5", "image 5", "replay 5..7", "image 5..7"]);
    }
}
