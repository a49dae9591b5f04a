//! ACL authorization: which operations the sender of one request may perform.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use config::secure::Authorizer;
use coordinator::Principal;
use metadata::Image;
use protocol::{ErrorCode, Str, Uuid};
use security::acl::{CLUSTER, Identity, Operation, Resource};
use transport::server::RequestContext;

/// The `AuthorizedOperations` value that allows every operation on a topic. It has one bit for each `AclOperation`.
pub(crate) const TOPIC_OPERATIONS: i32 = 3576;

/// The `AuthorizedOperations` value that allows every operation on the cluster.
pub(crate) const CLUSTER_OPERATIONS: i32 = 8096;

/// The value of an `AuthorizedOperations` field that the client did not ask for.
const OPERATIONS_NOT_REQUESTED: i32 = i32::MIN;

/// At most this many denials are logged for one request.
const MAX_LOGGED_DENIALS: u32 = 10;

/// The result of an authorization check. `Err` has the error code for the response.
pub type Decision = Result<(), ErrorCode>;

/// The permissions of a request's sender, according to the ACLs at the time when the request arrived. Clones are cheap.
#[derive(Clone)]
pub struct Permissions(Option<Arc<AclContext>>);

/// What is needed to evaluate the ACLs for a sender that is not a super user.
struct AclContext {
    image: Arc<Image>,
    context: RequestContext,
    /// Whether a resource without any ACL is open to everyone (`allow.everyone.if.no.acl.found`).
    allows_unlisted: bool,
    /// The number of denials in this request so far.
    denials: AtomicU32,
}

impl AclContext {
    fn identity(&self) -> Identity<'_> {
        Identity::new(&self.context.principal, &self.context.peer.host)
    }
}

impl Permissions {
    /// The permissions of a super user, and of every client if there is no authorizer.
    pub const ALL: Self = Self(None);

    /// Determines the permissions of a request's sender. Returns `None` if they depend on ACLs that the node has not
    /// loaded yet.
    pub fn of(
        authorizer: Option<&Authorizer>,
        context: &RequestContext,
        image: impl FnOnce() -> Option<Arc<Image>>,
    ) -> Option<Self> {
        let Some(authorizer) = authorizer.filter(|it| !it.super_users.contains(&*context.principal)) else {
            return Some(Self::ALL);
        };

        let allows_unlisted = authorizer.allows_unlisted;
        Some(Self(Some(Arc::new(AclContext {
            image: image()?,
            context: context.clone(),
            allows_unlisted,
            denials: AtomicU32::new(0),
        }))))
    }

    /// Whether ACLs apply to the sender. If not, every check succeeds.
    pub(crate) const fn are_restricted(&self) -> bool {
        self.0.is_some()
    }

    /// Whether the ACLs allow an operation. Unlike [`Self::authorize`], this does not log a denial. Use it to filter a
    /// list, or to try the first of two alternative permissions.
    pub fn allows(&self, operation: Operation, resource: Resource, name: &str) -> bool {
        self.0.as_ref().is_none_or(|it| {
            it.image.access().acls.decide(it.identity(), operation, resource, name).unwrap_or(it.allows_unlisted)
        })
    }

    pub(crate) fn allows_on_cluster(&self, operation: Operation) -> bool {
        self.allows(operation, Resource::Cluster, CLUSTER)
    }

    /// Whether the ACLs allow an operation on at least one resource of a type.
    pub(crate) fn allows_on_any(&self, operation: Operation, resource: Resource) -> bool {
        self.0.as_ref().is_none_or(|it| {
            it.image.access().acls.decide_any(it.identity(), operation, resource).unwrap_or(it.allows_unlisted)
        })
    }

    pub(crate) fn may_describe_topic(&self, name: &str) -> bool {
        self.allows(Operation::Describe, Resource::Topic, name)
    }

    /// Checks a permission that the request requires, and logs a denial.
    pub fn authorize(&self, operation: Operation, resource: Resource, name: &str) -> Decision {
        let Some(acl_context) = &self.0 else { return Ok(()) };
        if self.allows(operation, resource, name) {
            return Ok(());
        }

        if acl_context.denials.fetch_add(1, Ordering::Relaxed) < MAX_LOGGED_DENIALS {
            let RequestContext { principal, peer, api_key: api, .. } = &acl_context.context;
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

    pub(crate) fn authorize_on_cluster(&self, operation: Operation) -> Decision {
        self.authorize(operation, Resource::Cluster, CLUSTER)
    }

    /// Like [`Self::authorize`], for a topic that the request identifies by name or, if `id` is not zero, by topic ID.
    ///
    /// An ID that is missing from this metadata image is refused. Otherwise the handler could find the topic in a newer
    /// image a moment later, and serve it without any check.
    pub(crate) fn authorize_on_topic(&self, operation: Operation, name: &str, id: Uuid) -> Decision {
        if self.are_restricted() && !id.is_zero() {
            self.authorize(operation, Resource::Topic, self.topic_name(id).ok_or(ErrorCode::UnknownTopicId)?)
        } else {
            self.authorize(operation, Resource::Topic, name)
        }
    }

    /// Looks up a topic's name. Always `None` if no ACLs apply, because no metadata image is kept in that case.
    pub fn topic_name(&self, topic: Uuid) -> Option<&Str> {
        self.0.as_ref()?.image.topic(topic).map(|topic| &topic.name)
    }

    /// Whether a topic exists. Always `false` if no ACLs apply, like [`Self::topic_name`].
    pub fn topic_exists(&self, name: &str) -> bool {
        self.0.as_ref().is_some_and(|it| it.image.topic_named(name).is_some())
    }

    /// The sender's principal and the default for resources without ACLs, so that a coordinator can evaluate ACLs
    /// later. `None` if no ACLs apply.
    pub fn principal(&self) -> Option<Principal> {
        self.0.as_ref().map(|it| Principal { name: it.context.principal.clone(), allows_unlisted: it.allows_unlisted })
    }

    /// Replaces an `AuthorizedOperations` field by the operations that the sender may perform, if the client asked for
    /// the field. Operations on the cluster are only shown to a sender that may describe the cluster.
    pub(crate) fn filter_authorized_operations(&self, operations: &mut i32, resource: Resource, name: &str) {
        if *operations != OPERATIONS_NOT_REQUESTED {
            let is_shown = resource != Resource::Cluster || self.allows_on_cluster(Operation::Describe);
            let allowed = resource.operations().iter().filter(|it| is_shown && self.allows(**it, resource, name));
            *operations = allowed.map(|operation| 1 << *operation as u8).sum();
        }
    }
}
