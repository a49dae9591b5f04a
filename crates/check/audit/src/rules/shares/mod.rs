//! The rules of share groups (KIP-932).
//!
//! | module | has |
//! |---|---|
//! | `dispatch`, `member_messages`, `coordinator_messages` | which rule gets which fact, record or message |
//! | `deliveries`, `acknowledgements`, `responses`, `progress` | the rules of a partition's leader |
//! | `coordinator`, `offsets` | the rules of the stored state, and of what administrators get |
//! | `drains` | the rules of the end of a run |
//! | `followed`, `subject` | all share-partitions; the judge of one |
//! | `losses`, `settings`, `source` | what borders have taken; the group's properties; which offsets are records |
//! | `state`, `spans` | what is known of a share-partition |

pub(crate) mod acknowledgements;
pub(crate) mod coordinator;
mod coordinator_messages;
pub(crate) mod deliveries;
mod dispatch;
pub mod drains;
pub mod followed;
mod losses;
mod member_messages;
pub(crate) mod offsets;
pub(crate) mod progress;
pub(crate) mod responses;
mod settings;
mod source;
mod spans;
mod state;
pub mod subject;
