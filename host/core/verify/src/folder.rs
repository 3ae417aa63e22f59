//! Lists and reads the files of a ledger folder. Symbolic links inside the folder are not followed.

use crate::finding::{AuditFinding, Problem};
use crate::limits::BLOB_BYTES_MAX;
use manes_format::ids::{Digest, sha256};
use std::collections::BTreeSet;
use std::fs::{self, File, FileType};
use std::io::Read as _;
use std::path::Path;

/// The files of a ledger folder. Only their names are checked.
#[derive(Debug, Default)]
pub(crate) struct LedgerLayout {
    /// Number of segments. Segments are numbered from 0.
    pub(crate) segments: u64,
    pub(crate) blobs: BTreeSet<Digest>,
    pub(crate) artifacts: BTreeSet<Digest>,
    /// Number of temporary files from writes that a crash interrupted. They are not read.
    pub(crate) leftovers: u64,
}

/// Suffix of a file until it is complete.
const UNFINISHED: &str = ".new";

/// Path of a segment.
pub(crate) fn segment(number: u64) -> String {
    format!("segments/{number:08}.seg")
}

/// Path of a blob.
pub(crate) fn blob(digest: &Digest) -> String {
    let name = digest.to_string();
    format!("blobs/{}/{name}", name.get(..2).unwrap_or_default())
}

/// Path of an artifact.
pub(crate) fn artifact(digest: &Digest) -> String {
    format!("artifacts/{digest}")
}

impl LedgerLayout {
    /// Lists the folder, and refuses files and folders that do not belong in it.
    pub(crate) fn read(root: &Path) -> Result<Self, AuditFinding> {
        let mut layout = Self::default();
        for (name, kind) in entries(root, "")? {
            match name.as_str() {
                "segments" => layout.segments = segments(root, kind)?,
                "blobs" => layout.blobs(root, kind)?,
                "artifacts" => layout.artifacts = layout.digests(root, "artifacts", "", kind)?,
                "checkpoint" => check_plain(&name, kind, false)?,
                "checkpoint.new" => layout.leftover(&name, kind)?,
                "LOCK" => check_lock(root, kind)?,
                _ => return Err(AuditFinding::of(name, Problem::Unexpected)),
            }
        }
        if layout.segments == 0 {
            Err(AuditFinding::of(segment(0), Problem::Missing))
        } else {
            Ok(layout)
        }
    }

    fn leftover(&mut self, path: &str, kind: FileType) -> Result<(), AuditFinding> {
        self.leftovers += 1;
        check_plain(path, kind, false)
    }

    fn blobs(&mut self, root: &Path, kind: FileType) -> Result<(), AuditFinding> {
        check_plain("blobs", kind, true)?;
        for (name, kind) in entries(root, "blobs")? {
            let folder = format!("blobs/{name}");
            if name.len() != 2
                || name
                    .bytes()
                    .any(|digit| !matches!(digit, b'0'..=b'9' | b'a'..=b'f'))
            {
                return Err(AuditFinding::of(folder, Problem::Unexpected));
            }
            let shard = self.digests(root, &folder, &name, kind)?;
            self.blobs.extend(shard);
        }
        Ok(())
    }

    /// Lists a folder whose files are named after their digest, including incomplete files. Each
    /// digest must begin with `shard`.
    fn digests(
        &mut self,
        root: &Path,
        folder: &str,
        shard: &str,
        kind: FileType,
    ) -> Result<BTreeSet<Digest>, AuditFinding> {
        check_plain(folder, kind, true)?;
        let mut all = BTreeSet::new();
        for (name, kind) in entries(root, folder)? {
            let path = format!("{folder}/{name}");
            let hex = name.strip_suffix(UNFINISHED).unwrap_or(&name);
            // Upper-case hex would be a second name for the same digest.
            let canonical = |digest: &Digest| digest.to_string() == hex && hex.starts_with(shard);
            let Some(digest) = hex.parse::<Digest>().ok().filter(canonical) else {
                return Err(AuditFinding::of(path, Problem::Unexpected));
            };
            if hex == name {
                check_plain(&path, kind, false)?;
                all.insert(digest);
            } else {
                self.leftover(&path, kind)?;
            }
        }
        Ok(all)
    }
}

