//! The names in a certificate, as Java parses, prints and compares them.

pub mod distinguished;
pub mod general;
pub mod hosts;
mod uri;
