//! Malicious bytes cause neither a panic nor more memory than a small multiple of their size.
//!
//! The tests damage real requests and batches at random. A longer run:
//! `PROPTEST_CASES=2000000 cargo test -p wavetank-protocol --test hostile`.

#[path = "all/golden/mod.rs"]
mod golden;

use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use golden::{ToJson, Visitor, unhex};
use peak_alloc::PeakAlloc;
use proptest::prelude::*;
use proptest::sample::Index;
use protocol::batch::{
    Batch, BatchBuilder, Codec, EXPANDED_MAX, QuickCheck, Rules, single, validate, validate_if_quick,
};
use protocol::{ApiKey, Bytes, Chunks, Decoder, ErrorCode, Message, Timestamp};

#[global_allocator]
static MEMORY: PeakAlloc = PeakAlloc;

/// Keeps the other tests waiting: the allocator counts the memory of all threads, also what they prepare.
fn alone() -> MutexGuard<'static, ()> {
    static ALONE: Mutex<()> = Mutex::new(());
    ALONE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The most memory that `work` uses at any time.
fn memory_of(work: impl FnOnce()) -> usize {
    MEMORY.reset_peak_usage();
    let before = MEMORY.current_usage();
    work();
    MEMORY.peak_usage().saturating_sub(before)
}

/// Sixteen times the bytes for elements, room for a small request, and a little for whatever else runs in this process.
fn most(len: usize) -> usize {
    17 * len + (256 << 10)
}

struct Decode(Bytes, i16);

impl Visitor for Decode {
    type Out = bool;

    fn visit<M: Message + ToJson + PartialEq + std::fmt::Debug>(self) -> bool {
        M::decode(&mut Decoder::from(self.0), self.1).is_ok()
    }
}

fn decode(key: ApiKey, version: i16, body: Vec<u8>) -> Option<bool> {
    golden::with_request(key.code(), Decode(body.into(), version))
}

#[test]
fn tiny_elements_cannot_exhaust_the_memory() {
    let _alone = alone();
    const LEN: usize = 64 << 10;
    let mut good = 0;
    let mut worst = 0;
    for key in ApiKey::ALL.iter().copied() {
        for version in key.min_version()..=key.latest_version() {
            // Empty strings and arrays, and the largest possible count wherever a count may stand.
            for at in 0..40 {
                let body = if key.request_header_version(version) >= 2 {
                    [&vec![1; at][..], &[0xff, 0xff, 3], &vec![1; LEN]].concat()
                } else {
                    [&vec![0; at][..], &(LEN as u32 / 4).to_be_bytes(), &vec![0; LEN]].concat()
                };
                let mut ok = None;
                let memory = memory_of(|| ok = decode(key, version, body));
                assert!(memory < most(LEN), "{key} v{version}: {memory} bytes for {LEN}, the count at {at}");
                good += usize::from(ok == Some(true));
                worst = worst.max(memory);
            }
        }
    }
    golden::report(&format!("at most {} times the bytes; {good} were requests", worst / LEN));
    assert!(worst > LEN, "no count was believed: this tests nothing");
}

/// A batch with malicious `records` and a valid checksum.
fn batch(codec: Codec, count: i32, records: &[u8]) -> Vec<u8> {
    let mut bytes = vec![0; 61];
    bytes[8..12].copy_from_slice(&(49 + records.len() as i32).to_be_bytes());
    bytes[16] = 2;
    bytes[21..23].copy_from_slice(&(codec as i16).to_be_bytes());
    bytes[23..27].copy_from_slice(&(count - 1).to_be_bytes());
    bytes[43..57].fill(0xff);
    bytes[57..61].copy_from_slice(&count.to_be_bytes());
    bytes.extend(records);
    sealed(bytes)
}

fn sealed(mut bytes: Vec<u8>) -> Vec<u8> {
    let crc = crc32c::crc32c(&bytes[21..]);
    bytes[17..21].copy_from_slice(&crc.to_be_bytes());
    bytes
}

/// Handles a produce request as a leader does.
fn judge(bytes: &[u8], rules: &Rules) -> bool {
    let records: Chunks = bytes.chunks(1_000).map(Bytes::copy_from_slice).collect();
    single(records, 13).and_then(|batch| validate(&batch, rules)).is_ok()
}

#[test]
fn errors_list_only_the_first_invalid_records() {
    let _alone = alone();
    // Each record is more than an hour ahead of the leader's clock.
    let record = [18, 0, 0x80, 0xf8, 0xe7, 0x05, 0, 1, 1, 0];
    let many: Chunks = Bytes::from(record.repeat(1_000_000)).into();
    let packed = protocol::batch::compress(Codec::Zstd, &many).expect("compresses");
    let bytes = batch(Codec::Zstd, 1_000_000, &packed);
    drop(many);
    let memory = memory_of(|| assert!(!judge(&bytes, &Rules::new(Timestamp(0)))));
    assert!(memory < 4 << 20, "{memory} bytes for {}", bytes.len());
}

