//! The interface to the share-partitions of a broker.

use std::sync::{Arc, OnceLock};

use config::Config;
use coordinator::share_partition::OPENING_EPOCH;
use protocol::ErrorCode;
use runtime::{Env, Post, inbox};
use tokio::sync::oneshot;
use transport::server::Feedback;

use super::message::{Answer, Connection, Message, Request};
use super::state::{Leader, Node};
use crate::image::ImageCell;
use crate::shard::Shards;
use crate::share_state::StateClient;

/// The task starts with the first request, and ends when this is dropped.
pub struct ShareLeader {
    node: Node,
    post: OnceLock<Post<Message>>,
}

impl ShareLeader {
    pub fn new(env: &Env, config: &Arc<Config>, image: &ImageCell, shards: &Shards) -> Self {
        let node = Node {
            env: env.clone(),
            config: Arc::clone(config),
            image: image.clone(),
            shards: shards.clone(),
            coordinators: StateClient::new(env.clone(), Arc::clone(config), image.clone()),
        };
        Self { node, post: OnceLock::new() }
    }

    /// `feedback` is that of the request's connection.
    pub fn submit(&self, request: Request, feedback: &Feedback) -> oneshot::Receiver<Result<Answer, ErrorCode>> {
        let post = self.post.get_or_init(|| {
            // The inbox needs no bound: connections limit their requests in flight.
            let (post, inbox) = inbox(usize::MAX);
            self.node.env.spawn_detached("share-partitions", Leader::new(self.node.clone(), post.clone()).run(inbox));
            post
        });
        if let Some(fetch) = &request.fetch
            && request.epoch == OPENING_EPOCH
        {
            feedback.attach(|| ConnectionGuard { connection: fetch.connection.clone(), post: post.clone() });
        }
        let (responder, answer) = oneshot::channel();
        post.post(Message::Request(Box::new(request), responder));
        answer
    }
}

impl Drop for ShareLeader {
    fn drop(&mut self) {
        if let Some(post) = self.post.get() {
            post.post(Message::Stop);
        }
    }
}

/// Ends the sessions of a connection when that is closed.
struct ConnectionGuard {
    connection: Connection,
    post: Post<Message>,
}

impl Drop for ConnectionGuard {
    fn drop(&mut self) {
        self.post.post(Message::Disconnected(self.connection.clone()));
    }
}
