//! ACLs, as Kafka's StandardAuthorizer evaluates them.

mod entry;
mod table;

pub use entry::{ALLOW, Acl, CLUSTER, DENY, Filter, LITERAL, Operation, PREFIXED, Resource, UnknownNumber, problem_of};
pub use table::{Acls, Identity};
