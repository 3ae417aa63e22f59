//! Writes a tree into a folder. Each entry is created in an open folder that was entered without a link, so no name or link leads out.

use crate::error::Result;
use crate::scan::{Stamp, open};
use crate::tree::Node;
use bytes::Bytes;
use manes_format::ids::Digest;
use rustix::fs::{AtFlags, Mode, OFlags, mkdirat, statat, symlinkat};
use rustix::io::Errno;
use std::fs::{File, Permissions};
use std::io::{self, Write as _};
use std::os::fd::{AsFd as _, BorrowedFd};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

pub(crate) struct Unpacker<'a> {
    root: (&'a Path, BorrowedFd<'a>),
    /// The folders around the last entry. Each gets its mode after its content.
    open: Vec<(PathBuf, File, u16)>,
}

fn set_mode(file: &File, mode: u16) -> io::Result<()> {
    file.set_permissions(Permissions::from_mode(u32::from(mode) & 0o777))
}

impl<'a> Unpacker<'a> {
    /// The entries below `root` go into `folder`.
    pub(crate) fn new(root: &'a str, folder: BorrowedFd<'a>) -> Self {
        Self {
            root: (root.as_ref(), folder),
            open: Vec::new(),
        }
    }

    pub(crate) fn covers(&self, path: &Path) -> bool {
        path.starts_with(self.root.0)
    }

    /// Creates the next entry in the order of a tree. It replaces nothing.
    pub(crate) fn add(
        &mut self,
        path: &Path,
        node: &Node,
        mut chunk: impl FnMut(&Digest) -> Result<Bytes>,
    ) -> Result<Stamp> {
        self.leave_for(path)?;
        let (parent, folder) = self
            .open
            .last()
            .map_or(self.root, |(path, folder, _)| (path, folder.as_fd()));
        let name = path.file_name().filter(|_| path.parent() == Some(parent));
        let name = name.ok_or_else(|| {
            io::Error::other(format!("{path:?} lies in no folder of the workspace"))
        })?;
        let mut entered = None;
        match node {
            Node::Folder { mode } => {
                match mkdirat(folder, name, Mode::RWXU) {
                    Err(Errno::EXIST) => {}
                    made => made.map_err(io::Error::from)?,
                }
                entered = Some((
                    path.to_owned(),
                    open(folder, name, OFlags::DIRECTORY)?,
                    *mode,
                ));
            }
            Node::Link { target } => symlinkat(target, folder, name).map_err(io::Error::from)?,
            Node::File {
                mode,
                modified_ns,
                chunks,
                ..
            } => {
                let mut file = open(folder, name, OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL)?;
                for digest in chunks {
                    file.write_all(&chunk(digest)?)?;
                }
                file.set_modified(UNIX_EPOCH + Duration::from_nanos(*modified_ns))?;
                set_mode(&file, *mode)?;
            }
        }
        let stat = statat(folder, name, AtFlags::SYMLINK_NOFOLLOW).map_err(io::Error::from)?;
        self.open.extend(entered);
        Ok(Stamp::of(&stat))
    }

    fn leave_for(&mut self, path: &Path) -> io::Result<()> {
        while let Some((_, folder, mode)) = self.open.pop_if(|(open, ..)| !path.starts_with(open)) {
            set_mode(&folder, mode)?;
        }
        Ok(())
    }

    pub(crate) fn finish(mut self) -> io::Result<()> {
        self.leave_for(self.root.0)
    }
}
