//! The room that brokers have for replicas. Requests that would give a broker more are refused.
//!
//! A broker names its limit in each heartbeat, in a tagged field that Kafka's controllers ignore. The limit is soft
//! state: for a broker without a session the controller knows none.

use std::collections::BTreeMap;

use protocol::codec::RawTaggedField;
use protocol::messages::BrokerHeartbeatRequest;
use protocol::{ErrorCode, NodeId};

use super::Work;
use super::topics::Refusal;

/// The number of the tagged field, far above those that Kafka assigns.
const TAG: u32 = 16_000;

/// The most replicas that a broker can have.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReplicaLimit {
    replicas: u32,
    open_files: u32,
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

/// The brokers with a limit, and their replicas including those of the request so far.
pub(super) struct Room(BTreeMap<NodeId, (ReplicaLimit, usize)>);

impl Work<'_> {
    pub(super) fn room(&self) -> Room {
        let sessions = self.active.sessions.iter();
        let mut room: BTreeMap<_, _> = sessions.filter_map(|(id, session)| Some((*id, (session.limit?, 0)))).collect();
        if !room.is_empty() {
            for id in self.state.partitions.iter().flat_map(|(_, partition)| partition.replicas.iter()) {
                room.entry(*id).and_modify(|(_, replicas)| *replicas += 1);
            }
        }
        Room(room)
    }
}

impl Room {
    /// Takes room for one replica on each of `brokers`, or for none.
    pub(super) fn take<'a>(&mut self, brokers: impl IntoIterator<Item = &'a NodeId>) -> Result<(), Refusal> {
        let mut more = BTreeMap::<NodeId, usize>::new();
        for id in brokers.into_iter().filter(|id| self.0.contains_key(id)) {
            *more.entry(*id).or_default() += 1;
        }
        for (id, more) in &more {
            let (ReplicaLimit { replicas: most, open_files }, present) = self.0[id];
            if present + more > most as usize {
                let why = format!(
                    "broker {id} has {present} replicas and no room for {more} more: its limit of {open_files} open files \
                     allows {most}. Raise the limit (`ulimit -Hn`, `LimitNOFILE`) and restart the broker, or delete topics"
                );
                return Err((ErrorCode::PolicyViolation, why));
            }
        }
        for (id, more) in more {
            self.0.entry(id).and_modify(|(_, replicas)| *replicas += more);
        }
        Ok(())
    }
}
