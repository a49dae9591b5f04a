//! The task that runs the controller's state machine.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use collections::SortedMap;
use config::Config;
use metadata::controller::{
    self as machine, AccessChange, Draft, Effect, Effects, Event, Replies, Request, RequestId, Response, bootstrap,
};
use metadata::{Controller, Sampling};
use protocol::messages::{AssignReplicasToDirsRequest, AssignReplicasToDirsResponse};
use protocol::{ErrorCode, MetadataRecord, Monotonic, Offset, Str, Uuid};
use runtime::{Env, Inbox, Observation, Post, effect, inbox};
use tokio::sync::oneshot;

use crate::quorum::{self, ChangeRequest, ControllerCallback, ControllerEvent, decode_record};
use crate::variant::Variant;

/// The interface to this node's controller. Clones are cheap.
#[derive(Clone, Debug)]
pub struct Handle(Post<Message>);

impl Handle {
    /// Gives the controller its quorum. Until then, the controller only queues its messages.
    pub fn attach(&self, quorum: quorum::Handle) {
        self.0.post(Message::Quorum(quorum));
    }

    /// While `is_disk_full` is set, the controller skips the periodic no-op records (`metadata.max.idle.interval.ms`).
    pub(crate) fn skip_no_op_records_while(&self, is_disk_full: Arc<AtomicBool>) {
        self.0.post(Message::DiskFullFlag(is_disk_full));
    }

    /// Queues a request for the controller before returning. The receiver fails if the node shuts down first.
    pub fn ask(&self, request: Request) -> oneshot::Receiver<Response> {
        let (reply, response) = oneshot::channel();
        self.0.post(Message::Request { request, reply });
        response
    }

    /// Reserves the next offset for a voter change, and passes the change on to the quorum. The request is dropped if
    /// this node is not the active controller.
    pub(crate) fn change_voters(&self, request: ChangeRequest) {
        self.0.post(Message::ChangeVoters(Box::new(request)));
    }

    /// Like [`Self::ask`], for changes of ACLs, client quotas and SCRAM credentials. The future returns `None` unless
    /// this node is the active controller until the change is committed.
    pub(crate) fn change_access<R: AccessChange>(
        &self,
        request: R,
    ) -> impl Future<Output = Option<R::Response>> + use<R> {
        let (reply, response) = oneshot::channel();
        let (committed, is_committed) = oneshot::channel();
        self.0.post(Message::ChangeAccess {
            change: Box::new(move |draft| drop(reply.send(request.apply(draft)))),
            committed,
        });
        async move { is_committed.await.and(response.await).ok() }
    }

    /// Like [`Self::change_access`], for AssignReplicasToDirs.
    pub(crate) fn assign_directories(
        &self,
        request: AssignReplicasToDirsRequest,
    ) -> impl Future<Output = Option<AssignReplicasToDirsResponse>> + use<> {
        let (reply, response) = oneshot::channel();
        let (committed, is_committed) = oneshot::channel();
        self.0.post(Message::AssignDirectories { request, reply, committed });
        async move { is_committed.await.and(response.await).ok() }
    }
}

