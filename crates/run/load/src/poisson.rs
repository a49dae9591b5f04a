//! The intervals between arrivals, for the schedules of ordinary clients and the streams of the generator: their mean
//! at a rate, and their distribution in a Poisson process.

use rand::Rng;
use rand_chacha::ChaCha8Rng;

/// A rate is the number of arrivals in so many ns, that is in thousandths of an arrival per second.
pub(crate) const RATE_PERIOD_NS: u64 = 1_000_000_000_000;

/// The mean time that so many arrivals take at a rate. It is infinite at the rate 0.
pub(crate) fn mean_ns(arrivals: u64, rate: u64) -> f64 {
    arrivals as f64 * RATE_PERIOD_NS as f64 / rate as f64
}

/// An exponentially distributed number with the mean 1.
pub(crate) fn exponential(rng: &mut ChaCha8Rng) -> f64 {
    // In (0, 1]: 53 random bits, and never 0.
    -libm::log(((rng.next_u64() >> 11) + 1) as f64 / (1u64 << 53) as f64)
}
