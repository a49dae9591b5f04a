//! A request with its response, and the rules that hold for every API.

use std::ops::Deref;

use check::Reason;
use collections::SortedMap;
use protocol::run_time::Time;
use protocol::{ErrorCode, Offset, Request, TopicPartition};
use runtime::WireMessage;

use crate::checks::requests::judge::{Guarantee, Judge, rules};
use crate::checks::requests::parts::{Key, Partitioned};
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip, Unknown};
use crate::model::partition::lineage::View;
use crate::model::partition::versions::{States, Versions};
use crate::model::partition::written::WrittenLog;
use crate::model::replica::{Replica, Role};
use crate::reasons::TOO_LARGE;
use crate::words::Or;

rules! {
    /// Applies to the partition, group and transaction APIs. UNKNOWN_SERVER_ERROR is valid only for a batch that cannot
    /// be decompressed, or a change that is too large for the coordinator's log. Replicas must not return coordinator
    /// errors, and coordinators must not return replica errors.
    UNKNOWN_ERROR = "valid-accepted/unknown-error", "a response has an error code that is not valid for its API";
    /// Applies to the APIs with lists of partitions.
    PARTITIONS_OF_RESPONSE = "valid-accepted/partitions-of-response",
        "a response does not list each requested partition exactly once";
    /// Applies to the group and transaction APIs. Checks the coordinator's role.
    NOT_COORDINATOR = "stale-refused/not-coordinator",
        "a broker accepted a group or transaction request without being the coordinator";
}

/// What a request and its response say of one partition.
pub struct Paired<'a, A, B> {
    pub key: Key,
    pub asked: &'a A,
    pub result: &'a B,
}

/// A node has just written a response. The *window* of the exchange begins at `read_at` and ends now.
#[derive(Clone, Copy)]
pub struct Exchange<'a> {
    pub judge: Judge<'a>,
    pub request: &'a WireMessage,
    pub response: &'a WireMessage,
    pub read_at: Time,
    /// From when on no earlier response of the connection can have held this one up.
    pub free_at: Time,
}

impl<'a> Deref for Exchange<'a> {
    type Target = Judge<'a>;

    fn deref(&self) -> &Judge<'a> {
        &self.judge
    }
}

/// Errors that only the leaders of partitions give, and only to those who name the partition.
const OF_PARTITIONS: &[ErrorCode] = &[
    ErrorCode::NotLeaderOrFollower,
    ErrorCode::NotEnoughReplicas,
    ErrorCode::NotEnoughReplicasAfterAppend,
    ErrorCode::KafkaStorageError,
    ErrorCode::OffsetOutOfRange,
    ErrorCode::FencedLeaderEpoch,
    ErrorCode::UnknownLeaderEpoch,
    ErrorCode::MessageTooLarge,
    ErrorCode::RecordListTooLarge,
    ErrorCode::NetworkException,
];

/// Errors that only coordinators give, and only to those who look for one.
const OF_COORDINATORS: &[ErrorCode] =
    &[ErrorCode::NotCoordinator, ErrorCode::CoordinatorNotAvailable, ErrorCode::CoordinatorLoadInProgress];

impl<'a> Exchange<'a> {
    pub fn decode<R: Request>(&self) -> Ruling<(&'a R, &'a R::Response)> {
        Ok((self.request.decode().or_undecoded()?, self.response.decode().or_undecoded()?))
    }

    pub const fn on(self, partition: &'a TopicPartition) -> Self {
        Self { judge: self.judge.on(partition), ..self }
    }

    pub fn about(self, label: &'static str, name: &'a str) -> Self {
        Self { judge: self.judge.about(label, name), ..self }
    }

    /// Reads and checks an error code of a partition's replica.
    pub fn partition_error(&self, code: i16) -> ErrorCode {
        self.error(code, OF_COORDINATORS, None)
    }

    /// Reads and checks an error code of a coordinator.
    pub fn coordinator_error(&self, code: i16) -> ErrorCode {
        let is_too_large = code == ErrorCode::UnknownServerError.code() && self.node.too_large_at >= Some(self.read_at);
        self.error(code, OF_PARTITIONS, is_too_large.then_some(TOO_LARGE))
    }

    fn error(&self, code: i16, foreign: &[ErrorCode], exemption: Option<Reason>) -> ErrorCode {
        let error = ErrorCode::from_code(code);
        if !error.is_ok() {
            self.require_unless(
                error != ErrorCode::UnknownServerError && !foreign.contains(&error),
                exemption,
                UNKNOWN_ERROR,
                format_args!("{error}"),
            );
        }
        error
    }

    /// Checks that the response names the partitions of its request, and returns what both say of each. A partition
    /// that the request names twice is left out.
    pub fn paired<A: Partitioned, B: Partitioned>(
        &self,
        request: &'a A,
        response: &'a B,
    ) -> Vec<Paired<'a, A::Part, B::Part>> {
        let mut asked = SortedMap::new();
        for (key, part) in request.parts() {
            asked.entry(key).and_modify(|(once, _)| *once = None).or_insert((Some(part), false));
        }
        let mut pairs = Vec::with_capacity(asked.len());
        let mut wrong = None;
        for (key, result) in response.parts() {
            match asked.get_mut(&key) {
                None | Some((Some(_), true)) => wrong = Some(key),
                Some((part, is_answered)) => {
                    *is_answered = true;
                    pairs.extend(part.map(|part| Paired { key, asked: part, result }));
                }
            }
        }
        let wrong = wrong.or_else(|| asked.into_iter().find(|(_, (_, is_answered))| !is_answered).map(|(key, _)| key));
        self.require(wrong.is_none(), PARTITIONS_OF_RESPONSE, format_args!("{}", Or(wrong.as_ref(), "none")));
        pairs
    }

    /// The log of a replica in the last epoch that it led within the window.
    pub fn led(&self, replica: &'a Replica) -> Ruling<Led<'a>> {
        let role = replica.role.during(self.read_at).find(|role| role.leads()).or_no_item()?;
        if role.topic != replica.partition.topic {
            return Err(Skip::Unchecked(Guarantee::State, Unknown::Change));
        }
        let log = self.model.written_log(&replica.partition).or_unchecked(Guarantee::State, Unknown::Log)?;
        let view = log.lineage.view(role.epoch).or_unchecked(Guarantee::State, Unknown::Log)?;
        let from = replica.high_watermark.at(self.read_at).copied().unwrap_or(Offset::ZERO);
        Ok(Led { replica, log, view, from: from.min(*replica.high_watermark.now()) })
    }

    /// Checks that only the leader of a coordinator's partition accepts a request, and returns its log.
    pub fn coordinator(&self, home: &TopicPartition, is_accepted: bool) -> Ruling<Led<'a>> {
        let replica = self.replica(home);
        if is_accepted {
            self.require(
                replica.is_some_and(|replica| replica.role.ever(self.read_at, Role::leads)),
                NOT_COORDINATOR,
                format_args!("the broker does not lead {home}"),
            );
        }
        self.led(replica.or_no_item()?)
    }
}

/// The log that a node has led in the window of an exchange.
#[derive(Clone, Copy)]
pub struct Led<'a> {
    pub replica: &'a Replica,
    pub log: &'a WrittenLog,
    pub view: View<'a>,
    /// The high watermark when the window began.
    pub from: Offset,
}

impl Led<'_> {
    /// The states of a key in the window, for a rule of this guarantee.
    pub fn states<'v, T>(&self, guarantee: Guarantee, versions: &'v Versions<T>) -> Ruling<States<'v, T>> {
        versions.since(self.view, self.from).or_unchecked(guarantee, Unknown::Log)
    }
}
