//! Granted folders, which the host keeps open.
//!
//! A path may lead to another folder later, but an open folder stays the same. So each granted
//! folder is opened once, when its deployment becomes active. Every attempt gets this folder, even
//! if it was renamed or replaced since.

use manes_policy::grants::DirectoryGrant;
use manes_system::os;
use rustix::fs::{CWD, Mode, OFlags, openat, readlinkat};
use rustix::io::Errno;
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io;
use std::os::fd::AsFd;
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use thiserror::Error;

/// The maximum number of symbolic links on the way to one folder, as on Linux.
const LINKS_MAX: usize = 40;

/// Device and inode number. Two paths with the same numbers lead to the same folder.
type FolderId = (u64, u64);

/// Why a granted folder cannot be opened.
#[derive(Debug, Error)]
pub enum FolderError {
    /// The path does not exist or does not lead to a folder.
    #[error("folder {0} does not exist; create it, or correct the grant")]
    Absent(PathBuf),
    /// The path has a symbolic link in a place where links are not followed.
    #[error(
        "{link} is a symbolic link to {target}: links below the manifest's folder are not followed; grant the \
         folder itself"
    )]
    Link {
        /// The path of the link.
        link: PathBuf,
        /// The target of the link.
        target: PathBuf,
    },
    /// The operating system refuses to open the folder.
    #[error("cannot open folder {0}: {1}")]
    Refused(PathBuf, io::Error),
}

/// The location of a path in the file system.
#[derive(Debug, Default)]
pub struct FolderLocation {
    /// The folders that the path leads through, beginning with the root.
    ancestors: Vec<FolderId>,
    /// The folder at the end of the path, if it is a folder.
    folder: Option<FolderId>,
}

impl FolderLocation {
    /// The location of `path`. If the end of the path does not exist, this is the location of the
    /// existing part.
    #[must_use]
    pub fn of(path: &Path) -> Self {
        let mut ancestors = Vec::new();
        let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        let found = follow(&path, usize::MAX, &mut ancestors);
        Self {
            ancestors,
            folder: found.and_then(|folder| Ok(id(&folder)?)).ok(),
        }
    }

    /// True if this location is below the folder `other`, at any depth.
    #[must_use]
    pub fn is_below(&self, other: &Self) -> bool {
        self.folder != other.folder
            && other
                .folder
                .is_some_and(|folder| self.ancestors.contains(&folder))
    }

    /// True if both locations are the same folder.
    #[must_use]
    pub fn is_same_folder(&self, other: &Self) -> bool {
        self.folder.is_some() && self.folder == other.folder
    }
}

/// A granted folder.
#[derive(Debug)]
pub struct GrantedFolder {
    /// The grant.
    pub grant: DirectoryGrant,
    /// The location of the folder when it was opened.
    pub place: FolderLocation,
    open: File,
}

impl GrantedFolder {
    /// Opens the folder of a grant. Below `base`, the folder of the manifest, symbolic links are
    /// not followed, because any program with write access there could create one.
    ///
    /// # Errors
    /// Returns the reason why the folder cannot be granted.
    pub fn open(grant: DirectoryGrant, base: &Path) -> Result<Self, FolderError> {
        let path = Path::new(grant.host());
        let links_until = if path.starts_with(base) {
            base.components().count()
        } else {
            usize::MAX
        };
        let mut through = Vec::new();
        let opened =
            follow(path, links_until, &mut through).and_then(|open| Ok((id(&open)?, open)));
        let (id, open) = opened.map_err(|stop| match stop {
            PathError::Link { link, target } => FolderError::Link { link, target },
            PathError::Failed(Errno::NOENT | Errno::NOTDIR) => FolderError::Absent(path.to_owned()),
            PathError::Failed(error) => FolderError::Refused(path.to_owned(), error.into()),
        })?;
        Ok(Self {
            grant,
            place: FolderLocation {
                ancestors: through,
                folder: Some(id),
            },
            open,
        })
    }

    /// Another handle of this folder, even if the folder was moved.
    ///
    /// # Errors
    /// Fails if the folder was deleted.
    pub fn handle(&self) -> Result<File, String> {
        let path = self.grant.host();
        match self
            .open
            .try_clone()
            .and_then(|copy| Ok((os::is_deleted(&copy)?, copy)))
        {
            Ok((false, copy)) => Ok(copy),
            Ok(_) => Err(format!(
                "the granted folder {path} was deleted; to open a new folder at this path, run \
                 `manes swap NAME` or restart the host"
            )),
            Err(error) => Err(format!("cannot read the granted folder {path}: {error}")),
        }
    }
}

/// The granted folders of one agent or capability.
#[derive(Debug, Default)]
pub struct GrantedFolders(Vec<GrantedFolder>);

impl GrantedFolders {
    /// The folder that the guest sees as `guest`.
    #[must_use]
    pub fn get(&self, guest: &str) -> Option<&GrantedFolder> {
        self.iter().find(|folder| folder.grant.guest() == guest)
    }

    /// True if both have the same folders in the same order.
    #[must_use]
    pub fn has_same_folders(&self, other: &Self) -> bool {
        self.0.len() == other.0.len()
            && self
                .iter()
                .zip(other.iter())
                .all(|(one, other)| one.place.is_same_folder(&other.place))
    }

    /// Iterates over the folders.
    pub fn iter(&self) -> std::slice::Iter<'_, GrantedFolder> {
        self.0.iter()
    }
}

