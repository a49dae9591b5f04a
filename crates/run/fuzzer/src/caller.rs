//! The connections of a fuzzer client: it finds the node for a request, sends it in a random version, and reports
//! the verdicts of its model.

use std::fmt::Debug;
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use client::{ClientConfig, Cluster};
use collections::SortedMap;
use history::ClientId;
use history_checks::Rule;
use load::record::Recorder;
use protocol::messages::FindCoordinatorRequest;
use protocol::run_time::{SECOND, Time};
use protocol::{ErrorCode, NodeId, Request, Str};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use runtime::surprise::Subject;
use runtime::{Address, Env, Fact, lock};
use scenario::Scenario;
use transport::client::{ClientOptions, Connection, Response, RpcError};

use super::exchanges::{Entry, RecentExchanges};
use super::verdict::{PROMPT, Span, Verdict, among, default, demand};

history_checks::rules! {
    FIND_COORDINATOR = "api-conduct/find-coordinator", "FindCoordinator returned an unexpected error code";
    UNDECODABLE_RESPONSE = "api-conduct/undecodable-response", "a response cannot be decoded";
    RESULTS_OF_RESPONSE = "api-conduct/results-of-response",
        "a response does not have exactly one result for each item in the request";
}

pub(crate) const ANY_VERSION: RangeInclusive<i16> = 0..=i16::MAX;

/// The errors that say nothing of a request but that it should be repeated. It may have had its effect.
const PASSING: &[ErrorCode] = &[
    ErrorCode::NotCoordinator,
    ErrorCode::CoordinatorNotAvailable,
    ErrorCode::CoordinatorLoadInProgress,
    ErrorCode::ConcurrentTransactions,
    ErrorCode::NotController,
    ErrorCode::RequestTimedOut,
    ErrorCode::NotLeaderOrFollower,
    ErrorCode::LeaderNotAvailable,
    ErrorCode::ReplicaNotAvailable,
    ErrorCode::OffsetNotAvailable,
    ErrorCode::FencedLeaderEpoch,
    ErrorCode::UnknownLeaderEpoch,
    ErrorCode::KafkaStorageError,
    ErrorCode::NotEnoughReplicas,
    ErrorCode::NotEnoughReplicasAfterAppend,
];

/// The errors of a broker that has not heard of a new topic yet.
pub const UNKNOWN: &[ErrorCode] = &[ErrorCode::UnknownTopicOrPartition, ErrorCode::UnknownTopicId];

