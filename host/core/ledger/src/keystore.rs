//! Data that a host keeps outside of a ledger's folder: the private keys, and the latest checkpoint
//! that this machine has seen.
//!
//! Invariant: none of this data is ever written into the ledger's folder. A copied or stolen folder
//! can be read and verified, but not continued. Rolling back the folder does not roll back the
//! checkpoint in the key store.
//!
//! ```text
//! keys/<ledger>.root          seed of the root key, hex; only key records need it
//! keys/<ledger>.host          seed of this host's key, hex
//! keys/<ledger>.host-next     seed of the next host key, during a key rotation
//! keys/<ledger>.incarnation   how often this host opened the ledger for writing
//! keys/<ledger>.lock          locked while this machine writes the ledger; names the ledger's
//!                             folder, until another ledger is written there
//! heads/<ledger>              the latest checkpoint seen here
//! derived/<ledger>/           files that can be rebuilt from the ledger, see `ledger::DerivedFiles`
//! ```
//! Directories have mode 0700, files 0600. A key that other users may read is refused, as in ssh.

use ed25519_dalek::SigningKey;
use manes_format::ids::{LedgerId, PublicKey, hex, unhex};
use manes_format::keys;
use manes_format::verify::key_statement;
use manes_system::disk::{Disk, DiskLock, OpenMode};
use manes_system::disk::{ensure_dir, ensure_dirs, read_if_exists, replace};
use std::ffi::OsString;
use std::io;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use thiserror::Error;

/// Why a key or a checkpoint could not be read or stored.
#[derive(Debug, Clone, Error)]
pub enum KeystoreError {
    /// The disk failed. Existing files are unchanged. The new content may or may not be stored.
    #[error("failed to access the key store: {}: {source}", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The error of the operating system.
        source: Arc<io::Error>,
    },
    /// Other users may read the key. Nothing was changed.
    #[error(
        "other users may read the key {}: run `chmod 600` on it, and rotate the key if another \
         user has read it",
        path.display()
    )]
    NotPrivate {
        /// The file.
        path: PathBuf,
    },
    /// The file has the wrong content. Nothing was changed.
    #[error("{} is not {expected}", path.display())]
    Format {
        /// The file.
        path: PathBuf,
        /// The expected content.
        expected: &'static str,
    },
}

impl KeystoreError {
    fn io(path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io {
            path: path.to_owned(),
            source: Arc::new(source),
        }
    }
}

/// File name extension of the next host key, during a rotation.
const STAGED: &str = "host-next";

/// The private data of the ledgers that this machine writes.
#[derive(Debug, Clone)]
pub struct Keystore {
    home: PathBuf,
    disk: Arc<dyn Disk>,
}

impl Keystore {
    /// The key store in `home`. Creates no file until something is stored.
    #[must_use]
    pub fn new(home: &Path, disk: Arc<dyn Disk>) -> Self {
        Self {
            home: home.to_owned(),
            disk,
        }
    }

    /// Its folder.
    #[must_use]
    pub fn home(&self) -> &Path {
        &self.home
    }

    /// File of a ledger's host key.
    #[must_use]
    pub fn host_path(&self, ledger: &LedgerId) -> PathBuf {
        self.key_path(ledger, "host")
    }

    /// File of a ledger's root key.
    #[must_use]
    pub fn root_path(&self, ledger: &LedgerId) -> PathBuf {
        self.key_path(ledger, "root")
    }

    /// File of the latest checkpoint of a ledger.
    #[must_use]
    pub fn head_path(&self, ledger: &LedgerId) -> PathBuf {
        self.home.join("heads").join(ledger.to_string())
    }

    fn key_path(&self, ledger: &LedgerId, what: &str) -> PathBuf {
        self.home.join("keys").join(format!("{ledger}.{what}"))
    }

    /// Stores the keys of a new ledger. Their file names become durable when the first incarnation
    /// is stored, which happens before the first block is written.
    ///
    /// # Errors
    /// The disk failed, or a key file already exists. One of the two keys may then be stored.
    pub fn create(
        &self,
        ledger: &LedgerId,
        root: &SigningKey,
        host: &SigningKey,
    ) -> Result<(), KeystoreError> {
        self.ensure_folders()?;
        self.create_key(&self.root_path(ledger), root)?;
        self.create_key(&self.host_path(ledger), host)
    }

