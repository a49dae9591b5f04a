//! The interface to the tasks of the link, and their start.

use std::sync::Arc;

use config::Config;
use metadata::controller::LogReport;
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::{BrokerEpoch, Decoder, ErrorCode, Message as _, Request, Str, TopicIdPartition, Uuid};
use runtime::{Env, Observation, Post, inbox};
use tokio::sync::oneshot;
use transport::server::{RequestContext, RequestFrame, ServiceResponse};

use super::alter_partition::{self, IsrChange};
use super::assignments::Assignments;
use super::channel::{ControllerChannel, ControllerOptions};
use super::registration::{self, OnFatal, Start};
use super::status::{BrokerState, BrokerStatus, Shared};
use super::{forwarding, producer_ids};

/// The interface to the link. Clones are cheap.
#[derive(Clone, Debug)]
pub struct Handle {
    shared: Shared,
    broker: Post<registration::Message>,
    alters: Post<IsrChange>,
    assignments: Arc<Assignments>,
    forwards: Post<forwarding::Message>,
    creating: forwarding::Creating,
    auto: forwarding::AutoTopics,
    producer_ids: producer_ids::ProducerIds,
    env: Env,
    incarnation: Uuid,
}

impl Handle {
    /// The incarnation id with which this process has registered. Another process with the same node id has another
    /// one.
    pub const fn incarnation(&self) -> Uuid {
        self.incarnation
    }

    /// The present state and epoch.
    pub fn status(&self) -> BrokerStatus {
        self.shared.status()
    }

    /// Reports that the logs are recovered and the first image is applied: the controller may unfence the broker.
    pub fn ready(&self) {
        self.broker.post(registration::Message::Ready);
    }

    /// Repeats the registration with the same incarnation, since the controller may now store more of it than before.
    pub fn register_again(&self) {
        self.broker.post(registration::Message::RegisterAgain);
    }

    /// Asks the controller to change an ISR. One request carries all waiting changes, and only one request is in
    /// flight.
    pub fn alter_partition(&self, alter: IsrChange) {
        self.alters.post(alter);
    }

    /// Tells the controller the directory of a replica.
    pub(crate) fn assign_directory(&self, partition: TopicIdPartition, directory: Uuid) {
        self.assignments.send(&self.env, partition, directory);
    }

    /// Names a directory as offline in all further heartbeats. `reported` is used when a controller has taken one.
    pub(crate) fn directory_failed(&self, directory: Uuid, reported: oneshot::Sender<()>) {
        self.broker.post(registration::Message::DirectoryFailed { directory, reported });
    }

    /// Names these directories as cordoned in all further heartbeats.
    pub(crate) fn cordon(&self, directories: Vec<Uuid>) {
        self.broker.post(registration::Message::Cordon(directories));
    }

    /// Lists a replica as corrupt in all further heartbeats, or stops doing so.
    pub(crate) fn report_corruption(&self, replica: TopicIdPartition, is_corrupt: bool) {
        self.broker.post(registration::Message::Corruption(replica, is_corrupt));
    }

    pub(crate) fn report_log(&self, replica: TopicIdPartition, report: Option<LogReport>) {
        self.broker.post(registration::Message::LogReport(replica, report));
    }

    /// Sends a client's request to the active controller in an Envelope. The response is the controller's response, or
    /// an error response if there is none. The request is queued when this returns.
    pub fn forward(&self, context: &RequestContext, frame: &RequestFrame) -> ServiceResponse {
        let (reply, response) = oneshot::channel();
        let forward = forwarding::Forward::new(context, frame.whole().clone(), reply);
        self.forwards.post(forwarding::Message::Forward(Box::new(forward)));
        let context = context.clone();
        let frame = frame.clone();
        ServiceResponse::later(async move {
            let result = response.await.unwrap_or(Err(forwarding::ForwardError::TimedOut));
            forwarding::reply(&context, &frame, result)
        })
    }