/// Who gets a request.
#[derive(Clone, Copy)]
pub enum To<'a> {
    Node(NodeId),
    Anybody,
    Group(&'a Str),
    Transaction(&'a Str),
    Leader(&'a Str, i32),
}

pub trait Question: Request<Response: Clone + Debug> + Clone + Debug {}
impl<R: Request<Response: Clone + Debug> + Clone + Debug> Question for R {}

/// A request that is on its way.
pub struct PendingRequest<R: Request> {
    entry: Entry,
    response: Response<R::Response>,
}

/// What the callers of one client share.
struct Client {
    scenario: Scenario,
    recorder: Recorder,
    id: ClientId,
    cluster: Cluster,
    /// The mean time between two acts, in ns.
    pause: u64,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    exchanges: RecentExchanges,
    /// Whether a response has broken a rule, so that the model no longer knows what is true.
    has_violation: bool,
    names: u32,
    topics: Vec<Str>,
    is_metadata_fresh: bool,
    coordinators: SortedMap<(i8, Str), NodeId>,
}

pub struct Caller {
    client: Arc<Client>,
    connections: SortedMap<NodeId, Connection>,
    pub rng: ChaCha8Rng,
    pub subject: Subject,
    /// How much longer than the request timeout a response may take.
    pub patience: Duration,
    /// The times, the version and the node of the last exchange.
    pub span: Span,
    pub version: i16,
    pub node: NodeId,
    proven: Time,
}

impl Caller {
    /// `rate` is that of the whole load.
    pub fn new(
        env: &Env,
        scenario: &Scenario,
        recorder: &Recorder,
        (id, rate): (ClientId, u64),
        config: ClientConfig,
        rng: ChaCha8Rng,
    ) -> Self {
        let pause = 1_000 * SECOND * u64::from(scenario.loads[usize::from(id.load)].clients) / rate;
        let cluster = Cluster::new(env, config);
        let client =
            Client { scenario: scenario.clone(), recorder: recorder.clone(), id, cluster, pause, state: default() };
        Self::of(Arc::new(client), rng, default())
    }

    fn of(client: Arc<Client>, rng: ChaCha8Rng, subject: Subject) -> Self {
        let (connections, patience, span) = default();
        Self { client, connections, rng, subject, patience, span, version: 0, node: NodeId::NONE, proven: Time::ZERO }
    }

    /// A further caller of the same client, with connections of its own.
    pub(crate) fn fork(&mut self) -> Self {
        Self::of(Arc::clone(&self.client), ChaCha8Rng::from_rng(&mut self.rng), self.subject.clone())
    }

    fn with<R>(&self, f: impl FnOnce(&mut State) -> R) -> R {
        f(&mut lock(&self.client.state))
    }

    pub fn cluster(&self) -> &Cluster {
        &self.client.cluster
    }

    pub fn scenario(&self) -> &Scenario {
        &self.client.scenario
    }

    pub fn recorder(&self) -> (&Recorder, ClientId) {
        (&self.client.recorder, self.client.id)
    }

    /// Whether the scenario sets a property of its brokers.
    pub fn is_set(&self, property: &str) -> bool {
        let cluster = &self.scenario().cluster;
        cluster.host_config.values().chain([&cluster.config]).any(|config| config.contains_key(property))
    }

    pub fn now(&self) -> Time {
        Time(self.cluster().env().mono().0)
    }

    pub fn is_ended(&self) -> bool {
        self.client.recorder.is_ended()
    }

    pub fn sleep(&self, duration: Duration) -> runtime::Sleep {
        self.cluster().env().sleep(duration)
    }

    /// Waits for the time of the next act, and while the client has to pause.
    pub async fn pace(&mut self) {
        let pause = self.rng.random_range(0..=2 * self.client.pause);
        self.sleep(Duration::from_nanos(pause)).await;
        while self.client.recorder.is_paused(self.client.id.load, self.client.id.client) && !self.is_ended() {
            self.sleep(PROMPT).await;
        }
    }

    /// A name that belongs to this client.
    pub fn name(&self, what: &str) -> Str {
        format!("{}-{what}", self.cluster().config().client_id).into()
    }

    /// Such a name that has not been used.
    pub(crate) fn new_name(&self, what: &str) -> Str {
        self.with(|state| state.names += 1);
        self.name(&format!("{what}{}", self.with(|state| state.names)))
    }

    pub fn one_in(&mut self, times: u32) -> bool {
        self.rng.random_ratio(1, times)
    }

    pub fn pick<T: Clone>(&mut self, list: &[T]) -> T {
        list[self.rng.random_range(0..list.len())].clone()
    }

    /// The acts of this seed: the needed ones, and a random half of the others.
    pub fn acts<T: Copy>(&mut self, needed: &[T], others: &[T]) -> Vec<T> {
        let mut acts = needed.to_vec();
        for act in others {
            if self.rng.random() {
                acts.push(*act);
            }
        }
        acts
    }

    /// Reports the verdict on the last response. `None` if the model is no longer true.
    pub fn judge(&self, verdict: Verdict) -> Option<()> {
        if self.has_violation() {
            return None;
        }
        let unexpected = verdict.err().map(|violation| {
            self.with(|state| state.has_violation = true);
            Arc::new(self.with(|state| state.exchanges.unexpected_response(violation, self.subject.clone())))
        });
        // Only the checks of our own simulated broker read facts.
        let recorder = &self.client.recorder;
        match self.cluster().env() {
            env @ Env::Sim(_) if recorder.has_own_limits() => env.report(Fact::ResponseJudged(unexpected)),
            _ => recorder.note_response(self.client.id.load, &self.cluster().config().client_id, unexpected),
        }
        if self.has_violation() { None } else { Some(()) }
    }

    /// Checks an error code that is the same whatever has happened before.
    #[track_caller]
    pub fn expect(&mut self, code: i16, permitted: &[ErrorCode], rule: &Rule) -> Option<()> {
        let named = Some(ErrorCode::from_code(code)).filter(|code| permitted.contains(code));
        let code = named.or_else(|| self.definite(code))?;
        self.judge(among(code, permitted, rule))
    }

    pub fn has_violation(&self) -> bool {
        self.with(|state| state.has_violation)
    }

    /// Whether a new model has to begin. If so, its verdicts count again.
    pub(crate) fn take_violation(&self) -> bool {
        self.with(|state| std::mem::take(&mut state.has_violation))
    }

    /// The error code of the last response, unless it is a passing one. Then the client looks for its nodes again.
    pub(crate) fn definite(&mut self, code: i16) -> Option<ErrorCode> {
        let code = ErrorCode::from_code(code);
        if PASSING.contains(&code) || UNKNOWN.contains(&code) {
            self.doubt_routes();
            return None;
        }
        self.proven = self.span.sent;
        Some(code)
    }

    pub(crate) fn doubt_routes(&self) {
        self.with(|state| (state.is_metadata_fresh, state.coordinators) = default());
    }

    pub(crate) fn has_doubts(&self) -> bool {
        !self.with(|state| state.is_metadata_fresh)
    }

    /// The metadata of the client are to have this topic.
    pub fn follow(&self, topic: &Str) {
        self.with(|state| state.topics.push(topic.clone()));
        self.doubt_routes();
    }

    pub async fn route(&mut self, to: To<'_>) -> Option<NodeId> {
        if self.has_doubts() && !matches!(to, To::Node(_)) {
            let topics = self.with(|state| state.topics.clone());
            let is_fresh = self.cluster().refresh(&topics).await.is_ok();
            self.with(|state| state.is_metadata_fresh = is_fresh);
        }
        let found = match to {
            To::Node(node) => Some(node),
            To::Anybody => self.any_broker(),
            To::Group(name) => self.coordinator((0, name.clone())).await,
            To::Transaction(id) => self.coordinator((1, id.clone())).await,
            To::Leader(topic, partition) => self.cluster().metadata().leader(topic, partition).map(|(node, _)| node),
        };
        if found.is_none() {
            self.give_up(NodeId::NONE).await;
        }
        found
    }

    fn any_broker(&mut self) -> Option<NodeId> {
        let brokers: Vec<NodeId> = self.cluster().metadata().brokers.keys().copied().collect();
        (!brokers.is_empty()).then(|| self.pick(&brokers))
    }

    async fn coordinator(&mut self, key: (i8, Str)) -> Option<NodeId> {
        if let Some(node) = self.with(|state| state.coordinators.get(&key).copied()) {
            return Some(node);
        }
        let mut request = FindCoordinatorRequest { key_type: key.0, ..default() };
        if self.one_in(2) {
            request.key = key.1.clone();
        } else {
            request.coordinator_keys = vec![key.1.clone()];
        }
        let node = self.any_broker()?;
        let pending = self.post(node, ANY_VERSION, request).await?;
        let response = self.receive(pending).await?;
        let first = response.coordinators.first().map(|found| (found.error_code, found.node_id));
        let (code, node) = first.unwrap_or((response.error_code, response.node_id));
        self.expect(code, &[ErrorCode::None], FIND_COORDINATOR)?;
        self.with(|state| state.coordinators.insert(key, NodeId(node)));
        Some(NodeId(node))
    }

    /// The connection to a node. Without an address it is that of a broker.
    pub async fn connect(&mut self, node: NodeId, address: Option<Address>) -> Option<Connection> {
        if let Some(open) = self.connections.get(&node).filter(|open| address.is_none() && !open.closed()) {
            return Some(open.clone());
        }
        let config = self.cluster().config();
        let mut options = ClientOptions::new(config.client_id.clone());
        options.connect_timeout = config.connection_setup_timeout;
        options.request_timeout = config.request_timeout;
        let opened = match address.or_else(|| self.cluster().metadata().brokers.get(&node).cloned()) {
            Some(address) => Connection::open(self.cluster().env(), address, &options).await.ok(),
            None => None,
        };
        match &opened {
            Some(opened) => drop(self.connections.insert(node, opened.clone())),
            None => self.give_up(node).await,
        }
        opened
    }

    /// Lets the connection to a node end when it has written everything.
    pub fn hang_up(&mut self, node: NodeId) {
        self.connections.remove(&node);
    }

    /// Closes the connection to a node, and leaves what is on its way the time to arrive.
    pub async fn give_up(&mut self, node: NodeId) {
        if let Some(connection) = self.connections.remove(&node) {
            connection.close();
        }
        self.doubt_routes();
        self.sleep(PROMPT).await;
    }

    /// Sends a request in one of the versions that can express it. The newest one is likelier than the others.
    pub async fn post<R: Question>(
        &mut self,
        node: NodeId,
        versions: RangeInclusive<i16>,
        request: R,
    ) -> Option<PendingRequest<R>> {
        let connection = self.connect(node, None).await?;
        let (oldest, newest) = connection.peer_range(R::KEY)?;
        let served = R::KEY.versions().filter(|version| (oldest..=newest).contains(version));
        let mut versions: Vec<i16> = served.filter(|version| versions.contains(version)).rev().collect();
        if !versions.is_empty() && !self.one_in(3) {
            let by = self.rng.random_range(0..versions.len());
            versions.rotate_left(by);
        }
        let version = versions.into_iter().find(|version| request.to_chunks(*version).is_ok())?;
        let response =
            connection.send_within(&request, version, self.cluster().config().request_timeout + self.patience);
        let span = Span { sent: self.now(), heard: Time::ZERO, proven: self.proven };
        let entry = Entry { node, span, api: R::KEY.name(), version, request: Box::new(request), response: None };
        Some(PendingRequest { entry, response })
    }

    /// `None` if no response comes. The request may have had its effect then.
    pub async fn receive<R: Question>(
        &mut self,
        PendingRequest { mut entry, response }: PendingRequest<R>,
    ) -> Option<R::Response> {
        let outcome = response.await;
        entry.response = outcome.as_ref().ok().map(|response| Box::new(response.clone()) as _);
        self.note(entry, outcome.as_ref().err());
        if outcome.is_err() {
            self.give_up(self.node).await;
        }
        outcome.ok()
    }

    fn note(&mut self, mut entry: Entry, error: Option<&RpcError>) {
        entry.span.heard = self.now();
        self.span = entry.span;
        self.version = entry.version;
        self.node = entry.node;
        self.with(|state| state.exchanges.add(entry));
        if let Some(RpcError::Decode(error)) = error {
            self.judge(demand(
                false,
                UNDECODABLE_RESPONSE,
                format_args!("a valid response, but decoding failed: {error}"),
            ));
        }
    }

    pub(crate) async fn ask_in<R: Question>(
        &mut self,
        to: To<'_>,
        versions: RangeInclusive<i16>,
        request: R,
    ) -> Option<R::Response> {
        let node = self.route(to).await?;
        let pending = self.post(node, versions, request).await?;
        self.receive(pending).await
    }

    pub async fn ask<R: Question>(&mut self, to: To<'_>, request: R) -> Option<R::Response> {
        self.ask_in(to, ANY_VERSION, request).await
    }

    /// The only item of a list in a response.
    #[track_caller]
    pub fn only<T>(&self, items: impl IntoIterator<Item = T>) -> Option<T> {
        let mut items: Vec<T> = items.into_iter().collect();
        self.judge(demand(items.len() == 1, RESULTS_OF_RESPONSE, format_args!("one result, not {}", items.len())))?;
        items.pop()
    }
}