/// Returns the names in a folder, sorted, with their types. Symbolic links are not followed.
fn entries(root: &Path, folder: &str) -> Result<Vec<(String, FileType)>, AuditFinding> {
    let io = |error: std::io::Error| AuditFinding::io(folder, &error);
    let mut found = Vec::new();
    for entry in fs::read_dir(root.join(folder)).map_err(io)? {
        let entry = entry.map_err(io)?;
        let name = entry.file_name().to_string_lossy().into_owned();
        found.push((name, entry.file_type().map_err(io)?));
    }
    found.sort_by(|a, b| a.0.cmp(&b.0));
    Ok(found)
}

fn check_plain(path: &str, kind: FileType, folder: bool) -> Result<(), AuditFinding> {
    let expected = if folder { "folder" } else { "file" };
    let right = if folder {
        kind.is_dir()
    } else {
        kind.is_file()
    };
    if right {
        Ok(())
    } else {
        Err(AuditFinding::of(path, Problem::NotPlain { expected }))
    }
}

fn check_lock(root: &Path, kind: FileType) -> Result<(), AuditFinding> {
    check_plain("LOCK", kind, false)?;
    match fs::symlink_metadata(root.join("LOCK"))
        .map_err(|error| AuditFinding::io("LOCK", &error))?
        .len()
    {
        0 => Ok(()),
        bytes => Err(AuditFinding::of("LOCK", Problem::NotEmpty { bytes })),
    }
}

fn segments(root: &Path, kind: FileType) -> Result<u64, AuditFinding> {
    check_plain("segments", kind, true)?;
    let mut next = 0;
    for (name, kind) in entries(root, "segments")? {
        let path = format!("segments/{name}");
        let number = name
            .strip_suffix(".seg")
            .filter(|digits| digits.len() == 8)
            .and_then(|digits| digits.parse::<u64>().ok());
        let Some(number) = number.filter(|number| segment(*number) == path) else {
            return Err(AuditFinding::of(path, Problem::Unexpected));
        };
        check_plain(&path, kind, false)?;
        // The names have equal length, so their order is the order of their numbers.
        if number != next {
            return Err(AuditFinding::of(segment(next), Problem::Missing));
        }
        next += 1;
    }
    Ok(next)
}

/// Reads a plain file of at most `bytes_max` bytes.
pub(crate) fn read(root: &Path, path: &str, bytes_max: u64) -> Result<Vec<u8>, AuditFinding> {
    let io = |error: std::io::Error| AuditFinding::io(path, &error);
    let full = root.join(path);
    check_plain(
        path,
        fs::symlink_metadata(&full).map_err(io)?.file_type(),
        false,
    )?;
    let mut file = File::open(full).map_err(io)?;
    let bytes = file.metadata().map_err(io)?.len();
    if bytes > bytes_max {
        return Err(AuditFinding::of(
            path,
            Problem::TooLarge { bytes, bytes_max },
        ));
    }
    let mut content = Vec::with_capacity(usize::try_from(bytes).unwrap_or_default());
    // The file can grow while it is read, so the number of bytes is limited here too.
    file.by_ref()
        .take(bytes_max)
        .read_to_end(&mut content)
        .map_err(io)?;
    Ok(content)
}

/// Reads a file that is named after its digest, and checks the digest.
pub(crate) fn read_named(
    root: &Path,
    path: &str,
    digest: &Digest,
) -> Result<Vec<u8>, AuditFinding> {
    let content = read(root, path, BLOB_BYTES_MAX)?;
    let found = Digest(sha256(&content));
    if found == *digest {
        Ok(content)
    } else {
        Err(AuditFinding::of(path, Problem::Digest { found }))
    }
}