#[test]
fn zstd_frames_cannot_demand_huge_windows() {
    let _alone = alone();
    // A window of 4 TiB, and blocks of 128 KiB in four bytes each.
    let mut frame = vec![0x28, 0xb5, 0x2f, 0xfd, 0, 31 << 3 | 7];
    for _ in 0..4_000 {
        frame.extend([0x02, 0, 0x10, 0]);
    }
    let bytes = batch(Codec::Zstd, 1, &[&frame[..], &[0x03, 0, 0x10, 0]].concat());
    let memory = memory_of(|| assert!(!judge(&bytes, &Rules::new(Timestamp(0)))));
    assert!(memory < 1 << 20, "{memory} bytes for {}", bytes.len());
}

/// A batch of a few kilobytes whose records have values of 32 MiB. Its frame demands a window of 128 MiB. `ending` is
/// the last block.
fn expanding(count: u8, ending: &[u8]) -> Batch {
    let mut frame = vec![0x28, 0xb5, 0x2f, 0xfd, 0, 17 << 3];
    for index in 0..count {
        // A plain block of 12 bytes: length, attributes, deltas, no key, the length of the value.
        frame.extend([12 << 3, 0, 0, 0x92, 0x80, 0x80, 0x20, 0, 0, 2 * index, 1, 0x80, 0x80, 0x80, 0x20]);
        // Blocks of 128 KiB of zeros, then one more zero for the number of headers.
        for _ in 0..256 {
            frame.extend([0x02, 0, 0x10, 0]);
        }
        frame.extend([1 << 3, 0, 0, 0]);
    }
    frame.extend(ending);
    Batch::parse(batch(Codec::Zstd, count.into(), &frame).into()).expect("a batch")
}

const EMPTY_BLOCK: &[u8] = &[1, 0, 0];

/// The window of 32 MiB, and half of that while it grows.
const STREAMING: usize = 52 << 20;

#[test]
fn what_a_leader_accepts_every_reader_reads() {
    let _alone = alone();
    let within = expanding(7, EMPTY_BLOCK);
    let beyond = expanding(8, EMPTY_BLOCK);
    assert_eq!(within.records().expect("within the limit").count(), 7);
    assert!(beyond.records().is_err() && beyond.expanded_bound() > EXPANDED_MAX);
    for (walk_records, compression) in [(true, None), (false, None), (true, Some(Codec::Lz4))] {
        let rules = Rules { walk_records, compression, ..Rules::new(Timestamp(0)) };
        let memory = memory_of(|| assert_eq!(validate_if_quick(&within, &rules), QuickCheck::TooSlow));
        assert!(memory < 4 << 20, "{memory} bytes to find that it is not quick");
        let memory = memory_of(|| {
            let taken = validate(&within, &Rules { max_message_bytes: 2 << 20, ..rules }).expect("within the limit");
            assert_eq!((taken.header.count, taken.header.codec()), (7, Ok(compression.unwrap_or(Codec::Zstd))));
            let refused = validate(&beyond, &rules).expect_err("beyond the limit");
            assert_eq!(refused.error, ErrorCode::MessageTooLarge);
            assert!(refused.message.contains("256 MiB"), "{refused}");
        });
        assert!(memory < STREAMING, "{memory} bytes for {}", within.bytes.len());
    }
}

#[test]
fn a_new_codec_stops_at_the_largest_batch() {
    let _alone = alone();
    let rules = Rules { compression: Some(Codec::None), ..Rules::new(Timestamp(0)) };
    let batch = expanding(3, EMPTY_BLOCK);
    let memory = memory_of(|| assert_eq!(validate(&batch, &rules).unwrap_err().error, ErrorCode::MessageTooLarge));
    assert!(memory < STREAMING, "{memory} bytes");
}

#[test]
fn a_stored_batch_beyond_the_limit_is_walked_and_filtered_as_a_stream() {
    let _alone = alone();
    let batch = expanding(10, EMPTY_BLOCK);
    let mut offsets = Vec::new();
    let memory = memory_of(|| {
        let kept = batch.retain(|index| index == 9, None).expect("it is readable");
        kept.walk(|record| offsets.push((record.offset_delta, record.value))).expect("it is readable");
    });
    assert_eq!(offsets, [(9, Some(32 << 20))]);
    assert!(memory < STREAMING, "{memory} bytes");
}

#[test]
fn zstd_data_that_fail_behind_the_kept_window_are_refused_by_its_size() {
    let _alone = alone();
    // No block has this type.
    let refused = validate(&expanding(2, &[7, 0, 0]), &Rules::new(Timestamp(0))).expect_err("it is damaged");
    assert!(refused.message.contains("refer back by more than 32 MiB"), "{refused}");
}

#[test]
fn no_codec_expands_beyond_its_bound() {
    let _alone = alone();
    for codec in [Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
        let mut builder = BatchBuilder::new(codec);
        builder.append(Timestamp(0), None, Some(vec![0; 3 << 20].into()), &[]);
        let batch = builder.build().expect("a batch");
        assert!((3 << 20..6 << 20).contains(&batch.expanded_bound()), "{codec}: {}", batch.expanded_bound());
        let rules = Rules { max_message_bytes: i32::MAX, ..Rules::new(Timestamp(0)) };
        assert_eq!(validate_if_quick(&batch, &rules) != QuickCheck::TooSlow, codec == Codec::None, "{codec}");
    }
}

