//! How the clients of a load behave beyond their steady work: bursts, silences, new processes, transactions.
//!
//! Times are in ns, shares in parts per million.

use protocol::batch::Codec;

use crate::model::shape::Shape;
use crate::syntax::diagnostic::Spanned;

/// The optional values of a load. The default is a steady load without transactions.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoadOptions {
    /// `partitions`: only so many partitions get records; 0 means all.
    pub partitions: u64,
    /// `burst`: how many records are sent at one instant.
    pub burst: u64,
    pub compression: Codec,
    /// `time_spread`: the most by which a timestamp is ahead of the clock.
    pub time_spread: u64,
    /// `silence`: how long a client does nothing now and then.
    pub silence: u64,
    /// `lifetime`: the mean time after which a new client takes the place of one; 0 means never.
    pub lifetime: u64,
    /// `isolation`.
    pub reads_committed: bool,
    /// `rack`; empty for none.
    pub rack: String,
    /// `fetch`: the most bytes of a partition in one response.
    pub fetch: u64,
    /// `fetch_wait`; 0 means that of the timers.
    pub fetch_wait: u64,
    /// `transaction`: the number of records in each; 0 means no transactions.
    pub transaction: u64,
    /// `to` of `transact`: the topic that gets a record for each one that was read.
    pub copies_to: Option<Spanned<String>>,
    /// `aborts`: the share of transactions that their producer aborts.
    pub aborts: u64,
    /// `abandons`: the share that is left to its timeout.
    pub abandons: u64,
    /// `twins`: the share during which a second producer takes the transactional id.
    pub twins: u64,
    /// `offsets`: the share that commits an offset, too.
    pub offsets: u64,
    /// `version` of the protocol of transactions.
    pub version: u64,
    /// `transaction_timeout`; 0 means that of the timers.
    pub transaction_timeout: u64,
    pub shape: Shape,
}

impl Default for LoadOptions {
    fn default() -> Self {
        Self {
            partitions: 0,
            burst: 1,
            compression: Codec::None,
            time_spread: 0,
            silence: 0,
            lifetime: 0,
            reads_committed: false,
            rack: String::new(),
            fetch: 1 << 20,
            fetch_wait: 0,
            transaction: 0,
            copies_to: None,
            aborts: 0,
            abandons: 0,
            twins: 0,
            offsets: 0,
            version: 2,
            transaction_timeout: 0,
            shape: Shape::default(),
        }
    }
}

impl LoadOptions {
    /// Whether the load writes in transactions.
    pub const fn transacts(&self) -> bool {
        self.transaction > 0 || self.copies_to.is_some()
    }
}
