//! Randomness.

use std::cell::RefCell;
use std::fmt::Debug;

/// The longest request that a thread serves from its stock. Each record needs a salt of this size, and keys are longer.
const SMALL_BYTES_MAX: usize = 16;
/// The bytes that a thread gets for its stock with one system call.
const STOCK_BYTES: usize = 512;

/// A source of randomness.
pub trait Entropy: Send + Sync + Debug {
    /// Fills `out` with unpredictable bytes.
    fn fill(&self, out: &mut [u8]);
}

/// The operating system's random source.
#[derive(Debug)]
pub struct SystemEntropy;

impl Entropy for SystemEntropy {
    fn fill(&self, out: &mut [u8]) {
        thread_local!(static STOCK: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) });
        if out.len() > SMALL_BYTES_MAX {
            return fill_from_system(out);
        }
        STOCK.with_borrow_mut(|stock| {
            if stock.len() < out.len() {
                stock.resize(STOCK_BYTES, 0);
                fill_from_system(stock);
            }
            out.copy_from_slice(stock.drain(stock.len() - out.len()..).as_slice());
        });
    }
}

fn fill_from_system(out: &mut [u8]) {
    if let Err(error) = getrandom::fill(out) {
        // A host with predictable salts and keys would be worse than a stopped host.
        tracing::error!(%error, "cannot get random bytes from the operating system; stopping");
        std::process::abort();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_bytes_of_the_stock_are_used_twice() {
        let mut seen = std::collections::HashSet::new();
        for size in (10..20).cycle().take(1000) {
            let mut bytes = vec![0; size];
            SystemEntropy.fill(&mut bytes);
            assert!(bytes.windows(8).all(|part| seen.insert(part.to_vec())));
        }
    }
}
