//! Consumer groups (KIP-848): the coordinator assigns the partitions, and each member moves to its assignment by
//! itself.
//!
//! Everything that matters is in the log: who is a member and what it is subscribed to (records of type 5), the epoch
//! of the group (3), what each member should own (7) and since which epoch (6), what it owns (8), and the topics that
//! regular expressions match (16). A change of members, subscriptions or topics begins a new epoch. The next heartbeat
//! assigns for it, and each member moves at its own heartbeats.
//!
//! | state | what is true |
//! |---|---|
//! | Empty | the group has no members |
//! | Assigning | the target assignment is older than the group's epoch |
//! | Reconciling | some member does not own its part of it yet, or still owns more |
//! | Stable | each member owns its part |
//!
//! | file | has |
//! |---|---|
//! | `groups` | the groups of a coordinator, from the load of their records on |
//! | `heartbeat`, `valid` | ConsumerGroupHeartbeat |
//! | `leave`, `statics` | members that leave, are removed or come back |
//! | `members` | classic members of a consumer group |
//! | `upgrade`, `downgrade` | groups that change their protocol while they have members |
//! | `target`, `reconcile` | the target assignment, and the way of a member to it |
//! | `repair` | groups whose log has lost records |
//! | `resolve` | regular expressions over topics |
//! | `offsets`, `describe` | rights to commit; requests of administrators |
//! | `group`, `index`, `clock` | one group: its records, counted, and the deadlines of its members |
//! | `current`, `topics`, `settings`, `refusal` | what these need |

mod clock;
mod current;
mod describe;
mod downgrade;
mod group;
mod groups;
mod heartbeat;
mod index;
mod leave;
mod members;
mod offsets;
mod reconcile;
pub mod refusal;
mod repair;
mod resolve;
pub mod settings;
mod statics;
mod target;
pub mod topics;
mod upgrade;
mod valid;

pub use groups::Groups;
pub(crate) use index::Index;
