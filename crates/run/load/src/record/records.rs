//! Sends and reads.

use bytes::Bytes;
use history::{Read, SEND_HEADER, Send, SendOutcome, Sends, Value};
use protocol::batch::Record;
use protocol::run_time::Time;
use protocol::{NodeId, Timestamp};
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
                state.mark_readable(id);
            }
        });
    }

    /// The record of a send has this key, which no other has, and no header with its number.
    pub(crate) fn known_by_key(&self, id: u64, key: Bytes) {
        self.with(|state| state.by_key.insert(key, id));
    }

    /// A consumer returned a record.
    pub(crate) fn read_record(&self, load: u16, client: u16, partition: u32, record: &Record, at: Time) {
        self.with(|state| {
            let value = state.value_of_record(record);
            state.history.reads.push(Read { load, client, partition, offset: record.offset, value, at_ns: at.0 });
            let position = &mut state.positions[state.reads_as[usize::from(load)]][partition as usize];
            *position = (*position).max(record.offset.0 + 1);
        });
    }

    /// The send that wrote this record.
    pub(crate) fn value_of_record(&self, record: &Record) -> Value {
        self.with(|state| state.value_of_record(record))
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
    /// A tombstone has its value in a header. A plain text has the number of its send there, or is known by its key.
    pub(super) fn value_of_record(&self, record: &Record) -> Value {
        let header = record.headers.first();
        let of_header = header.and_then(|header| header.value.as_deref()).unwrap_or_default();
        let Some(value) = &record.value else { return self.value_of(of_header) };
        let id: Option<u64> = if header.is_some_and(|header| header.key == SEND_HEADER) {
            str::from_utf8(of_header).ok().and_then(|digits| digits.parse().ok())
        } else {
            record.key.as_ref().and_then(|key| self.by_key.get(key)).copied()
        };
        match id {
            Some(id) => self.value_of(&[&id.to_be_bytes(), &value[..]].concat()),
            None => self.value_of(value),
        }
    }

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