    /// Stores a new host key durably, for a shared or restored ledger.
    ///
    /// # Errors
    /// The disk failed.
    pub fn create_host(&self, ledger: &LedgerId, host: &SigningKey) -> Result<(), KeystoreError> {
        self.ensure_folders()?;
        self.replace_key(&self.host_path(ledger), host)
    }

    /// The key with which the person on this machine signs answers.
    ///
    /// # Errors
    /// Like [`Keystore::host`].
    pub fn person(&self) -> Result<Option<SigningKey>, KeystoreError> {
        self.key(self.person_path())
    }

    /// File of the key with which the person on this machine signs answers.
    #[must_use]
    pub fn person_path(&self) -> PathBuf {
        self.home.join("keys").join("person")
    }

    /// Creates the key with which the person on this machine signs answers, from 32 random bytes.
    ///
    /// # Errors
    /// The disk failed, or there is a key already.
    pub fn create_person(&self, seed: &[u8; 32]) -> Result<SigningKey, KeystoreError> {
        let key = SigningKey::from_bytes(seed);
        self.ensure_folders()?;
        self.create_key(&self.person_path(), &key)?;
        Ok(key)
    }

    fn ensure_folders(&self) -> Result<(), KeystoreError> {
        let disk = self.disk.as_ref();
        ensure_dir(disk, &self.home)
            .and_then(|()| ensure_dirs(disk, &self.home, &["keys", "heads"]))
            .map_err(KeystoreError::io(&self.home))
    }

    /// Stores the next host key durably, beside the current one.
    ///
    /// # Errors
    /// The disk failed. The current host key is unchanged.
    pub fn stage(&self, ledger: &LedgerId, key: &SigningKey) -> Result<(), KeystoreError> {
        self.replace_key(&self.key_path(ledger, STAGED), key)
    }

    /// The next host key, if one is staged and not promoted yet.
    ///
    /// # Errors
    /// Like [`Keystore::host`].
    pub fn staged(&self, ledger: &LedgerId) -> Result<Option<SigningKey>, KeystoreError> {
        self.key(self.key_path(ledger, STAGED))
    }

    /// Makes the staged key the host key. The old host key is deleted.
    ///
    /// # Errors
    /// The disk failed. The host key is then either the old or the new one.
    pub fn promote(&self, ledger: &LedgerId) -> Result<(), KeystoreError> {
        let from = self.key_path(ledger, STAGED);
        let to = self.host_path(ledger);
        // Needs no sync: if a power cut undoes the rename, the next start promotes the key again.
        self.disk.rename(&from, &to).map_err(KeystoreError::io(&to))
    }

    fn replace_key(&self, path: &Path, key: &SigningKey) -> Result<(), KeystoreError> {
        let text = format!("{}\n", hex(key.as_bytes()));
        replace(self.disk.as_ref(), path, text.as_bytes())
            .map_err(|failure| KeystoreError::io(path)(failure.source))
    }

    fn create_key(&self, path: &Path, key: &SigningKey) -> Result<(), KeystoreError> {
        let create = || {
            let file = self.disk.create(path)?;
            file.write_at(0, format!("{}\n", hex(key.as_bytes())).as_bytes())?;
            file.sync_data()
        };
        create().map_err(KeystoreError::io(path))
    }

    fn ensure(&self, directory: &str) -> Result<(), KeystoreError> {
        let path = self.home.join(directory);
        ensure_dir(self.disk.as_ref(), &path).map_err(KeystoreError::io(&path))
    }

    /// This host's key; `None` if it is not stored here.
    ///
    /// # Errors
    /// The disk failed, other users may read the key, or the file does not contain a key.
    pub fn host(&self, ledger: &LedgerId) -> Result<Option<SigningKey>, KeystoreError> {
        self.key(self.host_path(ledger))
    }

