//! Selects the handler of each request, for the listeners of brokers and those of controllers.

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

use crate::authorizer::Rights;
use crate::controller::envelope::{self, Elsewhere};
use crate::door::{Checks, Handlers};
use crate::guard::{self, Call, Role, metering, mutations};
use crate::handlers::share_groups::coordinators::Coordinators;
use crate::handlers::{self, HandlerContext, describe_access};
use crate::image::ImageCell;
use crate::shard::OFFSETS_TOPIC;
use crate::share_leader::ShareLeader;
use crate::{controller, controller_link, quorum, refusal};

/// What both kinds of listeners use.
#[derive(Clone)]
pub struct Common {
    pub release: Arc<Release>,
    pub cluster_id: Str,
    pub image: ImageCell,
    /// The quorum, which keeps the level of `kraft.version`.
    pub quorum: quorum::Handle,
    pub config: Arc<Config>,
    pub checks: Checks,
}

impl Common {
    /// Whether this node is the only voter of the quorum.
    pub fn votes_alone(&self) -> bool {
        self.config.is_controller && matches!(&self.quorum.voters()[..], [only] if only.id == self.config.node_id)
    }

    /// Responds to requests that both kinds of listeners respond in the same way; `None` for any other request.
    fn call(&self, apis: &[ServedApi], context: &RequestContext, frame: &RequestFrame) -> Option<ServiceResponse> {
        let has_authorizer = self.checks.security.authorizer.is_some();
        match context.api_key {
            ApiKey::ApiVersions => Some(self.api_versions(apis, context, frame)),
            ApiKey::DescribeConfigs => Some(decoded(context, frame, |request| {
                context.respond(&handlers::configs::describe::handle(&self.image.load(), &self.config, &request))
            })),
            ApiKey::DescribeAcls if has_authorizer => Some(decoded(context, frame, |request| {
                context.respond(&describe_access::acls(self.image.load().access(), request))
            })),
            ApiKey::DescribeUserScramCredentials => Some(decoded(context, frame, |request| {
                context.respond(&describe_access::users(self.image.load().access(), &request))
            })),
            ApiKey::CreateAcls | ApiKey::DeleteAcls if has_authorizer => None,
            _ => handlers::absent::call(context, frame),
        }
    }

