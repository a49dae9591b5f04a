//! Takes the noise out of a curve of rates, and keeps its steps, gaps and bursts.
//!
//! A bin of 250 ms has so few records that a steady rate looks like a thick band. So the curve is cut into blocks, and
//! a block is drawn as its mean. A block with a point that noise does not explain is halved, down to single points.

use collections::{SortedSet, StableSort};

/// A curve is first divided into this many blocks, unless they would be shorter than [`MIN_POINTS`].
const BLOCKS: usize = 48;
const MIN_POINTS: usize = 4;
/// Random arrivals hardly ever differ from their mean by more than this many standard deviations.
const DEVIATIONS: f64 = 4.0;
/// If a point of a block has this many records, an empty point in that block is a real gap and not chance.
const MIN_RECORDS_BESIDE_GAP: f64 = 6.0;

/// Returns a smoothed curve with the same number of points and the same sum. `record` is the rate that a single record
/// contributes to a point. `causes` are the indexes of the points at which a fault begins or ends. No block reaches
/// across one, so an effect is never drawn before its cause.
pub fn smooth(rates: &[f64], record: f64, causes: &[usize]) -> Vec<f64> {
    let noise = Noise { record, usual_jump: usual_jump(rates) };
    let block_length = rates.len().div_ceil(BLOCKS).max(MIN_POINTS);
    let edges = SortedSet::from_iter(causes.iter().chain([&rates.len()]).map(|index| rates.len().min(*index)));

    let mut smoothed = rates.to_vec();
    let mut start = 0;
    for end in edges {
        for block in smoothed[start..end].chunks_mut(block_length) {
            noise.flatten(block);
        }
        start = end;
    }
    smoothed
}

/// The 75th percentile of the changes from one point to the next. Batches and polls make these changes large.
fn usual_jump(rates: &[f64]) -> f64 {
    let mut jumps: Vec<f64> = rates.windows(2).map(|pair| (pair[1] - pair[0]).abs()).collect();
    jumps.stable_sort_by(f64::total_cmp);
    jumps.get(jumps.len() * 3 / 4).copied().unwrap_or(0.0)
}

struct Noise {
    record: f64,
    usual_jump: f64,
}

impl Noise {
    /// Replaces a block by its mean if noise explains all its points, and otherwise handles each half separately.
    fn flatten(&self, block: &mut [f64]) {
        if block.len() < 2 {
            return;
        }
        let mean = block.iter().sum::<f64>() / block.len() as f64;
        let tolerance = (DEVIATIONS * (mean * self.record).sqrt()).max(self.usual_jump);
        let highest = block.iter().copied().fold(0.0, f64::max);
        let has_gap =
            block.contains(&0.0) && highest >= MIN_RECORDS_BESIDE_GAP * self.record && highest > 2.0 * self.usual_jump;
        if !has_gap && block.iter().all(|rate| (rate - mean).abs() <= tolerance) {
            block.fill(mean);
        } else {
            let (first, second) = block.split_at_mut(block.len() / 2);
            self.flatten(first);
            self.flatten(second);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// About 600 records a second, in bins of 250 ms.
    fn noisy() -> Vec<f64> {
        [640.0, 552.0, 612.0, 580.0, 668.0, 540.0, 604.0].into_iter().cycle().take(240).collect()
    }

    #[test]
    fn a_steady_rate_becomes_a_line() {
        assert!(smooth(&noisy(), 4.0, &[]).iter().all(|rate| (rate - 600.0).abs() < 25.0));
        let batches: Vec<f64> = [2_400.0, 0.0, 0.0, 0.0].into_iter().cycle().take(160).collect();
        assert_eq!(smooth(&batches, 4.0, &[]), [600.0; 160]);
    }

    #[test]
    fn a_small_drop_does_not_begin_before_its_fault() {
        let mut rates = [600.0; 240];
        rates[103..].fill(560.0);
        assert!(smooth(&rates, 4.0, &[])[102] < 600.0);
        assert_eq!(smooth(&rates, 4.0, &[103, 999]), rates);
    }

    #[test]
    fn a_gap_of_one_bin_and_the_burst_after_it_are_kept_at_any_position() {
        for at in 100..110 {
            let mut rates = noisy();
            rates[at] = 0.0;
            rates[at + 1] = 1_200.0;
            let smoothed = smooth(&rates, 4.0, &[]);
            assert_eq!(smoothed[at..at + 2], [0.0, 1_200.0]);
            assert!((smoothed.iter().sum::<f64>() - rates.iter().sum::<f64>()).abs() < 1e-6);
        }
        let mut slow = [40.0; 40];
        slow[13] = 0.0;
        assert_eq!(smooth(&slow, 4.0, &[]), slow);
        assert!(smooth(&[], 4.0, &[]).is_empty());
    }
}
