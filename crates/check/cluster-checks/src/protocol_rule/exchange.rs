//! A request paired with its response, and the rules that apply to every API.

use std::ops::Deref;

use collections::SortedMap;
use history_checks::Reason;
use protocol::run_time::Time;
use protocol::{ErrorCode, Offset, Request, TopicPartition};
use runtime::WireMessage;

use crate::display::ValueOr;
use crate::model::partition::lineage::LogView;
use crate::model::partition::versions::{KeyStates, Versions};
use crate::model::partition::written::WrittenLog;
use crate::model::replica::{Replica, Role};
use crate::protocol_rule::context::{Guarantee, RuleContext, rules};
use crate::protocol_rule::name::Name;
use crate::protocol_rule::partitions::{PartitionKey, Partitioned};
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip, Unknown};
use crate::reasons::TOO_LARGE;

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

/// The entries for one partition in a request and in its response.
pub struct PartitionPair<'a, A, B> {
    pub key: PartitionKey,
    pub requested: &'a A,
    pub result: &'a B,
}

/// A request with the response that a node has just written.
///
/// The node handled the request at some unknown moment between `read_at` and now. That interval is the exchange's
/// *window*, and a response is correct if it matches the node's state at any moment of the window.
#[derive(Clone, Copy)]
pub struct Exchange<'a> {
    pub context: RuleContext<'a>,
    pub request: &'a WireMessage,
    pub response: &'a WireMessage,
    /// When the node read the request.
    pub read_at: Time,
    /// From this time on, no earlier response on the connection could delay this response.
    pub unblocked_at: Time,
}

impl<'a> Deref for Exchange<'a> {
    type Target = RuleContext<'a>;

    fn deref(&self) -> &RuleContext<'a> {
        &self.context
    }
}

