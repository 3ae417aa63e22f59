//! The memory limits of one store.
//!
//! Growth below the limit succeeds, and growth above it ends the attempt. Growth returns -1 only
//! above the maximum that the component itself declares, which is the same on every machine. After
//! any other failed growth, a guest could behave differently from machine to machine.

use crate::abort::AbortReason;
use crate::limits::{LimitKey, Limits, TABLE_ELEMENTS_MAX};
use wasmtime::{ResourceLimiter, Result};

/// Implements wasmtime's limiter, with error messages that name the manifest's limits.
#[derive(Debug)]
pub struct Meter {
    memory_bytes_max: usize,
    memory_mib: u64,
    memory_bytes: usize,
    /// The section of the manifest that has this limit.
    section: String,
}

impl Meter {
    /// The limiter for the `limits` of a `section` of the manifest.
    #[must_use]
    pub fn new(limits: &Limits, section: String) -> Self {
        let bytes = limits.memory_mib.saturating_mul(1 << 20);
        Self {
            memory_bytes_max: usize::try_from(bytes).unwrap_or(usize::MAX),
            memory_mib: limits.memory_mib,
            memory_bytes: 0,
            section,
        }
    }

    /// Counts a memory that begins as an image of `size` bytes. wasmtime will report only its `declared` size.
    pub(crate) fn count_image(&mut self, size: usize, declared: usize) -> Result<()> {
        self.memory_growing(0, size, None)?;
        self.memory_bytes -= declared.min(size);
        Ok(())
    }
}

impl ResourceLimiter for Meter {
    fn memory_growing(
        &mut self,
        current: usize,
        desired: usize,
        maximum: Option<usize>,
    ) -> Result<bool> {
        // Growth above the component's own maximum fails on every machine, so it is not counted.
        if maximum.is_some_and(|maximum| desired > maximum) {
            return Ok(false);
        }
        // Several memories share the limit, so the sum counts.
        let total = self
            .memory_bytes
            .saturating_add(desired.saturating_sub(current));
        if total > self.memory_bytes_max {
            let what = format!("memory ({} MiB)", self.memory_mib);
            let needed = (total as u64).div_ceil(1 << 20);
            let advice = LimitKey::MemoryMib.advice(&self.section, self.memory_mib, needed);
            return Err(wasmtime::Error::new(AbortReason::Limit { what, advice }));
        }
        self.memory_bytes = total;
        Ok(true)
    }

    /// The machine has no free memory. The attempt ends, because a guest that sees this failure
    /// could behave differently on another machine.
    fn memory_grow_failed(&mut self, error: wasmtime::Error) -> Result<()> {
        let message = format!("cannot grow the memory of this instance: {error:#}");
        Err(wasmtime::Error::new(AbortReason::Exhausted(message)))
    }

    fn table_growing(
        &mut self,
        _current: usize,
        desired: usize,
        _maximum: Option<usize>,
    ) -> Result<bool> {
        if desired > TABLE_ELEMENTS_MAX {
            return Err(wasmtime::Error::new(AbortReason::Guest(format!(
                "the guest needs a table of more than {TABLE_ELEMENTS_MAX} elements"
            ))));
        }
        Ok(true)
    }

    fn memories(&self) -> usize {
        64
    }

    fn tables(&self) -> usize {
        128
    }

    fn instances(&self) -> usize {
        128
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growth_ends_the_attempt_unless_the_component_itself_says_no() {
        let limits = Limits {
            memory_mib: 2,
            ..Limits::default()
        };
        let mut meter = Meter::new(&limits, "[agent.a]".to_owned());
        assert!(meter.memory_growing(0, 1 << 20, Some(1 << 20)).unwrap());
        // Growth above its own maximum returns -1 each time and is not counted.
        for _ in 0..100 {
            assert!(
                !meter
                    .memory_growing(1 << 20, 2 << 20, Some(1 << 20))
                    .unwrap()
            );
        }
        assert!(meter.memory_growing(1 << 20, 2 << 20, None).unwrap());
        assert!(meter.memory_growing(2 << 20, 3 << 20, None).is_err());
        let failed = meter
            .memory_grow_failed(wasmtime::Error::msg("no pages"))
            .unwrap_err();
        assert!(
            matches!(failed.downcast_ref(), Some(AbortReason::Exhausted(_))),
            "{failed:?}"
        );
    }
}
