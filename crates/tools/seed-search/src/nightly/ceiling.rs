//! How often a known failure or a suspect may occur.

use std::fmt;

/// A smaller sweep is above a ceiling if that rate gives so many failures with at most this probability.
const BY_CHANCE: f64 = 0.05;

/// So many runs in so many.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MaxFailureRate {
    pub runs: u32,
    pub of: u32,
}

impl MaxFailureRate {
    /// The highest for a guarantee of the cluster.
    pub(crate) const OF_CLUSTER: Self = Self { runs: 5, of: 10_000 };
    /// The highest for programs and SLOs, whose sweeps are much smaller.
    pub(crate) const OF_USER: Self = Self { runs: 5, of: 100 };
    /// The highest for the suspects of one rule in one scenario. One more is 10 in 10,000 runs, or 2 in 100. That lies
    /// between the most frequent false positive (2 in 10,000) and the rarest injected bug (24 in 10,000) that we saw.
    pub(super) const OF_SUSPECTS: Self = Self { runs: 9, of: 10_000 };

    /// Reads `5 in 10000`. Neither number may be 0, and the first is at most 100.
    pub(super) fn read(text: &str) -> Option<Self> {
        let (runs, of) = text.split_once(" in ")?;
        let number = |text: &str| text.replace([',', '_', ' '], "").parse().ok().filter(|number| *number > 0);
        Some(Self { runs: number(runs).filter(|runs| *runs <= 100)?, of: number(of)? })
    }

    pub(super) fn is_above(self, other: Self) -> bool {
        u64::from(self.runs) * u64::from(other.of) > u64::from(other.runs) * u64::from(self.of)
    }

    /// The most failures among so many runs. From `of` runs on that is their share. Among fewer it is what the rate
    /// gives in 95 % of all sweeps, but at least 1, since one run shows no rate, and never more than `runs`.
    pub fn allowed(self, all_runs: usize) -> usize {
        let most = self.runs as usize;
        if all_runs >= self.of as usize {
            return all_runs * most / self.of as usize;
        }
        let rate = f64::from(self.runs) / f64::from(self.of);
        let mut count = 0;
        // The binomial probabilities of `count` failures, and of at most so many.
        let mut exactly = (1.0 - rate).powf(all_runs as f64);
        let mut at_most = exactly;
        while count < most && 1.0 - at_most > BY_CHANCE {
            exactly *= (all_runs - count) as f64 / (count + 1) as f64 * rate / (1.0 - rate);
            at_most += exactly;
            count += 1;
        }
        count.max(1)
    }
}

impl fmt::Display for MaxFailureRate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in {}", self.runs, self.of)
    }
}
