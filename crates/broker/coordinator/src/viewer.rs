//! The principal of a member, whose regular expressions match only the topics that it may describe.

use metadata::Image;
use protocol::Str;
use security::acl::{Identity, Operation, Resource};

use crate::request::Caller;

/// A client whose rights the ACLs limit.
#[derive(Clone, Debug)]
pub struct Principal {
    /// In the form `Type:Name`.
    pub name: Str,
    /// `allow.everyone.if.no.acl.found`.
    pub allows_unlisted: bool,
}

/// A principal, and the host from which it connects.
#[derive(Clone, Debug)]
pub struct Viewer {
    principal: Principal,
    host: Str,
}

impl Viewer {
    pub fn new(principal: Principal, caller: &Caller) -> Self {
        Self { principal, host: caller.host.trim_start_matches('/').into() }
    }

    pub fn sees(&self, image: &Image, topic: &str) -> bool {
        let who = Identity::new(&self.principal.name, &self.host);
        let decision = image.access().acls.decide(who, Operation::Describe, Resource::Topic, topic);
        decision.unwrap_or(self.principal.allows_unlisted)
    }
}
