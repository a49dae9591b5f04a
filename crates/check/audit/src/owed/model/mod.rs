//! What the rules know: from events and facts, and from the last survey.

pub mod batches;
pub mod cluster;
pub mod coordinator;
pub mod directory;
pub mod disks;
pub mod metadata;
pub mod process;
pub mod replica;
pub mod settings;
