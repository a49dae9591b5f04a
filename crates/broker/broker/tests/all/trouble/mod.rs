//! Failures of whole nodes that random faults rarely produce. Each test sets one up and checks the outcome.

mod coordinators;
mod directories;
mod interrupted_starts;
mod metadata;
mod mistakes;
mod moving;
mod partitions;
mod reads;
mod registration;
mod rig;
mod share_partitions;
