//! Producer ids for clients (KIP-98). The controller assigns them in blocks. The next block is requested before the
//! last one is used up, so that clients do not have to wait.

use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use protocol::messages::AllocateProducerIdsRequest;
use protocol::{ErrorCode, NodeId};
use runtime::{Env, Inbox, Post, lock};

use super::channel::ControllerChannel;
use super::status::Shared;

/// After this time a request for a block is given up. The next client that needs an id causes a new one.
const GIVE_UP: Duration = Duration::from_secs(60);

/// The available ids. Clones are cheap and share them.
#[derive(Clone, Debug)]
pub struct ProducerIds {
    known: Arc<Mutex<Blocks>>,
    requester: Post<()>,
}

#[derive(Debug, Default)]
struct Blocks {
    /// Ids that are not used yet. Invariant: no client of the cluster has received one of them.
    current: Range<i64>,
    /// If fewer ids than this are left, the next block is requested.
    few: i64,
    next: Option<Range<i64>>,
    /// Whether a block has been requested.
    requested: bool,
}

impl ProducerIds {
    pub fn new(requester: Post<()>) -> Self {
        Self { known: Arc::default(), requester }
    }

    /// A new id. `None` if none is available; then a block has been requested.
    pub fn take(&self) -> Option<i64> {
        let mut blocks = self.blocks();
        if blocks.current.is_empty()
            && let Some(next) = blocks.next.take()
        {
            // The next request is due when 90 % of a block are used.
            blocks.few = (next.end - next.start) / 10;
            blocks.current = next;
        }
        let id = blocks.current.next();
        self.request_in_time(&mut blocks);
        id
    }

    /// Requests the first block early: librdkafka repeats a failed request for an id only after 1.5 s.
    pub fn foresee(&self) {
        self.request_in_time(&mut self.blocks());
    }

    fn request_in_time(&self, blocks: &mut Blocks) {
        let left = blocks.current.end - blocks.current.start;
        if left <= blocks.few && blocks.next.is_none() && !blocks.requested {
            blocks.requested = true;
            self.requester.post(());
        }
    }

    fn blocks(&self) -> std::sync::MutexGuard<'_, Blocks> {
        lock(&self.known)
    }

    fn on_response(&self, block: Option<Range<i64>>) {
        let mut blocks = self.blocks();
        blocks.requested = false;
        if block.is_some() {
            blocks.next = block;
        }
    }
}

/// Requests blocks until no client can need one any more.
pub async fn run(
    env: Env,
    node: NodeId,
    shared: Shared,
    mut channel: ControllerChannel,
    ids: ProducerIds,
    mut inbox: Inbox<()>,
) {
    while inbox.recv().await.is_some() {
        let request = AllocateProducerIdsRequest {
            broker_id: node.0,
            broker_epoch: shared.status().epoch.0,
            ..Default::default()
        };
        let give_up = env.mono() + GIVE_UP;
        let not_controller = ErrorCode::NotController.code();
        let block = match channel.ask(&request, give_up, |it| it.error_code == not_controller).await {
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
    fn the_next_block_is_requested_once_and_in_time() {
        let (post, mut requested) = runtime::inbox(10);
        let ids = ProducerIds::new(post);
        ids.foresee();
        assert_eq!((ids.take(), ids.take()), (None, None), "none has come yet");
        assert_eq!((requested.try_recv(), requested.try_recv()), (Some(()), None));
        ids.on_response(Some(5000..5020));
        let first: Vec<_> = (0..18).filter_map(|_| ids.take()).collect();
        assert_eq!(first, (5000..5018).collect::<Vec<_>>());
        assert_eq!((requested.try_recv(), requested.try_recv()), (Some(()), None));
        ids.on_response(None);
        assert_eq!(ids.take(), Some(5018));
        assert_eq!(requested.try_recv(), Some(()), "what failed is asked for again");
        ids.on_response(Some(7000..7020));
        assert_eq!([ids.take(), ids.take(), ids.take()], [Some(5019), Some(7000), Some(7001)]);
    }
}
