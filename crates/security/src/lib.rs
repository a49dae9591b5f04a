//! Who a client is, what it may do, and how much of it: SASL, ACLs and quotas, as in Apache Kafka.
//!
//! Everything here is pure. Times and nonces are arguments, and the cryptography is that of `ring`.

#![doc(hidden)]

pub mod acl;
pub mod jaas;
pub mod jwt;
mod principal;
mod properties;
pub mod quota;
pub mod sasl;

pub use principal::{ANONYMOUS, PrincipalRules};
pub use properties::{Mistake, Properties, Scope, Secret};

#[cfg(test)]
mod fuzz_tests;