    /// Sends `request` to the active controller instead of the client's own request, in the client's version. The
    /// future returns the controller's response, or the error code if there is none.
    ///
    /// # Panics
    /// If the client's version cannot express `request`.
    pub fn forward_instead<R: Request>(
        &self,
        context: &RequestContext,
        request: &R,
    ) -> impl Future<Output = Result<R::Response, ErrorCode>> + Send + 'static {
        let version = context.api_version;
        let client_id = Some(context.client_id.clone());
        let frame = request.to_frame(version, context.correlation_id, client_id).expect("a part of what was read");
        let (reply, response) = oneshot::channel();
        self.forwards.post(forwarding::Message::Forward(Box::new(forwarding::Forward::new(context, frame, reply))));
        async move {
            let body =
                response.await.unwrap_or(Err(forwarding::ForwardError::TimedOut)).map_err(|error| error.code())?;
            R::Response::decode(&mut Decoder::new(body), version).map_err(|_| ErrorCode::UnknownServerError)
        }
    }

    /// Creates topics that clients asked for (`auto.create.topics.enable`) with the default settings. No name is sent
    /// twice at the same time. Success shows in the metadata.
    pub fn create_topics_in_background(&self, names: Vec<Str>) {
        let names = self.creating.begin(names);
        if !names.is_empty() {
            let topics = names.into_iter().map(|name| self.auto.topic(name)).collect();
            self.forwards.post(forwarding::Message::Create(topics));
        }
    }

    /// Creates a topic with settings of its own, like
    /// [`create_topics_in_background`](Self::create_topics_in_background).
    pub fn create_topic_in_background(&self, topic: CreatableTopic) {
        if !self.creating.begin(vec![topic.name.clone()]).is_empty() {
            self.forwards.post(forwarding::Message::Create(vec![topic]));
        }
    }

    /// A new producer id. `None` if there is none at present; then a block of ids has been requested from the
    /// controller.
    pub fn take_producer_id(&self) -> Option<i64> {
        let id = self.producer_ids.take();
        if let Some(id) = id {
            self.env.observe(Observation::ProducerIdGiven { id });
        }
        id
    }

    /// Controlled shutdown: waits until the controller has moved all leadership away from this broker, at most five
    /// minutes. Afterwards the broker sends no heartbeats and may stop.
    pub async fn controlled_shutdown(&self) {
        let (done, over) = oneshot::channel();
        self.broker.post(registration::Message::Shutdown(done));
        drop(over.await);
    }
}

/// Starts the tasks. The broker registers at once, and is unfenced once it has caught up and called [`Handle::ready`].
pub fn start(start: Start<'_>, on_fatal: OnFatal) -> Handle {
    let env = start.env;
    let options = ControllerOptions::new(start.config);
    let channel = || ControllerChannel::new(env, start.quorum.clone(), options.clone());
    let shared = Shared::new(BrokerStatus { state: BrokerState::Starting, epoch: BrokerEpoch::NONE });

    // The inboxes need no bound: they hold at most one change for each partition, one request for each slot of a
    // connection's pipeline, and a few other messages.
    let (alters, alter_inbox) = inbox(usize::MAX);
    let (forwards, forward_inbox) = inbox(usize::MAX);
    let (broker, broker_inbox) = inbox(usize::MAX);
    let node = start.config.node_id;
    env.spawn_detached("alter-partition", alter_partition::run(node, shared.clone(), channel(), alter_inbox));
    let numbers = &start.config.numbers;
    let own = |name| start.config.chosen(name);
    let creating = forwarding::Creating::default();
    let auto = forwarding::AutoTopics {
        // A default from this broker's own file counts. Without one the controller decides.
        num_partitions: own("num.partitions").and_then(|count| count.try_into().ok()).unwrap_or(-1),
        replication_factor: own("default.replication.factor").and_then(|count| count.try_into().ok()).unwrap_or(-1),
        timeout: Config::ms(numbers.request_timeout_ms),
    };
    env.spawn_detached("forwarding", forwarding::run(env.clone(), channel(), creating.clone(), auto, forward_inbox));
    let (requester, requesters) = inbox(usize::MAX);
    let producer_ids = producer_ids::ProducerIds::new(requester);
    env.spawn_detached(
        "producer-ids",
        producer_ids::run(env.clone(), node, shared.clone(), channel(), producer_ids.clone(), requesters),
    );
    let life = registration::Life::new(&start, shared.clone(), channel(), producer_ids.clone(), on_fatal);
    let incarnation = life.incarnation();
    env.spawn_detached("lifecycle", life.run(broker_inbox));
    let assignments = Arc::new(Assignments::new(node, shared.clone(), channel()));
    Handle {
        shared,
        broker,
        alters,
        assignments,
        forwards,
        creating,
        auto,
        producer_ids,
        env: env.clone(),
        incarnation,
    }
}
