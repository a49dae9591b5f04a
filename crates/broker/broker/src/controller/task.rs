//! The task that hosts the machine of the controller.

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

use crate::quorum::{self, ChangeOrder, HostCallback, HostEvent, decode_record};
use crate::variant::Variant;

/// The interface to this node's controller. Clones are cheap.
#[derive(Clone, Debug)]
pub struct Handle(Post<Message>);

impl Handle {
    /// Tells the controller its quorum. It does nothing before that.
    pub fn attach(&self, quorum: quorum::Handle) {
        self.0.post(Message::Quorum(quorum));
    }

    /// While `is_disk_full` is set, the controller writes no records that only show that it is alive.
    pub(crate) fn stay_idle_while(&self, is_disk_full: Arc<AtomicBool>) {
        self.0.post(Message::Disk(is_disk_full));
    }

    /// Sends a request, which is in the controller's inbox when this returns. The receiver fails if the process ends.
    pub fn ask(&self, request: Request) -> oneshot::Receiver<Response> {
        let (reply, response) = oneshot::channel();
        self.0.post(Message::Request { request, reply });
        response
    }

    /// Gives the next offset to a change of the voters. The order is dropped if this node does not lead.
    pub(crate) fn change_voters(&self, order: ChangeOrder) {
        self.0.post(Message::Voters(Box::new(order)));
    }

    /// Like [`Self::ask`]. There is no response if this node does not lead until the change is committed.
    pub(crate) fn change_access<R: AccessChange>(
        &self,
        request: R,
    ) -> impl Future<Output = Option<R::Response>> + use<R> {
        let (reply, response) = oneshot::channel();
        let (committed, is_committed) = oneshot::channel();
        self.0
            .post(Message::Access { change: Box::new(move |draft| drop(reply.send(request.apply(draft)))), committed });
        async move { is_committed.await.and(response.await).ok() }
    }

    /// Like [`Self::change_access`].
    pub(crate) fn assign_directories(
        &self,
        request: AssignReplicasToDirsRequest,
    ) -> impl Future<Output = Option<AssignReplicasToDirsResponse>> + use<> {
        let (reply, response) = oneshot::channel();
        let (committed, is_committed) = oneshot::channel();
        self.0.post(Message::Directories { request, reply, committed });
        async move { is_committed.await.and(response.await).ok() }
    }
}

enum Message {
    Quorum(quorum::Handle),
    Disk(Arc<AtomicBool>),
    Host(HostEvent),
    Voters(Box<ChangeOrder>),
    Directories {
        request: AssignReplicasToDirsRequest,
        reply: oneshot::Sender<AssignReplicasToDirsResponse>,
        committed: oneshot::Sender<()>,
    },
    Access {
        change: Box<dyn FnOnce(&mut Draft<'_>) + Send>,
        committed: oneshot::Sender<()>,
    },
    Request {
        request: Request,
        reply: oneshot::Sender<Response>,
    },
}

/// The configuration of the machine, from the properties of this node and of its log directory.
pub fn machine_config(config: &Config, cluster_id: Str) -> machine::Config {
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

/// What a node knows when its controller starts.
#[derive(Debug, Default)]
pub struct Found {
    /// The incarnation of the broker in this process.
    pub incarnation: Option<Uuid>,
    /// Whether this node is the only voter.
    pub is_alone: bool,
    /// The records that `kafka-storage format` wrote for the beginning of the log.
    pub formatted: Option<Vec<MetadataRecord>>,
    /// Whether an operator has said that the metadata log lacks its latest committed changes.
    pub has_lost_changes: bool,
}

/// Starts the controller's task. The callback is for the quorum, whose handle must then be [attached](Handle::attach).
pub fn start(env: &Env, config: &Config, cluster_id: Str, incarnation: Option<Uuid>) -> (Handle, HostCallback) {
    start_with(env, config, cluster_id, Found { incarnation, is_alone: config.voters.len() == 1, ..Found::default() })
}

/// Like [`start`], for a controller whose node already knows more.
pub fn start_with(env: &Env, config: &Config, cluster_id: Str, found: Found) -> (Handle, HostCallback) {
    // The inbox needs no bound: the quorum must not wait, and each connection limits its own requests.
    let (post, inbox) = inbox(usize::MAX);
    let mut machine = machine_config(config, cluster_id);
    // The machine need not wait for the session of a broker in this process if no other controller votes.
    machine.lone_broker = match found.incarnation {
        Some(own) if found.is_alone => Some((config.node_id, own)),
        _ => None,
    };
    machine.has_lost_changes = found.has_lost_changes;
    if let Some(formatted) = found.formatted {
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
        access_changes: Replies::default(),
        effects: Effects::new(),
        changed: false,
        sampling: Sampling::default(),
        checked: None,
        is_disk_full: Arc::default(),
    };
    env.spawn_detached("controller", driver.run(inbox));
    let news = post.clone();
    (Handle(post), Box::new(move |event| news.post(Message::Host(event))))
}

struct Driver {
    env: Env,
    machine: Controller,
    quorum: Option<quorum::Handle>,
    /// The receiver of each response that is not sent yet.
    requesters: SortedMap<RequestId, oneshot::Sender<Response>>,
    next_id: u64,
    replies: Replies<(RequestId, Response)>,
    access_changes: Replies<oneshot::Sender<()>>,
    effects: Effects,
    /// Whether the state has changed since observers were told of it.
    changed: bool,
    sampling: Sampling,
    /// The number of the last state whose invariants were checked.
    checked: Option<u64>,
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
            // The clock is checked first: an inbox that is never empty must not keep sessions alive.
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
            Message::Access { change, committed } => {
                if let Some(last) = self.machine.change_access(self.env.now(), change, &mut self.effects) {
                    self.confirm_when_committed(last, committed);
                }
            }
            Message::Directories { request, reply, committed } => {
                if let Some((response, last)) =
                    self.machine.assign_directories(self.env.now(), &request, &mut self.effects)
                {
                    drop(reply.send(response));
                    self.confirm_when_committed(last, committed);
                }
            }
            Message::Voters(order) => {
                self.machine.write_idle_record(self.env.now(), &mut self.effects);
                self.carry_out(Some(order));
            }
            Message::Disk(is_full) => self.is_disk_full = is_full,
            Message::Host(event) => self.news(event),
        }
    }

