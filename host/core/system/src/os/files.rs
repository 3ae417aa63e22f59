//! Open files and local sockets.

use super::{is_linux, platform};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::fs::{File, Permissions};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// The longest path of a socket that works on every operating system.
const SOCKET_PATH_BYTES_MAX: usize = 103;

/// Raises the soft limit of open files as far as possible. Returns the limit that applies afterwards.
#[must_use]
pub fn raise_descriptor_limit() -> Option<u64> {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let raised = maximum.into_iter().chain(platform::descriptors_max()).min();
    setrlimit(
        Resource::Nofile,
        Rlimit {
            current: raised,
            maximum,
        },
    )
    .map_or(current, |()| raised)
}

/// True if an open folder was deleted.
///
/// # Errors
/// The folder cannot be examined.
pub fn is_deleted(folder: &File) -> io::Result<bool> {
    let open = folder.metadata()?;
    if is_linux() {
        return Ok(open.nlink() == 0);
    }
    // APFS does not lower the number of links to a deleted folder.
    match platform::path_of(folder).and_then(std::fs::metadata) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(true),
        named => named.map(|named| (named.dev(), named.ino()) != (open.dev(), open.ino())),
    }
}

/// A path to a local socket that is short enough to bind or connect.
#[derive(Debug)]
pub struct SocketPath {
    path: PathBuf,
    _folder: File,
    _link: Option<TempDir>,
}

impl SocketPath {
    /// `folder` is the open folder of `socket`. A long path is replaced by one through a link to this folder.
    ///
    /// # Errors
    /// The link cannot be created.
    pub fn new(folder: File, socket: &Path) -> io::Result<Self> {
        let name = socket.file_name().unwrap_or_default();
        let (path, link) = if socket.as_os_str().len() <= SOCKET_PATH_BYTES_MAX {
            (socket.to_owned(), None)
        } else if is_linux() {
            // This way also works in a container without a writable `/tmp`.
            (
                Path::new(&format!("/proc/self/fd/{}", folder.as_raw_fd())).join(name),
                None,
            )
        } else {
            // `TMPDIR` can itself be too long.
            let private = tempfile::Builder::new()
                .permissions(Permissions::from_mode(0o700))
                .tempdir_in("/tmp")?;
            let link = private.path().join("link");
            symlink(platform::path_of(&folder)?, &link)?;
            (link.join(name), Some(private))
        };
        Ok(Self {
            path,
            _folder: folder,
            _link: link,
        })
    }
}

impl AsRef<Path> for SocketPath {
    fn as_ref(&self) -> &Path {
        &self.path
    }
}
