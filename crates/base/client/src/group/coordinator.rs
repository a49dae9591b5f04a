//! Finds the coordinator of the group. Its requests have a connection of their own, because a JoinGroup holds back all
//! later responses.

use protocol::messages::FindCoordinatorRequest;
use protocol::messages::FindCoordinatorResponse;
use protocol::{ErrorCode, Monotonic};
use transport::client::Channel;

use super::{Event, GroupConsumer};
use crate::cluster::ClusterError;
use crate::metadata::address;
use crate::wake::Wake;

/// The key type of groups.
const GROUP: i8 = 0;

impl GroupConsumer {
    /// The way to the coordinator. If it is unknown, a request is sent, and the error says when to look again.
    pub(super) fn channel(&mut self, now: Monotonic) -> Result<Channel, Wake> {
        if let Some(channel) = &self.coordinator {
            return Ok(channel.clone());
        }
        if self.finding {
            return Err(Wake::NEVER);
        }
        if self.finds.not_before.at > now {
            return Err(self.finds.not_before);
        }
        self.finding = true;
        let request = FindCoordinatorRequest {
            key_type: GROUP,
            coordinator_keys: vec![self.config().group_id.clone()],
            ..Default::default()
        };
        let cluster = self.cluster().clone();
        let events = self.events.clone();
        self.cluster().env().spawn_detached("group-coordinator", async move {
            let result = cluster.ask_anybody(&request).await;
            events.post(Event::Found(result));
        });
        Err(Wake::NEVER)
    }

    pub(super) fn found(&mut self, result: Result<FindCoordinatorResponse, ClusterError>) {
        self.finding = false;
        let response = result.unwrap_or_default();
        let Some(found) = response.coordinators.first() else { return self.not_found() };
        match ErrorCode::from_code(found.error_code) {
            ErrorCode::None => {
                self.finds.succeeded();
                let env = self.cluster().env();
                let options = self.config().channel_options();
                self.coordinator = Some(Channel::new(env, address(&found.host, found.port), options));
            }
            error if error.is_retriable() => self.not_found(),
            error => self.fail(error),
        }
    }

    fn not_found(&mut self) {
        let now = self.now();
        let backoff = self.config().backoff();
        self.finds.failed(now, backoff, &mut self.random);
    }

    /// The broker does not coordinate the group any more, or does not respond.
    pub(super) fn coordinator_is_gone(&mut self) {
        instrument::sometimes!("group_coordinator_lost");
        if self.coordinator.take().is_some() {
            self.not_found();
        }
    }
}
