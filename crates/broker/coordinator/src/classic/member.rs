//! One member of a classic group.

use std::time::Duration;

use collections::SortedSet;
use protocol::messages::JoinGroupRequest;
use protocol::messages::group_metadata_value::MemberMetadata;
use protocol::{Bytes, Monotonic, Str};

use crate::journal::Token;
use crate::request::Caller;

use super::embedded::{read_assignment, read_subscription};

/// See the module's documentation.
#[derive(Clone, Debug)]
pub struct Member {
    /// `group.instance.id` of a static member (KIP-345).
    pub instance: Option<Str>,
    pub client_id: Str,
    pub client_host: Str,
    pub rebalance_timeout: Duration,
    pub session_timeout: Duration,
    /// The protocols that it supports, the preferred one first, each with the member's metadata.
    pub protocols: Vec<(Str, Bytes)>,
    /// What the leader assigned to it in the present generation.
    pub assignment: Bytes,
    /// Its JoinGroup request that waits.
    pub join: Option<Token>,
    /// Its SyncGroup request that waits.
    pub sync: Option<Token>,
    /// When it is removed unless it is heard from.
    pub session_until: Monotonic,
    /// Whether its first JoinGroup request still waits. It cannot send heartbeats yet.
    pub is_new: bool,
}

impl Member {
    /// A member that joins.
    pub fn new(caller: &Caller, request: &JoinGroupRequest) -> Self {
        let mut member = Self {
            instance: request.group_instance_id.as_ref().map(Str::detached),
            client_id: caller.client_id.detached(),
            client_host: caller.host.clone(),
            rebalance_timeout: Duration::ZERO,
            session_timeout: Duration::ZERO,
            protocols: Vec::new(),
            assignment: Bytes::new(),
            join: None,
            sync: None,
            session_until: Monotonic::NEVER,
            is_new: true,
        };
        member.update(request);
        member
    }

    /// A member as the last record of its group has it. `protocol` is the protocol of the group.
    pub fn loaded(record: &MemberMetadata, protocol: &Str) -> Self {
        Self {
            instance: record.group_instance_id.clone(),
            client_id: record.client_id.clone(),
            client_host: record.client_host.clone(),
            rebalance_timeout: milliseconds(rebalance_ms(record.rebalance_timeout, record.session_timeout)),
            session_timeout: milliseconds(record.session_timeout),
            protocols: vec![(protocol.clone(), record.subscription.clone())],
            assignment: record.assignment.clone(),
            join: None,
            sync: None,
            session_until: Monotonic::NEVER,
            is_new: false,
        }
    }

    /// Takes over what the member says when it joins again.
    pub fn update(&mut self, request: &JoinGroupRequest) {
        let protocols = request.protocols.iter();
        self.protocols = protocols.map(|it| (it.name.detached(), Bytes::copy_from_slice(&it.metadata))).collect();
        self.session_timeout = milliseconds(request.session_timeout_ms);
        self.rebalance_timeout = milliseconds(rebalance_ms(request.rebalance_timeout_ms, request.session_timeout_ms));
    }

    /// Whether a request names the same protocols with the same metadata.
    pub fn matches(&self, request: &JoinGroupRequest) -> bool {
        let same = |(ours, theirs): (&(Str, Bytes), &_)| {
            let theirs: &protocol::messages::join_group_request::JoinGroupRequestProtocol = theirs;
            ours.0 == theirs.name && ours.1 == theirs.metadata
        };
        self.protocols.len() == request.protocols.len() && self.protocols.iter().zip(&request.protocols).all(same)
    }

    /// Its metadata for a protocol.
    pub fn metadata(&self, protocol: &str) -> Bytes {
        let found = self.protocols.iter().find(|(name, _)| *name == *protocol);
        found.map(|(_, metadata)| metadata.clone()).unwrap_or_default()
    }

    /// Whether it was told to give up partitions, which get their next owner only when it joins again (KIP-429).
    pub(crate) fn owes_rejoin(&self, protocol: &str) -> bool {
        if protocol != "cooperative-sticky" {
            return false;
        }
        let Some(owned) = read_subscription(&self.metadata(protocol)) else { return false };
        let Some(assigned) = read_assignment(&self.assignment) else { return false };
        let assigned: SortedSet<_> = assigned
            .assigned_partitions
            .iter()
            .flat_map(|it| it.partitions.iter().map(|partition| (&it.topic, partition)))
            .collect();
        owned
            .owned_partitions
            .iter()
            .any(|it| it.partitions.iter().any(|partition| !assigned.contains(&(&it.topic, partition))))
    }

    /// The member's part of the group's record.
    pub fn record(&self, id: &Str, protocol: &str) -> MemberMetadata {
        MemberMetadata {
            member_id: id.clone(),
            group_instance_id: self.instance.clone(),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            rebalance_timeout: in_milliseconds(self.rebalance_timeout),
            session_timeout: in_milliseconds(self.session_timeout),
            subscription: self.metadata(protocol),
            assignment: self.assignment.clone(),
            ..Default::default()
        }
    }
}

/// The rebalance timeout of a request or a record. Their first versions have one timeout for both.
pub const fn rebalance_ms(rebalance: i32, session: i32) -> i32 {
    if rebalance == -1 { session } else { rebalance }
}

/// A timeout of a client. A negative one is over at once.
pub fn milliseconds(number: i32) -> Duration {
    Duration::from_millis(u64::try_from(number).unwrap_or(0))
}

fn in_milliseconds(time: Duration) -> i32 {
    i32::try_from(time.as_millis()).unwrap_or(i32::MAX)
}
