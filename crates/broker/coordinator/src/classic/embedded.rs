//! What classic consumers tell each other in bytes that the broker passes on: subscriptions and assignments.

use protocol::messages::{ConsumerProtocolAssignment, ConsumerProtocolSubscription, Message};
use protocol::{Bytes, Decoder, versioned};

/// Larger metadata takes too long to read. This is enough for tens of thousands of topics.
const METADATA_MAX: usize = 2 << 20;

/// Reads the metadata of a consumer.
pub(crate) fn read_subscription(metadata: &Bytes) -> Option<ConsumerProtocolSubscription> {
    if metadata.len() > METADATA_MAX { None } else { versioned::read_known(metadata).ok() }
}

/// Reads what a consumer was assigned. Without bytes it is nothing.
pub(crate) fn read_assignment(assignment: &Bytes) -> Option<ConsumerProtocolAssignment> {
    if assignment.is_empty() {
        Some(ConsumerProtocolAssignment::default())
    } else {
        versioned::read_known(assignment).ok()
    }
}

/// The bytes of an assignment, in the version of its consumer's metadata.
pub fn written(metadata: &Bytes, assignment: &ConsumerProtocolAssignment) -> Bytes {
    let newest = *ConsumerProtocolAssignment::VERSIONS.end();
    let version = Decoder::from(metadata.clone()).i16().unwrap_or(0).clamp(0, newest);
    versioned::write(assignment, version).expect("names and numbers of existing topics fit")
}
