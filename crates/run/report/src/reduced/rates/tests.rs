//! Tests with hand-built timelines of 100 s, in which three clients send a batch whenever they have ten records.

use std::ops::Range;

use collections::StableSort;
use protocol::run_time::{MILLISECOND, SECOND};

use super::*;
use crate::measure::samples::Sample;

const BINS: usize = 400;
const END_NS: u64 = 100 * SECOND;
const CLIENTS: u16 = 3;
const BATCH: usize = 10;
/// Twelve records per second, which is three in each bin.
const STEADY: [(u64, f64); 1] = [(0, 12.0)];

/// The samples of a load with these rates. Each client has a batch every 2.5 s at the rate of [`STEADY`].
fn samples(rates: &[(u64, f64)]) -> Vec<Sample> {
    let schedule = Schedule::new(rates, 0, BINS);
    let times = Vec::from_iter((0..END_NS).step_by(MILLISECOND as usize));
    let due_ns = |record: usize| times.get(times.partition_point(|at_ns| schedule.position(*at_ns) < record as f64));

    let mut samples = Vec::new();
    for client in 0..CLIENTS {
        let own = Vec::from_iter((usize::from(client)..).step_by(CLIENTS.into()).map_while(due_ns));
        for batch in own.as_chunks::<BATCH>().0 {
            let sample = Sample { at_ns: *batch[BATCH - 1], client, window: Some(0), ..Sample::default() };
            samples.extend([Sample { nanos: 400 * MILLISECOND, ..sample }; BATCH]);
        }
    }
    samples.stable_sort_by_key(|sample| sample.at_ns);
    samples
}

fn count(samples: &[Sample], rates: &[(u64, f64)], fault_ns: u64) -> Flows {
    let batches = Batches::of(samples, CLIENTS.into(), Schedule::new(rates, 0, BINS), &[fault_ns, END_NS]);
    FlowCounter { sources: vec![&batches], events_ns: &[fault_ns], origin_ns: 0, bins: BINS }.count(samples, BIN_NS)
}

#[track_caller]
fn assert_level(values: &[f64], seconds: Range<usize>, per_bin: f64) {
    let bins = 4 * seconds.start..4 * seconds.end;
    for (bin, value) in bins.clone().zip(&values[bins]) {
        assert!((value - per_bin).abs() <= 0.05 * per_bin + 1e-9, "bin {bin} has {value}");
    }
}

#[test]
fn a_constant_load_is_flat_from_its_first_bin_to_its_last() {
    let flows = count(&samples(&STEADY), &STEADY, END_NS);
    assert_level(&flows.offered, 0..100, 3.0);
    assert_eq!(flows.succeeded, flows.offered);
}

#[test]
fn a_step_and_a_pause_are_sharp_although_batches_span_them() {
    let rates = [(0, 12.0), (31 * SECOND, 48.0), (52 * SECOND, 0.0), (73 * SECOND, 6.0)];
    let flows = count(&samples(&rates), &rates, END_NS);
    for (seconds, per_bin) in [(0..31, 3.0), (31..52, 12.0), (52..73, 0.0), (73..100, 1.5)] {
        assert_level(&flows.succeeded, seconds, per_bin);
    }
}

#[test]
fn an_outage_is_a_gap_at_its_own_time_and_its_records_follow_at_its_end() {
    for start in 40..44 {
        let outage = start as u64 * SECOND..60 * SECOND;
        let mut samples = samples(&STEADY);
        for sample in samples.iter_mut().filter(|sample| outage.contains(&sample.at_ns)) {
            *sample = Sample { nanos: outage.end - sample.at_ns, window: None, ..*sample };
        }

        let flows = count(&samples, &STEADY, outage.start);
        assert_level(&flows.offered, 0..100, 3.0);
        for (seconds, per_bin) in [(0..start, 3.0), (start..59, 0.0), (61..100, 3.0)] {
            assert_level(&flows.succeeded, seconds, per_bin);
        }
        assert!((flows.succeeded.iter().sum::<f64>() - flows.offered.iter().sum::<f64>()).abs() < 1e-6);
    }
}

#[test]
fn one_batch_that_waits_briefly_for_no_reason_does_not_delay_the_whole_time_that_it_stands_for() {
    let mut samples = samples(&STEADY);
    for sample in &mut samples[50 * BATCH..51 * BATCH] {
        sample.window = None;
    }
    assert_level(&count(&samples, &STEADY, END_NS).succeeded, 0..100, 3.0);
}

#[test]
fn a_growing_backlog_lowers_the_rate_without_a_gap() {
    // The cluster takes 80 % of the rate from 20 s on. A wait of up to 4 s counts as no delay.
    let mut samples = samples(&STEADY);
    for sample in &mut samples {
        sample.nanos = sample.at_ns.saturating_sub(20 * SECOND) / 4;
        sample.window = (sample.nanos < 4 * SECOND).then_some(0);
    }
    let succeeded = count(&samples, &STEADY, END_NS).succeeded;
    assert!(succeeded[4..].iter().all(|records| (1.5..4.5).contains(records)), "{succeeded:?}");
}

#[test]
fn the_load_of_a_client_is_missing_while_the_client_is_down() {
    let mut samples = samples(&STEADY);
    samples.retain(|sample| sample.client != 1 || !(41 * SECOND..70 * SECOND).contains(&sample.at_ns));

    let flows = count(&samples, &STEADY, 41 * SECOND);
    for (seconds, per_bin) in [(0..41, 3.0), (41..67, 2.0), (73..100, 3.0)] {
        assert_level(&flows.offered, seconds, per_bin);
    }
}

#[test]
fn a_backlog_drains_at_an_even_rate_and_a_stall_in_between_stays_empty() {
    let lumps = (0..600).step_by(3).filter(|bin| !(300..330).contains(bin));
    let mut bins = vec![0.0; 600];
    spread_releases(lumps.map(|bin| Release { bin, records: 30.0, max_gap: 8 }).collect(), false, &mut bins);

    for (seconds, per_bin) in [(0..74, 10.0), (75..82, 0.0), (83..150, 10.0)] {
        assert_level(&bins, seconds, per_bin);
    }
}

#[test]
fn rounding_keeps_the_totals_and_empty_bins_stay_empty() {
    let flows = Flows { offered: vec![0.4, 0.0, 0.3, 0.3], succeeded: vec![0.4, 0.0, 0.0, 0.3], failed: vec![0.1; 4] };
    let mut bins = vec![Bin::default(); 4];
    bins[2].errors = 301;
    set_counts(&mut bins, &flows, None, 1_001);

    assert_eq!(Vec::from_iter(bins.iter().map(|bin| bin.offered)), [400, 0, 301, 300]);
    assert_eq!(bins.iter().map(|bin| bin.errors).sum::<u64>(), 301);
}

#[test]
fn a_bin_without_a_simulated_record_gets_the_lower_latency_of_its_neighbours() {
    let latency = |p99_us: u64| Latency { samples: p99_us.min(10), p99_us, ..Latency::default() };
    let bin = |p99_us| Bin { offered: 1, latency: latency(p99_us), ..Bin::default() };
    let mut bins = [0, 15, 0, 900, 0, 800, 0, 15, 0].map(bin);
    bins[8].offered = 0;

    fill_latencies(&mut bins);
    assert_eq!(bins.map(|bin| bin.latency.p99_us), [15, 15, 15, 900, 800, 800, 15, 15, 0]);
}
