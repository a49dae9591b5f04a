//! What a run leaves beside its result, so that it can be explained: events, messages and the clients' history.

use std::collections::BTreeMap;
use std::sync::Arc;

use audit::event::Stamped;
use history::History;
use world::SentFrame;

/// How much of its traffic a run keeps: the last `most` events and the last `most` messages up to `until_ns`. The
/// default keeps none.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Detail {
    pub most: usize,
    pub until_ns: u64,
}

/// What happened in a run. All lists are in order of time.
#[derive(Clone, Debug, Default)]
pub struct Evidence {
    /// The rare events of the whole run ([`audit::event::is_milestone`]).
    pub milestones: Vec<Stamped>,
    /// The other events, as far as [`Detail`] asked for them.
    pub traffic: Vec<Stamped>,
    /// Requests and responses, as far as [`Detail`] asked for them.
    pub messages: Vec<SentFrame>,
    /// The name and the node id of each host, by the number that it has in `messages`.
    pub hosts: BTreeMap<u32, (Arc<str>, protocol::NodeId)>,
    pub history: History,
}
