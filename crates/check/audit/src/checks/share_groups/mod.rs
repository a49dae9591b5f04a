//! The rules of share groups (KIP-932).
//!
//! They follow each share-partition through the steps of its leader and the records of its coordinator. For example,
//! `deliveries` reports a record that a leader delivers while another member still holds its acquisition lock.
//!
//! | module | has |
//! |---|---|
//! | `dispatch`, `member_messages`, `coordinator_messages` | which rule gets which fact, record or message |
//! | `deliveries`, `acknowledgements`, `responses`, `progress` | the rules of a partition's leader |
//! | `coordinator`, `offsets` | the rules of the stored state, and of what administrators get |
//! | `drains` | the rules of the end of a run |
//! | `followed`, `subject` | all share-partitions; the checker of one |
//! | `losses`, `settings`, `source` | what data-loss events have taken; the group's properties; which offsets are records |
//! | `state`, `spans` | what is known of a share-partition |

pub(crate) mod acknowledgements;
pub(crate) mod coordinator;
pub(crate) mod coordinator_messages;
pub(crate) mod deliveries;
pub(crate) mod dispatch;
pub(crate) mod drains;
pub(crate) mod followed;
pub(crate) mod losses;
pub(crate) mod member_messages;
pub(crate) mod offsets;
pub(crate) mod progress;
pub(crate) mod responses;
pub(crate) mod settings;
pub(crate) mod source;
pub(crate) mod spans;
pub(crate) mod state;
pub(crate) mod subject;
