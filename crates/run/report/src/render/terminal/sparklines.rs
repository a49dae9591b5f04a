//! Draws throughput and latency over time, each as one line of block characters.

use collections::SortedMap;
use history::counts::BINS_IN_SECOND;

use crate::document::Block;
use crate::measure::Bin;
use crate::result::decided::RunResult;
use crate::text::format::{burst_cutoff, duration, rate, sparkline};

const SPARKLINE_WIDTH: usize = 60;

pub(super) fn sparklines(result: &RunResult) -> Vec<Block> {
    let mut by_time: SortedMap<u64, Vec<&Bin>> = SortedMap::new();
    for bin in &result.measurements.measured.bins {
        by_time.entry(bin.at_ns).or_default().push(bin);
    }
    let rates = |records: fn(&Bin) -> u64| {
        by_time
            .values()
            .map(move |bins| (bins.iter().copied().map(records).sum::<u64>() * BINS_IN_SECOND as u64) as f64)
    };
    let peak = rates(|bin| bin.acked).fold(0.0, f64::max);
    if by_time.len() < 2 || peak == 0.0 {
        return Vec::new();
    }

    // The burst after an outage is cut off, because it would make everything else too small to see.
    let top = burst_cutoff(peak, rates(|bin| bin.offered)).unwrap_or(peak);
    let acked = Vec::from_iter(rates(|bin| bin.acked).map(|rate| rate.min(top)));
    let remark = if top < peak { format!(", peak {}", rate(peak)) } else { String::new() };
    let throughput = format!("  throughput {} 0..{}{remark}", sparkline(&acked, SPARKLINE_WIDTH), rate(top));

    // Latencies span several orders of magnitude, so the sparkline shows their logarithm.
    let p99 = by_time.values().map(|bins| bins.iter().map(|bin| bin.latency.p99_us).max().unwrap_or(0));
    let min_us = p99.clone().filter(|micros| *micros > 0).min().unwrap_or(1);
    let max_us = p99.clone().max().unwrap_or(0);
    let height = |micros: u64| if micros == 0 { 0.0 } else { libm::log10(micros as f64 / min_us as f64) + 0.05 };
    let line = sparkline(&Vec::from_iter(p99.map(height)), SPARKLINE_WIDTH);
    let latency = format!("  p99 (log)  {line} {}..{}", duration(min_us * 1_000), duration(max_us * 1_000));
    vec![Block::lines(throughput), Block::lines(latency)]
}
