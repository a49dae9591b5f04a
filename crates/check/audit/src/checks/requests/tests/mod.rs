//! Each rule with a run that breaks it, and with the same run just on the right side.

/// A message, or a part of one, whose other fields have their defaults.
macro_rules! m {
    ($($path:ident)::+ { $($field:ident $(: $value:expr)?),* $(,)? }) => {
        protocol::messages::$($path)::+ { $($field $(: $value)?,)* ..Default::default() }
    };
}

mod aborted;
mod access;
mod classic;
mod consumer;
mod damage;
mod fetch;
mod lab;
mod partitions;
mod quorum;
mod quotas;
mod sessions;
mod shares;
mod transactions;
