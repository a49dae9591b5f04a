//! Routes each request to its handler. [`BrokerService`] serves broker listeners, and [`ControllerService`] serves
//! controller listeners.

use std::sync::Arc;

use config::Config;
use config::release::{Release, ServedApi};
use config::values::BrokerValues;
use instrument::inject;
use metadata::feature::{KRAFT_VERSION, SHARE_VERSION};
use protocol::messages::{
    AlterConfigsRequest, ApiVersionsRequest, DescribeClusterRequest, FindCoordinatorRequest,
    IncrementalAlterConfigsRequest, InitProducerIdRequest, MetadataRequest,
};
use protocol::{ApiKey, ErrorCode, Request, Str};
use security::quota::Key;
use transport::ApiRanges;
use transport::server::{RequestContext, RequestFrame, ServiceResponse};

use crate::authorizer::Permissions;
use crate::controller::envelope::{self, NotControllerFlag};
use crate::guard::{self, Call, Role, metering, mutations};
use crate::handlers::share_groups::coordinators::Coordinators;
use crate::handlers::{self, HandlerContext, describe_access};
use crate::image::ImageCell;
use crate::listener_service::{Checks, Handlers};
use crate::shard::OFFSETS_TOPIC;
use crate::share_leader::ShareLeader;
use crate::{controller, controller_link, quorum, refusal};

/// The state that broker listeners and controller listeners share.
#[derive(Clone)]
pub struct SharedServiceState {
    pub release: Arc<Release>,
    pub cluster_id: Str,
    pub image: ImageCell,
    /// The metadata quorum, which knows the finalized level of `kraft.version`.
    pub quorum: quorum::Handle,
    pub config: Arc<Config>,
    pub checks: Checks,
}

impl SharedServiceState {
    /// Whether this node is the only voter of the quorum.
    pub(crate) fn votes_alone(&self) -> bool {
        self.config.is_controller && matches!(&self.quorum.voters()[..], [only] if only.id == self.config.node_id)
    }

    /// Serves the APIs that broker listeners and controller listeners handle alike. Returns `None` for any other API.
    fn handle_shared_api(
        &self,
        apis: &[ServedApi],
        context: &RequestContext,
        frame: &RequestFrame,
    ) -> Option<ServiceResponse> {
        let has_authorizer = self.checks.security.authorizer.is_some();
        match context.api_key {
            ApiKey::ApiVersions => Some(self.api_versions(apis, context, frame)),
            ApiKey::DescribeConfigs => Some(with_request(context, frame, |request| {
                context.respond(&handlers::configs::describe::handle(&self.image.load(), &self.config, &request))
            })),
            ApiKey::DescribeAcls if has_authorizer => Some(with_request(context, frame, |request| {
                context.respond(&describe_access::describe_acls(self.image.load().access(), request))
            })),
            ApiKey::DescribeUserScramCredentials => Some(with_request(context, frame, |request| {
                context.respond(&describe_access::describe_scram_users(self.image.load().access(), &request))
            })),
            // The controller serves these, so they must not get the responses for missing features.
            ApiKey::CreateAcls | ApiKey::DeleteAcls if has_authorizer => None,
            _ => handlers::absent::call(context, frame),
        }
    }

    fn api_versions(&self, apis: &[ServedApi], context: &RequestContext, frame: &RequestFrame) -> ServiceResponse {
        with_request(context, frame, |request: ApiVersionsRequest| {
            let image = self.image.load();
            let mut finalized: Vec<(Str, i16)> =
                image.features().iter().map(|(name, level)| (name.clone(), *level)).collect();
            finalized.push((Str::from_static(KRAFT_VERSION), self.quorum.kraft_version()));

            let epoch = image.offset().0;
            let version = context.api_version;
            let response = handlers::api_versions::handle(&self.release, apis, &finalized, epoch, &request, version);
            context.respond(&response)
        })
    }
}

/// Decodes a request and passes it to `handler`. Closes the connection if the request is malformed.
fn with_request<R: Request>(
    context: &RequestContext,
    frame: &RequestFrame,
    handler: impl FnOnce(R) -> ServiceResponse,
) -> ServiceResponse {
    handlers::decode_request(context, frame).map_or(ServiceResponse::CLOSE, handler)
}

