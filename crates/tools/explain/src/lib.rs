//! Explains why a run failed, and where its time went.
//!
//! Start reading at `played`, which executes a run and keeps its events and messages as evidence. From that evidence,
//! `diagnosis` finds the first violation of a failed run and builds the failure timeline that leads to it, and
//! `record_path` lists the steps of one record from its producer to its acknowledgement or its consumer.
//!
//! Three analyses explain an outage. Each answers a different question from different evidence:
//!
//! - **What state was the cluster in?** `report::outage` lists facts such as "no controller" or "ISR below the
//!   minimum". It needs only the faults and the rare events, such as elections, and is part of a run's measurements.
//! - **Which Kafka behaviour hurt the clients, and which setting governs it?** `mechanisms` samples slow or lost
//!   records in the clients' history, and looks up that cluster state at several instants of each wait. It also
//!   explains a wait that never ended, but it measures no exact times.
//! - **Where did the time go?** `waits` follows the simulator's record of which event caused which, back from the event
//!   that ended the outage, and attributes every nanosecond. It needs that record, which is large, and an ending event.
//!   Where the chain of causes shows only a fault, a client's timeout or nothing, `waits` asks `mechanisms`.
//!
//! For example, `waits` may attribute most of an outage to the broker session timeout. `proof` tests such a result: it
//! runs the seed again with that setting halved (see `halving`), and measures the same outage.

#![cfg_attr(not(internal_docs), doc(hidden))]

pub mod checkpoints;
pub mod diagnosis;
pub mod focus;
pub mod halving;
pub mod journal;
pub mod mechanisms;
pub mod played;
pub mod proof;
pub mod record_path;
pub mod setting;
pub mod waits;

/// The value of `acks` with which a producer waits for all in-sync replicas.
const ACKS_ALL: i16 = -1;
/// The error code that the clients' history stores for a send that failed without an error code from a broker.
const NO_ERROR_CODE: i16 = -1;
