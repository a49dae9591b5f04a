//! C-TXN-MARK, C-CMP-TXN and C-TXN-LSO: the transactions in the logs of all replicas at the end.
//!
//! The next marker of its producer decides about a batch. It must say what the producer was told, or what consumers
//! saw: C-CMP-TXN judges that in compacted topics, C-TXN-MARK in the others. C-TXN-MARK also judges the epochs of
//! markers and the order of states in `__transaction_state`. C-TXN-LSO demands that no transaction is left open.

use std::collections::BTreeMap;

use check::Violation;
use check::transactions::{Check, Facts, Tallies};
use history::Value;
use history::hosts::partition_of_file;
use protocol::messages::{Message, TransactionLogValue};
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{Bytes, Decoder, Offset};

use crate::disk::reader::ReplicaLog;
use crate::disk::sound_logs;
use crate::groups::log::{LogRecord, batch_records};
use crate::run_end::{HostDisk, RunEnd};

pub fn judge(run: &RunEnd, facts: &Facts<'_>, tallies: &mut Tallies) {
    let must_end = facts.must_end();
    for disk in run.disks.iter().filter(|disk| !run.spoilt.contains(&disk.node)) {
        let mut disk = disk.clone();
        disk.files.retain(|path, _| {
            partition_of_file(path).is_some_and(|it| {
                it.topic == TRANSACTIONS_TOPIC || it.topic == OFFSETS_TOPIC || run.read_back.committed.contains_key(&it)
            })
        });
        for log in sound_logs(&disk, &run.setup) {
            if log.partition.topic == TRANSACTIONS_TOPIC {
                states(&disk, &log, must_end, tallies);
            } else {
                markers(facts, &disk, &log, must_end, tallies);
            }
        }
    }
}

/// What a log has of a producer so far.
#[derive(Default)]
struct Written {
    epoch: i16,
    coordinator_epoch: i32,
    /// The first offsets of its batches with records since the last marker.
    open: Vec<Offset>,
}

fn markers(facts: &Facts<'_>, disk: &HostDisk, log: &ReplicaLog, must_end: bool, tallies: &mut Tallies) {
    let at = |violation: Violation, offset| {
        violation.with_place("batch", (&log.partition, offset)).with("disk", &*disk.host)
    };
    let check = if log.compacted { Check::Compaction } else { Check::Markers };
    let mut producers: BTreeMap<i64, Written> = BTreeMap::new();
    for (batch, bytes) in log.contents(&disk.files) {
        let header = bytes.slice(0, 61).to_vec();
        let is_transactional = header[22] & 0x10 != 0;
        let is_marker = header[22] & 0x20 != 0;
        let is_empty = header[57..] == [0; 4];
        if !is_transactional {
            continue;
        }
        let written = producers.entry(i64::from_be_bytes(header[43..51].try_into().expect("eight bytes"))).or_default();
        let epoch = i16::from_be_bytes([header[51], header[52]]);
        // A leader forgets both epochs when the producer expires.
        let is_known = facts.run.setup.producers_expire_ms.is_none() || !written.open.is_empty();
        if epoch < std::mem::replace(&mut written.epoch, epoch) && is_known {
            tallies
                .of(Check::Markers)
                .breach(|| at(Violation::new("the epoch of a producer goes back in a log"), batch.base));
        }
        if !is_marker {
            written.open.extend((!is_empty).then_some(batch.base));
            continue;
        }
        let Some((commits, coordinator_epoch)) = records(bytes.to_vec()).first().and_then(marker) else { continue };
        tallies.of(Check::Markers).judged += 1;
        if coordinator_epoch < std::mem::replace(&mut written.coordinator_epoch, coordinator_epoch) && is_known {
            tallies
                .of(Check::Markers)
                .breach(|| at(Violation::new("a log took the marker of a former coordinator"), batch.base));
        }
        for base in written.open.drain(..) {
            let send = facts.acknowledged.get(&log.partition).and_then(|sends| sends.get(&base));
            let Some((index, writer)) = send.and_then(|send| facts.writer(Value::Of(send.id))) else { continue };
            tallies.of(Check::Compaction).judged += u64::from(log.compacted);
            if facts.is_committed(index) == Some(!commits) {
                let says = format!("{} at offset {}", if commits { "COMMIT" } else { "ABORT" }, batch.base);
                let violation = Violation::new("the marker behind a batch has the wrong outcome");
                tallies.breach(check, writer, at(violation, base).with("marker", says));
            }
        }
    }
    if must_end {
        tallies.of(Check::Stable).judged += 1;
        for base in producers.values().filter_map(|written| written.open.first()) {
            tallies
                .of(Check::Stable)
                .breach(|| at(Violation::new("a transaction hangs: no marker follows its batch"), *base));
        }
    }
}

fn records(batch: Vec<u8>) -> Vec<LogRecord> {
    let mut records = Vec::new();
    batch_records(&Bytes::from(batch), &mut records);
    records
}

/// Whether a marker commits, and the epoch of its coordinator. Key and value begin with a version of two bytes.
fn marker(record: &LogRecord) -> Option<(bool, i32)> {
    let epoch = record.value.as_ref()?.get(2..)?.first_chunk()?;
    Some((*record.key.get(3)? == 1, i32::from_be_bytes(*epoch)))
}

/// Each state by its number: its name, and the states that may follow it.
const ORDER: [(&str, &[usize]); 6] = [
    ("Empty", &[0, 1, 3]),
    ("Ongoing", &[1, 2, 3]),
    ("PrepareCommit", &[4]),
    ("PrepareAbort", &[5]),
    ("CompleteCommit", &[0, 1, 3]),
    ("CompleteAbort", &[0, 1, 3]),
];

fn state(value: Bytes) -> Option<usize> {
    let mut input = Decoder::from(value);
    let version = input.i16().ok()?;
    let number = TransactionLogValue::decode(&mut input, version).ok()?.transaction_status;
    usize::try_from(number).ok().filter(|number| *number < ORDER.len())
}

fn states(disk: &HostDisk, log: &ReplicaLog, must_end: bool, tallies: &mut Tallies) {
    let at = |violation: Violation, offset| {
        violation.with_place("record", (&log.partition, Offset(offset))).with("disk", &*disk.host)
    };
    let mut last: BTreeMap<Bytes, (i64, usize)> = BTreeMap::new();
    // Compaction has removed no record between these offsets.
    let mut whole = 0..0;
    for record in log.contents(&disk.files).flat_map(|(_, bytes)| records(bytes.to_vec())) {
        whole = if record.offset == whole.end { whole.start } else { record.offset }..record.offset + 1;
        let before = last.remove(&record.key);
        let Some(next) = record.value.and_then(state) else { continue };
        last.insert(record.key, (record.offset, next));
        let Some((_, before)) = before.filter(|(offset, _)| whole.contains(offset)) else { continue };
        tallies.of(Check::Markers).judged += 1;
        if !ORDER[before].1.contains(&next) {
            let step = format!("{} after {}", ORDER[next].0, ORDER[before].0);
            tallies.of(Check::Markers).breach(|| {
                at(Violation::new("a transaction took a step that does not exist"), record.offset).with("step", step)
            });
        }
    }
    let decided = last.values().filter(|(_, state)| must_end && ORDER[*state].0.starts_with("Prepare"));
    for (offset, state) in decided {
        tallies.of(Check::Stable).breach(|| {
            at(Violation::new("a transaction hangs: it is decided and never complete"), *offset)
                .with("state", ORDER[*state].0)
        });
    }
}
