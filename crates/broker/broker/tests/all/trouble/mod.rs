//! Whole nodes in trouble that random faults bring too seldom: each test arranges it, and says what must follow.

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
