//! Folders that other users of this machine can neither read nor change.

use std::fs::{self, DirBuilder, File, Metadata, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use thiserror::Error;

/// All permissions of other users.
const OTHERS: u32 = 0o077;
/// The write permissions of other users.
const OTHERS_WRITE: u32 = 0o022;

/// The reason why a folder cannot be used.
#[derive(Debug, Error)]
pub enum PrivateError {
    /// The operating system refused an operation.
    #[error("failed to open {}: {source}", folder.display())]
    Io {
        folder: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The folder belongs to another user.
    #[error(
        "{} belongs to another user ({owner}): run manes as that user, or set MANES_HOME to your \
         own folder",
        folder.display()
    )]
    OtherOwner {
        folder: PathBuf,
        /// The user that owns it.
        owner: u32,
    },
    /// Other users can enter the folder.
    #[error("other users can enter {path}: run chmod 700 {path}", path = folder.display())]
    Open { folder: PathBuf },
}

impl PrivateError {
    fn io(folder: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io {
            folder: folder.to_owned(),
            source,
        }
    }
}

/// True for this user, and for root, who has access to everything anyway.
#[must_use]
pub fn is_trusted(user: u32) -> bool {
    user == 0 || user == rustix::process::geteuid().as_raw()
}

/// Creates a folder if it does not exist. Only this user can enter a new folder.
///
/// # Errors
/// The operating system refused it.
pub fn create(folder: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)
}

/// Like [`create`], for a folder of compiled code. If other users can write to an existing folder,
/// the folder is emptied first: the host would execute their code.
///
/// # Errors
/// The folder belongs to another user, or it cannot be created or emptied.
pub fn create_for_code(folder: &Path) -> Result<(), PrivateError> {
    if let Ok(found) = fs::metadata(folder) {
        check_owner(folder, &found)?;
        if found.mode() & OTHERS_WRITE != 0 {
            fs::remove_dir_all(folder).map_err(PrivateError::io(folder))?;
        }
    }
    create(folder).map_err(PrivateError::io(folder))
}

fn check_owner(folder: &Path, found: &Metadata) -> Result<(), PrivateError> {
    let owner = found.uid();
    if is_trusted(owner) {
        return Ok(());
    }
    Err(PrivateError::OtherOwner {
        folder: folder.to_owned(),
        owner,
    })
}

/// Opens a folder that only this user can enter; `None` if it does not exist.
///
/// # Errors
/// The folder belongs to another user, other users can enter it, or it cannot be opened.
pub fn open(folder: &Path) -> Result<Option<File>, PrivateError> {
    let open = match File::open(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        open => open.map_err(PrivateError::io(folder))?,
    };
    let found = open.metadata().map_err(PrivateError::io(folder))?;
    check_owner(folder, &found)?;
    if found.mode() & OTHERS != 0 {
        return Err(PrivateError::Open {
            folder: folder.to_owned(),
        });
    }
    Ok(Some(open))
}

/// Removes the permissions of other users from a folder and its content. Returns false if they had none on the folder.
///
/// # Errors
/// The operating system refused it.
pub fn restrict(folder: &Path) -> io::Result<bool> {
    let found = fs::metadata(folder)?;
    if found.mode() & OTHERS == 0 {
        return Ok(false);
    }
    restrict_inside(folder)?;
    // The folder comes last: if this is interrupted, the next call repeats everything.
    restrict_one(folder, &found)?;
    Ok(true)
}

fn restrict_inside(folder: &Path) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        // This is the metadata of the entry itself. The target of a link can be anything, and stays
        // unchanged.
        let found = entry.metadata()?;
        if found.is_dir() {
            restrict_inside(&entry.path())?;
        }
        if !found.is_symlink() {
            restrict_one(&entry.path(), &found)?;
        }
    }
    Ok(())
}

fn restrict_one(path: &Path, found: &Metadata) -> io::Result<()> {
    fs::set_permissions(
        path,
        Permissions::from_mode(found.mode() & 0o7777 & !OTHERS),
    )
}