    /// The ledger's root key; `None` if it is not stored here.
    ///
    /// # Errors
    /// Like [`Keystore::host`].
    pub fn root(&self, ledger: &LedgerId) -> Result<Option<SigningKey>, KeystoreError> {
        self.key(self.root_path(ledger))
    }

    /// Signs with the root key that `key` may sign blocks of the ledger, or that it no longer may.
    /// `status` is `KEY_ENROLLED` or `KEY_REVOKED` of [`manes_format::verify`]. `None` if
    /// the root key is not stored here.
    ///
    /// # Errors
    /// Like [`Keystore::host`].
    pub fn sign_key(
        &self,
        ledger: &LedgerId,
        status: u64,
        key: &PublicKey,
    ) -> Result<Option<[u8; 64]>, KeystoreError> {
        let statement = key_statement(ledger, status, key);
        let root = self.root(ledger)?;
        Ok(root.map(|root| keys::sign(&root, keys::KEY, &statement)))
    }

    fn key(&self, path: PathBuf) -> Result<Option<SigningKey>, KeystoreError> {
        let Some(text) = self.text(&path)? else {
            return Ok(None);
        };
        if !self
            .disk
            .is_private(&path)
            .map_err(KeystoreError::io(&path))?
        {
            return Err(KeystoreError::NotPrivate { path });
        }
        match unhex(text.trim_end()).and_then(|seed| <[u8; 32]>::try_from(seed).ok()) {
            Some(seed) => Ok(Some(SigningKey::from_bytes(&seed))),
            None => Err(KeystoreError::Format {
                path,
                expected: "a key of 64 hex digits",
            }),
        }
    }

    /// Locks the ledger for writing on this machine, independent of its folder. `None` while
    /// another process holds the lock.
    ///
    /// # Errors
    /// The disk failed.
    pub fn lock(&self, ledger: &LedgerId) -> Result<Option<Box<dyn DiskLock>>, KeystoreError> {
        let path = self.key_path(ledger, "lock");
        self.disk.lock(&path).map_err(KeystoreError::io(&path))
    }

    /// The folder in which this machine last wrote the ledger, if it is known.
    ///
    /// # Errors
    /// The disk failed.
    pub fn folder(&self, ledger: &LedgerId) -> Result<Option<PathBuf>, KeystoreError> {
        let path = self.key_path(ledger, "lock");
        let line = read_if_exists(self.disk.as_ref(), &path).map_err(KeystoreError::io(&path))?;
        let mut line = line.unwrap_or_default();
        while line.pop_if(|last| *last == b'\n').is_some() {}
        // A power cut can leave zeros in the place of the line.
        let is_path = !line.is_empty() && !line.contains(&0);
        Ok(is_path.then(|| OsString::from_vec(line).into()))
    }

    /// Stores the folder in which this machine writes the ledger, durably. Without this, a start
    /// after a power cut could mistake the ledger for a replacement of an earlier ledger.
    ///
    /// # Errors
    /// The disk failed.
    pub fn store_folder(&self, ledger: &LedgerId, folder: &Path) -> Result<(), KeystoreError> {
        let line = [folder.as_os_str().as_bytes(), b"\n"].concat();
        let path = self.key_path(ledger, "lock");
        let store = || {
            let file = self.disk.open(&path, OpenMode::Write)?;
            file.write_at(0, &line)?;
            file.truncate(line.len() as u64)?;
            file.sync_data()
        };
        store().map_err(KeystoreError::io(&path))
    }

    /// Deletes the stored folder of the ledger. If a power cut restores it, the next start deletes
    /// it again.
    ///
    /// # Errors
    /// The disk failed.
    pub fn forget_folder(&self, ledger: &LedgerId) -> Result<(), KeystoreError> {
        let path = self.key_path(ledger, "lock");
        self.disk
            .open(&path, OpenMode::Write)
            .and_then(|file| file.truncate(0))
            .map_err(KeystoreError::io(&path))
    }

