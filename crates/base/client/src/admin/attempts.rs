//! The attempts at one request until `default.api.timeout.ms` is over.

use std::sync::Mutex;

use protocol::{ErrorCode, Monotonic, Request};
use rand_chacha::ChaCha8Rng;
use runtime::lock;
use transport::client::{RpcError, Translation};

use super::error::AdminError;
use crate::cluster::{Cluster, ClusterError};

pub(super) struct Attempts<'a> {
    cluster: &'a Cluster,
    random: &'a Mutex<ChaCha8Rng>,
    deadline: Monotonic,
    failures: u32,
    last: String,
    /// Whether a broker has responded NOT_CONTROLLER. With ZooKeeper, brokers do not forward requests.
    needs_controller: bool,
}

impl<'a> Attempts<'a> {
    pub fn new(cluster: &'a Cluster, random: &'a Mutex<ChaCha8Rng>) -> Self {
        let deadline = cluster.env().mono() + cluster.config().default_api_timeout;
        Self { cluster, random, deadline, failures: 0, last: "no node responded".into(), needs_controller: false }
    }

    fn timed_out(&self) -> AdminError {
        AdminError::TimedOut(self.last.clone())
    }

    /// The result of an attempt, if it comes in time.
    pub async fn within<F: Future>(&self, attempt: F) -> Result<F::Output, AdminError> {
        let result = self.cluster.env().timeout_at(self.deadline, attempt).await;
        result.map_err(|_| self.timed_out())
    }

    /// One attempt at a request that the controller decides.
    pub async fn ask_controller<R: Request + Clone>(
        &self,
        request: &R,
        translation: Translation<R>,
    ) -> Result<Result<R::Response, ClusterError>, AdminError> {
        let cluster = self.cluster;
        let attempt = async {
            let mut controller = None;
            if self.needs_controller {
                controller = cluster.refresh(&[]).await?.controller.and_then(|node| cluster.channel(node));
            }
            let channels = controller.map_or_else(|| cluster.anybody(), |channel| vec![channel]);
            cluster.ask_first(channels, request, translation).await
        };
        self.within(attempt).await
    }

    /// Takes note of an error in a response.
    pub fn saw(&mut self, code: i16) {
        self.needs_controller |= code == ErrorCode::NotController.code();
    }

    /// Waits before the next attempt, if there is time for one.
    pub async fn again(&mut self, why: String) -> Result<(), AdminError> {
        self.last = why;
        self.failures += 1;
        let env = self.cluster.env();
        let config = self.cluster.config();
        let rest = {
            let mut random = lock(self.random);
            config.backoff().wake(env.mono(), self.failures, &mut random)
        };
        if rest.at >= self.deadline {
            return Err(self.timed_out());
        }
        env.sleep_until(rest.at).await;
        rest.report(env.mono());
        Ok(())
    }
}

/// Why an attempt has no response. A request for which the brokers have no version is not worth another.
pub(super) fn passing(error: impl Into<ClusterError>) -> Result<String, AdminError> {
    match error.into() {
        ClusterError::Rpc(error @ (RpcError::UnsupportedVersion { .. } | RpcError::Encode(_))) => {
            Err(AdminError::Code { code: ErrorCode::UnsupportedVersion, message: error.to_string() })
        }
        error => Ok(error.to_string()),
    }
}
