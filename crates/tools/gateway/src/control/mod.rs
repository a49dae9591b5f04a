//! The control port of a simulated cluster that follows the wall clock: `simctl serve --control` and `simctl ctl`.
//!
//! HTTP is served on threads of its own. Commands reach the world through the gateway, which knows the real ports.

mod api;
pub mod link;
pub mod port;
mod routes;