/// The range of versions that a listener accepts for each API.
pub fn ranges(apis: &[ServedApi]) -> ApiRanges {
    apis.iter().map(|api| (api.key, (*api.served.start(), *api.served.end()))).collect()
}

/// Serves the requests of clients and followers on a broker listener.
pub struct BrokerService {
    pub common: SharedServiceState,
    pub share_leader: ShareLeader,
    pub broker: HandlerContext,
    pub share_groups: Coordinators,
    pub link: controller_link::Handle,
}

impl Handlers for BrokerService {
    fn handle(&self, context: &RequestContext, frame: &RequestFrame, permissions: &Permissions) -> ServiceResponse {
        if let Some(response) = self.common.handle_shared_api(&self.common.release.broker_apis, context, frame) {
            return response;
        }

        let broker = &self.broker;
        match context.api_key {
            ApiKey::Produce => handlers::produce::call(broker, context, frame),
            ApiKey::Fetch => handlers::fetch::call_with_permissions(
                broker,
                context,
                frame,
                permissions,
                Some(&self.common.checks.quotas),
            ),
            ApiKey::ShareFetch => {
                let quotas = &self.common.checks.quotas;
                handlers::share_fetch::handle_fetch(broker, &self.share_leader, context, frame, permissions, quotas)
            }
            ApiKey::ShareAcknowledge => {
                handlers::share_fetch::handle_acknowledge(broker, &self.share_leader, context, frame, permissions)
            }
            ApiKey::ListOffsets => handlers::list_offsets::call(broker, context, frame),
            ApiKey::OffsetForLeaderEpoch => handlers::offset_for_leader_epoch::call(broker, context, frame),
            ApiKey::Metadata => {
                with_request(context, frame, |request| self.handle_metadata(context, &request, permissions))
            }
            ApiKey::DescribeCluster => with_request(context, frame, |request| self.describe_cluster(context, &request)),
            ApiKey::FindCoordinator => with_request(context, frame, |request| self.find_coordinator(context, &request)),
            ApiKey::JoinGroup
            | ApiKey::SyncGroup
            | ApiKey::Heartbeat
            | ApiKey::LeaveGroup
            | ApiKey::ConsumerGroupHeartbeat
            | ApiKey::OffsetCommit
            | ApiKey::OffsetFetch
            | ApiKey::OffsetDelete
            | ApiKey::DeleteGroups
            | ApiKey::ListGroups
            | ApiKey::DescribeGroups
            | ApiKey::ConsumerGroupDescribe => self.route_group_request(context, frame, permissions),
            ApiKey::ShareGroupHeartbeat
            | ApiKey::ShareGroupDescribe
            | ApiKey::DescribeShareGroupOffsets
            | ApiKey::AlterShareGroupOffsets
            | ApiKey::DeleteShareGroupOffsets => self.route_share_group_request(context, frame),
            ApiKey::InitializeShareGroupState
            | ApiKey::ReadShareGroupState
            | ApiKey::WriteShareGroupState
            | ApiKey::DeleteShareGroupState
            | ApiKey::ReadShareGroupStateSummary => self.route_share_state_request(context, frame),
            ApiKey::DescribeTopicPartitions => with_request(context, frame, |request| {
                let limit = broker.config.numbers.max_request_partition_size_limit;
                let limit = usize::try_from(limit).unwrap_or(usize::MAX);
                let image = self.common.image.load();
                let listener = &context.listener;
                context.respond(&handlers::describe_topic_partitions::handle_with_permissions(
                    &image,
                    listener,
                    limit,
                    &request,
                    permissions,
                ))
            }),
            ApiKey::ListConfigResources => with_request(context, frame, |request| {
                let image = self.common.image.load();
                let version = context.api_version;
                context.respond(&handlers::configs::describe::list(&image, &context.listener, &request, version))
            }),
            ApiKey::IncrementalAlterConfigs => self.alter_configs::<IncrementalAlterConfigsRequest>(context, frame),
            ApiKey::AlterConfigs => self.alter_configs::<AlterConfigsRequest>(context, frame),
            ApiKey::DeleteRecords => {
                with_request(context, frame, |request| handlers::delete_records::call(broker, context, request))
            }
            ApiKey::AlterReplicaLogDirs => {
                with_request(context, frame, |request| handlers::alter_replica_log_dirs::call(broker, context, request))
            }
            ApiKey::DescribeLogDirs => {
                with_request(context, frame, |request| handlers::describe_log_dirs::call(broker, context, request))
            }
            ApiKey::DescribeProducers => {
                with_request(context, frame, |request| handlers::describe_producers::call(broker, context, &request))
            }
            ApiKey::DescribeClientQuotas => with_request(context, frame, |request| {
                context.respond(&describe_access::describe_quotas(broker.image.load().access(), &request))
            }),
            ApiKey::CreateTopics
            | ApiKey::CreateAcls
            | ApiKey::DeleteAcls
            | ApiKey::AlterClientQuotas
            | ApiKey::AlterUserScramCredentials
            | ApiKey::DeleteTopics
            | ApiKey::CreatePartitions
            | ApiKey::ElectLeaders
            | ApiKey::AlterPartitionReassignments
            | ApiKey::ListPartitionReassignments
            | ApiKey::UnregisterBroker
            | ApiKey::UpdateFeatures
            | ApiKey::DescribeQuorum => self.link.forward(context, frame),
            ApiKey::AddRaftVoter | ApiKey::RemoveRaftVoter => {
                controller::voters::refuse_other_cluster(&self.common.quorum, context, frame)
                    .unwrap_or_else(|| self.link.forward(context, frame))
            }
            ApiKey::AddPartitionsToTxn
            | ApiKey::AddOffsetsToTxn
            | ApiKey::EndTxn
            | ApiKey::TxnOffsetCommit
            | ApiKey::WriteTxnMarkers
            | ApiKey::DescribeTransactions
            | ApiKey::ListTransactions => self.route_transaction_request(context, frame),
            ApiKey::InitProducerId => with_request(context, frame, |request: InitProducerIdRequest| {
                if broker.transactions && request.transactional_id.is_some() {
                    return handlers::transactions::producers::init(broker, context, request);
                }
                context.respond(&handlers::init_producer_id::handle(&request, || self.link.take_producer_id()))
            }),
            other => {
                tracing::error!(api = %other, "no handler serves this request");
                ServiceResponse::CLOSE
            }
        }
    }
}

