//! The rules of share groups (KIP-932).
//!
//! | module | has |
//! |---|---|
//! | `dispatch` | which rule gets which fact, record or message |
//! | `deliveries`, `acknowledgements`, `responses`, `progress` | the rules of a partition's leader |
//! | `coordinator`, `offsets` | the rules of the stored state, and of what administrators get |
//! | `drains` | the rules of the end of a run |
//! | `subject`, `source` | the judge of one share-partition; which offsets of its log are records |
//! | `state`, `spans` | what is known of a share-partition |

mod acknowledgements;
mod coordinator;
mod deliveries;
pub mod dispatch;
pub mod drains;
mod offsets;
mod progress;
mod responses;
mod source;
mod spans;
mod state;
pub mod subject;
