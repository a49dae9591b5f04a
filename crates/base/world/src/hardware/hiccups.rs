//! Random pauses of a process or a drive. They occur in proportion to its work, so an idle one has none.

use rand_chacha::ChaCha8Rng;

use crate::hardware::quantiles::Quantiles;
use crate::streams::below;

pub(crate) struct Hiccups {
    length: Quantiles,
    /// The mean amount of work between two pauses, in ns.
    every: u64,
    /// The work that remains until the next pause, in ns.
    left: u64,
    /// A random stream of its own, so that pauses do not change any other draw.
    rng: ChaCha8Rng,
}

impl Hiccups {
    pub fn new(length: Quantiles, every: u64, mut rng: ChaCha8Rng) -> Self {
        assert!(every > 0, "hiccups without work between them");
        Self { length, every, left: 1 + below(&mut rng, every), rng }
    }

    /// Accounts for `work` ns of work. Returns the length of the pauses that fall into it, which is usually 0.
    pub fn after(&mut self, mut work: u64) -> u64 {
        let mut time = 0_u64;
        while work >= self.left {
            work -= self.left;
            self.left = self.every.div_ceil(2).saturating_add(below(&mut self.rng, self.every));
            time = time.saturating_add(self.length.draw(&mut self.rng));
        }
        self.left -= work;
        time
    }
}
