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
    /// A part is denied only if a right is missing.
    DENIED = "authorized/denied", "a node denied what its ACLs allow";
    /// A part that is not denied has its rights, and so has each name in a list.
    FORBIDDEN_REQUEST = "authorized/forbidden-request", "a node served what the ACLs forbid";
}

check::reasons! {
    /// Used by C-ACL. Covers one right that the committed ACLs lacked. The ACLs up to the offset that the node had
    /// applied must allow it. Tested by `snapshot_keeps_acls`.
    BEHIND: ByDesign = "acl-change-not-applied", "the node had not yet applied the change of the ACLs";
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
                format_args!("{code}, but none of {} explains that", Listed(permissions)),
            );
        } else {
            for right @ Right(operation, resource, _) in permissions {
                let is_allowed_here = self.versions.clone().any(|version| self.has(version, right));
                let is_allowed = || (in_force..=self.committed.newest()).any(|version| self.has(version, right));
                judge.require_unless(
                    is_allowed_here && (*self.versions.start() >= in_force || is_allowed()),
                    is_allowed_here.then_some(BEHIND).or(self.why_undecided(permissions, code)),
                    FORBIDDEN_REQUEST,
                    format_args!("the code is {code}, but the user lacks {operation} on {resource}"),
                );
            }
        }
    }
}
