//! One direction of a connection, from the writer to the reader.
//!
//! Data moves along `write -> unsent -> flights -> received -> read`, and credits (window updates) travel back.
//! Invariant: `used` is the number of bytes between writer and reader plus the credits that have not arrived, and is at
//! most the window.

use std::collections::VecDeque;
use std::sync::Arc;
use std::task::Waker;

use bytes::Bytes;
use protocol::{ApiKey, Chunks};
use runtime::WireMessage;

use crate::heap::{Key, Origin};
use crate::ids::HostId;
use crate::net::aim::{Mark, Replacement};

/// A message that has not been read completely.
pub(crate) struct UnreadMessage {
    /// The stream position after the message.
    pub end: u64,
    pub message: Arc<WireMessage>,
    pub is_forced: bool,
}

/// A piece of the stream that is in flight. An empty one is the FIN.
pub(crate) struct Flight {
    pub bytes: Bytes,
    pub depart: u64,
    pub arrive: u64,
    /// Whether it will be lost on its way.
    pub lost: bool,
    /// Whether both ends of the connection get an RST when it would arrive.
    pub resets: bool,
    pub hold: Option<Hold>,
    /// The event that caused its latest transmission.
    pub origin: Origin,
    /// The API of the last message that was written before it departed.
    pub api: Option<ApiKey>,
}

impl Flight {
    /// A flight whose times are not set yet.
    pub const fn of(bytes: Bytes) -> Self {
        Self { bytes, depart: 0, arrive: 0, lost: false, resets: false, hold: None, origin: Origin::NONE, api: None }
    }
}

/// A message that a fault holds back.
pub(crate) struct Hold {
    pub message: Arc<WireMessage>,
    /// The time at which the message would have arrived without the fault.
    pub due: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Fin {
    No,
    /// The FIN will be sent after the unsent data.
    Queued,
    Sent,
}

/// The state of retransmission.
#[derive(Debug)]
pub(crate) struct Recovery {
    pub tries: u32,
    pub rto: u64,
    pub key: Key,
}

pub(crate) struct Pipe {
    pub from: HostId,
    pub to: HostId,
    pub unsent: VecDeque<Bytes>,
    /// The number of bytes that have left `unsent`.
    pub sent: u64,
    /// The frames that a fault will disrupt and that have not been sent yet, in order.
    pub marks: VecDeque<Mark>,
    /// The frames that were announced but not written yet, and that will be replaced, in order.
    pub replacements: VecDeque<Replacement>,
    /// The messages that have not been read completely.
    pub unread: VecDeque<UnreadMessage>,
    /// The number of bytes that were read.
    pub read: u64,
    /// The API of the last message that was written.
    pub api: Option<ApiKey>,
    pub fin: Fin,
    pub flights: VecDeque<Flight>,
    /// When the last bytes of this pipe will have left the network card.
    pub card_free: u64,
    pub last_arrive: u64,
    pub transmit: Option<Key>,
    pub deliver: Option<Key>,
    pub received: VecDeque<Bytes>,
    /// Whether the FIN has arrived.
    pub eof: bool,
    pub reader: Option<Waker>,
    pub writer: Option<Waker>,
    /// How many bytes the writer may be ahead of the reader.
    pub window: usize,
    pub used: usize,
    /// The window updates, each with its arrival time and its number of bytes, in order.
    pub credits: VecDeque<(u64, usize)>,
    pub credit: Option<Key>,
    /// Bytes that were read and whose window update was lost.
    pub lost_credit: usize,
    pub recovery: Option<Recovery>,
    /// Whether the first flight was lost, so that nothing can arrive before it is sent again.
    pub stalled: bool,
}

impl Pipe {
    pub fn new(from: HostId, to: HostId) -> Self {
        Self {
            from,
            to,
            unsent: VecDeque::new(),
            sent: 0,
            marks: VecDeque::new(),
            replacements: VecDeque::new(),
            unread: VecDeque::new(),
            read: 0,
            api: None,
            fin: Fin::No,
            flights: VecDeque::new(),
            card_free: 0,
            last_arrive: 0,
            transmit: None,
            deliver: None,
            received: VecDeque::new(),
            eof: false,
            reader: None,
            writer: None,
            window: 0,
            used: 0,
            credits: VecDeque::new(),
            credit: None,
            lost_credit: 0,
            recovery: None,
            stalled: false,
        }
    }

