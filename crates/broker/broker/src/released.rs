//! Modules that earlier releases had, with the items that they had there.

/// Now [`crate::controller_link`].
pub mod lifecycle {
    pub use crate::controller_link::{
        BrokerState, BrokerStatus, ChannelError, ControllerChannel, ControllerOptions, Handle, IsrChange as Alter,
        OnFatal, Start, channel, start,
    };
}

/// Now part of [`crate::shard`].
pub mod sessions {
    pub use crate::shard::{SessionKey, Sessions};
}
