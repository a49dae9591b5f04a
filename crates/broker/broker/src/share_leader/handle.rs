//! [`ShareLeader`]: the interface through which the handlers reach this broker's share-partitions.

use std::sync::{Arc, OnceLock};

use config::Config;
use coordinator::share_partition::OPENING_EPOCH;
use protocol::ErrorCode;
use runtime::{Env, Post, inbox};
use tokio::sync::oneshot;
use transport::server::Feedback;

use super::message::{Connection, Message, Request, RequestResult};
use super::state::{BrokerParts, LeaderTask};
use crate::image::ImageCell;
use crate::shard::Shards;
use crate::share_state::StateClient;

/// A handle to the share leader's task. The task starts with the first request, and stops when the handle is dropped.
pub struct ShareLeader {
    broker: BrokerParts,
    sender: OnceLock<Post<Message>>,
}

impl ShareLeader {
    pub fn new(env: &Env, config: &Arc<Config>, image: &ImageCell, shards: &Shards) -> Self {
        let broker = BrokerParts {
            env: env.clone(),
            config: Arc::clone(config),
            image: image.clone(),
            shards: shards.clone(),
            coordinators: StateClient::new(env.clone(), Arc::clone(config), image.clone()),
        };
        Self { broker, sender: OnceLock::new() }
    }

    /// Passes a request to the task, and returns the receiver of its result. `feedback` belongs to the request's
    /// connection.
    pub fn submit(&self, request: Request, feedback: &Feedback) -> oneshot::Receiver<Result<RequestResult, ErrorCode>> {
        let sender = self.sender.get_or_init(|| {
            // The inbox needs no bound: connections limit their requests in flight.
            let (sender, inbox) = inbox(usize::MAX);
            self.broker
                .env
                .spawn_detached("share-partitions", LeaderTask::new(self.broker.clone(), sender.clone()).run(inbox));
            sender
        });

        // Tie a new share session to its connection.
        if let Some(fetch) = &request.fetch
            && request.epoch == OPENING_EPOCH
        {
            feedback.attach(|| ConnectionGuard { connection: fetch.connection.clone(), sender: sender.clone() });
        }

        let (responder, result) = oneshot::channel();
        sender.post(Message::Request(Box::new(request), responder));
        result
    }
}

impl Drop for ShareLeader {
    fn drop(&mut self) {
        if let Some(sender) = self.sender.get() {
            sender.post(Message::Stop);
        }
    }
}

/// Ends the share sessions of a connection when the connection closes.
struct ConnectionGuard {
    connection: Connection,
    sender: Post<Message>,
}

impl Drop for ConnectionGuard {
    fn drop(&mut self) {
        self.sender.post(Message::Disconnected(self.connection.clone()));
    }
}
