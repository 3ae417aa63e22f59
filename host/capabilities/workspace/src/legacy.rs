//! Reads the workspaces that earlier versions have recorded.

use crate::error::Result;
use crate::history::State;
use manes_ledger::records::Records;
use std::path::Path;

/// Version 0.5.0 has kept the current folder and the variables in this file, for all agents together.
pub(crate) const SHELL: &str = "/home/agent/.manes-shell";

/// The agent that continues that shell, if the workspace has one: the last that has changed it, or else the `caller`.
pub(crate) fn heir(state: &State, records: &impl Records, caller: &str) -> Result<Option<String>> {
    if !state.tree.contains_key(Path::new(SHELL)) {
        return Ok(None);
    }
    let author = state.author(records, SHELL)?;
    Ok(author.or_else(|| Some(caller.to_owned())))
}
