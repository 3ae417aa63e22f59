//! Removes the permissions of other users from the files of a ledger.

use crate::output::print_note;
use manes_system::private::restrict;
use std::path::Path;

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
