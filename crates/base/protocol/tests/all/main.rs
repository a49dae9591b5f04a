//! The crate's tests as one program, which builds and links much faster than one for each file.

mod batches;
mod generator;
mod golden;
mod messages;
mod random;
mod schemas;
mod wire;
