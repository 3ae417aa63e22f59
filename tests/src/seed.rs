//! Reproducible randomness: the SplitMix64 generator, so a failing seed fails on every machine.

/// A number that changes with each commit, so that short runs of random tests together cover as much as a long one.
/// `tests/run.py` derives it from the commit. Without that script, it is zero.
#[must_use]
pub fn rotation() -> u64 {
    let rotation = std::env::var("MANES_ROTATION").ok();
    rotation.and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// A generator of pseudo-random numbers.
#[derive(Debug, Clone)]
pub struct Seed(u64);

impl Seed {
    /// Creates the generator for `seed`.
    #[must_use]
    pub const fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// Returns the next number.
    pub fn number(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let z = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    /// Returns a number below `n`. `n` must not be zero.
    pub fn below(&mut self, n: usize) -> usize {
        usize::try_from(self.number() % n as u64).unwrap_or_default()
    }

    /// Returns a random item. `items` must not be empty.
    pub fn pick<'a, T>(&mut self, items: &'a [T]) -> &'a T {
        &items[self.below(items.len())]
    }

    /// Shuffles `items`.
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for place in (1..items.len()).rev() {
            items.swap(place, self.below(place + 1));
        }
    }
}