enum Message {
    Quorum(quorum::Handle),
    DiskFullFlag(Arc<AtomicBool>),
    Host(ControllerEvent),
    ChangeVoters(Box<ChangeRequest>),
    AssignDirectories {
        request: AssignReplicasToDirsRequest,
        reply: oneshot::Sender<AssignReplicasToDirsResponse>,
        committed: oneshot::Sender<()>,
    },
    ChangeAccess {
        change: Box<dyn FnOnce(&mut Draft<'_>) + Send>,
        committed: oneshot::Sender<()>,
    },
    Request {
        request: Request,
        reply: oneshot::Sender<Response>,
    },
}

/// The configuration of the controller's state machine, from the node's properties and its cluster id.
pub(crate) fn machine_config(config: &Config, cluster_id: Str) -> machine::Config {
    let numbers = &config.numbers;
    let positive = |ms: i64| (ms > 0).then(|| Config::ms(ms));
    machine::Config {
        cluster_id,
        session_timeout: Config::ms(numbers.broker_session_timeout_ms),
        idle_interval: positive(numbers.metadata_max_idle_interval_ms),
        leader_imbalance_check_interval: if config.auto_leader_rebalance_enable {
            positive(numbers.leader_imbalance_check_interval_seconds.saturating_mul(1_000))
        } else {
            None
        },
        num_partitions: i32::try_from(numbers.num_partitions).unwrap_or(i32::MAX),
        default_replication_factor: i16::try_from(numbers.default_replication_factor).unwrap_or(i16::MAX),
        delete_topic_enable: config.delete_topic_enable,
        topic_defaults: config.topic_defaults.clone(),
        bootstrap: bootstrap::opening(config.levels_of_new(), numbers.min_insync_replicas),
        ..machine::Config::default()
    }
}

/// What the node has found out during startup that its controller needs.
#[derive(Debug, Default)]
pub struct ControllerStartup {
    /// The incarnation id of the broker in this process, if there is one.
    pub incarnation: Option<Uuid>,
    /// Whether this node is the only voter.
    pub is_alone: bool,
    /// The bootstrap records with which an empty metadata log starts, such as those from `kafka-storage format`.
    pub formatted: Option<Vec<MetadataRecord>>,
    /// Whether an operator has said that the metadata log lacks its latest committed changes.
    pub has_lost_changes: bool,
}

/// Starts the controller's task. The callback is for the quorum, whose handle must then be [attached](Handle::attach).
pub fn start(env: &Env, config: &Config, cluster_id: Str, incarnation: Option<Uuid>) -> (Handle, ControllerCallback) {
    start_with(
        env,
        config,
        cluster_id,
        ControllerStartup { incarnation, is_alone: config.voters.len() == 1, ..ControllerStartup::default() },
    )
}

/// Like [`start`], with the findings of the node's startup.
pub fn start_with(
    env: &Env,
    config: &Config,
    cluster_id: Str,
    startup: ControllerStartup,
) -> (Handle, ControllerCallback) {
    // The inbox needs no bound: the quorum must not wait, and each connection limits its own requests.
    let (post, inbox) = inbox(usize::MAX);

    let mut machine = machine_config(config, cluster_id);
    // If this node is the only voter, its own broker may register without waiting for the session of its previous
    // incarnation to expire: that process must have ended, because this one uses its directory.
    machine.lone_broker = match startup.incarnation {
        Some(own) if startup.is_alone => Some((config.node_id, own)),
        _ => None,
    };
    machine.has_lost_changes = startup.has_lost_changes;
    if startup.has_lost_changes {
        tracing::warn!("metadata changes are lost: skipping producer ids and leader epochs, and comparing all logs");
    }
    if let Some(formatted) = startup.formatted {
        machine.bootstrap = bootstrap::opening(formatted, config.numbers.min_insync_replicas);
    }

    let machine = Controller::new(machine, env.rng("controller"));
    let driver = Driver {
        env: env.clone(),
        machine: if config.conduct().is_kafka() { machine.like_kafka() } else { machine },
        quorum: None,
        requesters: SortedMap::new(),
        next_id: 0,
        replies: Replies::default(),
        commit_waiters: Replies::default(),
        effects: Effects::new(),
        has_unreported_changes: false,
        sampling: Sampling::default(),
        checked_change_count: None,
        is_disk_full: Arc::default(),
    };
    env.spawn_detached("controller", driver.run(inbox));
    let quorum_events = post.clone();
    (Handle(post), Box::new(move |event| quorum_events.post(Message::Host(event))))
}

struct Driver {
    env: Env,
    machine: Controller,
    quorum: Option<quorum::Handle>,
    /// Where to send the response to each request that has not been answered yet.
    requesters: SortedMap<RequestId, oneshot::Sender<Response>>,
    next_id: u64,
    /// The responses that wait for their records to be committed.
    replies: Replies<(RequestId, Response)>,
    /// The callers of [`Handle::change_access`] and [`Handle::assign_directories`] that wait for a commit.
    commit_waiters: Replies<oneshot::Sender<()>>,
    effects: Effects,
    /// Whether the metadata has changed since its digest was last reported to the simulator's checks.
    has_unreported_changes: bool,
    /// Limits how often that digest is computed.
    sampling: Sampling,
    /// The state machine's change count when its invariants were last checked.
    checked_change_count: Option<u64>,
    is_disk_full: Arc<AtomicBool>,
}

impl Driver {
    async fn run(mut self, mut inbox: Inbox<Message>) {
        // The quorum may run and send events before its handle arrives.
        let mut early = Vec::new();
        while self.quorum.is_none() {
            match inbox.recv().await {
                Some(Message::Quorum(quorum)) => self.quorum = Some(quorum),
                Some(message) => early.push(message),
                None => return,
            }
        }
        for message in early {
            self.handle(message);
        }

        loop {
            let due = self.machine.deadline().unwrap_or(Monotonic::NEVER);
            // The deadline is checked before the inbox, so that broker sessions expire even if the inbox is never
            // empty.
            if self.env.mono() >= due {
                if self.is_disk_full.load(Ordering::Relaxed) {
                    self.machine.skip_idle_record(self.env.mono());
                }
                self.step(Event::Tick);
                continue;
            }

            match self.env.timeout_at(due, inbox.recv()).await {
                Ok(Some(message)) => self.handle(message),
                Ok(None) => return,
                Err(_) => {}
            }
        }
    }

