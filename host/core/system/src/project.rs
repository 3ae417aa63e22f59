//! Writes files into a project.
//!
//! A project can come from a stranger, and contain symbolic links. A command that runs no code of the project must not
//! write through them, because the file at their end can be anywhere.

use rustix::fs::{AtFlags, Mode, OFlags, mkdirat, open, openat, renameat, unlinkat};
use rustix::io::Errno;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Component, Path};

/// Permissions of new files and folders, before the process removes some of them.
const FILE: Mode = Mode::from_raw_mode(0o666);
const FOLDER: Mode = Mode::from_raw_mode(0o777);

/// Writes a file below a project's folder, and creates its folders if necessary. `path` is relative to the project's
/// folder. An interrupted call leaves the old file.
///
/// # Errors
/// A folder on the way is a symbolic link, or the file cannot be written.
pub fn write_into_project(project: &Path, path: &Path, content: &[u8]) -> io::Result<()> {
    let project = match project.as_os_str().is_empty() {
        true => Path::new("."),
        false => project,
    };
    let folder = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
    let mut parent = open(project, folder, Mode::empty())?;
    for part in path.parent().into_iter().flat_map(Path::components) {
        let Component::Normal(name) = part else {
            return Err(outside(path));
        };
        match mkdirat(&parent, name, FOLDER) {
            Ok(()) | Err(Errno::EXIST) => {}
            Err(error) => return Err(error.into()),
        }
        let opened = openat(&parent, name, folder | OFlags::NOFOLLOW, Mode::empty());
        parent = opened.map_err(|error| match error {
            Errno::LOOP | Errno::NOTDIR => io::Error::other(format!(
                "{} is not a folder of this project, but a file or a symbolic link; remove it",
                name.display()
            )),
            error => error.into(),
        })?;
    }
    let name = path.file_name().ok_or_else(|| outside(path))?;
    let mut new = OsString::from(".new-");
    new.push(name);
    match unlinkat(&parent, &new, AtFlags::empty()) {
        Ok(()) | Err(Errno::NOENT) => {}
        Err(error) => return Err(error.into()),
    }
    let create = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
    let mut file = File::from(openat(&parent, &new, create, FILE)?);
    file.write_all(content)?;
    // If the name is a link, this replaces the link, and not the file at its end.
    Ok(renameat(&parent, &new, &parent, name)?)
}

fn outside(path: &Path) -> io::Error {
    let message = format!("{} is not a path inside the project", path.display());
    io::Error::new(io::ErrorKind::InvalidInput, message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::{self, read_to_string};
    use std::os::unix::fs::symlink;

    #[test]
    fn links_in_a_project_lead_nowhere() {
        let place = std::env::temp_dir().join(format!("manes-project-{}", std::process::id()));
        let (project, outside) = (place.join("project"), place.join("outside"));
        fs::create_dir_all(&project).unwrap();
        fs::create_dir_all(&outside).unwrap();
        fs::write(outside.join("config"), "mine").unwrap();
        let write = |path: &str| write_into_project(&project, Path::new(path), b"new");

        write("a/b/file").unwrap();
        write("a/b/file").unwrap();
        assert_eq!(read_to_string(project.join("a/b/file")).unwrap(), "new");

        symlink(outside.join("config"), project.join("lock")).unwrap();
        symlink(outside.join("config"), project.join(".new-lock")).unwrap();
        write("lock").unwrap();
        assert_eq!(read_to_string(project.join("lock")).unwrap(), "new");
        symlink(&outside, project.join("folder")).unwrap();
        assert!(write("folder/config").is_err());
        for path in ["../outside/config", "a/../../outside/config", "/config", ""] {
            assert!(write(path).is_err(), "{path}");
        }
        assert_eq!(read_to_string(outside.join("config")).unwrap(), "mine");
        fs::remove_dir_all(&place).unwrap();
    }
}