    fn api_versions(&self, apis: &[ServedApi], context: &RequestContext, frame: &RequestFrame) -> ServiceResponse {
        decoded(context, frame, |request: ApiVersionsRequest| {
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

/// Decodes a request and passes it to `then`.
fn decoded<R: Request>(
    context: &RequestContext,
    frame: &RequestFrame,
    then: impl FnOnce(R) -> ServiceResponse,
) -> ServiceResponse {
    handlers::read(context, frame).map_or(ServiceResponse::CLOSE, then)
}

/// The versions of requests that the listener passes to its service.
pub fn ranges(apis: &[ServedApi]) -> ApiRanges {
    apis.iter().map(|api| (api.key, (*api.served.start(), *api.served.end()))).collect()
}

/// Responds to clients and followers.
pub struct BrokerService {
    pub common: Common,
    pub share_leader: ShareLeader,
    pub broker: HandlerContext,
    pub share_groups: Coordinators,
    pub link: controller_link::Handle,
}

impl Handlers for BrokerService {
    fn handle(&self, context: &RequestContext, frame: &RequestFrame, rights: &Rights) -> ServiceResponse {
        if let Some(response) = self.common.call(&self.common.release.broker_apis, context, frame) {
            return response;
        }
        let broker = &self.broker;
        match context.api_key {
            ApiKey::Produce => handlers::produce::call(broker, context, frame),
            ApiKey::Fetch => handlers::fetch::call_as(broker, context, frame, rights, Some(&self.common.checks.quotas)),
            ApiKey::ShareFetch => {
                let quotas = &self.common.checks.quotas;
                handlers::share_fetch::fetch(broker, &self.share_leader, context, frame, rights, quotas)
            }
            ApiKey::ShareAcknowledge => {
                handlers::share_fetch::acknowledge(broker, &self.share_leader, context, frame, rights)
            }
            ApiKey::ListOffsets => handlers::list_offsets::call(broker, context, frame),
            ApiKey::OffsetForLeaderEpoch => handlers::offset_for_leader_epoch::call(broker, context, frame),
            ApiKey::Metadata => decoded(context, frame, |request| self.metadata(context, &request, rights)),
            ApiKey::DescribeCluster => decoded(context, frame, |request| self.describe_cluster(context, &request)),
            ApiKey::FindCoordinator => decoded(context, frame, |request| self.find_coordinator(context, &request)),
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
            | ApiKey::ConsumerGroupDescribe => self.groups(context, frame, rights),
            ApiKey::ShareGroupHeartbeat
            | ApiKey::ShareGroupDescribe
            | ApiKey::DescribeShareGroupOffsets
            | ApiKey::AlterShareGroupOffsets
            | ApiKey::DeleteShareGroupOffsets => self.share_groups(context, frame),
            ApiKey::InitializeShareGroupState
            | ApiKey::ReadShareGroupState
            | ApiKey::WriteShareGroupState
            | ApiKey::DeleteShareGroupState
            | ApiKey::ReadShareGroupStateSummary => self.share_states(context, frame),
            ApiKey::DescribeTopicPartitions => decoded(context, frame, |request| {
                let limit = broker.config.numbers.max_request_partition_size_limit;
                let limit = usize::try_from(limit).unwrap_or(usize::MAX);
                let image = self.common.image.load();
                let listener = &context.listener;
                context
                    .respond(&handlers::describe_topic_partitions::handle_as(&image, listener, limit, &request, rights))
            }),
            ApiKey::ListConfigResources => decoded(context, frame, |request| {
                let image = self.common.image.load();
                let version = context.api_version;
                context.respond(&handlers::configs::describe::list(&image, &context.listener, &request, version))
            }),
            ApiKey::IncrementalAlterConfigs => self.alter::<IncrementalAlterConfigsRequest>(context, frame),
            ApiKey::AlterConfigs => self.alter::<AlterConfigsRequest>(context, frame),
            ApiKey::DeleteRecords => {
                decoded(context, frame, |request| handlers::delete_records::call(broker, context, request))
            }
            ApiKey::AlterReplicaLogDirs => {
                decoded(context, frame, |request| handlers::alter_replica_log_dirs::call(broker, context, request))
            }
            ApiKey::DescribeLogDirs => {
                decoded(context, frame, |request| handlers::describe_log_dirs::call(broker, context, request))
            }
            ApiKey::DescribeProducers => {
                decoded(context, frame, |request| handlers::describe_producers::call(broker, context, &request))
            }
            ApiKey::DescribeClientQuotas => decoded(context, frame, |request| {
                context.respond(&describe_access::quotas(broker.image.load().access(), &request))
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
            | ApiKey::ListTransactions => self.transactions(context, frame),
            ApiKey::InitProducerId => decoded(context, frame, |request: InitProducerIdRequest| {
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
    /// Requests about groups and their offsets.
    fn groups(&self, context: &RequestContext, frame: &RequestFrame, rights: &Rights) -> ServiceResponse {
        use handlers::groups::{commit, delete, describe, fetch, members};
        let broker = &self.broker;
        match context.api_key {
            ApiKey::JoinGroup => decoded(context, frame, |request| members::join(broker, context, request)),
            ApiKey::SyncGroup => decoded(context, frame, |request| members::sync(broker, context, request)),
            ApiKey::Heartbeat => decoded(context, frame, |request| members::heartbeat(broker, context, request)),
            ApiKey::LeaveGroup => decoded(context, frame, |request| members::leave(broker, context, request)),
            ApiKey::ConsumerGroupHeartbeat => decoded(context, frame, |request| {
                members::consumer_heartbeat_of(broker, context, request, rights.principal())
            }),
            ApiKey::OffsetCommit => decoded(context, frame, |request| commit::call(broker, context, request)),
            ApiKey::OffsetFetch => decoded(context, frame, |request| fetch::call(broker, context, request)),
            ApiKey::OffsetDelete => decoded(context, frame, |request| delete::offsets(broker, context, request)),
            ApiKey::DeleteGroups => decoded(context, frame, |request| {
                let share = self.common.release.knows(SHARE_VERSION).then(|| self.share_groups.clone());
                delete::groups_of_any_type(broker, share, context, request)
            }),
            ApiKey::ListGroups => decoded(context, frame, |request| describe::list(broker, context, &request)),
            ApiKey::DescribeGroups => decoded(context, frame, |request| describe::describe(broker, context, request)),
            _ => decoded(context, frame, |request| describe::describe_consumers(broker, context, request)),
        }
    }

    /// Requests about share groups and their offsets.
    fn share_groups(&self, context: &RequestContext, frame: &RequestFrame) -> ServiceResponse {
        use handlers::share_groups::{lag, members, offsets};
        if !config::share::is_enabled(&self.broker.image.load()) {
            return refusal::reply(context, frame.body(), ErrorCode::UnsupportedVersion).into();
        }
        let share = &self.share_groups;
        match context.api_key {
            ApiKey::ShareGroupHeartbeat => decoded(context, frame, |it| members::heartbeat(share, context, it)),
            ApiKey::ShareGroupDescribe => decoded(context, frame, |it| members::describe(share, context, it)),
            ApiKey::DescribeShareGroupOffsets => decoded(context, frame, |it| lag::call(share, context, it)),
            ApiKey::AlterShareGroupOffsets => decoded(context, frame, |it| offsets::alter(share, context, it)),
            _ => decoded(context, frame, |it| offsets::delete(share, context, it)),
        }
    }

    /// Requests to share coordinators.
    fn share_states(&self, context: &RequestContext, frame: &RequestFrame) -> ServiceResponse {
        use handlers::share_groups::state;
        let broker = &self.broker;
        match context.api_key {
            ApiKey::InitializeShareGroupState => decoded(context, frame, |it| state::initialize(broker, context, it)),
            ApiKey::ReadShareGroupState => decoded(context, frame, |it| state::read(broker, context, it)),
            ApiKey::WriteShareGroupState => decoded(context, frame, |it| state::write(broker, context, it)),
            ApiKey::DeleteShareGroupState => decoded(context, frame, |it| state::delete(broker, context, it)),
            _ => decoded(context, frame, |it| state::summarize(broker, context, it)),
        }
    }

    /// Requests about transactions.
    fn transactions(&self, context: &RequestContext, frame: &RequestFrame) -> ServiceResponse {
        use handlers::transactions::{describe, markers, offsets, partitions, producers};
        let broker = &self.broker;
        match context.api_key {
            ApiKey::AddPartitionsToTxn => decoded(context, frame, |request| partitions::add(broker, context, request)),
            ApiKey::AddOffsetsToTxn => {
                // A producer whose consumer is in no group is the first to need this topic.
                if broker.image.load().topic_named(OFFSETS_TOPIC).is_none() {
                    self.create_internal_topic(OFFSETS_TOPIC);
                }
                decoded(context, frame, |request| partitions::add_offsets(broker, context, request))
            }
            ApiKey::EndTxn => decoded(context, frame, |request| producers::end(broker, context, request)),
            ApiKey::TxnOffsetCommit => decoded(context, frame, |request| offsets::call(broker, context, request)),
            ApiKey::WriteTxnMarkers => decoded(context, frame, |request| markers::call(broker, context, &request)),
            ApiKey::DescribeTransactions => {
                decoded(context, frame, |request| describe::describe(broker, context, request))
            }
            _ => decoded(context, frame, |request| describe::list(broker, context, &request)),
        }
    }

    fn find_coordinator(&self, context: &RequestContext, request: &FindCoordinatorRequest) -> ServiceResponse {
        use handlers::find_coordinator::{Kinds, handle_kinds};
        let image = self.common.image.load();
        let version = context.api_version;
        let share_partitions = self.common.release.knows(SHARE_VERSION);
        let kinds = Kinds { transactions: self.broker.transactions, share_partitions };
        let (response, missing) = handle_kinds(&image, &context.listener, request, version, kinds);
        if let Some(missing) = missing {
            self.create_internal_topic(missing);
        }
        context.respond(&response)
    }

    /// A node that is the whole cluster has no brokers for the three replicas that are the default.
    fn create_internal_topic(&self, name: &'static str) {
        let config = &self.broker.config;
        let mut topic = handlers::find_coordinator::internal_topic(config, name);
        let is_alone = self.common.votes_alone() && self.common.image.load().brokers().len() == 1;
        let property = controller_link::replication_property(name);
        if is_alone && config.chosen(property).is_none() && !config.given.contains_key(property) {
            topic.replication_factor = 1;
            for in_sync in topic.configs.iter_mut().filter(|config| config.name == "min.insync.replicas") {
                in_sync.value = Some(Str::from_static("1"));
            }
        }
        self.link.create_topic_in_background(topic);
    }

    fn metadata(&self, context: &RequestContext, request: &MetadataRequest, rights: &Rights) -> ServiceResponse {
        let requester = handlers::metadata::Requester {
            listener: &context.listener,
            cluster_id: &self.common.cluster_id,
            auto_create: self.broker.config.auto_create_topics_enable,
            draw: context.correlation_id.unsigned_abs(),
            version: context.api_version,
        };
        let mut outcome = handlers::metadata::handle(&self.common.image.load(), requester, request);
        if rights.are_restricted() {
            guard::hide_topics(rights, request, &mut outcome);
        }
        if !outcome.to_create.is_empty() {
            self.link.create_topics_in_background(outcome.to_create);
        }
        context.respond(&outcome.response)
    }

    fn alter<R: handlers::configs::alter::Alter>(
        &self,
        context: &RequestContext,
        frame: &RequestFrame,
    ) -> ServiceResponse {
        decoded(context, frame, |request: R| {
            let image = self.common.image.load();
            let values = BrokerValues::new(&image, &self.broker.config);
            handlers::configs::alter::call_with(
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

/// Responds to brokers and other controllers.
pub struct ControllerService {
    pub common: Common,
    pub controller: controller::rpc::Rpc,
    pub quorum: quorum::Handle,
}

impl Handlers for ControllerService {
    fn handle(&self, context: &RequestContext, frame: &RequestFrame, rights: &Rights) -> ServiceResponse {
        match context.api_key {
            ApiKey::Envelope => {
                envelope::open(context, frame, &|context, frame, elsewhere| self.forwarded(context, frame, elsewhere))
            }
            _ => self.metered(context, frame, rights, None),
        }
    }
}

impl ControllerService {
    /// Serves the request inside an Envelope. The forwarding broker is authorized already; this authorizes its client.
    fn forwarded(&self, context: &RequestContext, frame: &RequestFrame, elsewhere: &Elsewhere) -> ServiceResponse {
        // The ACLs of a controller that does not lead may be old.
        let leads = || self.quorum.status().leader == Some(self.common.config.node_id);
        let Some(mut rights) = self.common.checks.rights(context).filter(|it| !it.are_restricted() || leads()) else {
            elsewhere.set(true);
            return ServiceResponse::NO_RESPONSE;
        };
        inject!(envelope_has_all_rights, rights = Rights::ALL);
        let rights = &rights;
        let handler = &|frame: &RequestFrame| self.metered(context, frame, rights, Some(elsewhere));
        guard::guarded(&Call { context, frame, rights, handler }, Role::Controller)
    }

    fn metered(
        &self,
        context: &RequestContext,
        frame: &RequestFrame,
        rights: &Rights,
        elsewhere: Option<&Elsewhere>,
    ) -> ServiceResponse {
        let Common { release, checks, image, config, .. } = &self.common;
        let handler = &|frame: &RequestFrame| {
            (self.common.call(&release.controller_apis, context, frame))
                .or_else(|| self.controller.start(context, frame, elsewhere))
                .unwrap_or_else(|| self.quorum.call(context.clone(), frame.clone()))
        };
        match metering::strict_from(context.api_key).and_then(|_| checks.quotas.of(Key::Mutations, context)) {
            Some(quota) => mutations::metered(
                &Call { context, frame, rights, handler },
                &quota,
                &image.load(),
                config.numbers.num_partitions,
            ),
            None => handler(frame),
        }
    }
}
