//! The intervals of a Poisson process, for the schedules of ordinary clients and the streams of the generator.

use rand::Rng;
use rand_chacha::ChaCha8Rng;

/// An exponentially distributed number with the mean 1.
pub(crate) fn exponential(rng: &mut ChaCha8Rng) -> f64 {
    // In (0, 1]: 53 random bits, and never 0.
    -libm::log(((rng.next_u64() >> 11) + 1) as f64 / (1u64 << 53) as f64)
}
