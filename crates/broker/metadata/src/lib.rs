//! Metadata: the records of `__cluster_metadata`, the image that they build, and the controller that writes them.
//!
//! [`Image`] is an immutable copy of everything that the records say, and it is cheap to clone. [`Image::apply`]
//! returns the next image and the [`Delta`] between them. [`Controller`] is the replicated machine that handles
//! requests of brokers and clients by writing records. It registers and fences brokers, creates topics, elects leaders,
//! and keeps the ISR of every partition. Both build their state from [`BrokerRegistration`] and
//! [`PartitionRegistration`], so they cannot interpret a record differently. [`MetadataVersion`] tells which records a
//! cluster's level allows.
//!
//! Deliberately absent: sockets, clocks and the log itself (`broker::controller` and `broker::quorum` drive the
//! machine), dynamic voters, delegation tokens. Records for absent features are read and stored for snapshots.

#![doc(hidden)]

mod broker;
pub mod broker_configs;
pub mod config_value;
pub mod configs;
pub mod controller;
mod delta;
mod digest;
pub mod directory;
pub mod feature;
mod image;
mod kept;
mod level;
mod partition;
mod released;
pub mod removed_configs;
mod resource;
mod snapshot;

pub use broker::{BrokerRegistration, ControllerRegistration, Endpoint, VersionRange};
pub use controller::Controller;
pub use delta::{Change, Changed, Delta};
pub use digest::{Digest, Sampling};
pub use image::{Image, TopicImage};
pub use kept::Access;
pub use level::MetadataVersion;
pub use partition::{LeaderRecovery, PartitionRegistration};
pub use resource::{ConfigResource, Configs, ResourceKind};
