//! The compiled functions of earlier components.
//!
//! A component in Python or JavaScript consists mostly of the language's interpreter, which is the same in each
//! build. So a new build compiles only the functions that changed. wasmtime computes the key of a function
//! from its code and the settings of the compiler.
//!
//! All functions are in one file, which only grows. Only the compiling process opens it, and only one process at a
//! time. Each entry has a digest, so a damaged entry is compiled again.

use parking_lot::Mutex;
use rustix::fs::{FlockOperation, flock};
use sha2::{Digest as _, Sha256};
use std::borrow::Cow;
use std::collections::HashMap;
use std::fs::File;
use std::io::{self, BufReader, Read as _, Seek as _, SeekFrom};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use wasmtime::CacheStore;

/// Extension of the file, which is beside the cache folder. wasmtime deletes unknown files inside.
const EXTENSION: &str = "functions";
/// Maximum size of the file. A larger one is emptied. A component in Python needs about 30 MB.
const FILE_BYTES_MAX: u64 = 512 << 20;
/// Bytes before the code of an entry: the digest of its key, the length of its code, and the digest of its code.
const HEADER_BYTES: usize = 32 + 4 + 32;

/// The functions in the file.
#[derive(Debug)]
pub(super) struct FunctionCache {
    file: File,
    entries: Mutex<Entries>,
}

#[derive(Debug, Default)]
struct Entries {
    /// The position of each entry, by the digest of its key.
    positions: HashMap<[u8; 32], u64>,
    /// The end of the last whole entry.
    end: u64,
}

impl FunctionCache {
    /// Opens the file for the folder `cache`. `None` if another process uses it.
    ///
    /// # Errors
    /// The file cannot be opened or read.
    pub(super) fn open(cache: &Path) -> io::Result<Option<Self>> {
        let file = File::options()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            // Other users could change the code that the host runs.
            .mode(0o600)
            .open(path(cache)?)?;
        if flock(&file, FlockOperation::NonBlockingLockExclusive).is_err() {
            return Ok(None);
        }
        if file.metadata()?.len() > FILE_BYTES_MAX {
            file.set_len(0)?;
        }
        let entries = Entries::read(&file)?;
        Ok(Some(Self {
            file,
            entries: Mutex::new(entries),
        }))
    }

    fn read(&self, key: &[u8]) -> Option<Vec<u8>> {
        let entries = self.entries.lock();
        let position = *entries.positions.get(&digest(key))?;
        drop(entries);
        let mut header = [0; HEADER_BYTES];
        self.file.read_exact_at(&mut header, position).ok()?;
        let (_, length, expected) = parts(&header);
        let mut code = vec![0; length as usize];
        let start = position + HEADER_BYTES as u64;
        self.file.read_exact_at(&mut code, start).ok()?;
        (digest(&code) == expected).then_some(code)
    }

    fn write(&self, key: &[u8], code: &[u8]) -> io::Result<()> {
        let length = u32::try_from(code.len()).map_err(io::Error::other)?;
        let key = digest(key);
        let entry = [&key[..], &length.to_le_bytes(), &digest(code), code].concat();
        let mut entries = self.entries.lock();
        self.file.write_all_at(&entry, entries.end)?;
        let position = entries.end;
        entries.positions.insert(key, position);
        entries.end += entry.len() as u64;
        Ok(())
    }
}

impl CacheStore for FunctionCache {
    fn get(&self, key: &[u8]) -> Option<Cow<'_, [u8]>> {
        self.read(key).map(Cow::Owned)
    }

    fn insert(&self, key: &[u8], value: Vec<u8>) -> bool {
        self.write(key, &value).is_ok()
    }
}

impl Entries {
    /// Finds all entries. An entry that a stopped process left unfinished is overwritten later.
    fn read(file: &File) -> io::Result<Self> {
        let size = file.metadata()?.len();
        let mut reader = BufReader::new(file);
        reader.seek(SeekFrom::Start(0))?;
        let mut entries = Self::default();
        let mut header = [0; HEADER_BYTES];
        while entries.end + (HEADER_BYTES as u64) <= size {
            reader.read_exact(&mut header)?;
            let (key, length, _) = parts(&header);
            let end = entries.end + HEADER_BYTES as u64 + u64::from(length);
            if end > size {
                break;
            }
            entries.positions.insert(key, entries.end);
            reader.seek_relative(i64::from(length))?;
            entries.end = end;
        }
        Ok(entries)
    }
}

fn path(cache: &Path) -> io::Result<PathBuf> {
    Ok(cache.canonicalize()?.with_extension(EXTENSION))
}

/// The digest of the key, the length of the code, and its digest.
fn parts(header: &[u8; HEADER_BYTES]) -> ([u8; 32], u32, [u8; 32]) {
    let (mut key, mut length, mut code) = ([0; 32], [0; 4], [0; 32]);
    let mut rest = &header[..];
    // No read can fail, because the three lengths add up to the length of the header.
    let _whole = rest
        .read_exact(&mut key)
        .and_then(|()| rest.read_exact(&mut length))
        .and_then(|()| rest.read_exact(&mut code));
    (key, u32::from_le_bytes(length), code)
}

fn digest(bytes: &[u8]) -> [u8; 32] {
    Sha256::digest(bytes).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn functions_are_found_later_and_damaged_ones_are_not() {
        let folder = tempfile::tempdir().unwrap();
        let modules = folder.path().join("cache");
        std::fs::create_dir(&modules).unwrap();
        let open = || FunctionCache::open(&modules).unwrap();
        let cache = open().unwrap();
        assert!(open().is_none(), "another process uses the file");
        assert!(cache.insert(b"a", vec![1; 1000]) && cache.insert(b"b", vec![2; 10]));
        assert_eq!(cache.get(b"a").unwrap(), vec![1; 1000]);
        drop(cache);

        let path = path(&modules).unwrap();
        let mut bytes = std::fs::read(&path).unwrap();
        bytes[HEADER_BYTES] = 9;
        bytes.extend([7; HEADER_BYTES + 1]);
        std::fs::write(&path, bytes).unwrap();
        let cache = open().unwrap();
        assert_eq!(cache.get(b"a"), None);
        assert_eq!(cache.get(b"b").unwrap(), vec![2; 10]);
        assert!(cache.insert(b"c", vec![3; 5]));
        drop(cache);
        assert_eq!(open().unwrap().get(b"c").unwrap(), vec![3; 5]);
    }
}
