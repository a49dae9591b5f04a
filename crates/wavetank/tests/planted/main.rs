//! The tests that inject a bug. They have their own binary, since such a bug applies to the whole process.

mod share_state;
mod timeouts;
mod turn;