impl FromIterator<GrantedFolder> for GrantedFolders {
    fn from_iter<I: IntoIterator<Item = GrantedFolder>>(folders: I) -> Self {
        Self(folders.into_iter().collect())
    }
}

/// Why a path could not be followed to its end.
enum PathError {
    Link { link: PathBuf, target: PathBuf },
    Failed(Errno),
}

impl From<Errno> for PathError {
    fn from(error: Errno) -> Self {
        Self::Failed(error)
    }
}

/// Opens the folder at the end of an absolute path, name by name. A symbolic link is followed if it
/// is one of the first `links_until` names, or a part of the target of such a link. All folders on
/// the way, except the last one, are added to `through`.
fn follow(path: &Path, links_until: usize, through: &mut Vec<FolderId>) -> Result<File, PathError> {
    let names = path.components().enumerate();
    let mut names: Vec<(OsString, bool)> = names
        .map(|(place, name)| (name.as_os_str().to_owned(), place < links_until))
        .collect();
    names.reverse();
    let mut at = enter(CWD, OsStr::new("/"))?;
    let mut links = 0;
    while let Some((name, may_be_link)) = names.pop() {
        // Nothing in a folder can change where `..` leads.
        if name != ".." {
            through.push(id(&at)?);
        }
        let error = match enter(&at, &name) {
            Ok(next) => {
                at = next;
                continue;
            }
            Err(error) => error,
        };
        let Ok(target) = readlinkat(&at, &name, Vec::new()) else {
            return Err(error.into());
        };
        let target = PathBuf::from(OsString::from_vec(target.into_bytes()));
        if !may_be_link {
            let folder = os::path_of(&at).unwrap_or_default();
            return Err(PathError::Link {
                link: folder.join(name),
                target,
            });
        }
        links += 1;
        if links > LINKS_MAX {
            return Err(Errno::LOOP.into());
        }
        let more: Vec<_> = target
            .components()
            .map(|name| (name.as_os_str().to_owned(), true))
            .collect();
        names.extend(more.into_iter().rev());
    }
    Ok(at)
}

/// Opens the folder `name` in the folder `at`. Fails if `name` is a symbolic link.
fn enter(at: impl AsFd, name: &OsStr) -> Result<File, Errno> {
    let flags = os::FOLDER_ACCESS | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    openat(at, name, flags, Mode::empty()).map(File::from)
}

fn id(folder: &File) -> Result<FolderId, Errno> {
    let found = folder
        .metadata()
        .map_err(|error| Errno::from_io_error(&error).unwrap_or(Errno::IO))?;
    Ok((found.dev(), found.ino()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use manes_policy::grants::DirectoryAccess;
    use std::os::unix::fs::symlink;

    fn open(path: &Path, base: &Path) -> Result<GrantedFolder, FolderError> {
        let grant =
            DirectoryGrant::new(path.to_string_lossy(), "/in", DirectoryAccess::Read).unwrap();
        GrantedFolder::open(grant, base)
    }

    #[test]
    fn links_are_followed_outside_of_the_manifests_folder_alone() {
        let outer = tempfile::tempdir().unwrap();
        let path = |name: &str| outer.path().canonicalize().unwrap().join(name);
        for name in ["project", "work/out", "far/away"] {
            std::fs::create_dir_all(path(name)).unwrap();
        }
        symlink("../far/away", path("work/link")).unwrap();
        symlink(path("work/link"), path("project/link")).unwrap();
        symlink("project", path("home")).unwrap();
        symlink("round", path("round")).unwrap();
        let (far, work) = (
            FolderLocation::of(&path("far/away")),
            FolderLocation::of(&path("work")),
        );

        assert!(!FolderLocation::of(&path("work/../far")).is_below(&work));
        let followed = open(&path("work/link"), &path("project")).unwrap();
        assert!(
            followed.place.is_same_folder(&far)
                && followed.place.is_below(&FolderLocation::of(&path("far")))
        );
        assert!(
            followed.place.is_below(&work),
            "a program with write access there can replace the link"
        );
        assert!(
            open(&path("project/link"), &path("far"))
                .is_ok_and(|folder| folder.place.is_below(&work))
        );
        assert!(matches!(
            open(&path("project/link"), &path("project")),
            Err(FolderError::Link { .. })
        ));
        assert!(matches!(
            open(&path("project/../home"), &path("project")),
            Err(FolderError::Link { .. })
        ));
        assert!(
            open(&path("home/../far"), &path("home")).is_ok(),
            "the path to the manifest's folder may have a link"
        );
        assert!(matches!(
            open(&path("round"), &path("project")),
            Err(FolderError::Refused(..))
        ));
        assert!(matches!(
            open(&path("work/none"), &path("project")),
            Err(FolderError::Absent(_))
        ));
    }

    #[test]
    fn a_place_has_the_part_of_its_path_that_exists() {
        let outer = tempfile::tempdir().unwrap();
        std::fs::write(outer.path().join("file"), "").unwrap();
        let folder = FolderLocation::of(outer.path());
        for name in ["file", "none", "none/at/all"] {
            let place = FolderLocation::of(&outer.path().join(name));
            assert!(
                place.is_below(&folder)
                    && !folder.is_below(&place)
                    && !place.is_same_folder(&place),
                "{name}"
            );
        }
        assert!(folder.is_same_folder(&folder) && !folder.is_below(&folder));
        assert!(folder.is_below(&FolderLocation::of(Path::new("/"))));
    }
}
