//! Sends and reads.

use history::{Read, Send, SendOutcome, Sends, Value};
use protocol::run_time::Time;
use protocol::{NodeId, Offset, Timestamp};
use scenario::timers::Written;

use crate::record::state::{Recorder, RecorderState};
use crate::value;

/// The size of a batch of one record without its value: 61 bytes of header, and the most that surrounds the value.
const BATCH_OVERHEAD: u64 = 61 + 24;

/// How a send ended, as the client library reports it.
pub type Outcome = SendOutcome;

impl Recorder {
    /// Adds a send that is about to be made, and returns its id. The partition may be set later.
    pub fn intend(&self, send: Send) -> u64 {
        self.with(|state| {
            let id = state.history.sends.len() as u64;
            state.pending += 1;
            state.bytes += u64::from(send.size);
            state.has_acks_0[usize::from(send.load)] |= send.acks == 0;
            state.history.sends.push(Send { id, ..send });
            id
        })
    }

    /// The value of a send is known by its checksum.
    pub(crate) fn has_checksum(&self, id: u64, checksum: u32) {
        self.with(|state| {
            state.checksums.resize(state.history.sends.len(), None);
            state.checksums[id as usize] = Some(checksum);
        });
    }

    /// A send left its client at `at`; with acks=0, over this connection ([`Send::connection`]).
    pub fn sent(&self, id: u64, at: Time, connection: Option<(NodeId, u64)>) {
        self.with(|state| {
            state.history.sends.change(id as usize, |send| {
                send.sent_ns = at.0;
                send.connection = connection;
            });
        });
    }

    /// The leader gave the record this timestamp.
    pub(crate) fn appended_at(&self, id: u64, timestamp: Timestamp) {
        self.with(|state| state.history.sends.change(id as usize, |send| send.timestamp = timestamp));
    }

    /// A send ended.
    pub fn done(&self, id: u64, at: Time, outcome: Outcome) {
        self.with(|state| {
            let load = state.history.sends.change(id as usize, |send| {
                assert_eq!(send.outcome, SendOutcome::Unresolved, "send {id} ended twice");
                send.done_ns = at.0;
                send.outcome = outcome;
                send.load
            });
            state.pending -= 1;
            if !state.in_transactions.contains(&load) {
                state.readable(id);
            }
        });
    }

    /// A consumer returned a record.
    pub fn read(&self, load: u16, client: u16, partition: u32, offset: Offset, bytes: &[u8], at: Time) {
        self.with(|state| {
            let value = state.value_of(bytes);
            state.history.reads.push(Read { load, client, partition, offset, value, at_ns: at.0 });
            let position = &mut state.positions[state.reads_as[usize::from(load)]][partition as usize];
            *position = (*position).max(offset.0 + 1);
        });
    }

    /// The send that wrote these bytes.
    pub fn value_of(&self, bytes: &[u8]) -> Value {
        self.with(|state| state.value_of(bytes))
    }

    /// What the loads may have written so far.
    pub fn written(&self, now_ns: u64) -> Written {
        self.with(|state| {
            let written = state.history.sends.iter().filter(|send| !matches!(send.outcome, SendOutcome::Failed(_)));
            let none = Written { records: 0, bytes: 0, within_ns: now_ns };
            written.fold(none, |sum, send| Written {
                records: sum.records + 1,
                bytes: sum.bytes + u64::from(send.size) + BATCH_OVERHEAD,
                ..sum
            })
        })
    }

    /// The bytes of the values of all sends so far.
    pub fn bytes_offered(&self) -> u64 {
        self.with(|state| state.bytes)
    }

    /// Looks at the sends so far.
    pub fn sends(&self, look: impl FnOnce(&Sends)) {
        self.with(|state| look(&state.history.sends));
    }

    /// The number of sends without an outcome.
    pub fn pending(&self) -> u64 {
        self.with(|state| state.pending)
    }
}

impl RecorderState {
    /// The send that wrote these bytes.
    fn value_of(&self, bytes: &[u8]) -> Value {
        let send = |id: u64| self.history.sends.get(usize::try_from(id).ok()?);
        let id = bytes.first_chunk().map(|id| u64::from_be_bytes(*id));
        match id.and_then(|id| Some((id, (*self.checksums.get(usize::try_from(id).ok()?)?)?))) {
            Some((id, checksum)) if crc32c::crc32c(bytes) == checksum => Value::Of(id),
            Some(_) => Value::Foreign,
            None => value::read(bytes, |id| send(id).map(|send| send.size as usize)),
        }
    }
}
