//! Creates the broker, the controller and the listeners of a node, and connects them.

use std::sync::Arc;

use config::Config;
use config::release::Release;
use runtime::{Env, FatalError, Post};
use tokio::sync::Semaphore;
use transport::server::Service;

use super::directories::previous_epoch;
use super::error::StartError;
use super::identity::Identity;
use super::listeners::{ConnectionQuotas, PendingListener};
use super::reserve::Reserves;
use crate::guard::Role;
use crate::handlers::HandlerContext;
use crate::handlers::share_groups::coordinators::Coordinators;
use crate::image::ImageCell;
use crate::listener_service::ListenerService;
use crate::service::{BrokerService, ControllerService, SharedServiceState};
use crate::shard::{Directory, Settings, Shards};
use crate::share_leader::ShareLeader;
use crate::{controller, controller_link, quorum};

/// The dependencies that all components of a node share.
pub struct Builder<'a> {
    pub env: &'a Env,
    pub config: &'a Arc<Config>,
    /// Receives the errors that end the node.
    pub fatal: Post<FatalError>,
    /// The pool of file descriptors that replicas and connections share.
    pub descriptor_pool: Arc<Semaphore>,
    pub reserves: &'a Reserves,
    pub quotas: ConnectionQuotas,
}

impl Builder<'_> {
    /// Starts the controller link and the shards.
    pub(crate) fn start_broker(
        &self,
        release: &Release,
        identity: Identity,
        directories: Vec<Directory>,
        quorum: quorum::Handle,
        image: ImageCell,
    ) -> (controller_link::Handle, Shards) {
        let fatal = self.fatal.clone();
        let lifecycle = controller_link::start(
            controller_link::Start {
                env: self.env,
                config: self.config,
                release,
                cluster_id: identity.cluster_id,
                log_dirs: directories.iter().map(|directory| directory.id).collect(),
                previous_epoch: previous_epoch(self.config, &directories),
                quorum,
                image,
            },
            Box::new(move |why| fatal.post(why)),
        );

        let fatal = self.fatal.clone();
        let settings = Settings {
            env: self.env.clone(),
            node: identity.node_id,
            config: Arc::clone(self.config),
            storage: directories[0].storage.clone(),
            lifecycle: lifecycle.clone(),
            fatal: Arc::new(move |why| fatal.post(why)),
            transactions: release.has_transactions(),
        };
        let link = Some(lifecycle.clone());
        let is_full = directories.iter().map(|directory| self.reserves.disk_full_flag(&directory.name)).collect();
        (lifecycle, Shards::start_within(settings, directories, link, &self.descriptor_pool, is_full))
    }

    /// Starts the controller. Returns its callback for the quorum, and its listeners, which are not open yet.
    pub(crate) fn start_controller(
        &self,
        common: &SharedServiceState,
        quorum: quorum::Handle,
        found: controller::ControllerStartup,
    ) -> Result<(quorum::ControllerCallback, Vec<PendingListener>), StartError> {
        let (controller, host) = controller::start_with(self.env, self.config, common.cluster_id.clone(), found);
        controller.attach(quorum.clone());
        controller.skip_no_op_records_while(self.reserves.disk_full_flag(&self.config.layout().for_metadata));

        self.config.controller_listener().ok_or(StartError::NoListener { role: "controller" })?;
        let rpc = controller::rpc::Rpc {
            env: self.env.clone(),
            controller,
            quorum: quorum.clone(),
            cluster_id: common.cluster_id.clone(),
            voters: self.config.voters.clone(),
        };
        let handlers = Box::new(ControllerService { common: common.clone(), controller: rpc, quorum });
        let service: Arc<dyn Service> =
            Arc::new(ListenerService { checks: common.checks.clone(), role: Role::Controller, handlers });

        let apis = &common.release.controller_apis;
        let listeners = self.config.listeners.iter().filter(|it| self.config.is_for_controllers(&it.name));
        let pending_listener =
            |it| PendingListener::new(self.config, it, apis, self.quotas.of(it), Arc::clone(&service));
        Ok((host, listeners.map(pending_listener).collect()))
    }

    /// Creates the broker's request handlers. Returns its listeners, which are not open yet.
    pub(crate) fn create_broker_listeners(
        &self,
        common: &SharedServiceState,
        image: ImageCell,
        lifecycle: controller_link::Handle,
        shards: Shards,
    ) -> Result<Vec<PendingListener>, StartError> {
        let transactions = common.release.has_transactions();
        let env = self.env.clone();
        let config = Arc::clone(self.config);
        let share_leader = ShareLeader::new(&env, &config, &image, &shards);
        let broker = HandlerContext { env, config, image, shards, transactions };
        let share_groups = Coordinators::new(&broker);
        let handlers =
            Box::new(BrokerService { common: common.clone(), share_leader, broker, share_groups, link: lifecycle });
        let service: Arc<dyn Service> =
            Arc::new(ListenerService { checks: common.checks.clone(), role: Role::Broker, handlers });

        let apis = &common.release.broker_apis;
        let pending_listener =
            |it| PendingListener::new(self.config, it, apis, self.quotas.of(it), Arc::clone(&service));
        let listeners: Vec<_> = self.config.client_listeners().map(pending_listener).collect();
        if listeners.is_empty() { Err(StartError::NoListener { role: "broker" }) } else { Ok(listeners) }
    }

    /// Ends the node if its quorum fails.
    pub(crate) fn exit_on_quorum_failure(&self, quorum: runtime::Task<quorum::Ended>) {
        let fatal = self.fatal.clone();
        self.env.spawn_detached("quorum-end", async move {
            if let Some(quorum::Ended::Failed { why }) = quorum.join().await {
                fatal.post(why);
            }
        });
    }
}
