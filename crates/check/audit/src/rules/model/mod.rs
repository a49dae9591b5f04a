//! What the rules know about the cluster. It follows from events and facts alone, and judges nothing.

pub mod cluster;
pub mod damage;
pub mod limits;
pub mod lineage;
pub mod log;
pub mod misread;
mod node;
pub mod replica;
pub mod track;
pub mod versions;
pub mod voter;
pub mod waiting;
pub mod wall_clock;
