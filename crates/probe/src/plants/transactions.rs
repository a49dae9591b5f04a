//! Bugs of transactions.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[Plant {
    name: "txn_commit_order",
    source: "KAFKA-14505",
    about: "an offset of a transaction replaces a newer plain commit because the transaction ended later",
}];