    fn handle(&mut self, message: Message) {
        match message {
            Message::Quorum(quorum) => self.quorum = Some(quorum),
            Message::Request { request, reply } => {
                let id = RequestId(self.next_id);
                self.next_id += 1;
                self.requesters.insert(id, reply);
                self.step(Event::Request { id, request });
            }
            Message::ChangeAccess { change, committed } => {
                if let Some(last) = self.machine.change_access(self.env.now(), change, &mut self.effects) {
                    self.confirm_when_committed(last, committed);
                }
            }
            Message::AssignDirectories { request, reply, committed } => {
                if let Some((response, last)) =
                    self.machine.assign_directories(self.env.now(), &request, &mut self.effects)
                {
                    drop(reply.send(response));
                    self.confirm_when_committed(last, committed);
                }
            }
            Message::ChangeVoters(request) => {
                self.machine.write_idle_record(self.env.now(), &mut self.effects);
                self.execute_effects(Some(request));
            }
            Message::DiskFullFlag(is_full) => self.is_disk_full = is_full,
            Message::Host(event) => self.on_quorum_event(event),
        }
    }

    /// Proposes the pending records, and signals `committed` once the record at offset `last` is committed.
    fn confirm_when_committed(&mut self, last: Offset, committed: oneshot::Sender<()>) {
        self.execute_effects(None);
        self.commit_waiters.push(last, committed);
        self.notify_commit_waiters();
    }

    fn on_quorum_event(&mut self, event: ControllerEvent) {
        match event {
            ControllerEvent::Load(state) => {
                let last = state.snapshot.id.end.plus(-1);
                self.machine.load(last, state.records.iter().map(|value| decode_record(last, value)));
                self.has_unreported_changes = true;
                self.report_digest();
            }
            ControllerEvent::Replay(batches) => {
                for (offset, value) in batches.iter().flat_map(|batch| &batch.records) {
                    let record = decode_record(*offset, value);
                    self.has_unreported_changes |= !matches!(record, MetadataRecord::NoOp(_));
                    self.machine.replay(*offset, &record);
                }
                self.report_digest();
            }
            ControllerEvent::Elected { epoch, start } => self.step(Event::Elected { epoch, start }),
            ControllerEvent::Appended { proposal_id, last } => {
                self.step(Event::Appended { ticket: machine::AppendId(proposal_id), last });
            }
            ControllerEvent::Committed { offset } => {
                self.step(Event::Committed { offset });
                self.report_digest();
                self.notify_commit_waiters();
                for (id, response) in self.replies.committed(offset) {
                    self.respond(id, response);
                }
            }
            ControllerEvent::Lost { epoch } => {
                self.step(Event::Lost { epoch });
                // The next leader may or may not commit these records, so their senders have to retry.
                self.commit_waiters.lost();
                for (id, response) in self.replies.lost() {
                    self.respond(id, response.refused(ErrorCode::NotController));
                }
            }
            // These need no action: if this node has stopped leading, `Lost` arrives too.
            ControllerEvent::Refused { .. } | ControllerEvent::Leader { .. } => {}
        }
    }