impl BrokerService {
    /// Routes the APIs of classic groups, consumer groups and committed offsets.
    fn route_group_request(
        &self,
        context: &RequestContext,
        frame: &RequestFrame,
        permissions: &Permissions,
    ) -> ServiceResponse {
        use handlers::groups::{commit, delete, describe, fetch, members};
        let broker = &self.broker;
        match context.api_key {
            ApiKey::JoinGroup => with_request(context, frame, |request| members::join(broker, context, request)),
            ApiKey::SyncGroup => with_request(context, frame, |request| members::sync(broker, context, request)),
            ApiKey::Heartbeat => with_request(context, frame, |request| members::heartbeat(broker, context, request)),
            ApiKey::LeaveGroup => with_request(context, frame, |request| members::leave(broker, context, request)),
            ApiKey::ConsumerGroupHeartbeat => with_request(context, frame, |request| {
                members::consumer_heartbeat_with_principal(broker, context, request, permissions.principal())
            }),
            ApiKey::OffsetCommit => with_request(context, frame, |request| commit::call(broker, context, request)),
            ApiKey::OffsetFetch => with_request(context, frame, |request| fetch::call(broker, context, request)),
            ApiKey::OffsetDelete => with_request(context, frame, |request| delete::offsets(broker, context, request)),
            ApiKey::DeleteGroups => with_request(context, frame, |request| {
                let share = self.common.release.knows(SHARE_VERSION).then(|| self.share_groups.clone());
                delete::delete_groups_of_any_type(broker, share, context, request)
            }),
            ApiKey::ListGroups => with_request(context, frame, |request| describe::list(broker, context, &request)),
            ApiKey::DescribeGroups => {
                with_request(context, frame, |request| describe::describe(broker, context, request))
            }
            _ => with_request(context, frame, |request| describe::describe_consumers(broker, context, request)),
        }
    }

