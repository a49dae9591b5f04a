//! Finds the group coordinator. The member uses a separate connection to it, because a pending JoinGroup blocks all
//! later responses on its connection.

use protocol::Monotonic;
use protocol::messages::find_coordinator_response::Coordinator;
use transport::client::Channel;

use super::{Event, GroupConsumer};
use crate::cluster::{ClusterError, Coordinated};
use crate::metadata::address;
use crate::wake::Wake;

impl GroupConsumer {
    /// The channel to the coordinator. If the coordinator is unknown, this starts a lookup and returns the next wake-up
    /// time as the error.
    pub(super) fn coordinator_channel(&mut self, now: Monotonic) -> Result<Channel, Wake> {
        if let Some(channel) = &self.coordinator {
            return Ok(channel.clone());
        }
        if self.is_finding_coordinator {
            return Err(Wake::NEVER);
        }
        if self.find_coordinator_retries.not_before.at > now {
            return Err(self.find_coordinator_retries.not_before);
        }

        self.is_finding_coordinator = true;
        let group = self.config().group_id.clone();
        let cluster = self.cluster().clone();
        let events = self.events.clone();
        self.cluster().env().spawn_detached("group-coordinator", async move {
            let result = cluster.find_coordinator(cluster.anybody(), Coordinated::Group, &group).await;
            events.post(Event::FoundCoordinator(result));
        });
        Err(Wake::NEVER)
    }

    pub(super) fn on_find_coordinator_response(&mut self, result: Result<Coordinator, ClusterError>) {
        self.is_finding_coordinator = false;
        match result {
            Ok(found) => {
                self.find_coordinator_retries.succeeded();
                let env = self.cluster().env();
                let options = self.config().channel_options();
                self.coordinator = Some(Channel::new(env, address(&found.host, found.port), options));
            }
            Err(ClusterError::Code(error)) if !error.is_retriable() => self.fail(error),
            Err(_) => self.back_off_lookup(),
        }
    }

    fn back_off_lookup(&mut self) {
        let now = self.now();
        let backoff = self.config().backoff();
        self.find_coordinator_retries.failed(now, backoff, &mut self.random);
    }

    /// Forgets a coordinator that has moved or does not respond.
    pub(super) fn mark_coordinator_unknown(&mut self) {
        instrument::sometimes!("group_coordinator_lost");
        if self.coordinator.take().is_some() {
            self.back_off_lookup();
        }
    }
}
