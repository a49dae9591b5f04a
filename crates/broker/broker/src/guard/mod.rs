//! Enforces ACLs and client quotas between a listener and the request handlers.
//!
//! Before a handler runs, the guard removes the entries that the sender is not authorized for from the request.
//! Afterwards it adds errors for those entries to the response, and removes whatever the sender may not see.
//!
//! | File | Contents |
//! |---|---|
//! | `table` | The permission that each API requires |
//! | `call` | [`Call`], with the operations that filter a request and edit its response |
//! | `records`, `groups`, `share_groups`, `transactions`, `administration` | The ACL checks of each API |
//! | `metering` | The quotas for produced bytes and for request time |
//! | `mutations` | The quota for created and deleted partitions |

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
pub(crate) use records::hide_unauthorized_topics;
pub use table::Role;
pub(crate) use table::authorize_and_handle;