    /// The ledgers other than `ledger` that this machine wrote in `folder`. The path must be
    /// absolute and without symbolic links.
    ///
    /// # Errors
    /// The disk failed.
    pub fn other_ledgers_in(
        &self,
        folder: &Path,
        ledger: &LedgerId,
    ) -> Result<Vec<LedgerId>, KeystoreError> {
        let mut others = self.ledgers_in(folder)?;
        others.retain(|id| id != ledger);
        Ok(others)
    }

    /// All ledgers that this machine wrote in `folder`.
    pub(crate) fn ledgers_in(&self, folder: &Path) -> Result<Vec<LedgerId>, KeystoreError> {
        let keys = self.home.join("keys");
        let names = match self.disk.list(&keys) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            names => names.map_err(KeystoreError::io(&keys))?,
        };
        let ids = names
            .iter()
            .filter_map(|name| name.strip_suffix(".lock")?.parse::<LedgerId>().ok());
        let mut found = Vec::new();
        for id in ids {
            match self.folder(&id) {
                // Another user has written that ledger, for example with sudo.
                Err(KeystoreError::Io { source, .. })
                    if source.kind() == io::ErrorKind::PermissionDenied => {}
                noted => found.extend(noted?.filter(|noted| noted == folder).map(|_| id)),
            }
        }
        found.sort_unstable();
        Ok(found)
    }

    /// The ledger that this machine wrote in `folder`, if the folder now contains another ledger,
    /// `found`.
    ///
    /// # Errors
    /// The disk failed.
    pub fn replaced_ledger(
        &self,
        folder: &Path,
        found: &LedgerId,
    ) -> Result<Option<LedgerId>, KeystoreError> {
        let folder = self.disk.canonicalize(folder);
        if self.folder(found)?.is_some_and(|noted| noted == folder) {
            return Ok(None);
        }
        Ok(self.other_ledgers_in(&folder, found)?.first().copied())
    }

    /// Begins a new start of this host and returns its number. The number is higher than the last
    /// one stored here and the last one `seen` in the ledger.
    ///
    /// A start counts even if it writes no block. So two starts never sign with the same number,
    /// even if blocks of the first start were lost.
    ///
    /// # Errors
    /// The disk failed, or the file does not contain a number. The ledger must then not be written.
    pub fn next_incarnation(&self, ledger: &LedgerId, seen: u64) -> Result<u64, KeystoreError> {
        let path = self.key_path(ledger, "incarnation");
        let stored = match self.text(&path)? {
            None => 0,
            Some(text) => match text.trim_end().parse() {
                Ok(number) => number,
                Err(_) => {
                    return Err(KeystoreError::Format {
                        path,
                        expected: "a decimal number",
                    });
                }
            },
        };
        let next = seen.max(stored) + 1;
        let text = format!("{next}\n");
        replace(self.disk.as_ref(), &path, text.as_bytes())
            .map_err(|failure| KeystoreError::io(&path)(failure.source))?;
        Ok(next)
    }

    /// The latest checkpoint of the ledger that this machine has seen.
    ///
    /// # Errors
    /// The disk failed, or the file is not text.
    pub fn head(&self, ledger: &LedgerId) -> Result<Option<String>, KeystoreError> {
        self.text(&self.head_path(ledger))
    }

    /// Stores the latest checkpoint durably. It must not cover a block that is not durable yet.
    ///
    /// # Errors
    /// The disk failed. Either the previous or the new checkpoint is then stored.
    pub fn store_head(&self, ledger: &LedgerId, note: &str) -> Result<(), KeystoreError> {
        let path = self.head_path(ledger);
        let store = || replace(self.disk.as_ref(), &path, note.as_bytes());
        let stored = match store() {
            Err(failure) if failure.source.kind() == io::ErrorKind::NotFound => {
                self.ensure("heads")?;
                store()
            }
            stored => stored,
        };
        stored.map_err(|failure| KeystoreError::io(&path)(failure.source))
    }

    fn text(&self, path: &Path) -> Result<Option<String>, KeystoreError> {
        let bytes = read_if_exists(self.disk.as_ref(), path).map_err(KeystoreError::io(path))?;
        let text = bytes.map(String::from_utf8).transpose();
        text.map_err(|_| KeystoreError::Format {
            path: path.to_owned(),
            expected: "text",
        })
    }
}
