//! Forced responses to the requests that only nodes send: those to the controller, and markers.

use protocol::messages::*;
use protocol::{ApiKey, Chunks};

use crate::forced::refusal::{ForcedError, each};

/// The response to a request of this family.
pub fn response(refusal: &ForcedError<'_>) -> Option<Chunks> {
    match refusal.request.frame.api {
        ApiKey::AlterPartition => {
            refusal.of(|_: &AlterPartitionRequest, error_code| m!(AlterPartitionResponse { error_code }))
        }
        ApiKey::BrokerHeartbeat => {
            refusal.of(|_: &BrokerHeartbeatRequest, error_code| m!(BrokerHeartbeatResponse { error_code }))
        }
        ApiKey::BrokerRegistration => {
            refusal.of(|_: &BrokerRegistrationRequest, error_code| m!(BrokerRegistrationResponse { error_code }))
        }
        ApiKey::AllocateProducerIds => {
            refusal.of(|_: &AllocateProducerIdsRequest, error_code| m!(AllocateProducerIdsResponse { error_code }))
        }
        ApiKey::Envelope => refusal.of(|_: &EnvelopeRequest, error_code| m!(EnvelopeResponse { error_code })),
        ApiKey::WriteTxnMarkers => refusal.of(write_txn_markers),
        _ => None,
    }
}

fn write_txn_markers(request: &WriteTxnMarkersRequest, error_code: i16) -> WriteTxnMarkersResponse {
    let markers = each(&request.markers, |marker| {
        let topics = each(&marker.topics, |topic| {
            let partitions = each(&topic.partition_indexes, |&partition_index| {
                m!(write_txn_markers_response::WritableTxnMarkerPartitionResult { partition_index, error_code })
            });
            m!(write_txn_markers_response::WritableTxnMarkerTopicResult { name: topic.name.clone(), partitions })
        });
        m!(write_txn_markers_response::WritableTxnMarkerResult { producer_id: marker.producer_id, topics })
    });
    m!(WriteTxnMarkersResponse { markers })
}