    /// Applies the replacements that fall within `list`, which is what the process is about to write.
    fn apply_replacements(&mut self, list: &mut VecDeque<Bytes>) {
        let size = |pieces: &VecDeque<Bytes>| pieces.iter().map(Bytes::len).sum::<usize>() as u64;
        while let Some(replacement) = self.replacements.front_mut() {
            let before = replacement.at.saturating_sub(self.sent + size(&self.unsent));
            if before >= size(list) {
                return;
            }

            let mut rest: Chunks = list.drain(..).collect();
            list.extend(rest.split_to(before as usize));
            replacement.at += replacement.instead.len() as u64;
            list.push_back(std::mem::take(&mut replacement.instead));
            let dropped = replacement.len.min(rest.len());
            rest.advance(dropped);
            list.extend(rest);
            replacement.len -= dropped;
            if replacement.len == 0 {
                self.replacements.pop_front();
            }
        }
    }

    /// Takes as much from `list` as fits into the window, and returns the number of bytes.
    pub fn accept(&mut self, now: u64, list: &mut VecDeque<Bytes>) -> usize {
        self.apply_replacements(list);

        while let Some(&(at, bytes)) = self.credits.front()
            && at <= now
        {
            self.used -= bytes;
            self.credits.pop_front();
        }

        let mut room = self.window.saturating_sub(self.used);
        let before = room;
        while let Some(first) = list.front_mut() {
            if first.len() <= room {
                room -= first.len();
                let piece = list.pop_front().expect("there is a first piece");
                if !piece.is_empty() {
                    self.unsent.push_back(piece);
                }
            } else if room == 0 {
                break;
            } else {
                self.unsent.push_back(first.split_to(room));
                room = 0;
            }
        }
        self.used += before - room;
        before - room
    }

    /// Takes the marks at the next unsent byte, and lowers `room` so that the next marked frame is not sent with this
    /// data.
    pub fn take_marks(&mut self, room: &mut usize) -> Vec<Mark> {
        let mut taken = Vec::new();
        while let Some(mark) = self.marks.front() {
            if let Some(before @ 1..) = mark.at.checked_sub(self.sent) {
                *room = (*room).min(usize::try_from(before).unwrap_or(usize::MAX));
                break;
            }
            taken.extend(self.marks.pop_front());
        }
        taken
    }

    /// Moves received data to `into`, at most `max` bytes.
    pub fn take(&mut self, into: &mut VecDeque<Bytes>, max: usize) -> usize {
        let mut room = max;
        while room > 0
            && let Some(first) = self.received.front_mut()
        {
            if first.len() <= room {
                room -= first.len();
                into.push_back(self.received.pop_front().expect("there is a first piece"));
            } else {
                into.push_back(first.split_to(room));
                room = 0;
            }
        }
        max - room
    }

    /// Discards everything that the reader has not received, and adds the pipe's future events to `cancelled`.
    pub fn discard_pending(&mut self, cancelled: &mut Vec<Key>) -> (VecDeque<Bytes>, VecDeque<Flight>) {
        cancelled.extend(self.transmit.take());
        cancelled.extend(self.deliver.take());
        cancelled.extend(self.credit.take());
        cancelled.extend(self.recovery.take().map(|recovery| recovery.key));
        (std::mem::take(&mut self.unsent), std::mem::take(&mut self.flights))
    }

    /// Stops the sender, whose machine is gone. Flights that have departed still arrive.
    pub fn orphan(&mut self, now: u64, cancelled: &mut Vec<Key>) -> VecDeque<Bytes> {
        cancelled.extend(self.transmit.take());
        cancelled.extend(self.credit.take());
        cancelled.extend(self.recovery.take().map(|recovery| recovery.key));
        self.flights.retain(|flight| flight.depart <= now);
        std::mem::take(&mut self.unsent)
    }
}
