//! Named streams of random numbers. For a given seed, each name has its own stream, which no other stream influences.

use protocol::hash::{fnv1a, mix64};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// The streams of a world's seed.
#[derive(Clone, Copy)]
pub(crate) struct Streams {
    pub seed: u64,
}

impl Streams {
    /// The stream called `name`, from its beginning.
    pub fn get(self, name: &str) -> ChaCha8Rng {
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed);
        rng.set_stream(hash(name));
        rng
    }
}

/// The stream of a seed that is called `name`, from its beginning. Plans use this before there is a world.
pub fn stream(seed: u64, name: &str) -> ChaCha8Rng {
    Streams { seed }.get(name)
}

/// A random number below `n`. It uses exactly one draw, and its bias is below 2^-64 · n.
pub fn below(rng: &mut ChaCha8Rng, n: u64) -> u64 {
    ((u128::from(rng.next_u64()) * u128::from(n)) >> 64) as u64
}

/// Returns `true` with a probability of `share` parts per million.
pub(crate) fn draw_probability(rng: &mut ChaCha8Rng, share: u32) -> bool {
    below(rng, 1_000_000) < u64::from(share)
}

/// FNV-1a with a finalizer. A change would change the meaning of every seed.
pub(crate) fn hash(name: &str) -> u64 {
    mix64(fnv1a(name.bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn same_seed_and_name_give_the_same_stream_and_other_names_give_another() {
        assert_eq!(hash("net/a/b"), 2_928_849_341_093_152_680);
        let streams = Streams { seed: 42 };
        let mut rng = streams.get("net/a/b");
        assert_eq!(rng.next_u64(), streams.get("net/a/b").next_u64());
        assert_ne!(streams.get("net/a/b").next_u64(), streams.get("net/b/a").next_u64());
    }
}
