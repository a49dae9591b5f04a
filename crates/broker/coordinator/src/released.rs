//! Entry points that earlier releases had.

use protocol::Now;

use crate::event::{Effects, Event};
use crate::load::LoadError;
use crate::machine::Coordinator;

impl Coordinator {
    /// [`Coordinator::handle`] for an event without a principal.
    pub fn step(&mut self, now: Now, event: Event, out: &mut Effects) -> Result<(), LoadError> {
        self.handle(now, event.into(), out)
    }
}
