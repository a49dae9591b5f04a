//! The state of the quorum task.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use collections::SortedMap;
use protocol::batch::Batch;
use protocol::{Chunks, LeaderEpoch, Monotonic, Offset};
use raft::{Event, Quorum, RequestId, Response, View};
use runtime::{Env, FatalError, Inbox, Observation, Post};
use storage::{Log, QuorumStateFile, SnapshotFiles, Ticket};
use tokio::sync::oneshot;

use crate::quorum::change::ChangeReply;
use crate::quorum::committed_offset::CommittedOffsetFile;
use crate::quorum::feed::Feed;
use crate::quorum::handle::{Ended, Status};
use crate::quorum::message::{ChangeProposal, Message, Replied};
use crate::quorum::origin::Origin;
use crate::quorum::peers::Peers;
use crate::quorum::voters::{SharedVoterSet, VoterSetHistory};
use crate::warning_rate_limiter::WarningRateLimiter;

/// What is needed to start a driver.
pub struct Start {
    pub env: Env,
    pub machine: Quorum,
    pub log: Log,
    pub file: QuorumStateFile,
    /// `None` unless the node is a controller.
    pub committed_offset_file: Option<CommittedOffsetFile>,
    /// The voter sets in the log, by offset.
    pub history: VoterSetHistory,
    /// The current voter set and its addresses, shared with the rest of the node.
    pub voters: SharedVoterSet,
    pub peers: Peers,
    pub inbox: Inbox<Message>,
    /// Sends to `inbox`.
    pub post: Post<Message>,
    pub status: Arc<Mutex<Status>>,
    pub origin: Arc<Mutex<Origin>>,
    pub feed: Feed,
    pub snapshots: SnapshotStore,
    /// How long an append may be pending before a leader resigns.
    pub stalled_disk_timeout: Duration,
}

/// The quorum task: the Raft state machine, the metadata log, and the operations that are in progress.
pub struct Driver {
    pub env: Env,
    pub machine: Quorum,
    pub log: Log,
    pub quorum_state_file: QuorumStateFile,
    /// Stores how far the log is committed and durable. `None` unless the node is a controller.
    pub committed_offset_file: Option<CommittedOffsetFile>,
    /// The voter sets in the log, by offset.
    pub history: VoterSetHistory,
    /// The current voter set and its addresses, shared with the rest of the node.
    pub voters: SharedVoterSet,
    pub peers: Peers,
    pub inbox: Inbox<Message>,
    /// Sends to `inbox`. The tasks that the driver starts report their results through it.
    pub post: Post<Message>,
    /// Messages that arrived while the driver was waiting for the disk. They are handled before those in `inbox`.
    pub deferred_messages: VecDeque<Message>,
    /// The events that the state machine has yet to process.
    pub events: VecDeque<Event>,
    pub status: Arc<Mutex<Status>>,
    pub origin: Arc<Mutex<Origin>>,
    pub feed: Feed,
    /// The pending read of committed batches for `feed`.
    pub committed_read: Option<Ticket>,
    /// Where to send the response to each request that the state machine has not answered yet.
    pub unanswered_requests: SortedMap<RequestId, oneshot::Sender<Replied>>,
    pub next_request: RequestId,
    /// Fetch responses whose records are being read from the log.
    pub fetch_reads: SortedMap<Ticket, (oneshot::Sender<Replied>, Response)>,
    /// The generation of each pending append and flush. The state machine chose it, and expects it in the completion.
    pub write_generations: SortedMap<Ticket, u64>,
    /// Appends that have not completed, in order.
    pub pending_appends: VecDeque<PendingAppend>,
    /// The generation of a flush that failed because the disk was full.
    pub failed_flush: Option<u64>,
    /// Whether the node is freeing reserved disk space for the last append that failed.
    pub is_freeing_reserve: bool,
    /// The pending operation that empties the log, after a snapshot from the leader has replaced it.
    pub pending_reset: Option<Ticket>,
    pub snapshots: SnapshotStore,
    /// How long an append may be pending before a leader resigns.
    pub stalled_disk_timeout: Duration,
    /// A voter change that the state machine gets once `events` is empty.
    pub proposed_change: Option<Box<ChangeProposal>>,
    /// The offset of an uncommitted voter change, and where to report its commit.
    pub uncommitted_change: Option<(Offset, ChangeReply)>,
    /// If the log was empty at startup, the end offset that it must reach before this node votes. It is 0 until a
    /// leader has reported its high watermark. `None` if the log was not empty, or has caught up.
    pub catch_up_offset: Option<Offset>,
    pub abstention_warning: WarningRateLimiter,
    /// The state of the state machine when it was last reported to the rest of the node.
    pub reported_view: Option<View>,
    /// The callers that wait for the shutdown to complete.
    pub shutdown_waiters: Vec<oneshot::Sender<()>>,
    /// Set when the task has to end.
    pub ended: Option<Ended>,
}

impl Driver {
    pub fn new(start: Start) -> Self {
        let catch_up_offset = (start.log.log_end_offset() == Offset::ZERO).then_some(Offset::ZERO);
        Self {
            env: start.env,
            machine: start.machine,
            log: start.log,
            quorum_state_file: start.file,
            committed_offset_file: start.committed_offset_file,
            history: start.history,
            voters: start.voters,
            peers: start.peers,
            inbox: start.inbox,
            post: start.post,
            status: start.status,
            feed: start.feed,
            snapshots: start.snapshots,
            stalled_disk_timeout: start.stalled_disk_timeout,
            deferred_messages: VecDeque::new(),
            events: VecDeque::new(),
            committed_read: None,
            unanswered_requests: SortedMap::new(),
            next_request: 0,
            fetch_reads: SortedMap::new(),
            write_generations: SortedMap::new(),
            pending_appends: VecDeque::new(),
            failed_flush: None,
            is_freeing_reserve: false,
            pending_reset: None,
            proposed_change: None,
            uncommitted_change: None,
            origin: start.origin,
            catch_up_offset,
            abstention_warning: WarningRateLimiter::default(),
            reported_view: None,
            shutdown_waiters: Vec::new(),
            ended: None,
        }
    }

    /// Ends the task with a fatal error, which ends the process.
    pub fn fail(&mut self, why: FatalError) {
        tracing::error!(why = why.message(), "the quorum driver is exiting");
        self.env.observe(Observation::Fatal { why: why.clone() });
        self.ended = Some(Ended::Failed { why });
    }
}

/// An append that has not completed.
pub struct PendingAppend {
    /// `None` if the append has to be retried because the disk was full.
    pub ticket: Option<Ticket>,
    pub generation: u64,
    pub base: Offset,
    pub content: AppendContent,
    /// The time of the latest attempt.
    pub since: Monotonic,
}

/// The content of an append.
#[derive(Clone)]
pub enum AppendContent {
    /// Batches that this node wrote as leader.
    AsLeader(LeaderEpoch, Vec<Batch>),
    /// Batches fetched from a leader, with the highest epoch that they may have.
    AsFollower(LeaderEpoch, Chunks),
}

/// The snapshots of the metadata log.
pub struct SnapshotStore {
    pub files: SnapshotFiles,
    /// `log.segment.delete.delay.ms`: the time between removing a segment from the log and deleting its files.
    pub delete_delay: Duration,
    /// When to check next whether old segments and snapshots can be deleted.
    pub next_retention_check_at: Monotonic,
}
