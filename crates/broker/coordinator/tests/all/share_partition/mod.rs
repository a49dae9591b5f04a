//! Share-partitions at the leader of their partition.

mod host;
mod random;
mod rules;
