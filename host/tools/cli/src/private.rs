//! Removes the permissions of other users from the files of a ledger.

use crate::output::print_note;
use std::fs::{self, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;

/// All permissions of other users.
const OTHERS: u32 = 0o077;

/// Removes the permissions of other users from a folder and its content. Prints a note if there
/// were any.
pub(crate) fn remove_access_of_others(folder: &Path) {
    let shown = folder.display();
    match restrict(folder) {
        Ok(false) => {}
        Ok(true) => print_note!("other users could read {shown}; their access is now removed"),
        Err(error) => {
            print_note!("other users can read {shown}, and their access cannot be removed: {error}")
        }
    }
}

/// Returns false if other users had no permissions on the folder.
fn restrict(folder: &Path) -> io::Result<bool> {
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