#[derive(Clone, Debug)]
enum Damage {
    Set(Index, u8),
    Insert(Index, Vec<u8>),
    Remove(Index, usize),
    Repeat(Index, usize),
    Cut(Index),
}

fn damage() -> impl Strategy<Value = Vec<Damage>> {
    let byte = || prop_oneof![Just(0), Just(1), Just(2), Just(0x7f), Just(0x80), Just(0xff), any::<u8>()];
    let one = prop_oneof![
        4 => (any::<Index>(), byte()).prop_map(|(at, byte)| Damage::Set(at, byte)),
        1 => (any::<Index>(), prop::collection::vec(byte(), 1..9)).prop_map(|(at, bytes)| Damage::Insert(at, bytes)),
        1 => (any::<Index>(), 1_usize..9).prop_map(|(at, len)| Damage::Remove(at, len)),
        1 => (any::<Index>(), 1_usize..400).prop_map(|(at, times)| Damage::Repeat(at, times)),
        1 => any::<Index>().prop_map(Damage::Cut),
    ];
    prop::collection::vec(one, 1..5)
}

fn hurt(bytes: &mut Vec<u8>, damage: Vec<Damage>) {
    for one in damage {
        let len = bytes.len();
        let place = |at: Index| at.index(bytes.len().max(1));
        match one {
            Damage::Set(at, byte) if len > 0 => {
                let at = place(at);
                bytes[at] = byte;
            }
            Damage::Insert(at, more) => {
                let at = place(at);
                bytes.splice(at..at, more);
            }
            Damage::Remove(at, count) => {
                let at = place(at);
                bytes.drain(at..len.min(at + count));
            }
            Damage::Repeat(at, times) => {
                let at = place(at);
                let piece = bytes[at..len.min(at + 8)].repeat(times);
                bytes.splice(at..at, piece);
            }
            Damage::Cut(at) => {
                let at = place(at);
                bytes.truncate(at);
            }
            Damage::Set(..) => {}
        }
    }
}

struct GoldenRequest {
    key: ApiKey,
    version: i16,
    body: Vec<u8>,
}

/// Requests of every API and version: those of the golden messages.
fn requests() -> &'static [GoldenRequest] {
    static REQUESTS: OnceLock<Vec<GoldenRequest>> = OnceLock::new();
    REQUESTS.get_or_init(|| {
        let mut found = Vec::new();
        for key in ApiKey::ALL.iter().copied() {
            let file = format!("{}Request.jsonl", key.name());
            if !golden::names("messages").contains(&file) {
                continue;
            }
            for line in golden::objects(&format!("messages/{file}")) {
                let version = line["version"].as_i64().expect("a version") as i16;
                found.push(GoldenRequest { key, version, body: unhex(line["hex"].as_str().expect("hex")) });
            }
        }
        assert!(!found.is_empty(), "no request to damage");
        found
    })
}

fn batches() -> &'static [Vec<u8>] {
    static BATCHES: OnceLock<Vec<Vec<u8>>> = OnceLock::new();
    BATCHES.get_or_init(|| {
        let lines = golden::objects("tables/record_batches.jsonl");
        lines.iter().map(|line| unhex(line["hex"].as_str().expect("hex"))).collect()
    })
}

/// A topic's `compression.type`.
fn compression() -> impl Strategy<Value = Option<Codec>> {
    prop::option::of(prop::sample::select(vec![Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd]))
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn damaged_requests_cannot_exhaust_the_memory(which: Index, damage in damage()) {
        let _alone = alone();
        let GoldenRequest { key, version, body } = which.get(requests());
        let mut body = body.clone();
        hurt(&mut body, damage);
        let len = body.len();
        let memory = memory_of(|| {
            decode(*key, *version, body);
        });
        prop_assert!(memory < most(len), "{} v{}: {} bytes for {}", key, version, memory, len);
    }

    #[test]
    fn damaged_batches_cannot_exhaust_the_memory(
        which: Index, damage in damage(), seal: bool, compression in compression()
    ) {
        let _alone = alone();
        let mut bytes = which.get(batches()).clone();
        hurt(&mut bytes, damage);
        if seal && bytes.len() > 61 {
            // The code behind the checksum must find the damage, too.
            bytes[..8].fill(0);
            let length = bytes.len() as i32 - 12;
            bytes[8..12].copy_from_slice(&length.to_be_bytes());
            bytes = sealed(bytes);
        }
        let rules = Rules { compression, ..Rules::new(Timestamp(0)) };
        let memory = memory_of(|| {
            judge(&bytes, &rules);
        });
        // An lz4 frame declares blocks of up to 4 MiB. A reader needs memory for one block and its output.
        prop_assert!(memory < 64 * bytes.len() + (10 << 20), "{} bytes for {}", memory, bytes.len());
    }
}
