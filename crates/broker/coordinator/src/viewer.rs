//! The principal of a member, whose regular expressions match only the topics that it may describe.
//!
//! The broker puts it into a tagged field of the heartbeat, since `Caller` is a released type that cannot grow.

use metadata::Image;
use protocol::Str;
use protocol::codec::RawTaggedField;
use protocol::messages::ConsumerGroupHeartbeatRequest as Heartbeat;
use security::acl::{Identity, Operation, Resource};

use crate::request::Caller;

const TAG: u32 = 16_000;

#[derive(Clone, Debug)]
pub struct Viewer {
    principal: Str,
    host: Str,
    /// `allow.everyone.if.no.acl.found`.
    allows_unlisted: bool,
}

impl Viewer {
    /// Replaces whatever the client has put there. Without a principal every topic is seen.
    pub fn name_in(heartbeat: &mut Heartbeat, viewer: Option<(&str, bool)>) {
        let field = |(principal, allows_unlisted): (&str, bool)| RawTaggedField {
            tag: TAG,
            data: [&[allows_unlisted.into()], principal.as_bytes()].concat().into(),
        };
        heartbeat.unknown_tagged_fields = viewer.into_iter().map(field).collect();
    }

    pub(crate) fn of(heartbeat: &Heartbeat, caller: &Caller) -> Option<Self> {
        let (flag, principal) =
            heartbeat.unknown_tagged_fields.iter().find(|field| field.tag == TAG)?.data.split_first()?;
        let principal = String::from_utf8_lossy(principal).into_owned().into();
        Some(Self { principal, host: caller.host.trim_start_matches('/').into(), allows_unlisted: *flag == 1 })
    }

    pub(crate) fn sees(&self, image: &Image, topic: &str) -> bool {
        let who = Identity::new(&self.principal, &self.host);
        image.access().acls.decide(who, Operation::Describe, Resource::Topic, topic).unwrap_or(self.allows_unlisted)
    }
}
