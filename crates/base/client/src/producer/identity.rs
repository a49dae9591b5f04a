//! The producer id of an idempotent producer, which any broker can assign (InitProducerId).

use std::time::Duration;

use protocol::ErrorCode;
use protocol::messages::{InitProducerIdRequest, InitProducerIdResponse};
use transport::client::RpcError;

use crate::cluster::{Cluster, ClusterError};
use crate::refresh::Refresh;
use crate::wake::Wake;

/// The latest producer id, and when to request another one.
#[derive(Default)]
pub(super) struct ProducerIdState {
    id: Option<i64>,
    pub(super) request_schedule: Refresh,
}

impl ProducerIdState {
    /// The producer id, unless it is missing or equals `unusable`. In those cases a request for a new one is scheduled.
    pub(super) fn usable_id(&mut self, unusable: Option<i64>) -> Option<i64> {
        let id = self.id.filter(|id| Some(*id) != unusable);
        self.request_schedule.wanted |= id.is_none();
        id
    }

    /// When to send the next InitProducerId request.
    pub(super) fn due(&self) -> Wake {
        if self.request_schedule.wanted { self.request_schedule.due(Duration::MAX) } else { Wake::NEVER }
    }

    /// Stores the id from a response. Returns an error only if it is not retriable.
    pub(super) fn on_response(&mut self, response: Result<i64, ClusterError>) -> Result<(), ClusterError> {
        match response {
            Ok(id) => {
                self.id = Some(id);
                self.request_schedule.wanted = false;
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
