//! The interpreter, the libraries and the files with which the process of a component starts.

use crate::path::executable;
use std::io::{self, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Component, Path, PathBuf};

/// Finds the interpreter of `command`, and the libraries in `needs`. The component names them, so only installed packages count, and
/// never other files.
///
/// # Errors
/// This machine lacks one of them. The text calls their user `who`.
pub fn installed(
    who: &str,
    (command, needs): (&[String], &[String]),
    folder: &Path,
) -> Result<(PathBuf, Vec<PathBuf>), String> {
    let lacks = |what: &str| {
        format!(
            "this machine lacks {what}, which {who} needs; install the project's dependencies, or build it again"
        )
    };
    let program = command.first().map_or("an interpreter", String::as_str);
    let program = executable(program, folder).ok_or_else(|| lacks(program))?;
    let mut libraries = Vec::new();
    for need in needs {
        let path = folder.join(need);
        let real = path.canonicalize().map_err(|_| lacks(need))?;
        let is_package = ["dist-packages", "node_modules", "site-packages"]
            .iter()
            .any(|name| real.iter().any(|step| step == *name));
        libraries.extend(is_package.then_some(path));
    }
    Ok((program.components().collect(), libraries))
}

/// Writes a file of a component below `folder`.
///
/// # Errors
/// The name leads out of the folder, or the file cannot be written.
pub fn unpack(folder: &Path, name: &str, content: &[u8], is_executable: bool) -> io::Result<()> {
    if !Path::new(name)
        .components()
        .all(|step| matches!(step, Component::Normal(_)))
    {
        return Err(io::Error::other(format!(
            "{name} is no path inside of the code"
        )));
    }
    let (file, mode) = (folder.join(name), if is_executable { 0o755 } else { 0o644 });
    std::fs::create_dir_all(file.parent().unwrap_or(folder))?;
    std::fs::File::options()
        .write(true)
        .create_new(true)
        .mode(mode)
        .open(file)?
        .write_all(content)
}

/// A temporary folder that other users of the machine cannot read.
///
/// # Errors
/// It cannot be created.
pub fn private_folder() -> io::Result<tempfile::TempDir> {
    tempfile::Builder::new()
        .prefix("manes-")
        .permissions(std::fs::Permissions::from_mode(0o700))
        .tempdir()
}
