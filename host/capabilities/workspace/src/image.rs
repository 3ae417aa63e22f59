//! Checks the folder of an image, and names its content by a digest.

use manes_format::ids::Digest;
use parking_lot::Mutex;
use rustix::process::{getegid, geteuid};
use sha2::{Digest as _, Sha256};
use std::fs::{self, File, Metadata};
use std::io::{self, BufRead as _, BufReader};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

pub(crate) struct Image {
    folder: PathBuf,
    /// The digest, beside one of the inodes and times at which it was computed.
    known: Mutex<Option<([u8; 32], String)>>,
}

impl Image {
    pub(crate) fn new(folder: PathBuf) -> Result<Self, String> {
        if ["bin/bash", "usr/bin/bash"]
            .iter()
            .all(|shell| folder.join(shell).symlink_metadata().is_err())
        {
            return Err(format!(
                "`image` must name an unpacked root file system with /bin/bash, and {} is no such folder",
                folder.display()
            ));
        }
        Ok(Self {
            folder,
            known: Mutex::default(),
        })
    }

    /// Its own folder at this place, unless a link leads there.
    pub(crate) fn folder_at(&self, place: &str) -> Option<PathBuf> {
        let folder = self.folder.join(place.trim_start_matches('/'));
        folder
            .canonicalize()
            .ok()
            .filter(|real| *real == folder && real.is_dir())
    }

    /// It covers each name, type, mode and content, as FORMAT.md defines. The files are read again only after a change.
    pub(crate) fn digest(&self) -> Result<String, String> {
        let mut known = self.known.lock();
        let mut entries = Vec::new();
        self.list(PathBuf::new(), &mut entries)?;
        let mut stamp = Sha256::new();
        for (_, entry) in &entries {
            stamp.update(format!(
                "{} {} {}\n",
                entry.ino(),
                entry.ctime(),
                entry.ctime_nsec()
            ));
        }
        let stamp = stamp.finalize().into();
        if let Some((_, digest)) = known.as_ref().filter(|(old, _)| *old == stamp) {
            return Ok(digest.clone());
        }
        let mut whole = Sha256::new();
        for (path, entry) in entries.iter().skip(1) {
            whole.update(path.as_os_str().as_encoded_bytes());
            whole.update(format!("\0{:o}\0", entry.mode()));
            whole.update(
                content(&self.folder.join(path), entry)
                    .map_err(|why| self.unreadable(path, &why))?,
            );
        }
        let digest = Digest(whole.finalize().into()).to_string();
        Ok(known.insert((stamp, digest)).1.clone())
    }

    fn unreadable(&self, path: &Path, why: &io::Error) -> String {
        format!(
            "cannot read /{} in its image: {why}; run `chmod -R u+rX {}`",
            path.display(),
            self.folder.display()
        )
    }

    /// Each folder comes before its content, which is sorted by name.
    fn list(&self, path: PathBuf, entries: &mut Vec<(PathBuf, Metadata)>) -> Result<(), String> {
        let whole = self.folder.join(&path);
        let entry = whole
            .symlink_metadata()
            .map_err(|why| self.unreadable(&path, &why))?;
        // Only this user exists in a sandbox, so root could not change the file of another one.
        let (user, group) = (geteuid().as_raw(), getegid().as_raw());
        if (entry.uid(), entry.gid()) != (user, group) {
            return Err(format!(
                "/{} in its image belongs to another user or group; run `chown -hR {user}:{group} {}`",
                path.display(),
                self.folder.display()
            ));
        }
        let mut names = Vec::new();
        if entry.is_dir() {
            let listed = fs::read_dir(whole)
                .and_then(|all| all.map(|inner| Ok(inner?.file_name())).collect());
            names = listed.map_err(|why| self.unreadable(&path, &why))?;
            names.sort_unstable();
        }
        entries.push((path.clone(), entry));
        names
            .into_iter()
            .try_for_each(|name: std::ffi::OsString| self.list(path.join(name), entries))
    }
}

fn content(path: &Path, entry: &Metadata) -> io::Result<[u8; 32]> {
    let mut hash = Sha256::new();
    if entry.is_symlink() {
        hash.update(path.read_link()?.as_os_str().as_encoded_bytes());
    } else if entry.is_file() {
        let mut file = BufReader::with_capacity(64 << 10, File::open(path)?);
        while let piece @ [_, ..] = file.fill_buf()? {
            hash.update(piece);
            let length = piece.len();
            file.consume(length);
        }
    }
    Ok(hash.finalize().into())
}
