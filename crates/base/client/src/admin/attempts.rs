//! The retries of one admin request, until `default.api.timeout.ms` expires.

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
    last_error: String,
    /// Whether a broker has responded NOT_CONTROLLER. With ZooKeeper, brokers do not forward requests.
    needs_controller: bool,
}

impl<'a> Attempts<'a> {
    pub fn new(cluster: &'a Cluster, random: &'a Mutex<ChaCha8Rng>) -> Self {
        let deadline = cluster.env().mono() + cluster.config().default_api_timeout;
        Self { cluster, random, deadline, failures: 0, last_error: "no node responded".into(), needs_controller: false }
    }

    fn timed_out(&self) -> AdminError {
        AdminError::TimedOut(self.last_error.clone())
    }

    /// Runs an attempt, and fails if the deadline passes first.
    pub async fn with_deadline<F: Future>(&self, attempt: F) -> Result<F::Output, AdminError> {
        let result = self.cluster.env().timeout_at(self.deadline, attempt).await;
        result.map_err(|_| self.timed_out())
    }

    /// Sends a request for the controller once: through any broker, or directly after a NOT_CONTROLLER error.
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
        self.with_deadline(attempt).await
    }

    /// Records an error code from a response.
    pub fn record_error(&mut self, code: i16) {
        self.needs_controller |= code == ErrorCode::NotController.code();
    }

    /// Waits before the next attempt. Fails with `reason` if the back-off would pass the deadline.
    pub async fn back_off(&mut self, reason: String) -> Result<(), AdminError> {
        self.last_error = reason;
        self.failures += 1;
        let env = self.cluster.env();
        let config = self.cluster.config();
        let backoff = {
            let mut random = lock(self.random);
            config.backoff().wake(env.mono(), self.failures, &mut random)
        };
        if backoff.at >= self.deadline {
            return Err(self.timed_out());
        }
        env.sleep_until(backoff.at).await;
        backoff.report(env.mono());
        Ok(())
    }
}

/// Describes a retriable transport error. An unsupported version or an encoding error is returned as a final error.
pub(super) fn retry_reason(error: impl Into<ClusterError>) -> Result<String, AdminError> {
    match error.into() {
        ClusterError::Rpc(error @ (RpcError::UnsupportedVersion { .. } | RpcError::Encode(_))) => {
            Err(AdminError::Code { code: ErrorCode::UnsupportedVersion, message: error.to_string() })
        }
        error => Ok(error.to_string()),
    }
}
