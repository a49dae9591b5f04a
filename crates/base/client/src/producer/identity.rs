//! The id of an idempotent producer, which any broker assigns (InitProducerId).

use std::time::Duration;

use protocol::ErrorCode;
use protocol::messages::{InitProducerIdRequest, InitProducerIdResponse};
use transport::client::RpcError;

use crate::cluster::{Cluster, ClusterError};
use crate::refresh::Refresh;
use crate::wake::Wake;

/// The newest id, and whether another one is wanted.
#[derive(Default)]
pub(super) struct Identity {
    id: Option<i64>,
    pub(super) requesting: Refresh,
}

impl Identity {
    /// An id other than `spent`. If there is none, the producer will ask for one.
    pub(super) fn other_than(&mut self, spent: Option<i64>) -> Option<i64> {
        let id = self.id.filter(|id| Some(*id) != spent);
        self.requesting.wanted |= id.is_none();
        id
    }

    /// When to ask for an id.
    pub(super) fn due(&self) -> Wake {
        if self.requesting.wanted { self.requesting.due(Duration::MAX) } else { Wake::NEVER }
    }

    /// Takes over a response. Returns an error if no later attempt can succeed.
    pub(super) fn take(&mut self, response: Result<i64, ClusterError>) -> Result<(), ClusterError> {
        match response {
            Ok(id) => {
                self.id = Some(id);
                self.requesting.wanted = false;
            }
            Err(error @ ClusterError::Code(code)) if !code.is_retriable() => return Err(error),
            Err(error @ ClusterError::Rpc(RpcError::UnsupportedVersion { .. })) => return Err(error),
            Err(_) => {}
        }
        Ok(())
    }
}

/// Asks the brokers for an id until one responds.
pub(super) async fn request_id(cluster: &Cluster) -> Result<i64, ClusterError> {
    let request = InitProducerIdRequest {
        transactional_id: None,
        transaction_timeout_ms: i32::MAX,
        producer_id: -1,
        producer_epoch: -1,
        ..InitProducerIdRequest::default()
    };
    let response: InitProducerIdResponse = cluster.ask_anybody(&request).await?;
    match ErrorCode::from_code(response.error_code) {
        ErrorCode::None => Ok(response.producer_id),
        code => Err(ClusterError::Code(code)),
    }
}
