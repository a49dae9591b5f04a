//! Sends requests to a transaction or group coordinator, and retries them until the response is final.

use std::time::Duration;

use instrument::{Timer, TimerKind};
use protocol::{ApiKey, ErrorCode, Request, Str};
use rand_chacha::ChaCha8Rng;
use transport::client::{Channel, RpcError, Translation};

use crate::backoff::RETRY;
use crate::cluster::{Cluster, ClusterError, Coordinated};
use crate::producer::SendError;
use crate::wake::Wake;

const ADD_PARTITIONS_RETRY_TIMER: Timer =
    Timer::fixed(TimerKind::Repeat, "the next attempt to add a partition to a transaction");

/// The back-off of Java's producer when AddPartitionsToTxn fails because the previous transaction is still completing.
const ADD_PARTITIONS_BACKOFF: Duration = Duration::from_millis(20);

/// A connection to the coordinator of a transactional id or group, which follows the coordinator when it moves.
#[derive(Debug)]
pub(super) struct Coordinator {
    cluster: Cluster,
    kind: Coordinated,
    pub(super) key: Str,
    channel: Option<Channel>,
    random: ChaCha8Rng,
    /// The number of requests that got no response and may still arrive.
    pub(super) unanswered: u64,
    /// Whether to use the constant back-offs of Java's producer instead of exponential ones.
    pub(super) is_like_java: bool,
}

impl Coordinator {
    pub(super) fn new(cluster: &Cluster, kind: Coordinated, key: Str) -> Self {
        let random = cluster.env().rng(&format!("coordinator of {key}"));
        Self { cluster: cluster.clone(), kind, key, channel: None, random, unanswered: 0, is_like_java: false }
    }

    /// Sends a request, and retries it after retriable errors for up to `default.api.timeout.ms`. `error_code_of`
    /// extracts the error code from a response.
    pub(super) async fn call<R: Request + Clone>(
        &mut self,
        request: R,
        error_code_of: fn(&R::Response) -> i16,
    ) -> Result<R::Response, SendError> {
        self.call_translated(request, Translation::NONE, error_code_of).await
    }

    pub(super) async fn call_translated<R: Request + Clone>(
        &mut self,
        request: R,
        translation: Translation<R>,
        error_code_of: fn(&R::Response) -> i16,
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
                Ok(response) if error_code_of(&response) == 0 => return Ok(response),
                Ok(response) => ClusterError::Code(ErrorCode::from_code(error_code_of(&response))),
                Err(error) => error,
            };
            if !self.should_retry(&error) || self.cluster.env().mono() >= until {
                return Err(error.into());
            }

            failures += 1;
            let now = self.cluster.env().mono();
            let backoff = match (R::KEY, error) {
                _ if !self.is_like_java => self.cluster.config().backoff().wake(now, failures, &mut self.random),
                (ApiKey::AddPartitionsToTxn, ClusterError::Code(ErrorCode::ConcurrentTransactions)) => {
                    Wake::after(now, ADD_PARTITIONS_BACKOFF, &ADD_PARTITIONS_RETRY_TIMER)
                }
                _ => Wake::after(now, self.cluster.config().retry_backoff, &RETRY),
            };
            self.cluster.env().sleep_until(backoff.at).await;
            backoff.report(self.cluster.env().mono());
        }
    }

    async fn channel(&mut self) -> Result<Channel, ClusterError> {
        let channel = match self.channel.take() {
            Some(channel) => channel,
            None => self.cluster.coordinator(self.kind, &self.key).await?,
        };
        Ok(self.channel.insert(channel).clone())
    }

    /// Whether an error is retriable. Also forgets the coordinator if it may have moved.
    fn should_retry(&mut self, error: &ClusterError) -> bool {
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
