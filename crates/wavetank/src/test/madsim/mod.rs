//! For programs under madsim: see [`Test::under_madsim`](crate::Test::under_madsim).

pub(super) mod gateway;
mod host;
mod stream;

use std::sync::Arc;

use runtime::Env;

/// An [`Env`] for the clients of [`client`](crate::client) on a node that the test has made itself. It cannot listen,
/// and has no disk.
///
/// # Panics
/// Outside madsim's runtime.
pub fn env(node: &madsim::runtime::NodeHandle) -> Env {
    Env::Sim(Arc::new(host::Node::new(node.clone())))
}
