//! C-ACL: what a node serves and what it denies agrees with ACLs that it had meanwhile.

use check::Reason;
use protocol::ErrorCode;

use crate::checks::requests::judge::{Judge, rules};
use crate::checks::security::client::Client;
use crate::checks::security::committed::{Resource, Version};
use crate::checks::security::needs::Right;
use crate::reasons::REFUSED_FIRST;
use crate::words::Listed;

rules! {
    /// A resource in a request may be denied only if a permission is missing.
    DENIED = "authorized/denied", "a node denied an operation that its ACLs allow";
    /// The user must have permission for each resource that is served, and for each name that a listing returns.
    FORBIDDEN_REQUEST = "authorized/forbidden-request", "a node allowed an operation that the ACLs forbid",
        tags: [ClientHarm];
}

check::reasons! {
    /// Used by `authorized`. Covers one permission that the committed ACLs lacked. The ACLs up to the offset that the
    /// node had applied must allow it. Tested by `snapshot_keeps_acls`.
    BEHIND: ByDesign = "acl-change-not-applied", "the node had not yet applied the ACL change";
}

const fn denial(resource: Resource<'_>) -> ErrorCode {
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

impl Client<'_> {
    pub fn has(&self, version: Version, &Right(operation, resource, instead): &Right<'_>) -> bool {
        let who = [&*self.user, &*self.request.route.from];
        let allows = |operation, resource| {
            self.committed.allows(version, who, operation, resource).unwrap_or(self.limits.allows_unlisted)
        };
        allows(operation, resource) || instead.is_some_and(|operation| allows(operation, Resource::Cluster))
    }

    /// Why a part was refused before its permissions were looked at.
    fn why_undecided(&self, permissions: &[Right<'_>], code: ErrorCode) -> Option<Reason> {
        let is_unknown = |id| self.versions.clone().any(|version| !self.committed.has_topic(version, id));
        let is_refused = match code {
            ErrorCode::UnknownTopicId => {
                permissions.iter().any(|it| matches!(it.1, Resource::TopicId(id) if is_unknown(id)))
            }
            ErrorCode::InvalidRequest | ErrorCode::UnsupportedVersion => true,
            ErrorCode::RequestTimedOut | ErrorCode::NotController => self.request.frame.api.is_forwardable(),
            _ => false,
        };
        is_refused.then_some(REFUSED_FIRST)
    }

    /// Checks a part of a response. `in_force` is the version that was committed when the request was read.
    pub fn check_part(&self, judge: &Judge<'_>, in_force: Version, permissions: &[Right<'_>], code: i16) {
        let judge = judge.about("user", &self.user);
        let code = ErrorCode::from_code(code);
        if is_denial(code.code()) {
            let mut meant = permissions.iter().filter(|right| denial(right.1) == code);
            judge.require(
                meant.any(|right| self.versions.clone().any(|version| !self.has(version, right))),
                DENIED,
                format_args!("got {code}, but the user has the required permissions {}", Listed(permissions)),
            );
        } else {
            for right @ Right(operation, resource, _) in permissions {
                let is_allowed_here = self.versions.clone().any(|version| self.has(version, right));
                let is_allowed = || (in_force..=self.committed.newest()).any(|version| self.has(version, right));
                judge.require_unless(
                    is_allowed_here && (*self.versions.start() >= in_force || is_allowed()),
                    is_allowed_here.then_some(BEHIND).or(self.why_undecided(permissions, code)),
                    FORBIDDEN_REQUEST,
                    format_args!("got {code}, but the user lacks {operation} on {resource}"),
                );
            }
        }
    }
}
