//! The requests to the controller and its responses.
//!
//! [`asked`] has one line for each request. For each there is also the response that refuses all of it, made from the
//! request or, if its records were lost, from the response that waited for them.

use protocol::messages::alter_configs_response::AlterConfigsResourceResponse as LegacyResult;
use protocol::messages::alter_partition_reassignments_request::ReassignableTopic;
use protocol::messages::alter_partition_reassignments_response::{
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use protocol::messages::create_partitions_response::CreatePartitionsTopicResult;
use protocol::messages::create_topics_response::CreatableTopicResult;
use protocol::messages::delete_topics_response::DeletableTopicResult;
use protocol::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};
use protocol::messages::incremental_alter_configs_response::AlterConfigsResourceResponse;
use protocol::messages::{
    AllocateProducerIdsRequest, AllocateProducerIdsResponse, AlterConfigsRequest, AlterConfigsResponse,
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, AlterPartitionRequest,
    AlterPartitionResponse, BrokerHeartbeatRequest, BrokerHeartbeatResponse, BrokerRegistrationRequest,
    BrokerRegistrationResponse, ControllerRegistrationRequest, ControllerRegistrationResponse, CreatePartitionsRequest,
    CreatePartitionsResponse, CreateTopicsRequest, CreateTopicsResponse, DeleteTopicsRequest, DeleteTopicsResponse,
    ElectLeadersRequest, ElectLeadersResponse, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse, UnregisterBrokerRequest,
    UnregisterBrokerResponse, UpdateFeaturesRequest, UpdateFeaturesResponse,
};
use protocol::{ApiKey, DecodeError, Decoder, EncodeError, Encoder, ErrorCode, Message, Str, Uuid};

/// Makes the response that refuses a request.
pub(super) trait RefuseRequest {
    type Output;
    fn refused(&self, code: ErrorCode) -> Self::Output;
}

/// Makes the refusal from the response that was meant for the request.
trait RefuseResponse {
    fn refused(&self, code: ErrorCode) -> Self;
    /// The code that tells whether the whole request was refused.
    fn code(&self) -> i16;
}

