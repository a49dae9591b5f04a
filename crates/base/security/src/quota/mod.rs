//! Quotas: which one applies to a client, and how long the client waits when it has used more.

mod meter;
mod table;

pub use meter::{Bucket, Rate, Window};
pub use table::{Account, CLIENT_ID, Entity, IP, Key, Quotas, USER, address_of};