    fn confirm_when_committed(&mut self, last: Offset, committed: oneshot::Sender<()>) {
        self.carry_out(None);
        self.access_changes.push(last, committed);
        self.confirm_access_changes();
    }

    fn news(&mut self, event: HostEvent) {
        match event {
            HostEvent::Load(state) => {
                let last = state.snapshot.id.end.plus(-1);
                self.machine.load(last, state.records.iter().map(|value| decode_record(last, value)));
                self.changed = true;
                self.report_state();
            }
            HostEvent::Replay(batches) => {
                for (offset, value) in batches.iter().flat_map(|batch| &batch.records) {
                    let record = decode_record(*offset, value);
                    self.changed |= !matches!(record, MetadataRecord::NoOp(_));
                    self.machine.replay(*offset, &record);
                }
                self.report_state();
            }
            HostEvent::Elected { epoch, start } => self.step(Event::Elected { epoch, start }),
            HostEvent::Appended { ticket, last } => {
                self.step(Event::Appended { ticket: machine::AppendId(ticket), last });
            }
            HostEvent::Committed { offset } => {
                self.step(Event::Committed { offset });
                self.report_state();
                self.confirm_access_changes();
                for (id, response) in self.replies.committed(offset) {
                    self.respond(id, response);
                }
            }
            HostEvent::Lost { epoch } => {
                self.step(Event::Lost { epoch });
                // The next leader may commit these records or not, so the senders must repeat their requests.
                self.access_changes.lost();
                for (id, response) in self.replies.lost() {
                    self.respond(id, response.refused(ErrorCode::NotController));
                }
            }
            // `Lost` handles these cases.
            HostEvent::Refused { .. } | HostEvent::Leader { .. } => {}
        }
    }

    fn step(&mut self, event: Event) {
        let _span = tracing::trace_span!("controller", event = %Variant(&event)).entered();
        self.machine.step(self.env.now(), event, &mut self.effects);
        self.carry_out(None);
    }

    fn confirm_access_changes(&mut self) {
        if !self.access_changes.is_empty() {
            let committed = self.access_changes.committed(self.machine.view().committed.plus(1));
            for requester in committed {
                requester.send(()).unwrap_or_default();
            }
        }
    }

    /// `change` goes to the quorum with the first append.
    fn carry_out(&mut self, mut change: Option<Box<ChangeOrder>>) {
        if self.effects.is_empty() {
            return;
        }
        if self.env.observed() {
            self.machine.check_changed(&mut self.checked);
        }
        for effect in std::mem::take(&mut self.effects) {
            let point = match &effect {
                Effect::Append { .. } => effect!("controller.append"),
                Effect::Reply { .. } => effect!("controller.reply"),
            };
            self.env.before(point);
            match effect {
                Effect::Append { ticket, epoch, base, records, replies } => {
                    self.changed |= records.iter().any(|record| !matches!(record, MetadataRecord::NoOp(_)));
                    let last = base.plus(records.len() as i64 - 1);
                    let version = self.machine.version();
                    let values = records.iter().map(|record| version.framed(record)).collect();
                    let quorum = self.quorum.as_ref().expect("waited for at the start");
                    match change.take() {
                        Some(order) => quorum.propose_change(epoch, ticket.0, values, *order),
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

    /// Reports a digest of the state to observers once all of it is committed.
    fn report_state(&mut self) {
        if !self.changed || !self.env.observed() {
            return;
        }
        if let Some(offset) = self.machine.settled()
            && self.sampling.due()
        {
            let digest = self.machine.digest();
            self.sampling.paid(digest.things);
            self.changed = false;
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
    fn leaders_are_balanced_unless_it_is_disabled() {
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
