//! Reads the files that users and clients name. A file that is too large is refused before it takes memory.

use rustix::fs::OFlags;
use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

/// The size limit of a component, and of every file for which no other one is known.
pub const BYTES_MAX: u64 = 256 << 20;

/// Reads a file, which can be a pipe, as in the arguments of a command.
///
/// # Errors
/// It cannot be read, or is larger than [`BYTES_MAX`].
pub fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    read_opened(File::open(path)?, BYTES_MAX)
}

/// Like [`read`], for a text.
///
/// # Errors
/// As [`read`], or it is not UTF-8.
pub fn read_text(path: impl AsRef<Path>) -> io::Result<String> {
    String::from_utf8(read(path)?)
        .map_err(|error| io::Error::new(ErrorKind::InvalidData, error.utf8_error()))
}

/// Like [`read`], for a running host and for files that are read more than once.
///
/// # Errors
/// As [`read`] and [`open_regular`].
pub fn read_regular(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    read_opened(open_regular(path.as_ref())?, BYTES_MAX)
}

/// Opens a file without waiting for the writer of a pipe.
///
/// # Errors
/// It cannot be opened, or is a pipe, a device or a folder.
pub fn open_regular(path: &Path) -> io::Result<File> {
    let flags = (OFlags::NONBLOCK | OFlags::NOCTTY).bits().cast_signed();
    let file = File::options().read(true).custom_flags(flags).open(path)?;
    match file.metadata()?.is_file() {
        true => Ok(file),
        false => Err(io::Error::other("it is not a file")),
    }
}

/// Reads an open file.
///
/// # Errors
/// It cannot be read, or is too large.
pub fn read_opened(file: File, bytes_max: u64) -> io::Result<Vec<u8>> {
    match file.metadata()?.len() {
        bytes if bytes > bytes_max => Err(too_large(bytes_max)),
        bytes => read_limited(file, bytes, bytes_max),
    }
}

/// Reads a source of unknown size to its end, and stops at the limit.
///
/// # Errors
/// It cannot be read, or is too large.
pub fn read_stream(source: impl Read, bytes_max: u64) -> io::Result<Vec<u8>> {
    read_limited(source, 0, bytes_max)
}

/// Pipes and devices have more than the `expected` bytes, and a file can grow.
fn read_limited(source: impl Read, expected: u64, bytes_max: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(usize::try_from(expected).unwrap_or_default());
    if source.take(bytes_max + 1).read_to_end(&mut bytes)? as u64 > bytes_max {
        return Err(too_large(bytes_max));
    }
    Ok(bytes)
}

fn too_large(bytes_max: u64) -> io::Error {
    let why = format!("it is larger than {} MiB", bytes_max >> 20);
    io::Error::new(ErrorKind::FileTooLarge, why)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_without_an_end_stops_at_the_limit() {
        let error = read_stream(io::repeat(1), 100).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::FileTooLarge);
        let whole = read_stream(io::repeat(1).take(100), 100).unwrap();
        assert_eq!(whole.len(), 100);
    }
}
