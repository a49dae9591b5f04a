//! Requests to a coordinator, which are repeated until they have a final response.

use std::time::Duration;

use instrument::{Timer, TimerKind};
use protocol::{ApiKey, ErrorCode, Request, Str};
use rand_chacha::ChaCha8Rng;
use transport::client::{Channel, RpcError, Translation};

use crate::backoff::RETRY;
use crate::cluster::{Cluster, ClusterError, Coordinated};
use crate::producer::SendError;
use crate::wake::Wake;

const ADD_AGAIN: Timer = Timer::fixed(TimerKind::Repeat, "the next attempt to add a partition to a transaction");

/// The pause of Java's producer while the last transaction keeps a partition from joining the next one.
const ADD_PARTITIONS_BACKOFF: Duration = Duration::from_millis(20);

/// The coordinator of a transactional id or of a group, on whichever broker it is.
#[derive(Debug)]
pub(super) struct Coordinator {
    cluster: Cluster,
    of: Coordinated,
    pub(super) key: Str,
    channel: Option<Channel>,
    random: ChaCha8Rng,
    /// The number of requests that got no response and may still arrive.
    pub(super) unanswered: u64,
    /// Whether all pauses between attempts have the same length, as those of Java's producer.
    pub(super) is_like_java: bool,
}

impl Coordinator {
    pub(super) fn new(cluster: &Cluster, of: Coordinated, key: Str) -> Self {
        let random = cluster.env().rng(&format!("coordinator of {key}"));
        Self { cluster: cluster.clone(), of, key, channel: None, random, unanswered: 0, is_like_java: false }
    }

    /// Repeats a request for `default.api.timeout.ms` while its error may pass. `code` finds the error in a response.
    pub(super) async fn call<R: Request + Clone>(
        &mut self,
        request: R,
        code: fn(&R::Response) -> i16,
    ) -> Result<R::Response, SendError> {
        self.call_translated(request, Translation::NONE, code).await
    }

    pub(super) async fn call_translated<R: Request + Clone>(
        &mut self,
        request: R,
        translation: Translation<R>,
        code: fn(&R::Response) -> i16,
    ) -> Result<R::Response, SendError> {
        let until = self.cluster.env().mono() + self.cluster.config().default_api_timeout;
        let mut failures = 0;
        loop {
            let result = match self.channel().await {
                Ok(channel) => {
                    let result = channel.send_translated(request.clone(), translation).await;
                    self.unanswered += u64::from(result.as_ref().is_err_and(RpcError::may_have_been_sent));
                    result.map_err(ClusterError::Rpc)
                }
                Err(error) => Err(error),
            };
            let error = match result {
                Ok(response) if code(&response) == 0 => return Ok(response),
                Ok(response) => ClusterError::Code(ErrorCode::from_code(code(&response))),
                Err(error) => error,
            };
            if !self.may_pass(&error) || self.cluster.env().mono() >= until {
                return Err(error.into());
            }
            failures += 1;
            let now = self.cluster.env().mono();
            let pause = match (R::KEY, error) {
                _ if !self.is_like_java => self.cluster.config().backoff().wake(now, failures, &mut self.random),
                (ApiKey::AddPartitionsToTxn, ClusterError::Code(ErrorCode::ConcurrentTransactions)) => {
                    Wake::after(now, ADD_PARTITIONS_BACKOFF, &ADD_AGAIN)
                }
                _ => Wake::after(now, self.cluster.config().retry_backoff, &RETRY),
            };
            self.cluster.env().sleep_until(pause.at).await;
            pause.report(self.cluster.env().mono());
        }
    }

    async fn channel(&mut self) -> Result<Channel, ClusterError> {
        let channel = match self.channel.take() {
            Some(channel) => channel,
            None => self.cluster.coordinator(self.of, &self.key).await?,
        };
        Ok(self.channel.insert(channel).clone())
    }

    /// Whether another attempt may succeed. Forgets the broker if another one may coordinate now.
    fn may_pass(&mut self, error: &ClusterError) -> bool {
        use ErrorCode as E;
        match error {
            ClusterError::Rpc(RpcError::UnsupportedVersion { .. }) => false,
            ClusterError::Code(E::NotCoordinator | E::CoordinatorNotAvailable | E::RequestTimedOut)
            | ClusterError::Rpc(_)
            | ClusterError::NoNodes => {
                self.channel = None;
                true
            }
            ClusterError::Code(code) => code.is_retriable(),
        }
    }
}
