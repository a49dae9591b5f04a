//! Starts the tasks of the controller link, and provides the interface to them.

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
use super::status::{BrokerState, BrokerStatus, SharedStatus};
use super::{forwarding, producer_ids};

/// The interface to the controller link. Clones are cheap.
#[derive(Clone, Debug)]
pub struct Handle {
    status: SharedStatus,
    lifecycle_task: Post<registration::Message>,
    isr_changes: Post<IsrChange>,
    assignments: Arc<Assignments>,
    forwards: Post<forwarding::Message>,
    creating: forwarding::TopicsBeingCreated,
    auto_topic_settings: forwarding::AutoTopicSettings,
    producer_ids: producer_ids::ProducerIds,
    env: Env,
    incarnation: Uuid,
}

impl Handle {
    /// The incarnation id with which this process registers. It tells this process from others with the same node id.
    pub const fn incarnation(&self) -> Uuid {
        self.incarnation
    }

    /// The broker's current state and epoch.
    pub fn status(&self) -> BrokerStatus {
        self.status.get()
    }

    /// Reports that the logs are recovered and the first image is applied: the controller may unfence the broker.
    pub fn ready(&self) {
        self.lifecycle_task.post(registration::Message::Ready);
    }

    /// Registers again with the same incarnation id. After an upgrade of `metadata.version`, the controller can store
    /// parts of the registration that it had to drop before.
    pub(crate) fn register_again(&self) {
        self.lifecycle_task.post(registration::Message::RegisterAgain);
    }

    /// Asks the controller to change an ISR. Changes are batched, and only one request is in flight.
    pub fn alter_partition(&self, change: IsrChange) {
        self.isr_changes.post(change);
    }

    /// Tells the controller the directory of a replica.
    pub(crate) fn assign_directory(&self, partition: TopicIdPartition, directory: Uuid) {
        self.assignments.send(&self.env, partition, directory);
    }

    /// Reports a directory as offline in all further heartbeats. `reported` is signalled once the controller has
    /// accepted such a heartbeat.
    pub(crate) fn directory_failed(&self, directory: Uuid, reported: oneshot::Sender<()>) {
        self.lifecycle_task.post(registration::Message::DirectoryFailed { directory, reported });
    }

    /// Reports these directories as cordoned in all further heartbeats.
    pub(crate) fn cordon(&self, directories: Vec<Uuid>) {
        self.lifecycle_task.post(registration::Message::Cordon(directories));
    }

    /// Reports a replica as corrupt in all further heartbeats, or stops doing so.
    pub(crate) fn report_corruption(&self, replica: TopicIdPartition, is_corrupt: bool) {
        self.lifecycle_task.post(registration::Message::Corruption(replica, is_corrupt));
    }

    /// Reports the state of a replica's log in all further heartbeats, for leader elections. `None` ends the reports.
    pub(crate) fn report_log(&self, replica: TopicIdPartition, report: Option<LogReport>) {
        self.lifecycle_task.post(registration::Message::LogReport(replica, report));
    }

    /// Forwards a client's request to the active controller in an Envelope. The client gets the controller's response,
    /// or an error if forwarding fails. The request is queued before this returns, so requests keep their order.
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

    /// Forwards `request` in place of the client's original request, with the client's principal and request version.
    /// The future returns the controller's response, or an error code if forwarding fails.
    ///
    /// # Panics
    /// If `request` cannot be encoded in the client's version.
    pub(crate) fn forward_instead<R: Request>(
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

    /// Creates topics that clients have asked for (`auto.create.topics.enable`), with the default settings. A topic
    /// that is already being created is skipped. The caller sees the result in the metadata.
    pub fn create_topics_in_background(&self, names: Vec<Str>) {
        let names = self.creating.begin(names);
        if !names.is_empty() {
            let topics = names.into_iter().map(|name| self.auto_topic_settings.topic(name)).collect();
            self.forwards.post(forwarding::Message::Create(topics));
        }
    }

    /// Creates a topic with settings of its own, like
    /// [`create_topics_in_background`](Self::create_topics_in_background).
    pub(crate) fn create_topic_in_background(&self, topic: CreatableTopic) {
        if !self.creating.begin(vec![topic.name.clone()]).is_empty() {
            self.forwards.post(forwarding::Message::Create(vec![topic]));
        }
    }

    /// Returns an unused producer id. If there is none, it returns `None`, and a block of ids has been requested from
    /// the controller.
    pub(crate) fn take_producer_id(&self) -> Option<i64> {
        let id = self.producer_ids.take();
        if let Some(id) = id {
            self.env.observe(Observation::ProducerIdGiven { id });
        }
        id
    }

    /// Performs a controlled shutdown: waits for up to five minutes until the controller has moved all partition
    /// leadership away from this broker. Afterwards the broker sends no more heartbeats, and may stop.
    pub async fn controlled_shutdown(&self) {
        let (done, finished) = oneshot::channel();
        self.lifecycle_task.post(registration::Message::Shutdown(done));
        drop(finished.await);
    }
}

/// Starts the tasks. The broker registers at once, and is unfenced once it has caught up and called [`Handle::ready`].
pub fn start(start: Start<'_>, on_fatal: OnFatal) -> Handle {
    let env = start.env;
    let options = ControllerOptions::new(start.config);
    let channel = || ControllerChannel::new(env, start.quorum.clone(), options.clone());
    let status = SharedStatus::new(BrokerStatus { state: BrokerState::Starting, epoch: BrokerEpoch::NONE });

    // The inboxes need no bound: they hold at most one change for each partition, one request for each slot of a
    // connection's pipeline, and a few other messages.
    let (isr_changes, isr_change_inbox) = inbox(usize::MAX);
    let (forwards, forward_inbox) = inbox(usize::MAX);
    let (lifecycle_task, lifecycle_inbox) = inbox(usize::MAX);
    let node = start.config.node_id;
    env.spawn_detached("alter-partition", alter_partition::run(node, status.clone(), channel(), isr_change_inbox));

    let numbers = &start.config.numbers;
    let configured = |name| start.config.chosen(name);
    let creating = forwarding::TopicsBeingCreated::default();
    let auto_topic_settings = forwarding::AutoTopicSettings {
        // A default that is set in this broker's configuration takes precedence. With -1, the controller uses its own.
        num_partitions: configured("num.partitions").and_then(|count| count.try_into().ok()).unwrap_or(-1),
        replication_factor: configured("default.replication.factor")
            .and_then(|count| count.try_into().ok())
            .unwrap_or(-1),
        timeout: Config::ms(numbers.request_timeout_ms),
    };
    env.spawn_detached(
        "forwarding",
        forwarding::run(env.clone(), channel(), creating.clone(), auto_topic_settings, forward_inbox),
    );

    let (block_requests, block_request_inbox) = inbox(usize::MAX);
    let producer_ids = producer_ids::ProducerIds::new(block_requests);
    env.spawn_detached(
        "producer-ids",
        producer_ids::run(env.clone(), node, status.clone(), channel(), producer_ids.clone(), block_request_inbox),
    );

    let lifecycle = registration::Lifecycle::new(&start, status.clone(), channel(), producer_ids.clone(), on_fatal);
    let incarnation = lifecycle.incarnation();
    env.spawn_detached("lifecycle", lifecycle.run(lifecycle_inbox));

    let assignments = Arc::new(Assignments::new(node, status.clone(), channel()));
    Handle {
        status,
        lifecycle_task,
        isr_changes,
        assignments,
        forwards,
        creating,
        auto_topic_settings,
        producer_ids,
        env: env.clone(),
        incarnation,
    }
}
