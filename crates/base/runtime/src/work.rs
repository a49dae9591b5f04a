//! The kinds of work that take CPU time on simulated hardware.

/// A kind of work. Brokers and clients report theirs with [`Env::charge_for`](crate::Env::charge_for); a simulated
/// world adds that of the operating system.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    /// A request is decoded.
    Request,
    /// A response is encoded.
    Response,
    /// The CRC and the records of a produced batch are checked.
    Check,
    /// A compressed batch is unpacked for its check.
    Decompress,
    /// A leader appends a batch.
    Append,
    /// A follower checks and appends what it has fetched of a partition.
    Copy,
    /// A partition is read for a Fetch.
    Read,
    /// The timer of a partition has ended.
    Tick,
    /// A client makes a record.
    Produce,
    /// A client builds a batch, sends it and notes the outcomes of its records.
    Batch,
    /// A client packs a batch.
    Compress,
    /// A client takes the records of a partition.
    Consume,
    /// A thread gets a core, and leaves it again later.
    Switch,
    /// That core was idle, and is woken.
    Wake,
    /// The whole process has slept for so long that its caches are cold.
    Cold,
    /// A task is polled.
    Poll,
    /// A write to a socket.
    Send,
    /// A read from a socket.
    Receive,
    /// An operation on a file or a directory, but no fsync.
    File,
    /// An fsync of a file or a directory.
    Sync,
    /// One end makes a handshake of TLS.
    Handshake,
    /// TLS encrypts what is written, or decrypts what was read.
    Encrypt,
}

impl Work {
    /// Each kind with its word in profiles and reports. Invariant: in the order of the variants.
    pub const WORDS: &'static [(&'static str, Self)] = &[
        ("request", Self::Request),
        ("response", Self::Response),
        ("check", Self::Check),
        ("decompress", Self::Decompress),
        ("append", Self::Append),
        ("copy", Self::Copy),
        ("read", Self::Read),
        ("tick", Self::Tick),
        ("produce", Self::Produce),
        ("batch", Self::Batch),
        ("compress", Self::Compress),
        ("consume", Self::Consume),
        ("switch", Self::Switch),
        ("wake", Self::Wake),
        ("cold", Self::Cold),
        ("poll", Self::Poll),
        ("send", Self::Send),
        ("receive", Self::Receive),
        ("file", Self::File),
        ("sync", Self::Sync),
        ("handshake", Self::Handshake),
        ("encrypt", Self::Encrypt),
    ];
}

const _: () = {
    let mut index = 0;
    while index < Work::WORDS.len() {
        assert!(Work::WORDS[index].1 as usize == index, "the words are in the order of the variants");
        index += 1;
    }
};
