//! C-ACL: a node serves or denies each operation according to a version of the ACLs that it had during the request.

use history_checks::Reason;
use protocol::ErrorCode;

use crate::checks::security::client::Sender;
use crate::checks::security::committed::{Resource, Version};
use crate::checks::security::needs::Permission;
use crate::display::BracedList;
use crate::protocol_rule::context::{RuleContext, rules};
use crate::protocol_rule::name::Name;
use crate::reasons::REFUSED_FIRST;

rules! {
    /// A resource in a request may be denied only if a permission is missing.
    DENIED = "authorized/denied", "a node denied an operation that its ACLs allow";
    /// The user must have permission for each resource that is served, and for each name that a listing returns.
    FORBIDDEN_REQUEST = "authorized/forbidden-request", "a node allowed an operation that the ACLs forbid",
        tags: [ClientHarm];
}

history_checks::reasons! {
    /// Used by `authorized`. Covers one permission that the committed ACLs lacked. The ACLs up to the offset that the
    /// node had applied must allow it. Tested by `snapshot_keeps_acls`.
    ACL_CHANGE_NOT_APPLIED: ByDesign = "acl-change-not-applied", "the node had not yet applied the ACL change";
}

/// The error with which a node denies access to a resource.
const fn denial_error(resource: Resource<'_>) -> ErrorCode {
    match resource {
        Resource::Topic(_) | Resource::TopicId(_) => ErrorCode::TopicAuthorizationFailed,
        Resource::Group(_) => ErrorCode::GroupAuthorizationFailed,
        Resource::Cluster => ErrorCode::ClusterAuthorizationFailed,
        Resource::TransactionalId(_) => ErrorCode::TransactionalIdAuthorizationFailed,
    }
}

pub fn is_denial(code: i16) -> bool {
    ErrorCode::from_code(code).name().ends_with("_AUTHORIZATION_FAILED")
}

impl Sender<'_> {
    /// Whether a version of the ACLs grants this client a permission.
    pub(crate) fn has_permission(&self, version: Version, permission: &Permission<'_>) -> bool {
        let Permission { operation, resource, cluster_alternative } = *permission;
        let user_and_host = [&*self.user, &*self.request.route.from];
        let allows = |operation, resource| {
            self.committed.allows(version, user_and_host, operation, resource).unwrap_or(self.limits.allows_unlisted)
        };
        allows(operation, resource) || cluster_alternative.is_some_and(|operation| allows(operation, Resource::Cluster))
    }

    /// The exemption for an error that a node may return before it consults the ACLs.
    fn early_rejection_exemption(&self, permissions: &[Permission<'_>], code: ErrorCode) -> Option<Reason> {
        let is_unknown = |id| self.versions.clone().any(|version| !self.committed.has_topic(version, id));
        let is_refused = match code {
            ErrorCode::UnknownTopicId => {
                permissions.iter().any(|it| matches!(it.resource, Resource::TopicId(id) if is_unknown(id)))
            }
            ErrorCode::InvalidRequest | ErrorCode::UnsupportedVersion => true,
            ErrorCode::RequestTimedOut | ErrorCode::NotController => self.request.frame.api.is_forwardable(),
            _ => false,
        };
        is_refused.then_some(REFUSED_FIRST)
    }

    /// Checks one entry of a response, which requires `permissions`. `committed_version` is the newest version of the
    /// ACLs that was committed when the node read the request.
    pub(crate) fn check_entry(
        &self,
        context: &RuleContext<'_>,
        committed_version: Version,
        permissions: &[Permission<'_>],
        code: i16,
    ) {
        let context = context.with_name(Name::User(&self.user));
        let code = ErrorCode::from_code(code);
        if is_denial(code.code()) {
            // The client must lack a permission on the kind of resource that the error names.
            let mut candidates = permissions.iter().filter(|permission| denial_error(permission.resource) == code);
            context.require(
                candidates
                    .any(|permission| self.versions.clone().any(|version| !self.has_permission(version, permission))),
                DENIED,
                format_args!("got {code}, but the user has the required permissions {}", BracedList(permissions)),
            );
        } else {
            for permission in permissions {
                let Permission { operation, resource, .. } = permission;
                let is_allowed_by_node = self.versions.clone().any(|version| self.has_permission(version, permission));
                // A node that lags behind the committed ACLs needs an exemption, unless those allow the operation too.
                let is_node_up_to_date = *self.versions.start() >= committed_version;
                let is_allowed_by_committed_acls = || {
                    (committed_version..=self.committed.newest())
                        .any(|version| self.has_permission(version, permission))
                };
                context.require_unless(
                    is_allowed_by_node && (is_node_up_to_date || is_allowed_by_committed_acls()),
                    is_allowed_by_node
                        .then_some(ACL_CHANGE_NOT_APPLIED)
                        .or(self.early_rejection_exemption(permissions, code)),
                    FORBIDDEN_REQUEST,
                    format_args!("got {code}, but the user lacks {operation} on {resource}"),
                );
            }
        }
    }
}
