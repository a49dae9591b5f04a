//! Changes of ACLs, quotas and users. They are no variants of `Request`, which is a released type.

mod acls;
mod draft;
mod quotas;
mod users;

pub use draft::{AccessChange, Draft};
