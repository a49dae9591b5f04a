//! The assignors of consumer groups: pure functions from members and topics to an assignment.
//!
//! | file | has |
//! |---|---|
//! | `range` | a range of each topic's partitions for each member |
//! | `uniform` | the same number of partitions for each member, most of which stay where they are |
//! | `mixed` | the same for members with different subscriptions |
//!
//! All lists have a fixed order, so equal input gives equal output. Both assignors ignore racks, as Kafka's do.

mod input;
mod mixed;
mod range;
mod uniform;

pub use input::{Input, Member, Output};
pub use range::range;
pub use uniform::uniform;
