//! [`ReplicaLimit`]: a broker names it in each heartbeat, in a tagged field that Kafka's controllers ignore.

use protocol::codec::RawTaggedField;
use protocol::messages::BrokerHeartbeatRequest;

/// The number of the tagged field, far above those that Kafka assigns.
const TAG: u32 = 16_000;

/// The most replicas that a broker can have.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReplicaLimit {
    pub(super) replicas: u32,
    pub(super) open_files: u32,
}

impl ReplicaLimit {
    /// `replicas` within a limit of `open_files`; `None` if that is as good as no limit.
    pub fn new(replicas: usize, open_files: usize) -> Option<Self> {
        Some(Self { replicas: replicas.try_into().ok()?, open_files: open_files.try_into().ok()? })
    }

    /// The field for a heartbeat.
    pub fn field(self) -> RawTaggedField {
        RawTaggedField { tag: TAG, data: [self.replicas.to_be_bytes(), self.open_files.to_be_bytes()].concat().into() }
    }

    pub(super) fn of(request: &BrokerHeartbeatRequest) -> Option<Self> {
        let field = request.unknown_tagged_fields.iter().find(|field| field.tag == TAG)?;
        let (replicas, rest) = field.data.split_first_chunk()?;
        Some(Self { replicas: u32::from_be_bytes(*replicas), open_files: u32::from_be_bytes(*rest.first_chunk()?) })
    }
}
