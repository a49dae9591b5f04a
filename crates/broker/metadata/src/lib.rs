//! Cluster metadata: the records of `__cluster_metadata`, the image that is built from them, and the controller that
//! writes them.
//!
//! Start reading at [`Controller`], the replicated state machine that handles broker and client requests by writing
//! records. It registers and fences brokers, creates topics, elects leaders and maintains the ISR of every partition.
//!
//! Nodes replay those records into an [`Image`], an immutable view of the metadata that is cheap to clone.
//! [`Image::apply`] returns the next image and the [`Delta`] between the two. The controller and the image both build
//! their state from [`BrokerRegistration`] and [`PartitionRegistration`], so they cannot interpret a record
//! differently. [`MetadataVersion`] determines which records a cluster's feature level allows.
//!
//! This crate deliberately contains no sockets, clocks or log storage: `broker::controller` and `broker::quorum` drive
//! the state machine. Nor does it handle dynamic voters or delegation tokens. Records of unsupported features are read
//! and preserved for snapshots.

#![cfg_attr(not(internal_docs), doc(hidden))]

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
