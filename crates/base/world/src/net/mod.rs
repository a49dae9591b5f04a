//! TCP between simulated hosts, at the level of streams.
//!
//! A connection has two [`pipe`]s, one in each direction. The window limits how much a process can write. The data
//! leave through the [`link`], with its bandwidth, latency and cuts, as a flight that arrives in one event.
//! Acknowledgements are not events: the window has a list of credits, which is read when a writer needs room. Only
//! faults need more events. If a flight or an acknowledgement is lost, the pipe retransmits with TCP's back-off.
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
