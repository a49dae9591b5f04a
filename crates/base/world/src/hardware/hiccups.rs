//! Times in which a process or a drive stands still. They come with its work, so an idle one has none.

use rand_chacha::ChaCha8Rng;

use crate::hardware::quantiles::Quantiles;
use crate::streams::below;

pub(crate) struct Hiccups {
    length: Quantiles,
    /// The mean work between two of them, in ns.
    every: u64,
    /// The work until the next one.
    left: u64,
    /// Its own stream, so that no other draw changes.
    rng: ChaCha8Rng,
}

impl Hiccups {
    pub fn new(length: Quantiles, every: u64, mut rng: ChaCha8Rng) -> Self {
        assert!(every > 0, "hiccups without work between them");
        Self { length, every, left: 1 + below(&mut rng, every), rng }
    }

    /// Counts so many ns of work. Returns how long it stands still for them, mostly 0.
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
