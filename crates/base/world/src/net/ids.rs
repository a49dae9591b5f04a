//! The ids of connections, of their directions, and of attempts to connect.

/// Identifies a connection. Slots are reused, and the generation tells their connections apart.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct ConnId {
    pub index: u32,
    pub generation: u32,
}

impl ConnId {
    pub const fn slot(self) -> usize {
        self.index as usize
    }

    /// The connection number in the route of a message.
    pub const fn number(self) -> u64 {
        (self.generation as u64) << 32 | self.index as u64
    }

    pub const fn of_number(number: u64) -> Self {
        Self { index: number as u32, generation: (number >> 32) as u32 }
    }
}

/// The direction of `conn` in which the socket `side` writes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct PipeId {
    pub conn: ConnId,
    pub side: usize,
}

/// An attempt to connect.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct AttemptId(pub u64);

/// The response to a SYN.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ConnectOutcome {
    Accepted(ConnId),
    Refused,
    TimedOut,
}
