//! The crate's tests as one program, which builds and links much faster than one for each file.

mod admin;
mod cluster;
mod golden_wire;
mod listeners;
mod memory;
mod metadata_plane;
mod old_versions;
mod one_shard;
#[path = "../../../../server/tests/all/common/ports.rs"]
mod ports;
mod properties;
mod quick;
mod records;
mod restarts;
mod room;
mod sessions;
mod three_on_the_os;
mod trouble;
