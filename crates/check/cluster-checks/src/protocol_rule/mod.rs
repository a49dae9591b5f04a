//! What the protocol rules in all folders of `checks` are written with (docs/internals/checks.md).
//!
//! A protocol rule checks one step of one node, such as a response or a written record. For example, when a broker
//! writes a Fetch response, `checks/requests/dispatch.rs` pairs the response with its request as an `Exchange`. A rule
//! in `checks/partitions/fetch.rs` then requires that the replica had the returned high watermark at some moment
//! between the two messages.
//!
//! | file | has |
//! |---|---|
//! | `context` | how a rule counts a checked item and reports a violation |
//! | `name` | the names that a violation shows as evidence |
//! | `skip` | how a rule returns early, if it does not apply or lacks information |
//! | `exchange` | a request paired with its response |
//! | `partitions` | the partition entries of requests and responses |
//! | `coordinator_write` | a record that a coordinator writes |

pub(crate) mod context;
pub(crate) mod coordinator_write;
pub(crate) mod exchange;
pub(crate) mod name;
pub(crate) mod partitions;
pub(crate) mod skip;
