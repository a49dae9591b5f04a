//! The entry point for the connections and requests of a listener. [`ListenerService`] applies the connection limits,
//! sets up authentication, and passes each request through authorization and client quotas to the handlers.

use std::sync::Arc;

use config::Config;
use config::secure::NodeSecurity;
use protocol::{ApiKey, ErrorCode};
use runtime::Address;
use transport::server::{Admission, Authentication, Reply, RequestContext, RequestFrame, Service, ServiceResponse};

use crate::access::{self, ClientQuotas};
use crate::authorizer::Permissions;
use crate::guard::{Call, Role, metering};
use crate::image::ImageCell;
use crate::refusal;

/// The state that all listeners of a node use to authenticate, authorize and throttle clients.
#[derive(Clone)]
pub struct Checks {
    pub config: Arc<Config>,
    pub image: ImageCell,
    pub security: Arc<NodeSecurity>,
    pub quotas: Arc<ClientQuotas>,
}

impl Checks {
    /// The permissions of a request's principal. `None` if they depend on ACLs that this node has not loaded yet.
    pub fn permissions(&self, context: &RequestContext) -> Option<Permissions> {
        // ApiVersions needs no authorization.
        let authorizer = if context.api_key == ApiKey::ApiVersions { None } else { self.security.authorizer.as_ref() };
        Permissions::of(authorizer, context, || self.image.caught_up())
    }
}

/// The request handlers of either the broker listeners or the controller listeners.
pub trait Handlers: Send + Sync + 'static {
    fn handle(&self, context: &RequestContext, frame: &RequestFrame, permissions: &Permissions) -> ServiceResponse;
}

/// The [`Service`] behind a listener.
pub struct ListenerService {
    pub checks: Checks,
    pub role: Role,
    pub handlers: Box<dyn Handlers>,
}

impl Service for ListenerService {
    fn call(&self, context: RequestContext, frame: RequestFrame) -> ServiceResponse {
        let Some(permissions) = &self.checks.permissions(&context) else {
            let principal = &*context.principal;
            let api = context.api_key;
            tracing::info!(principal, %api, "denied: the ACLs are not loaded yet; controllers must be in super.users");
            return ServiceResponse::CLOSE;
        };

        let handler = &|frame: &RequestFrame| self.handlers.handle(&context, frame, permissions);
        metering::handle_with_quotas(
            &Call { context: &context, frame: &frame, permissions, handler },
            self.role,
            &self.checks.quotas,
        )
    }

    fn is_node(&self, client_id: &str) -> bool {
        // Nodes use client ids that consist of one of these prefixes and their node id, perhaps followed by more.
        let mut suffixes =
            ["replica-", "broker-", "raft-client-"].into_iter().filter_map(|prefix| client_id.strip_prefix(prefix));
        suffixes.any(|suffix| suffix.starts_with(|first: char| first.is_ascii_digit()))
    }

    fn authentication(&self, listener: &str) -> Option<Authentication> {
        let Checks { security, quotas, image, .. } = &self.checks;
        Some(access::users::authentication(&quotas.env, listener, security.listeners.get(listener)?, image))
    }

    fn admit(&self, listener: &str, peer: &Address, others: usize) -> Admission {
        let Checks { config, quotas, image, .. } = &self.checks;
        access::admission(quotas, &image.load(), config, listener, &peer.host, others)
    }

    fn refuse(&self, context: &RequestContext, frame: &RequestFrame, code: ErrorCode) -> Reply {
        refusal::reply(context, frame.body(), code)
    }
}