    fn step(&mut self, event: Event) {
        let _span = tracing::trace_span!("controller", event = %Variant(&event)).entered();
        self.machine.step(self.env.now(), event, &mut self.effects);
        self.execute_effects(None);
    }

    /// Signals the waiting callers whose records are committed.
    fn notify_commit_waiters(&mut self) {
        if !self.commit_waiters.is_empty() {
            let committed = self.commit_waiters.committed(self.machine.view().committed.plus(1));
            for requester in committed {
                requester.send(()).unwrap_or_default();
            }
        }
    }

    /// Executes the state machine's pending effects. A voter change, if given, goes to the quorum with the first
    /// append.
    fn execute_effects(&mut self, mut change: Option<Box<ChangeRequest>>) {
        if self.effects.is_empty() {
            return;
        }
        if self.env.observed() {
            self.machine.check_changed(&mut self.checked_change_count);
        }

        for effect in std::mem::take(&mut self.effects) {
            let point = match &effect {
                Effect::Append { .. } => effect!("controller.append"),
                Effect::Reply { .. } => effect!("controller.reply"),
            };
            self.env.before(point);
            match effect {
                Effect::Append { ticket, epoch, base, records, replies } => {
                    self.has_unreported_changes |=
                        records.iter().any(|record| !matches!(record, MetadataRecord::NoOp(_)));
                    let last = base.plus(records.len() as i64 - 1);
                    let version = self.machine.version();
                    let values = records.iter().map(|record| version.framed(record)).collect();
                    let quorum = self.quorum.as_ref().expect("waited for at the start");
                    match change.take() {
                        Some(request) => quorum.propose_change(epoch, ticket.0, values, *request),
                        None => quorum.propose(epoch, ticket.0, values),
                    }
                    for reply in replies {
                        self.replies.push(last, reply);
                    }
                }
                Effect::Reply { to, response, after } if after.is_none() => self.respond(to, response),
                Effect::Reply { to, response, after } => self.replies.push(after, (to, response)),
            }
            self.env.after(point);
        }
    }

    /// Reports a digest of the controller's metadata to the simulator's checks, at a time when all of it is committed.
    fn report_digest(&mut self) {
        if !self.has_unreported_changes || !self.env.observed() {
            return;
        }
        if let Some(offset) = self.machine.settled()
            && self.sampling.due()
        {
            let digest = self.machine.digest();
            self.sampling.paid(digest.things);
            self.has_unreported_changes = false;
            self.env.observe(Observation::ControllerApplied { offset, digest: digest.sum });
        }
    }

    fn respond(&mut self, id: RequestId, response: Response) {
        let requester = self.requesters.remove(&id).expect("every request is answered once");
        // The sender may have stopped waiting.
        drop(requester.send(response));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_leader_imbalance_check_is_scheduled_only_if_auto_leader_rebalance_is_enabled() {
        let interval = |enabled| {
            let properties = [
                ("node.id", "1"),
                ("controller.quorum.voters", "1@b1:9093"),
                ("auto.leader.rebalance.enable", enabled),
            ];
            let config = Config::from_properties(properties).expect("a good configuration");
            machine_config(&config, Str::EMPTY).leader_imbalance_check_interval
        };
        assert_eq!((interval("true"), interval("false")), (Some(Config::ms(300_000)), None));
    }
}
