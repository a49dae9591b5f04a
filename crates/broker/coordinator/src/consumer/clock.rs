//! The deadlines of a member.

use protocol::Monotonic;

/// When a member is removed, unless something happens before. [`Monotonic::NEVER`]: it need not happen.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    /// The coordinator hears from the member.
    pub session: Monotonic,
    /// The member gives up the partitions that it must.
    pub revocation: Monotonic,
    /// The classic member joins again.
    pub join: Monotonic,
    /// The classic member asks for its assignment.
    pub sync: Monotonic,
    /// The first alarm that is set for the member.
    pub alarm: Monotonic,
}

impl Clock {
    pub const fn new() -> Self {
        let never = Monotonic::NEVER;
        Self { session: never, revocation: never, join: never, sync: never, alarm: never }
    }

    /// The first deadline.
    pub fn first(&self) -> Monotonic {
        self.session.min(self.revocation).min(self.join).min(self.sync)
    }
}
