//! Keeps credentials out of the log, whichever part of the host quotes them.

use manes_engine::credentials::Credentials;
use std::io::{self, Write};

/// A writer that puts stand-ins in the place of credentials. `tracing` hands it each entry of the log whole.
pub(crate) struct Concealing<W>(pub(crate) W);

impl<W: Write> Write for Concealing<W> {
    fn write(&mut self, entry: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(entry);
        let shown = Credentials::default().shown(&text);
        self.0.write_all(shown.as_bytes())?;
        Ok(entry.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}
