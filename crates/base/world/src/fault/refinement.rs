//! Options that limit a fault to some messages or files, or let it hold messages back.

use runtime::WireMessage;

use crate::disk::glob::Glob;
use crate::disk::rot::Locator;

/// Decides from its content whether a fault applies to a message. It must not call the world.
pub type Chooser = Box<dyn Fn(&WireMessage) -> bool + Send>;

/// Further arguments of a fault. The default changes nothing.
#[derive(Default)]
pub struct Refinement {
    /// For message faults: only these messages are affected and counted.
    pub chooses: Option<Chooser>,
    /// For `late_message`: whether a message can be [released](crate::World::release_message) before its delay is over.
    pub holds: bool,
    /// For faults that slow down or fail disk operations: only operations on these files are affected.
    pub files: Option<Glob>,
    /// For `bit_rot`: bits flip only in these ranges. The share then counts ranges instead of sectors, and is rounded
    /// up.
    pub places: Option<Locator>,
}