    /// Routes the APIs of share groups and their offsets.
    fn route_share_group_request(&self, context: &RequestContext, frame: &RequestFrame) -> ServiceResponse {
        use handlers::share_groups::{lag, members, offsets};
        if !config::share::is_enabled(&self.broker.image.load()) {
            return refusal::reply(context, frame.body(), ErrorCode::UnsupportedVersion).into();
        }

        let share = &self.share_groups;
        match context.api_key {
            ApiKey::ShareGroupHeartbeat => with_request(context, frame, |it| members::heartbeat(share, context, it)),
            ApiKey::ShareGroupDescribe => with_request(context, frame, |it| members::describe(share, context, it)),
            ApiKey::DescribeShareGroupOffsets => with_request(context, frame, |it| lag::call(share, context, it)),
            ApiKey::AlterShareGroupOffsets => {
                with_request(context, frame, |it| offsets::alter_offsets(share, context, it))
            }
            _ => with_request(context, frame, |it| offsets::delete_offsets(share, context, it)),
        }
    }

    /// Routes the APIs of the share coordinator.
    fn route_share_state_request(&self, context: &RequestContext, frame: &RequestFrame) -> ServiceResponse {
        use handlers::share_groups::state;
        let broker = &self.broker;
        match context.api_key {
            ApiKey::InitializeShareGroupState => {
                with_request(context, frame, |it| state::initialize(broker, context, it))
            }
            ApiKey::ReadShareGroupState => with_request(context, frame, |it| state::read(broker, context, it)),
            ApiKey::WriteShareGroupState => with_request(context, frame, |it| state::write(broker, context, it)),
            ApiKey::DeleteShareGroupState => with_request(context, frame, |it| state::delete(broker, context, it)),
            _ => with_request(context, frame, |it| state::summarize(broker, context, it)),
        }
    }

    /// Routes the transaction APIs.
    fn route_transaction_request(&self, context: &RequestContext, frame: &RequestFrame) -> ServiceResponse {
        use handlers::transactions::{describe, markers, offsets, partitions, producers};
        let broker = &self.broker;
        match context.api_key {
            ApiKey::AddPartitionsToTxn => {
                with_request(context, frame, |request| partitions::add(broker, context, request))
            }
            ApiKey::AddOffsetsToTxn => {
                // If the producer's consumer has not joined a group, nobody may have asked for a group coordinator yet,
                // so the offsets topic may not exist.
                if broker.image.load().topic_named(OFFSETS_TOPIC).is_none() {
                    self.create_internal_topic(OFFSETS_TOPIC);
                }
                with_request(context, frame, |request| partitions::add_offsets(broker, context, request))
            }
            ApiKey::EndTxn => with_request(context, frame, |request| producers::end(broker, context, request)),
            ApiKey::TxnOffsetCommit => with_request(context, frame, |request| offsets::call(broker, context, request)),
            ApiKey::WriteTxnMarkers => with_request(context, frame, |request| markers::call(broker, context, &request)),
            ApiKey::DescribeTransactions => {
                with_request(context, frame, |request| describe::describe(broker, context, request))
            }
            _ => with_request(context, frame, |request| describe::list(broker, context, &request)),
        }
    }

    fn find_coordinator(&self, context: &RequestContext, request: &FindCoordinatorRequest) -> ServiceResponse {
        use handlers::find_coordinator::{SupportedKeyTypes, handle_with_key_types};
        let image = self.common.image.load();
        let version = context.api_version;
        let share_partitions = self.common.release.knows(SHARE_VERSION);
        let supported = SupportedKeyTypes { transactions: self.broker.transactions, share_partitions };

        let (response, missing_topic) = handle_with_key_types(&image, &context.listener, request, version, supported);
        if let Some(missing_topic) = missing_topic {
            self.create_internal_topic(missing_topic);
        }
        context.respond(&response)
    }

    /// Asks the controller to create an internal topic, without waiting for the result.
    fn create_internal_topic(&self, name: &'static str) {
        let config = &self.broker.config;
        let mut topic = handlers::find_coordinator::internal_topic(config, name);

        // A single-node cluster cannot host the default of three replicas. It uses one replica, unless the replication
        // factor was configured explicitly.
        let is_single_node = self.common.votes_alone() && self.common.image.load().brokers().len() == 1;
        let property = controller_link::replication_property(name);
        if is_single_node && config.chosen(property).is_none() && !config.given.contains_key(property) {
            topic.replication_factor = 1;
            for min_isr in topic.configs.iter_mut().filter(|config| config.name == "min.insync.replicas") {
                min_isr.value = Some(Str::from_static("1"));
            }
        }

        self.link.create_topic_in_background(topic);
    }

