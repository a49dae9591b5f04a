//! TCP between simulated hosts, at the level of streams.
//!
//! A connection has two [`pipe`]s, one in each direction. The window limits how much a process can write. The data
//! travels over a [`link`], which has a bandwidth and a latency and may be cut. It travels in *flights*, each of which
//! arrives in one event.
//!
//! Acknowledgements are not events. Instead, each window update is a *credit* with the time at which it reaches the
//! writer, and the list of credits is read when the writer needs room. Only faults need more events: if a flight or an
//! acknowledgement is lost, the pipe retransmits with TCP's backoff.
//!
//! The network deliberately has no packets, no congestion window, no Nagle algorithm and no delayed acknowledgements.
//! There is no fast retransmission either: lost data wait for the retransmission timer, which is the worst case of real
//! TCP.

pub(crate) mod aim;
pub(crate) mod buffers;
pub(crate) mod carried;
pub(crate) mod conn;
pub(crate) mod connect;
mod flow;
pub(crate) mod force;
mod handshake;
mod hold;
pub(crate) mod ids;
pub(crate) mod link;
pub(crate) mod pipe;
pub(crate) mod ports;
mod route;
mod socket;
pub(crate) mod state;
mod stream;
mod strike;
