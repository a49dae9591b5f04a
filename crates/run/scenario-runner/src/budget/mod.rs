//! The fault budget (`keep`) of a scenario: a pure machine that knows for every node whether its data is damaged and
//! whether it can be reached.
//!
//! [`Budget`] takes the run's observations and every fault that begins or ends. Before a fault of a random plan
//! fires, [`Budget::ask`] says whether it may. These are its rules, with the event sequences that simpler rules would
//! get wrong:
//!
//! - *A damaged member of an ISR is a danger until the controller has removed it.* That happens when its session ends
//!   or its next incarnation registers. Until then the partition needs an **anchor**: a member of the committed ISR
//!   that is undamaged and steady. While there is a damaged member, nothing may happen to the last anchor, not even a
//!   kill: a broker that restarts is removed from the ISR as well, and the last member that is left is elected.
//! - *Steady* means: the broker is running, has registered since its start and is touched by no fault, all for as
//!   long as a fencing or a shrink of the ISR may take that has already begun ([`Config::settle_ns`]). Time without
//!   an active controller does not count, since nothing is committed then, so such a change is still to come.
//! - *A controller that runs but receives nothing* (paused, cut off) finds every session expired when it can receive
//!   again. It fences all brokers in some order, and the last one stays in the ISR, damaged or not. So there is no
//!   anchor while it is deaf, and shortly after. A controller that ends is harmless: its successor, or the node
//!   itself after a restart, begins all sessions again.
//! - *A replica is whole again* once it has **newly** joined the ISR in an incarnation that registered after the
//!   damage. An ISR that still lists it proves nothing, and neither does an expansion that had already begun.
//! - *Damaged bytes stay damaged*: a replica that joins again does not copy a sector that has changed on its disk.
//!   Only a wiped disk is clean. The last sound replica is spared even outside the ISR, since the others need it for
//!   their repair.
//! - *A voter that has forgotten data* may vote twice, and may elect a log that lacks committed records. Therefore a
//!   voter is harmed only while a majority of the voters is unharmed, and all others have durably everything that it
//!   may have acknowledged, and follow the leader of one epoch. It is whole again once it has durably caught up with
//!   the high watermark of that moment. A voter with a corrupt log forgets nothing: it refuses to start, and counts as
//!   harmed until its disk is replaced. A power failure does not harm a voter, whose log and vote are fsynced before
//!   it guarantees anything, unless its disk has lied.
//!
//! With eligible leader replicas (KIP-966) a partition has more replicas to rely on, and one more danger:
//!
//! - *An eligible replica keeps the committed records as long as its process lives*, however long it is unreachable,
//!   and whatever a deaf controller does. It loses its eligibility only by a crash, or when the ISR is large enough
//!   without it. So it is an anchor.
//! - *A replica that is known to have crashed* is not elected for the data that it had, unless its disk has lied or
//!   rots. If no other replica is left, the controller compares the logs of those that return in time. So all replicas
//!   may crash if an undamaged one returns first, and no further fault follows until the partition has an anchor again.
//!
//! The module neither decides what a fault does ([`impact`]) nor when faults fire (the driver), and it has no clock
//! and no random numbers.

mod ask;
mod blackout;
mod core;
mod fold;
pub mod impact;
mod moving;
mod state;
mod voters;

pub use ask::BudgetRefusal;
pub use impact::{Harm, Impact};
pub use state::{Budget, Config, FaultKey};
pub use voters::ChangingVoters;

#[cfg(test)]
mod tests;
