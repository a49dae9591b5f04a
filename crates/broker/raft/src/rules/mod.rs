//! What a node does in each state, how it votes, and how it handles snapshots and changes of the voters.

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
