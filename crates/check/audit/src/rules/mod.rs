//! The rules of Kafka's protocols (docs/protocol-checks.md), judged at the step that breaks them.
//!
//! | module | has |
//! |---|---|
//! | `queue`, `dispatch` | when the rules run, and which gets which event, fact or message |
//! | `shares`, `partitions`, `quorum`, `groups`, `transactions`, `access`, `unanswered` | the rules |
//! | `exchange`, `write`, `parts`, `connections` | a request with its response; a record of a coordinator |
//! | `judge` | the counts, and the description of a breach |
//! | `ruling`, `reasons` | why an item is not judged, and why one is excused |
//! | `model` | what is known of nodes and logs |

pub(crate) mod access;
mod connections;
pub(crate) mod dispatch;
pub(crate) mod exchange;
pub(crate) mod groups;
pub(crate) mod judge;
pub(crate) mod model;
pub(crate) mod partitions;
mod parts;
mod queue;
pub(crate) mod quorum;
pub(crate) mod reasons;
pub(crate) mod ruling;
pub(crate) mod shares;
pub(crate) mod transactions;
pub(crate) mod unanswered;
mod write;

#[cfg(test)]
mod tests;

use std::sync::Arc;

use check::{Excused, Judgement, Tally, Violation};
use collections::SortedMap;
use history::Setup;
use protocol::{NodeId, Str};
use runtime::SpinLock;

use crate::checker::{Checker, Hindered};
use crate::event::{Stamped, StampedFact};
use crate::ledger;
use crate::run_end::{HostDisk, RunEnd};
pub use access::Policy;
use dispatch::Dispatcher;
use judge::Promise;
pub use model::limits::Limits;
use queue::Queue;
pub use transactions::state::Phase as TransactionPhase;

/// Each check with its id, and with why it may have nothing to judge.
const CHECKS: [RuleCheck; 19] = [
    RuleCheck { promise: Promise::Fence, id: "C-FENCE", nothing: "no node accepted a request" },
    RuleCheck { promise: Promise::Valid, id: "C-VALID", nothing: "no node answered a request" },
    RuleCheck { promise: Promise::Early, id: "C-EARLY", nothing: "no node confirmed anything" },
    RuleCheck { promise: Promise::Step, id: "C-STEP", nothing: "no epoch was changed or named" },
    RuleCheck { promise: Promise::Prompt, id: "C-PROMPT", nothing: "nothing waited" },
    RuleCheck { promise: Promise::Session, id: "C-SESSION", nothing: "no broker began a fetch session" },
    RuleCheck { promise: Promise::State, id: "C-STATE", nothing: "no replica or coordinator answered a request" },
    RuleCheck { promise: Promise::Acl, id: "C-ACL", nothing: "no ordinary user made a request to an authorizer" },
    RuleCheck { promise: Promise::Login, id: "C-LOGIN", nothing: "no listener has SASL" },
    RuleCheck { promise: Promise::Quota, id: "C-QUOTA", nothing: "no client had a quota" },
    RuleCheck { promise: Promise::ShareDone, id: "C-SHR-DONE", nothing: "no share group got a record" },
    RuleCheck { promise: Promise::ShareExclusive, id: "C-SHR-EXCL", nothing: "no share group got a record" },
    RuleCheck { promise: Promise::ShareOwner, id: "C-SHR-OWNER", nothing: "no share group acknowledged a record" },
    RuleCheck { promise: Promise::ShareCount, id: "C-SHR-COUNT", nothing: "no share group got a record" },
    RuleCheck { promise: Promise::ShareComplete, id: "C-SHR-ALL", nothing: "no share group fetched" },
    RuleCheck { promise: Promise::ShareStart, id: "C-SHR-START", nothing: "no share group stored a start offset" },
    RuleCheck { promise: Promise::ShareTrue, id: "C-SHR-TRUE", nothing: "no share group got a record" },
    RuleCheck { promise: Promise::ShareWindow, id: "C-SHR-WINDOW", nothing: "no share group got a record" },
    RuleCheck { promise: Promise::ShareReplay, id: "C-SHR-REPLAY", nothing: "no share group has a stored state" },
];

/// The check under which the rules of a promise are reported.
struct RuleCheck {
    promise: Promise,
    id: &'static str,
    /// Why there was nothing to judge.
    nothing: &'static str,
}

/// The checkers. They share one dispatcher, which the first of them feeds.
pub fn checkers(
    setup: &Setup,
    limits: SortedMap<NodeId, Limits>,
    policy: Policy,
    ledger: &ledger::Shared,
) -> Vec<Box<dyn Checker>> {
    let mut dispatcher = Dispatcher::default();
    dispatcher.cluster.limits = limits;
    dispatcher.ledger = ledger.clone();
    dispatcher.access.policy = policy;
    dispatcher.cluster.voters = setup.nodes.iter().filter(|node| node.controller).map(|node| node.id).collect();
    let queue = Arc::new(SpinLock::new(Queue::new(dispatcher)));
    let checker = |RuleCheck { promise, id, nothing }| {
        Box::new(RuleChecker { promise, id, nothing, queue: Arc::clone(&queue) }) as Box<dyn Checker>
    };
    CHECKS.map(checker).into()
}

struct RuleChecker {
    promise: Promise,
    id: &'static str,
    nothing: &'static str,
    queue: Arc<SpinLock<Queue>>,
}

impl RuleChecker {
    fn feeds(&self) -> bool {
        self.promise == CHECKS[0].promise
    }

    fn tally<T>(&self, read: impl FnOnce(&mut Tally) -> T) -> T {
        read(&mut self.queue.lock().dispatcher().tallies.get_mut()[self.promise as usize])
    }
}

impl Checker for RuleChecker {
    fn id(&self) -> &'static str {
        self.id
    }

    fn follows_events(&self) -> bool {
        self.feeds()
    }

    fn follows_records(&self) -> bool {
        self.feeds()
    }

    fn observe(&mut self, event: &Stamped) {
        if self.feeds() {
            self.queue.lock().observe(event);
        }
    }

    fn observe_superseded(&mut self, event: &Stamped) {
        if self.feeds() {
            self.queue.lock().dispatcher().cluster.observe_superseded(event);
        }
    }

    fn before_start(&mut self, disk: &HostDisk) {
        if self.feeds() {
            self.queue.lock().dispatcher().cluster.before_start(disk);
        }
    }

    fn follows_messages(&self) -> bool {
        self.feeds()
    }

    fn observe_fact(&mut self, fact: &StampedFact) {
        if self.feeds() {
            self.queue.lock().observe_fact(fact);
        }
    }

    fn breach(&self) -> Option<Violation> {
        self.tally(|tally| tally.first())
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement {
        if self.promise == Promise::ShareComplete {
            self.queue.lock().dispatcher().judge_drains(run);
        }
        self.tally(|tally| tally.verdict(self.nothing))
    }

    fn users(&self) -> SortedMap<Str, Hindered> {
        if self.feeds() { self.queue.lock().dispatcher().access.users.clone() } else { SortedMap::new() }
    }

    fn excused(&self) -> Excused {
        self.tally(|tally| tally.excused.clone())
    }
}
