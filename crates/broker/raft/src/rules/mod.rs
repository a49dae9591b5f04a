//! The behaviour of a node in each role, and its handling of votes, snapshots and voter set changes.

mod candidate;
mod follower;
mod leader;
mod observer;
mod prospective;
mod resigned;
mod snapshots;
mod unattached;
mod vote;
mod voters;
