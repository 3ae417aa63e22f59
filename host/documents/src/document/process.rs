//! Reads a file in a process of its own, because a damaged file can make a parser panic, loop, or overflow its stack.

use super::Kind;
use crate::outline::Document;
use anyhow::{Context as _, Result, anyhow, ensure};
use manes_system::os;
use rustix::process::{Resource, Rlimit, Signal, getrlimit, setrlimit};
use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::Stdio;

const LIMITS: [(Resource, u64); 2] = [(Resource::Cpu, 60), (Resource::Core, 0)];
const MEMORY_BYTES_MAX: u64 = 2 << 30;
/// The most that the host takes from the process.
const OUTPUT_BYTES_MAX: usize = 256 << 20;

/// `program` must call [`serve`] if its first argument is `read-document`.
pub(super) fn read(program: &Path, ending: &str, file: File) -> Result<Document> {
    let output = os::helper_command(program)
        .args(["read-document", ending])
        .stdin(file)
        .stderr(Stdio::null())
        .output()?;
    let from_outside = [Signal::HUP, Signal::INT, Signal::KILL, Signal::TERM].map(Signal::as_raw);
    if output
        .status
        .signal()
        .is_some_and(|signal| from_outside.contains(&signal))
    {
        // With this kind of error, the next search reads the file again.
        return Err(io::Error::other("its reader was stopped").into());
    }
    let document: Result<Document, String> = serde_json::from_slice(&output.stdout)
        .ok()
        .context("it is damaged or too complex; save it again, or split it")?;
    document.map_err(|why| anyhow!(why))
}

/// Limits this process, and prints the passages of the file on its standard input.
///
/// # Errors
/// The limits cannot be set, or the output is closed.
pub fn serve(ending: &str) -> io::Result<()> {
    os::limit_own_memory(MEMORY_BYTES_MAX)?;
    for (resource, most) in LIMITS {
        // With a hard limit, too much processor time would look like a kill from outside.
        let maximum = getrlimit(resource).maximum;
        setrlimit(
            resource,
            Rlimit {
                current: Some(maximum.unwrap_or(most).min(most)),
                maximum,
            },
        )?;
    }
    let output =
        encoded(ending).or_else(|why| serde_json::to_vec(&Err::<(), _>(why.to_string())))?;
    io::stdout().write_all(&output)?;
    io::stdout().flush()
}

fn encoded(ending: &str) -> Result<Vec<u8>> {
    let output = serde_json::to_vec(&Ok::<_, ()>(Kind::of(ending)?.read(io::stdin())?))?;
    ensure!(
        output.len() <= OUTPUT_BYTES_MAX,
        "it has too much text; split it"
    );
    Ok(output)
}
