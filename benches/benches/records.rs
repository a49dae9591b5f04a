//! The way of a batch: its validation, its append to a log on a simulated disk, and its read from there.

use std::hint::black_box;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use protocol::batch::{Batch, BatchBuilder, Codec, Rules, validate};
use protocol::{LeaderEpoch, Offset, Timestamp};
use runtime::inbox;
use storage::{Log, LogConfig, OpenHow, Reading};
use world::World;

const NOW: Timestamp = Timestamp(1_700_000_000_000);
const APPENDS: u64 = 10_000;

fn batch(codec: Codec, records: usize, bytes: usize) -> Batch {
    let mut builder = BatchBuilder::new(codec);
    for record in 0..records {
        builder.append(NOW, None, Some((0..bytes).map(|at| (at * record) as u8).collect()), &[]);
    }
    builder.build().expect("a small batch")
}

fn validation(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("batch validation");
    for (codec, records, bytes) in [(Codec::None, 160, 100), (Codec::None, 16, 1_024), (Codec::Lz4, 16, 1_024)] {
        let batch = batch(codec, records, bytes);
        let rules = Rules::new(NOW);
        group.throughput(Throughput::Bytes((records * bytes) as u64));
        group.bench_function(format!("{records} of {bytes} B, {}", codec.name()), |bench| {
            bench.iter(|| validate(black_box(&batch), &rules).expect("a valid batch"));
        });
    }
    group.finish();
}

/// A new log with [`APPENDS`] batches, each appended when the one before it was written.
fn filled(batch: &Batch) -> Log {
    World::run(1, async |world| {
        let disk = world.start(world.add_host("a")).disk("data");
        let (post, mut done) = inbox(usize::MAX);
        let opened = Log::open(disk, "t-0", LogConfig::default(), OpenHow::UNKNOWN, move |token, result| {
            post.post((token, result))
        });
        let (mut log, _) = opened.await.expect("an empty disk");
        let _ = log.assign_epoch(LeaderEpoch(0));
        for _ in 0..APPENDS {
            log.append_as_leader(LeaderEpoch(0), vec![batch.clone()], NOW).expect("the disk has room");
            while !log.is_idle() {
                let (token, result) = done.recv().await.expect("the log has the sender");
                log.on_completion(token, result);
            }
            while log.next_event().is_some() {}
        }
        log
    })
}

fn log(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("log");
    let batch = batch(Codec::None, 16, 1_024);
    group.sample_size(20).throughput(Throughput::Elements(APPENDS));
    group.bench_function("appends of 16 KiB", |bench| bench.iter(|| filled(&batch)));
    let mut log = filled(&batch);
    let end = log.log_end_offset();
    group.throughput(Throughput::Elements(1)).bench_function("read of the last 64 KiB", |bench| {
        bench.iter(|| {
            assert!(matches!(black_box(log.read(Offset(end.0 - 64), end, 1 << 20, true)), Ok(Reading::Ready(_))))
        });
    });
    group.finish();
}

criterion_group!(benches, validation, log);
criterion_main!(benches);
