//! Finds the prices of work that explain measured CPU times, by least squares of their relative errors.
//!
//! Some kinds of work always come together, so no load can tell them apart. Each group of such prices keeps the
//! proportions of the presets, and gets one factor.

use report::WorkRow;
use runtime::Work;
use scenario::Price;

pub type Prices = [Price; Work::WORDS.len()];

const GROUPS: usize = 20;
/// How strongly a factor is drawn to the mean of all, if the loads say little about it.
const PULL: f64 = 0.01;
/// The least factor, as a share of that mean.
const LEAST: f64 = 0.1;

/// The groups of a kind's price: for each time, for each record, for each KiB.
const fn groups(work: Work) -> [usize; 3] {
    match work {
        Work::Switch => [0; 3],
        Work::Wake => [1; 3],
        Work::Cold => [2; 3],
        Work::Send | Work::Receive => [3, 3, 4],
        Work::Check | Work::Append => [5, 6, 7],
        Work::Copy | Work::Read => [8, 8, 7],
        Work::File => [5, 9, 7],
        Work::Produce => [10, 10, 11],
        Work::Batch => [12, 10, 11],
        Work::Consume => [13, 13, 14],
        Work::Sync => [15, 15, 16],
        Work::Compress => [17; 3],
        Work::Decompress => [18; 3],
        _ => [19; 3],
    }
}

/// The work of some processes in one load, and their CPU time.
pub struct Sample {
    /// Times, records and KiB, in the order of [`Work::WORDS`].
    amounts: Vec<[f64; 3]>,
    cpu_ns: f64,
}

impl Sample {
    pub fn of(work: &[WorkRow], cpu_ns: u64) -> Self {
        let amounts = work.iter().map(|row| [row.times as f64, row.records as f64, row.bytes as f64 / 1024.0]);
        Self { amounts: amounts.collect(), cpu_ns: cpu_ns.max(1) as f64 }
    }

    /// The share of the CPU time that each group explains at these prices.
    fn shares(&self, prices: &Prices) -> [f64; GROUPS] {
        let mut shares = [0.0; GROUPS];
        for (((_, work), price), amounts) in Work::WORDS.iter().zip(prices).zip(&self.amounts) {
            for (part, nanos) in [price.each, price.per_record, price.per_kib].into_iter().enumerate() {
                shares[groups(*work)[part]] += nanos as f64 * amounts[part] / self.cpu_ns;
            }
        }
        shares
    }
}

/// The prices, and the relative errors that remain, the smallest first.
pub fn fit(usual: &Prices, samples: &[Sample]) -> (Prices, Vec<f64>) {
    let rows: Vec<[f64; GROUPS]> = samples.iter().map(|sample| sample.shares(usual)).collect();
    let mean = rows.len() as f64 / rows.iter().flatten().sum::<f64>();
    let mut factors = [mean; GROUPS];
    let pull = PULL / (mean * mean);
    let error = |row: &[f64; GROUPS], factors: &[f64; GROUPS]| {
        row.iter().zip(factors).map(|(share, factor)| share * factor).sum::<f64>() - 1.0
    };
    // Each step makes one factor the best one for the others. The problem is convex, so that converges.
    for group in (0..GROUPS).cycle().take(2_000 * GROUPS) {
        let slope =
            rows.iter().map(|row| row[group] * error(row, &factors)).sum::<f64>() + pull * (factors[group] - mean);
        let curvature = rows.iter().map(|row| row[group] * row[group]).sum::<f64>() + pull;
        factors[group] = (factors[group] - slope / curvature).max(LEAST * mean);
    }
    let prices = std::array::from_fn(|index| {
        let scaled =
            |nanos: u64, part: usize| (nanos as f64 * factors[groups(Work::WORDS[index].1)[part]]).round() as u64;
        let Price { each, per_record, per_kib } = usual[index];
        Price { each: scaled(each, 0), per_record: scaled(per_record, 1), per_kib: scaled(per_kib, 2) }
    });
    let mut errors: Vec<f64> = rows.iter().map(|row| error(row, &factors).abs()).collect();
    errors.sort_by(f64::total_cmp);
    (prices, errors)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_prices_behind_the_samples_are_found() {
        let sample = |(wakes, kib): (f64, f64)| {
            let mut amounts = vec![[0.0; 3]; Work::WORDS.len()];
            (amounts[Work::Wake as usize][0], amounts[Work::File as usize][2]) = (wakes, kib);
            Sample { amounts, cpu_ns: wakes * 3_000.0 + kib * 500.0 }
        };
        let usual = [Price { each: 1_000, per_record: 0, per_kib: 1_000 }; Work::WORDS.len()];
        let (prices, errors) = fit(&usual, &[(100.0, 10.0), (10.0, 900.0), (50.0, 50.0), (70.0, 5.0)].map(sample));
        assert!(prices[Work::Wake as usize].each.abs_diff(3_000) < 90, "{prices:?}");
        assert!(prices[Work::File as usize].per_kib.abs_diff(500) < 15 && errors[3] < 0.03, "{prices:?} {errors:?}");
    }
}
