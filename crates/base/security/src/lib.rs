//! Who a client is, what it may do, and how much of it: SASL, ACLs and quotas, as in Apache Kafka.
//!
//! Everything here is pure. Times and nonces are arguments, and the cryptography is that of `ring`.

#![doc(hidden)]

pub mod acl;
mod expression;
pub mod jaas;
pub mod jwt;
pub mod nist_p521;
mod principal;
mod properties;
pub mod quota;
pub mod sasl;

pub use expression::{Expression, PatternError, TooCostly};
pub use principal::{ANONYMOUS, MappingError, PrincipalRules, ReplaceError, RuleError, RulesError};
pub use properties::{Mistake, Properties, Scope, Secret};

#[cfg(test)]
mod fuzz_tests;
