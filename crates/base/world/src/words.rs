//! The kinds of events in the trace, and their descriptions.

/// A kind of event. The trace hash contains the number, so it must not change.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(crate) enum Kind {
    Timer = 1,
    Deliver,
    Credit,
    Transmit,
    Retransmit,
    Reset,
    Syn,
    ConnectResult,
    Established,
    Disk,
    Observed,
    Started,
    Ended,
    Paused,
    Resumed,
    Fault,
    Healed,
    PowerLoss,
    Wiped,
    Input,
}

/// The host in the trace of an event that belongs to no host.
pub(crate) const NO_HOST: u32 = u16::MAX as u32;

/// The description of each [`Kind`], indexed by its number.
const EVENTS: [&str; 21] = [
    "",
    "a timer ends",
    "data arrives",
    "a blocked sender gets buffer space",
    "the network card is ready to send more",
    "data is retransmitted",
    "RST arrives",
    "SYN arrives",
    "the answer to a SYN arrives",
    "a connection is made",
    "a disk operation is done",
    "",
    "process starts",
    "process ends",
    "process is paused",
    "process goes on",
    "a fault begins",
    "a fault is healed",
    "power is lost",
    "disks are replaced",
    "an input comes from outside",
];

/// The name of each disk operation, indexed by its code in the trace.
const OPERATIONS: [&str; 14] = [
    "",
    "open",
    "append",
    "write",
    "read",
    "sync",
    "set length",
    "length",
    "rename",
    "remove",
    "make directory",
    "remove directory",
    "list directory",
    "sync directory",
];

/// An event in a few words. The text is empty for an observation, which describes itself.
pub(crate) fn describe_event(kind: u8, size: u64) -> String {
    let of = |list: &[&'static str], index: u64| {
        usize::try_from(index).ok().and_then(|index| list.get(index)).copied().unwrap_or("something unnamed")
    };
    let name = of(&EVENTS, u64::from(kind));
    match kind {
        _ if kind == Kind::Observed as u8 => String::new(),
        _ if kind == Kind::Deliver as u8 => format!("{name}, {size} bytes"),
        _ if kind == Kind::Syn as u8 => format!("{name} at port {size}"),
        _ if kind == Kind::Retransmit as u8 => format!("{name}, attempt {size}"),
        _ if kind == Kind::Disk as u8 => {
            format!("{name}: {}, {} bytes", of(&OPERATIONS, size >> 32), size & 0xffff_ffff)
        }
        _ if size == 0 => name.to_owned(),
        _ => format!("{name} ({size})"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_and_disk_operations_are_described_by_their_kind_and_size() {
        assert_eq!(describe_event(Kind::PowerLoss as u8, 0), "power is lost");
        assert_eq!(describe_event(Kind::Wiped as u8, 0), "disks are replaced");
        assert_eq!(
            describe_event(Kind::Disk as u8, (13 << 32) | 7),
            "a disk operation is done: sync directory, 7 bytes"
        );
        assert_eq!(describe_event(Kind::Observed as u8, 3), "");
    }
}