macro_rules! asked {
    ($($(#[$doc:meta])* $name:ident($request:ty, $response:ty);)*) => {
        /// A request to the controller.
        #[derive(Clone, PartialEq, Debug)]
        pub enum Request {
            $($(#[$doc])* $name($request),)*
        }

        /// A response of the controller.
        #[derive(Clone, PartialEq, Debug)]
        pub enum Response {
            $(#[doc = concat!("To [`Request::", stringify!($name), "`].")] $name($response),)*
        }

        impl Request {
            /// Reads a request of an API; `None` if the controller does not have the API.
            pub fn decode(api: ApiKey, input: &mut Decoder, version: i16) -> Option<Result<Self, DecodeError>> {
                match api {
                    $(ApiKey::$name => Some(<$request>::decode(input, version).map(Self::$name)),)*
                    _ => None,
                }
            }

            /// The response that refuses all of the request.
            pub fn refused(&self, code: ErrorCode) -> Response {
                match self {
                    $(Self::$name(request) => Response::$name(request.refused(code)),)*
                }
            }
        }

        impl Response {
            /// The response that refuses all of the request instead.
            #[must_use]
            pub fn refused(&self, code: ErrorCode) -> Self {
                match self {
                    $(Self::$name(response) => Self::$name(response.refused(code)),)*
                }
            }

            /// Whether it tells that this node is not the active controller.
            pub fn is_not_controller(&self) -> bool {
                let code = match self {
                    $(Self::$name(response) => response.code(),)*
                };
                code == ErrorCode::NotController.code()
            }

            /// Writes the response.
            ///
            /// # Errors
            /// If the version cannot express the response.
            pub fn encode(&self, out: &mut Encoder, version: i16) -> Result<(), EncodeError> {
                match self {
                    // This version does not know TOPIC_DELETION_DISABLED.
                    Self::DeleteTopics(response)
                        if version < 3 && response.code() == ErrorCode::TopicDeletionDisabled.code() =>
                    {
                        response.refused(ErrorCode::InvalidRequest).encode(out, version)
                    }
                    // Version 0 has only codes of partitions.
                    Self::ElectLeaders(response) if version == 0 => {
                        ElectLeadersResponse { error_code: 0, ..response.clone() }.encode(out, version)
                    }
                    $(Self::$name(response) => response.encode(out, version),)*
                }
            }
        }
    };
}

asked! {
    /// A broker registers.
    BrokerRegistration(BrokerRegistrationRequest, BrokerRegistrationResponse);
    /// A broker is alive.
    BrokerHeartbeat(BrokerHeartbeatRequest, BrokerHeartbeatResponse);
    /// A leader changes ISRs.
    AlterPartition(AlterPartitionRequest, AlterPartitionResponse);
    /// A client creates topics.
    CreateTopics(CreateTopicsRequest, CreateTopicsResponse);
    /// A controller registers.
    ControllerRegistration(ControllerRegistrationRequest, ControllerRegistrationResponse);
    /// A client deletes topics.
    DeleteTopics(DeleteTopicsRequest, DeleteTopicsResponse);
    /// A client adds partitions to topics.
    CreatePartitions(CreatePartitionsRequest, CreatePartitionsResponse);
    /// A client changes single values of configurations (KIP-339).
    IncrementalAlterConfigs(IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse);
    /// A client replaces configurations.
    AlterConfigs(AlterConfigsRequest, AlterConfigsResponse);
    /// A client asks for elections (KIP-460).
    ElectLeaders(ElectLeadersRequest, ElectLeadersResponse);
    /// A client moves partitions to other replicas (KIP-455).
    AlterPartitionReassignments(AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse);
    /// A client asks for the current reassignments.
    ListPartitionReassignments(ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse);
    /// A broker asks for producer ids.
    AllocateProducerIds(AllocateProducerIdsRequest, AllocateProducerIdsResponse);
    /// A client removes the registration of a broker.
    UnregisterBroker(UnregisterBrokerRequest, UnregisterBrokerResponse);
    /// A client changes the levels of features (KIP-584).
    UpdateFeatures(UpdateFeaturesRequest, UpdateFeaturesResponse);
}

impl Request {
    /// The timeout of the request in milliseconds, if it has one. With a timeout of 0 or less nothing is done.
    pub const fn patience_ms(&self) -> Option<i32> {
        match self {
            Self::CreateTopics(request) => Some(request.timeout_ms),
            Self::DeleteTopics(request) => Some(request.timeout_ms),
            Self::CreatePartitions(request) => Some(request.timeout_ms),
            Self::ElectLeaders(request) => Some(request.timeout_ms),
            Self::AlterPartitionReassignments(request) => Some(request.timeout_ms),
            _ => None,
        }
    }
}

/// Requests whose response has one code.
macro_rules! one_code {
    ($($request:ty => $response:ty;)*) => {$(
        impl RefuseRequest for $request {
            type Output = $response;
            fn refused(&self, code: ErrorCode) -> $response {
                <$response>::default().refused(code)
            }
        }

        impl RefuseResponse for $response {
            fn refused(&self, code: ErrorCode) -> Self {
                Self { error_code: code.code(), ..Default::default() }
            }

            fn code(&self) -> i16 {
                self.error_code
            }
        }
    )*};
}

one_code! {
    BrokerRegistrationRequest => BrokerRegistrationResponse;
    BrokerHeartbeatRequest => BrokerHeartbeatResponse;
    AlterPartitionRequest => AlterPartitionResponse;
    ControllerRegistrationRequest => ControllerRegistrationResponse;
    ListPartitionReassignmentsRequest => ListPartitionReassignmentsResponse;
    AllocateProducerIdsRequest => AllocateProducerIdsResponse;
    UnregisterBrokerRequest => UnregisterBrokerResponse;
    UpdateFeaturesRequest => UpdateFeaturesResponse;
}

/// Requests whose response has a code for each item. The items have the same fields in both.
macro_rules! code_for_each {
    ($($request:ident, $things:ident => $response:ident, $results:ident: |$it:ident, $code:ident| $result:expr;)*) => {$(
        impl RefuseRequest for $request {
            type Output = $response;
            fn refused(&self, $code: ErrorCode) -> $response {
                let $results = self.$things.iter().map(|$it| $result).collect();
                $response { $results, ..Default::default() }
            }
        }

        impl RefuseResponse for $response {
            fn refused(&self, $code: ErrorCode) -> Self {
                let $results = self.$results.iter().map(|$it| $result).collect();
                Self { $results, ..Default::default() }
            }

            fn code(&self) -> i16 {
                self.$results.first().map_or(0, |it| it.error_code)
            }
        }
    )*};
}

code_for_each! {
    CreateTopicsRequest, topics => CreateTopicsResponse, topics: |it, code| topic_refused(it.name.clone(), code, None);
    CreatePartitionsRequest, topics => CreatePartitionsResponse, results: |it, code| CreatePartitionsTopicResult {
        name: it.name.clone(),
        error_code: code.code(),
        ..Default::default()
    };
    IncrementalAlterConfigsRequest, resources => IncrementalAlterConfigsResponse, responses: |it, code| {
        AlterConfigsResourceResponse {
            resource_type: it.resource_type,
            resource_name: it.resource_name.clone(),
error_message: None,            error_code: code.code(),
            ..Default::default()
        }
    };
    AlterConfigsRequest, resources => AlterConfigsResponse, responses: |it, code| LegacyResult {
error_message: None,
        resource_type: it.resource_type,
        resource_name: it.resource_name.clone(),
        error_code: code.code(),
        ..Default::default()
    };
}

impl RefuseRequest for DeleteTopicsRequest {
    type Output = DeleteTopicsResponse;
    fn refused(&self, code: ErrorCode) -> DeleteTopicsResponse {
        let named = self.topic_names.iter().map(|name| (Some(name.clone()), Uuid::ZERO));
        let listed = self.topics.iter().map(|topic| (topic.name.clone(), topic.topic_id));
        let refused = named.chain(listed).map(|(name, topic_id)| deletion_refused(name, topic_id, code));
        DeleteTopicsResponse { responses: refused.collect(), ..Default::default() }
    }
}

impl RefuseResponse for DeleteTopicsResponse {
    fn refused(&self, code: ErrorCode) -> Self {
        let refused = self.responses.iter().map(|it| deletion_refused(it.name.clone(), it.topic_id, code));
        Self { responses: refused.collect(), ..Default::default() }
    }

    fn code(&self) -> i16 {
        self.responses.first().map_or(0, |it| it.error_code)
    }
}

impl RefuseRequest for AlterPartitionReassignmentsRequest {
    type Output = AlterPartitionReassignmentsResponse;
    fn refused(&self, code: ErrorCode) -> AlterPartitionReassignmentsResponse {
        let topics = self.topics.iter();
        let partitions = |it: &ReassignableTopic| it.partitions.iter().map(|it| it.partition_index).collect();
        reassignments_refused(topics.map(|it| (it.name.clone(), partitions(it))), code)
    }
}

impl RefuseResponse for AlterPartitionReassignmentsResponse {
    fn refused(&self, code: ErrorCode) -> Self {
        let topics = self.responses.iter();
        let partitions = |it: &ReassignableTopicResponse| it.partitions.iter().map(|it| it.partition_index).collect();
        reassignments_refused(topics.map(|it| (it.name.clone(), partitions(it))), code)
    }

    fn code(&self) -> i16 {
        self.error_code
    }
}

fn reassignments_refused(
    topics: impl Iterator<Item = (Str, Vec<i32>)>,
    code: ErrorCode,
) -> AlterPartitionReassignmentsResponse {
    let partition = |partition_index| ReassignablePartitionResponse {
        partition_index,
        error_code: code.code(),
        ..Default::default()
    };
    let topic = |(name, partitions): (Str, Vec<i32>)| ReassignableTopicResponse {
        name,
        partitions: partitions.into_iter().map(partition).collect(),
        ..Default::default()
    };
    AlterPartitionReassignmentsResponse {
        error_code: code.code(),
        responses: topics.map(topic).collect(),
        ..Default::default()
    }
}

impl RefuseRequest for ElectLeadersRequest {
    type Output = ElectLeadersResponse;
    fn refused(&self, code: ErrorCode) -> ElectLeadersResponse {
        let topics = self.topic_partitions.iter().flatten();
        elections_refused(topics.map(|it| (it.topic.clone(), it.partitions.clone())), code)
    }
}

impl RefuseResponse for ElectLeadersResponse {
    fn refused(&self, code: ErrorCode) -> Self {
        let topics = self.replica_election_results.iter();
        let partitions = |it: &ReplicaElectionResult| it.partition_result.iter().map(|it| it.partition_id).collect();
        elections_refused(topics.map(|it| (it.topic.clone(), partitions(it))), code)
    }

    fn code(&self) -> i16 {
        self.error_code
    }
}

fn elections_refused(topics: impl Iterator<Item = (Str, Vec<i32>)>, code: ErrorCode) -> ElectLeadersResponse {
    let partition = |partition_id| PartitionResult { partition_id, error_code: code.code(), ..Default::default() };
    let topic = |(topic, partitions): (Str, Vec<i32>)| ReplicaElectionResult {
        topic,
        partition_result: partitions.into_iter().map(partition).collect(),
        ..Default::default()
    };
    ElectLeadersResponse {
        error_code: code.code(),
        replica_election_results: topics.map(topic).collect(),
        ..Default::default()
    }
}

fn deletion_refused(name: Option<Str>, topic_id: Uuid, code: ErrorCode) -> DeletableTopicResult {
    DeletableTopicResult { name, topic_id, error_code: code.code(), ..Default::default() }
}

pub(super) fn registration_refused(code: ErrorCode) -> BrokerRegistrationResponse {
    BrokerRegistrationResponse::default().refused(code)
}

pub(super) fn heartbeat_refused(code: ErrorCode) -> BrokerHeartbeatResponse {
    BrokerHeartbeatResponse::default().refused(code)
}

pub(super) fn alter_partition_refused(code: ErrorCode) -> AlterPartitionResponse {
    AlterPartitionResponse::default().refused(code)
}

pub(super) fn topic_refused(name: Str, code: ErrorCode, why: Option<String>) -> CreatableTopicResult {
    CreatableTopicResult { name, error_code: code.code(), error_message: why.map(Str::from), ..Default::default() }
}
