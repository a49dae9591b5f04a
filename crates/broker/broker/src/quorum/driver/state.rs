//! The state of the quorum's driver.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use collections::SortedMap;
use protocol::batch::Batch;
use protocol::{Chunks, LeaderEpoch, Monotonic, Offset};
use raft::{Event, Quorum, RequestId, Response, View};
use runtime::{Env, Inbox, Observation, Post};
use storage::{Log, QuorumStateFile, SnapshotFiles, Ticket};
use tokio::sync::oneshot;

use crate::quorum::change::ChangeReply;
use crate::quorum::feed::Feed;
use crate::quorum::handle::{Ended, Status};
use crate::quorum::message::{ChangeProposal, Message, Replied};
use crate::quorum::origin::Origin;
use crate::quorum::peers::Peers;
use crate::quorum::reach::Reach;
use crate::quorum::voters::{Electorate, History};
use crate::throttle::Throttle;

/// What is needed to start a driver.
pub struct Start {
    pub env: Env,
    pub machine: Quorum,
    pub log: Log,
    pub file: QuorumStateFile,
    /// `None` unless the node is a controller.
    pub reach: Option<Reach>,
    /// The voters that the log has named.
    pub history: History,
    /// The voters and their addresses, as the rest of the node sees them.
    pub voters: Electorate,
    pub peers: Peers,
    pub inbox: Inbox<Message>,
    /// Posts to that inbox.
    pub post: Post<Message>,
    pub status: Arc<Mutex<Status>>,
    pub origin: Arc<Mutex<Origin>>,
    pub feed: Feed,
    pub snapshots: SnapshotStore,
    /// The longest time that a leader waits for its disk.
    pub patience: Duration,
}

pub struct Driver {
    pub env: Env,
    pub machine: Quorum,
    pub log: Log,
    pub file: QuorumStateFile,
    /// `None` unless the node is a controller.
    pub reach: Option<Reach>,
    /// The voters that the log has named.
    pub history: History,
    /// The voters and their addresses, as the rest of the node sees them.
    pub voters: Electorate,
    pub peers: Peers,
    pub inbox: Inbox<Message>,
    /// Posts to that inbox, for tasks that the driver starts.
    pub post: Post<Message>,
    /// Messages that arrived during a barrier.
    pub held: VecDeque<Message>,
    /// The next events for the machine.
    pub events: VecDeque<Event>,
    pub status: Arc<Mutex<Status>>,
    pub origin: Arc<Mutex<Origin>>,
    pub feed: Feed,
    /// The pending read of committed batches.
    pub feeding: Option<Ticket>,
    pub requested: SortedMap<RequestId, oneshot::Sender<Replied>>,
    pub next_request: RequestId,
    /// Responses that wait for their records.
    pub reading: SortedMap<Ticket, (oneshot::Sender<Replied>, Response)>,
    /// Pending appends and flushes, with the generation that the machine gave them.
    pub writing: SortedMap<Ticket, u64>,
    /// Appends that have not completed, in order.
    pub unwritten: VecDeque<Unwritten>,
    /// A flush that failed because the disk was full, with its generation.
    pub unflushed: Option<u64>,
    /// Whether the disk has said of the last failed append that it is making room.
    pub expects_room: bool,
    /// The pending operation that empties the log.
    pub resetting: Option<Ticket>,
    pub snapshots: SnapshotStore,
    /// The longest time that a leader waits for its disk.
    pub patience: Duration,
    /// A change of the voters that the machine gets next.
    pub proposed_change: Option<Box<ChangeProposal>>,
    /// The offset of a change that is not committed, and who waits for it.
    pub awaited_change: Option<(Offset, ChangeReply)>,
    /// The offset that a log which was empty at the start must reach before the node votes; 0 until a leader has told
    /// it. `None` if the log was not empty, or has reached that offset.
    pub end_to_copy: Option<Offset>,
    pub abstention_warning: Throttle,
    pub seen: Option<View>,
    pub stopping: Vec<oneshot::Sender<()>>,
    pub ended: Option<Ended>,
}

impl Driver {
    pub fn new(start: Start) -> Self {
        let end_to_copy = (start.log.log_end_offset() == Offset::ZERO).then_some(Offset::ZERO);
        Self {
            env: start.env,
            machine: start.machine,
            log: start.log,
            file: start.file,
            reach: start.reach,
            history: start.history,
            voters: start.voters,
            peers: start.peers,
            inbox: start.inbox,
            post: start.post,
            status: start.status,
            feed: start.feed,
            snapshots: start.snapshots,
            patience: start.patience,
            held: VecDeque::new(),
            events: VecDeque::new(),
            feeding: None,
            requested: SortedMap::new(),
            next_request: 0,
            reading: SortedMap::new(),
            writing: SortedMap::new(),
            unwritten: VecDeque::new(),
            unflushed: None,
            expects_room: false,
            resetting: None,
            proposed_change: None,
            awaited_change: None,
            origin: start.origin,
            end_to_copy,
            abstention_warning: Throttle::default(),
            seen: None,
            stopping: Vec::new(),
            ended: None,
        }
    }

    pub fn fail(&mut self, why: String) {
        tracing::error!(why, "the quorum driver is exiting");
        self.env.observe(Observation::Fatal { why: why.clone() });
        self.ended = Some(Ended::Failed { why });
    }
}

/// An append that has not completed.
pub struct Unwritten {
    /// `None` if the append has failed.
    pub ticket: Option<Ticket>,
    pub generation: u64,
    pub base: Offset,
    pub appending: Appending,
    pub since: Monotonic,
}

/// The content of an append.
#[derive(Clone)]
pub enum Appending {
    /// Batches that this node wrote as leader.
    Led(LeaderEpoch, Vec<Batch>),
    /// Batches from a leader, with the largest epoch that they may have.
    Copied(LeaderEpoch, Chunks),
}

/// The snapshots of the metadata log.
pub struct SnapshotStore {
    pub files: SnapshotFiles,
    /// `log.segment.delete.delay.ms`: the time until files of the log that are out of use are deleted.
    pub delete_delay: Duration,
    /// The time of the next check of the log start.
    pub look_at: Monotonic,
}