    fn handle_metadata(
        &self,
        context: &RequestContext,
        request: &MetadataRequest,
        permissions: &Permissions,
    ) -> ServiceResponse {
        let requester = handlers::metadata::Requester {
            listener: &context.listener,
            cluster_id: &self.common.cluster_id,
            auto_create: self.broker.config.auto_create_topics_enable,
            draw: context.correlation_id.unsigned_abs(),
            version: context.api_version,
        };

        let mut outcome = handlers::metadata::handle(&self.common.image.load(), requester, request);
        if permissions.are_restricted() {
            guard::hide_unauthorized_topics(permissions, request, &mut outcome);
        }

        if !outcome.to_create.is_empty() {
            self.link.create_topics_in_background(outcome.to_create);
        }
        context.respond(&outcome.response)
    }

    fn alter_configs<R: handlers::configs::alter::Alter>(
        &self,
        context: &RequestContext,
        frame: &RequestFrame,
    ) -> ServiceResponse {
        with_request(context, frame, |request: R| {
            let image = self.common.image.load();
            let values = BrokerValues::new(&image, &self.broker.config);
            handlers::configs::alter::call_with_security(
                &values,
                &self.link,
                context,
                request,
                Some(&self.common.checks.security),
            )
        })
    }

    fn describe_cluster(&self, context: &RequestContext, request: &DescribeClusterRequest) -> ServiceResponse {
        let response = handlers::describe_cluster::handle(
            &self.common.image.load(),
            &context.listener,
            &self.common.cluster_id,
            context.correlation_id.unsigned_abs(),
            request,
            context.api_version,
        );
        context.respond(&response)
    }
}

/// Serves the requests of brokers and other controllers on a controller listener.
pub struct ControllerService {
    pub common: SharedServiceState,
    pub controller: controller::rpc::Rpc,
    pub quorum: quorum::Handle,
}

impl Handlers for ControllerService {
    fn handle(&self, context: &RequestContext, frame: &RequestFrame, permissions: &Permissions) -> ServiceResponse {
        match context.api_key {
            ApiKey::Envelope => envelope::open(context, frame, &|context, frame, not_controller| {
                self.handle_forwarded_request(context, frame, not_controller)
            }),
            _ => self.handle_with_mutation_quota(context, frame, permissions, None),
        }
    }
}

impl ControllerService {
    /// Serves the request inside an Envelope. The forwarding broker has already been authorized, and this authorizes
    /// the original client. Setting `not_controller` tells the broker to send the request to the active controller
    /// instead.
    fn handle_forwarded_request(
        &self,
        context: &RequestContext,
        frame: &RequestFrame,
        not_controller: &NotControllerFlag,
    ) -> ServiceResponse {
        // A standby controller may have stale ACLs, so it leaves requests that depend on ACLs to the active controller.
        let is_active_controller = || self.quorum.status().leader == Some(self.common.config.node_id);
        let Some(mut permissions) =
            self.common.checks.permissions(context).filter(|it| !it.are_restricted() || is_active_controller())
        else {
            not_controller.set(true);
            return ServiceResponse::NO_RESPONSE;
        };
        inject!(envelope_has_all_rights, permissions = Permissions::ALL);

        let permissions = &permissions;
        let handler =
            &|frame: &RequestFrame| self.handle_with_mutation_quota(context, frame, permissions, Some(not_controller));
        guard::authorize_and_handle(&Call { context, frame, permissions, handler }, Role::Controller)
    }

    /// Passes a request to the controller or to the quorum, and applies the controller mutation quota if there is one.
    fn handle_with_mutation_quota(
        &self,
        context: &RequestContext,
        frame: &RequestFrame,
        permissions: &Permissions,
        not_controller: Option<&NotControllerFlag>,
    ) -> ServiceResponse {
        let SharedServiceState { release, checks, image, config, .. } = &self.common;
        let handler = &|frame: &RequestFrame| {
            (self.common.handle_shared_api(&release.controller_apis, context, frame))
                .or_else(|| self.controller.start(context, frame, not_controller))
                .unwrap_or_else(|| self.quorum.call(context.clone(), frame.clone()))
        };

        match metering::first_strict_quota_version(context.api_key)
            .and_then(|_| checks.quotas.find_quota(Key::Mutations, context))
        {
            Some(quota) => mutations::charge_and_handle(
                &Call { context, frame, permissions, handler },
                &quota,
                &image.load(),
                config.numbers.num_partitions,
            ),
            None => handler(frame),
        }
    }
}
