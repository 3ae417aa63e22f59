//! The result of the last daily verification, which a host keeps in a file.

use crate::paths;
use anyhow::Context as _;
use manes_format::ids::LedgerId;
use manes_system::System;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::time::Duration;

/// Result of the last verification.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct LastAudit {
    /// Time at its end, in nanoseconds since 1970.
    time_ns: u64,
    /// True if the ledger was verified.
    pub(crate) good: bool,
    /// The message of `verify`, if the ledger was not verified.
    pub(crate) said: String,
}

impl LastAudit {
    /// Stores the result of a verification that has just ended.
    pub(crate) fn store(ledger: &LedgerId, good: bool, said: String) -> anyhow::Result<Self> {
        let verified = Self {
            time_ns: System::real().clock.now_ns(),
            good,
            said,
        };
        let file = file(ledger)?;
        file.parent()
            .map(manes_system::private::create)
            .transpose()?;
        std::fs::write(&file, serde_json::to_vec(&verified)?)
            .with_context(|| format!("failed to write {}", file.display()))?;
        Ok(verified)
    }

    /// The last result for a ledger, if a host on this machine ever verified it.
    pub(crate) fn last(ledger: &LedgerId) -> Option<Self> {
        serde_json::from_slice(&manes_system::named_file::read(file(ledger).ok()?).ok()?).ok()
    }

    /// Time since this verification.
    pub(crate) fn age(&self) -> Duration {
        Duration::from_nanos(System::real().clock.now_ns().saturating_sub(self.time_ns))
    }
}

fn file(ledger: &LedgerId) -> anyhow::Result<PathBuf> {
    Ok(paths::home()?
        .join("derived")
        .join(ledger.to_string())
        .join("verified"))
}
