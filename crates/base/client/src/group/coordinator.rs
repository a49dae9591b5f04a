//! Finds the coordinator of the group. Its requests have a connection of their own, because a JoinGroup holds back all
//! later responses.

use protocol::Monotonic;
use protocol::messages::find_coordinator_response::Coordinator;
use transport::client::Channel;

use super::{Event, GroupConsumer};
use crate::cluster::{ClusterError, Coordinated};
use crate::metadata::address;
use crate::wake::Wake;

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
        let group = self.config().group_id.clone();
        let cluster = self.cluster().clone();
        let events = self.events.clone();
        self.cluster().env().spawn_detached("group-coordinator", async move {
            let result = cluster.find_coordinator(cluster.anybody(), Coordinated::Group, &group).await;
            events.post(Event::Found(result));
        });
        Err(Wake::NEVER)
    }

    pub(super) fn found(&mut self, result: Result<Coordinator, ClusterError>) {
        self.finding = false;
        match result {
            Ok(found) => {
                self.finds.succeeded();
                let env = self.cluster().env();
                let options = self.config().channel_options();
                self.coordinator = Some(Channel::new(env, address(&found.host, found.port), options));
            }
            Err(ClusterError::Code(error)) if !error.is_retriable() => self.fail(error),
            Err(_) => self.not_found(),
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
