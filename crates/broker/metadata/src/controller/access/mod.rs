//! Changes of ACLs, quotas and users.

mod acls;
mod draft;
mod quotas;
mod users;

pub use draft::{AccessChange, Draft};