/// Errors about a partition's replica. A coordinator must not pass them on to its clients.
const REPLICA_ERRORS: &[ErrorCode] = &[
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

/// Errors about a coordinator. The partition APIs, such as Produce and Fetch, must not return them.
const COORDINATOR_ERRORS: &[ErrorCode] =
    &[ErrorCode::NotCoordinator, ErrorCode::CoordinatorNotAvailable, ErrorCode::CoordinatorLoadInProgress];

impl<'a> Exchange<'a> {
    pub fn decode<R: Request>(&self) -> RuleResult<(&'a R, &'a R::Response)> {
        Ok((self.request.decode().or_undecodable()?, self.response.decode().or_undecodable()?))
    }

    pub const fn with_partition(self, partition: &'a TopicPartition) -> Self {
        Self { context: self.context.with_partition(partition), ..self }
    }

    pub fn with_name(self, name: Name<'a>) -> Self {
        Self { context: self.context.with_name(name), ..self }
    }

    /// Converts an error code of a partition API, and checks that such an API may return the error.
    pub(crate) fn check_partition_error(&self, code: i16) -> ErrorCode {
        self.check_error_code(code, COORDINATOR_ERRORS, None)
    }

    /// Converts an error code of a group or transaction API, and checks that a coordinator may return the error.
    pub(crate) fn check_coordinator_error(&self, code: i16) -> ErrorCode {
        // As in Kafka, a state change that is too large for the coordinator's log fails with UNKNOWN_SERVER_ERROR.
        let is_too_large =
            code == ErrorCode::UnknownServerError.code() && self.node.write_too_large_at >= Some(self.read_at);
        self.check_error_code(code, REPLICA_ERRORS, is_too_large.then_some(TOO_LARGE))
    }

    fn check_error_code(&self, code: i16, forbidden: &[ErrorCode], exemption: Option<Reason>) -> ErrorCode {
        let error = ErrorCode::from_code(code);
        if !error.is_ok() {
            self.require_unless(
                error != ErrorCode::UnknownServerError && !forbidden.contains(&error),
                exemption,
                UNKNOWN_ERROR,
                format_args!("{error}"),
            );
        }
        error
    }

    /// Checks that the response lists each requested partition exactly once, and pairs the entries of both messages.
    /// A partition that the request lists twice gets no pair.
    pub(crate) fn pair_partitions<A: Partitioned, B: Partitioned>(
        &self,
        request: &'a A,
        response: &'a B,
    ) -> Vec<PartitionPair<'a, A::Part, B::Part>> {
        // By partition: the request's entry (`None` if there are several), and whether the response has listed it.
        let mut requested = SortedMap::new();
        for (key, part) in request.parts() {
            requested.entry(key).and_modify(|(only_entry, _)| *only_entry = None).or_insert((Some(part), false));
        }

        let mut pairs = Vec::with_capacity(requested.len());
        let mut unexpected = None;
        for (key, result) in response.parts() {
            match requested.get_mut(&key) {
                // The partition was not requested, or the response lists it for the second time.
                None | Some((Some(_), true)) => unexpected = Some(key),
                Some((part, is_answered)) => {
                    *is_answered = true;
                    pairs.extend(part.map(|part| PartitionPair { key, requested: part, result }));
                }
            }
        }

        let find_missing = || requested.into_iter().find(|(_, (_, is_answered))| !is_answered).map(|(key, _)| key);
        let wrong = unexpected.or_else(find_missing);
        self.require(wrong.is_none(), PARTITIONS_OF_RESPONSE, format_args!("{}", ValueOr(wrong.as_ref(), "none")));
        pairs
    }

    /// The log of a replica in the last leader epoch that the replica led between the request and the response.
    pub(crate) fn leader_log(&self, replica: &'a Replica) -> RuleResult<LeaderLog<'a>> {
        let role = replica.role.values_since(self.read_at).find(|role| role.is_leader()).or_not_applicable()?;
        if role.topic != replica.partition.topic {
            return Err(Skip::Unchecked(Guarantee::ResponsesMatchState, Unknown::StateChangedDuringRequest));
        }

        let log = self
            .model
            .written_log(&replica.partition)
            .or_unchecked(Guarantee::ResponsesMatchState, Unknown::LogContents)?;
        let view =
            log.lineage.view_of_epoch(role.epoch).or_unchecked(Guarantee::ResponsesMatchState, Unknown::LogContents)?;
        let from = replica.high_watermark.at(self.read_at).copied().unwrap_or(Offset::ZERO);
        Ok(LeaderLog { replica, log, view, initial_high_watermark: from.min(*replica.high_watermark.now()) })
    }

    /// Checks that the node accepted a group or transaction request only if it led `state_partition`, the partition of
    /// the internal topic that stores the group or transactional id. Returns the log of that partition.
    pub(crate) fn check_coordinator(
        &self,
        state_partition: &TopicPartition,
        is_accepted: bool,
    ) -> RuleResult<LeaderLog<'a>> {
        let replica = self.replica(state_partition);
        if is_accepted {
            self.require(
                replica.is_some_and(|replica| replica.role.possibly_held(self.read_at, Role::is_leader)),
                NOT_COORDINATOR,
                format_args!("the broker does not lead {state_partition}"),
            );
        }
        self.leader_log(replica.or_not_applicable()?)
    }
}

/// The log of a partition that the node led between a request and its response.
#[derive(Clone, Copy)]
pub struct LeaderLog<'a> {
    pub replica: &'a Replica,
    pub log: &'a WrittenLog,
    pub view: LogView<'a>,
    /// The high watermark when the node read the request.
    pub initial_high_watermark: Offset,
}

impl LeaderLog<'_> {
    /// The values that one record key had in this log between the request and the response. If they are unknown, the
    /// check of `guarantee` counts the item as unchecked.
    pub fn states<'v, T>(&self, guarantee: Guarantee, versions: &'v Versions<T>) -> RuleResult<KeyStates<'v, T>> {
        versions.states_since(self.view, self.initial_high_watermark).or_unchecked(guarantee, Unknown::LogContents)
    }
}
