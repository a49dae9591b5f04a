//! Producer ids for clients (KIP-98). The controller allocates them in blocks. The broker requests the next block
//! before the current one is used up, so that clients do not have to wait.

use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use protocol::messages::AllocateProducerIdsRequest;
use protocol::{ErrorCode, NodeId};
use runtime::{Env, Inbox, Post, lock};

use super::channel::ControllerChannel;
use super::status::SharedStatus;

/// How long a request for a block is retried. After that, the next client that needs an id triggers a new request.
const ALLOCATION_TIMEOUT: Duration = Duration::from_secs(60);

/// The producer ids that this broker can hand out. Clones are cheap, and share the ids.
#[derive(Clone, Debug)]
pub struct ProducerIds {
    blocks: Arc<Mutex<Blocks>>,
    requester: Post<()>,
}

#[derive(Debug, Default)]
struct Blocks {
    /// The unused ids of the current block. No client in the cluster has received any of them.
    current: Range<i64>,
    /// The next block is requested when no more than this number of ids is left.
    refill_threshold: i64,
    next: Option<Range<i64>>,
    /// Whether a request for a block is in flight.
    requested: bool,
}

impl ProducerIds {
    pub fn new(requester: Post<()>) -> Self {
        Self { blocks: Arc::default(), requester }
    }

    /// Returns an unused id. If there is none, it returns `None`, and a block has been requested.
    pub fn take(&self) -> Option<i64> {
        let mut blocks = self.blocks();
        if blocks.current.is_empty()
            && let Some(next) = blocks.next.take()
        {
            // Request the next block when 90 % of this one is used.
            blocks.refill_threshold = (next.end - next.start) / 10;
            blocks.current = next;
        }

        let id = blocks.current.next();
        self.request_block_if_low(&mut blocks);
        id
    }

    /// Requests the first block before any client needs it, because librdkafka waits 1.5 s before it retries a failed
    /// InitProducerId.
    pub(crate) fn prefetch(&self) {
        self.request_block_if_low(&mut self.blocks());
    }

    fn request_block_if_low(&self, blocks: &mut Blocks) {
        let left = blocks.current.end - blocks.current.start;
        if left <= blocks.refill_threshold && blocks.next.is_none() && !blocks.requested {
            blocks.requested = true;
            self.requester.post(());
        }
    }

    fn blocks(&self) -> std::sync::MutexGuard<'_, Blocks> {
        lock(&self.blocks)
    }

    fn on_response(&self, block: Option<Range<i64>>) {
        let mut blocks = self.blocks();
        blocks.requested = false;
        if block.is_some() {
            blocks.next = block;
        }
    }
}

/// Requests a block from the controller for each signal in `inbox`.
pub async fn run(
    env: Env,
    node: NodeId,
    status: SharedStatus,
    mut channel: ControllerChannel,
    ids: ProducerIds,
    mut inbox: Inbox<()>,
) {
    while inbox.recv().await.is_some() {
        let request =
            AllocateProducerIdsRequest { broker_id: node.0, broker_epoch: status.get().epoch.0, ..Default::default() };
        let deadline = env.mono() + ALLOCATION_TIMEOUT;
        let not_controller = ErrorCode::NotController.code();
        let block = match channel.ask(&request, deadline, |it| it.error_code == not_controller).await {
            Ok(response) if response.error_code == 0 => {
                let first = response.producer_id_start;
                let len = i64::from(response.producer_id_len);
                Some(first..first.saturating_add(len)).filter(|block| !block.is_empty())
            }
            Ok(response) => {
                let code = ErrorCode::from_code(response.error_code);
                tracing::warn!(%code, "cannot get a block of producer ids from the controller");
                None
            }
            Err(error) => {
                tracing::warn!(%error, "no producer ids");
                None
            }
        };

        ids.on_response(block);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_block_is_requested_once_when_a_tenth_is_left_and_again_after_a_failure() {
        let (post, mut requested) = runtime::inbox(10);
        let ids = ProducerIds::new(post);
        ids.prefetch();
        assert_eq!((ids.take(), ids.take()), (None, None), "no block has arrived yet");
        assert_eq!((requested.try_recv(), requested.try_recv()), (Some(()), None));

        // The request for the second block is sent when 2 of 20 ids are left.
        ids.on_response(Some(5000..5020));
        let first: Vec<_> = (0..18).filter_map(|_| ids.take()).collect();
        assert_eq!(first, (5000..5018).collect::<Vec<_>>());
        assert_eq!((requested.try_recv(), requested.try_recv()), (Some(()), None));

        // After a failed request, the next use of an id sends another.
        ids.on_response(None);
        assert_eq!(ids.take(), Some(5018));
        assert_eq!(requested.try_recv(), Some(()), "a failed request is repeated");

        // The first block is used up before the second one is started.
        ids.on_response(Some(7000..7020));
        assert_eq!([ids.take(), ids.take(), ids.take()], [Some(5019), Some(7000), Some(7001)]);
    }
}
