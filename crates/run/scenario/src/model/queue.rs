//! `protocol = "share"`: the clients of a load are members of a share group, and read their topics as a queue.

/// What the members do with a delivery after their work on it. Shares are in parts per million; the rest is accepted.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Queue {
    pub group: String,
    pub release: u32,
    pub reject: u32,
    /// `ignore`: these get no acknowledgement, so that their locks run out.
    pub ignore: u32,
    /// `renew`: whether a member renews the locks of its unfinished records after half their time.
    pub renews: bool,
}
