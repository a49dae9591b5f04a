//! Shards add up to what a single generator would have counted.

use collections::StableSort;
use protocol::hash::splitmix64;

use super::*;

fn shard(steps: usize, latencies: &[u64]) -> Counts {
    let mut load = SpanCounts::default();
    for nanos in latencies {
        load.latency.record(*nanos, 1, false);
    }
    let step = Span { phase: "up".into(), rate_per_s: Some(10.0), step: Some(Step::default()), ..Span::default() };
    let mut spans = vec![step; steps];
    spans.push(Span { phase: "hold".into(), loads: vec![load], ..Span::default() });
    Counts { spans, ..Counts::default() }
}

#[test]
fn four_shards_that_were_written_and_read_have_the_percentiles_of_all_samples() {
    let mut state = 1;
    let mut all = Vec::new();
    let mut sum = Counts::default();
    for scale in [10, 300, 2_000, 900_000] {
        let latencies: Vec<u64> =
            (0..10_000).map(|_| (2_000 + splitmix64(&mut state) % (scale * 10)) * 1_000).collect();
        let text = serde_json::to_string(&shard(0, &latencies)).unwrap();
        sum.add(&serde_json::from_str(&text).unwrap());
        all.extend(latencies);
    }
    all.stable_sort();
    let added = &sum.spans[0].loads[0].latency;
    assert_eq!((added.samples(), added.max_us() * 1_000), (40_000, all[39_999]));
    for rank in [20_000, 36_000, 39_600, 39_960, 39_996] {
        let found = added.quantile_us(rank as f64 / 40_000.0) * 1_000;
        let exact = all[rank - 1];
        assert!(found.abs_diff(exact) * 1_000 <= exact, "rank {rank}: {found} for {exact}");
    }
}

#[test]
fn a_ramp_has_only_the_steps_that_all_shards_ran() {
    for (own, other) in [(1, 2), (2, 1)] {
        let mut sum = shard(own, &[1]);
        sum.add(&shard(other, &[1]));
        let steps: Vec<_> = sum.spans.iter().filter(|span| span.step.is_some()).map(|span| span.rate_per_s).collect();
        assert_eq!(steps, [Some(20.0)]);
        assert_eq!(sum.spans[2].loads[0].latency.samples(), 2);
    }
}

#[test]
fn a_histogram_that_was_read_has_the_metrics_of_the_one_that_was_written() {
    let mut written = Histogram::<2>::default();
    for micros in [3, 900, 901, 70_000] {
        written.record(micros * 1_000, micros, false);
    }
    let mut read: Histogram<2> = serde_json::from_str(&serde_json::to_string(&written).unwrap()).unwrap();
    let metrics = |it: &Histogram<2>| [it.samples(), it.mean_us(), it.quantile_us(0.01), it.above(1_000), it.max_us()];
    assert_eq!(metrics(&read), metrics(&written));
    read.record(5_000, 1, false);
    written.record(5_000, 1, false);
    assert_eq!(read, written);
}
