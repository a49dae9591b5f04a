//! Entry points that earlier releases had.

use protocol::Now;

use crate::any::{AnyEffect, AnyInput, AnyResponse};
use crate::event::{Effect, Effects, Event, Input};
use crate::load::LoadError;
use crate::machine::Coordinator;

impl Coordinator {
    /// [`Coordinator::handle_any`] for a host that passes no requests about share groups.
    pub fn handle(&mut self, now: Now, input: Input, out: &mut Effects) -> Result<(), LoadError> {
        let mut effects = Vec::new();
        let result = self.handle_any(now, AnyInput::Common(input), &mut effects);
        for effect in effects {
            out.push(match effect {
                AnyEffect::Append { base, end, batch } => Effect::Append { base, end, batch },
                AnyEffect::Reply { token, response: AnyResponse::Common(response) } => {
                    Effect::Reply { token, response }
                }
                AnyEffect::Reply { .. } => unreachable!("a host with share groups calls `handle_any`"),
                AnyEffect::Report(change) => Effect::Report(change),
            });
        }
        result
    }

    /// [`Coordinator::handle`] for an event without a principal.
    pub fn step(&mut self, now: Now, event: Event, out: &mut Effects) -> Result<(), LoadError> {
        self.handle(now, event.into(), out)
    }
}
