//! The crate's tests as one program, which builds and links much faster than one for each file.

mod aimed_faults;
mod basics;
mod clock_faults;
mod conformance;
mod determinism;
mod disk_faults;
mod hardware;
mod kernel;
mod network;
mod network_faults;
mod power;
mod processes;
mod support;
mod tasks;
mod vocabulary;
