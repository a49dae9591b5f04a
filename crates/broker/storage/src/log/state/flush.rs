//! [`Flushes`]: the requested flushes, and the progress of the one under way.

use collections::SortedMap;
use protocol::Offset;
use runtime::OpenFile;

use crate::error::DiskError;
use crate::event::Ticket;
use crate::names::Kind;
use crate::segment_id::SegmentId;

/// A request for a flush.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FlushRequest {
    /// Everything below must become durable.
    pub target: Offset,
    pub ticket: Option<Ticket>,
}

#[derive(Debug)]
pub(crate) struct Flush {
    pub target: Offset,
    /// The request to close the log. This flush writes all indexes.
    pub seal: Option<Ticket>,
    pub queued: Vec<FlushRequest>,
    /// Segments whose bytes, names or indexes this flush makes durable.
    pub segments: Vec<SegmentId>,
    pub indexes: SortedMap<(SegmentId, Kind), Option<OpenFile>>,
    /// The snapshots of the producers that this flush writes: the bytes, and the file when it is open.
    pub snapshots: SortedMap<Offset, (Vec<u8>, Option<OpenFile>)>,
    /// The number of operations under way.
    pub under_way: usize,
    /// The version of the leader epochs that must be on disk.
    pub epochs: u64,
    /// Whether the directory is being fsynced or has been.
    pub naming: bool,
    /// Whether the rest of a partial write was submitted after the fsyncs. The requests then need another flush.
    pub outrun: bool,
    pub failed: Option<DiskError>,
}

#[derive(Debug)]
pub(crate) struct Flushes {
    /// The highest offset for which a flush was requested.
    pub requested: Offset,
    pub current: Option<Flush>,
    pub queued: Vec<FlushRequest>,
    pub seal: Option<Ticket>,
}

impl Flushes {
    pub(crate) const fn new(end: Offset) -> Self {
        Self { requested: end, current: None, queued: Vec::new(), seal: None }
    }

    pub(crate) const fn requested(&self) -> Offset {
        self.requested
    }

    pub(crate) const fn is_running(&self) -> bool {
        self.current.is_some()
    }

    /// Adapts the requests to a log that now ends at `end`.
    pub(crate) fn cut(&mut self, end: Offset) {
        self.requested = end;
        for requested in &mut self.queued {
            requested.target = requested.target.min(end);
        }
    }

    pub(crate) fn clear(&mut self) -> Vec<Ticket> {
        let current = self.current.take();
        let seal = self.seal.take().into_iter().chain(current.iter().filter_map(|flush| flush.seal));
        let running = current.iter().flat_map(|flush| flush.queued.iter());
        running.chain(&self.queued).filter_map(|requested| requested.ticket).chain(seal).collect()
    }
}
