//! Stands between a listener and the handlers: takes what its sender may not do out of a request, and what it may not
//! see out of the response. `table` has the right that each API needs.

mod administration;
mod call;
mod groups;
pub mod metering;
pub mod mutations;
mod records;
mod share_groups;
mod table;
mod transactions;

pub use call::Call;
pub use records::hide_topics;
pub use table::{Role, guarded};
