//! What the sender of one request may do.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use config::secure::Authorizer;
use coordinator::Principal;
use metadata::Image;
use protocol::{ErrorCode, Str, Uuid};
use security::acl::{CLUSTER, Identity, Operation, Resource};
use transport::server::RequestContext;

/// The operations on a topic: one bit for each `AclOperation`.
pub const TOPIC_OPERATIONS: i32 = 3576;

/// The operations on the cluster.
pub const CLUSTER_OPERATIONS: i32 = 8096;

/// `AuthorizedOperations` that nobody has asked for.
const NOT_ASKED: i32 = i32::MIN;

/// The most denials of one request that are logged.
const LOGGED_MAX: u32 = 10;

/// `Err` has the code of the refusal.
pub type Decision = Result<(), ErrorCode>;

/// By the ACLs at the request's arrival. Clones are cheap.
#[derive(Clone)]
pub struct Rights(Option<Arc<Restricted>>);

struct Restricted {
    image: Arc<Image>,
    context: RequestContext,
    allows_unlisted: bool,
    denials: AtomicU32,
}

impl Restricted {
    fn identity(&self) -> Identity<'_> {
        Identity::new(&self.context.principal, &self.context.peer.host)
    }
}

impl Rights {
    pub const ALL: Self = Self(None);

    /// `None` if they depend on ACLs that the node has not loaded yet.
    pub fn of(
        authorizer: Option<&Authorizer>,
        context: &RequestContext,
        image: impl FnOnce() -> Option<Arc<Image>>,
    ) -> Option<Self> {
        let Some(authorizer) = authorizer.filter(|it| !it.super_users.contains(&*context.principal)) else {
            return Some(Self::ALL);
        };
        let allows_unlisted = authorizer.allows_unlisted;
        Some(Self(Some(Arc::new(Restricted {
            image: image()?,
            context: context.clone(),
            allows_unlisted,
            denials: AtomicU32::new(0),
        }))))
    }

    pub const fn are_restricted(&self) -> bool {
        self.0.is_some()
    }

    /// Logs nothing: it filters a list, or tries the first of two rights.
    pub fn has(&self, operation: Operation, resource: Resource, name: &str) -> bool {
        self.0.as_ref().is_none_or(|it| {
            it.image.access().acls.decide(it.identity(), operation, resource, name).unwrap_or(it.allows_unlisted)
        })
    }

    pub fn has_on_cluster(&self, operation: Operation) -> bool {
        self.has(operation, Resource::Cluster, CLUSTER)
    }

    pub fn has_on_any(&self, operation: Operation, resource: Resource) -> bool {
        self.0.as_ref().is_none_or(|it| {
            it.image.access().acls.decide_any(it.identity(), operation, resource).unwrap_or(it.allows_unlisted)
        })
    }

    pub fn sees_topic(&self, name: &str) -> bool {
        self.has(Operation::Describe, Resource::Topic, name)
    }

    /// Logs a denial.
    pub fn need(&self, operation: Operation, resource: Resource, name: &str) -> Decision {
        let Some(it) = &self.0 else { return Ok(()) };
        if self.has(operation, resource, name) {
            return Ok(());
        }
        if it.denials.fetch_add(1, Ordering::Relaxed) < LOGGED_MAX {
            let RequestContext { principal, peer, api_key: api, .. } = &it.context;
            let name = format!("{name:.300}");
            tracing::info!(principal = &**principal, host = %peer.host, %api, ?operation, ?resource, name, "denied");
            if operation == Operation::ClusterAction {
                let fix = "a node must be in super.users; without SASL, set ssl.client.auth so that its certificate \
                     identifies it";
                tracing::warn!(principal = &**principal, "denied an inter-node request: {fix}");
            }
        }
        Err(resource.refusal())
    }

    pub fn need_on_cluster(&self, operation: Operation) -> Decision {
        self.need(operation, Resource::Cluster, CLUSTER)
    }

    /// For a topic that has an id instead of its name in some versions. An id that is unknown here is refused, since a
    /// handler might know it a moment later.
    pub fn need_on_topic(&self, operation: Operation, name: &str, id: Uuid) -> Decision {
        if self.are_restricted() && !id.is_zero() {
            self.need(operation, Resource::Topic, self.name_of(id).ok_or(ErrorCode::UnknownTopicId)?)
        } else {
            self.need(operation, Resource::Topic, name)
        }
    }

    /// Only restricted rights know names.
    pub fn name_of(&self, topic: Uuid) -> Option<&Str> {
        self.0.as_ref()?.image.topic(topic).map(|topic| &topic.name)
    }

    pub fn knows_topic(&self, name: &str) -> bool {
        self.0.as_ref().is_some_and(|it| it.image.topic_named(name).is_some())
    }

    /// The principal, and what counts where no ACL matches.
    pub fn principal(&self) -> Option<Principal> {
        self.0.as_ref().map(|it| Principal { name: it.context.principal.clone(), allows_unlisted: it.allows_unlisted })
    }

    /// Takes what is not allowed out of `AuthorizedOperations`.
    pub fn limit(&self, operations: &mut i32, resource: Resource, name: &str) {
        if *operations != NOT_ASKED {
            let is_shown = resource != Resource::Cluster || self.has_on_cluster(Operation::Describe);
            let allowed = resource.operations().iter().filter(|it| is_shown && self.has(**it, resource, name));
            *operations = allowed.map(|operation| 1 << *operation as u8).sum();
        }
    }
}
