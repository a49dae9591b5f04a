//! What narrows a fault to some messages or files, or lets it hold messages.

use runtime::WireMessage;

use crate::disk::glob::Glob;
use crate::disk::rot::Locator;

/// Says by its content whether a message is meant. It must not call the world.
pub type Chooser = Box<dyn Fn(&WireMessage) -> bool + Send>;

/// Further arguments of a fault. The default changes nothing.
#[derive(Default)]
pub struct Refinement {
    /// Of faults of messages: only these messages are struck and counted.
    pub chooses: Option<Chooser>,
    /// Of `late_message`: a message can be [released](crate::World::release_message) before its time is up.
    pub holds: bool,
    /// Of faults that slow operations of a disk or make them fail: only those on these files.
    pub files: Option<Glob>,
    /// Of `bit_rot`: bits flip only in these places. The share counts them instead of sectors, and is rounded up.
    pub places: Option<Locator>,
}
