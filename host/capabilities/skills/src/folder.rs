//! The files of one skill. No link or path leads out of its folder.

use anyhow::{Context as _, Result, ensure};
use manes_manifest::text_file;
use manes_system::os;
use rustix::fs::{Mode, OFlags};
use std::ffi::OsStr;
use std::fs::File;
use std::io::Read as _;
use std::path::{Component, Path, PathBuf};
use walkdir::WalkDir;

pub(crate) const INSTRUCTIONS: &str = "SKILL.md";
const FILE_KIB_MAX: u64 = 256;
const OUTSIDE: &str = "it is outside of the skill's folder";

#[derive(Debug)]
pub(crate) struct Folder {
    /// A path without links.
    pub(crate) root: PathBuf,
}

impl Folder {
    pub(crate) fn text(&self, file: &Path) -> Result<String> {
        let path = self.root.join(file);
        // An error must not tell which files exist elsewhere.
        ensure!(
            path.starts_with(&self.root)
                && path.components().all(|step| step != Component::ParentDir),
            "a path must begin in the skill's folder, and cannot contain `..`; for a file of another skill, name that skill"
        );
        let real = path.canonicalize()?;
        self.check(&real)?;
        let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let open = File::from(rustix::fs::open(&real, flags, Mode::empty())?);
        // A folder on the way may have become a link meanwhile.
        self.check(&os::path_of(&open)?)?;
        ensure!(open.metadata()?.is_file(), "it is not a regular file");
        let mut bytes = Vec::new();
        let size = open
            .take((FILE_KIB_MAX << 10) + 1)
            .read_to_end(&mut bytes)?;
        ensure!(
            size as u64 <= FILE_KIB_MAX << 10,
            "it is larger than {FILE_KIB_MAX} KiB"
        );
        let text = text_file::decode(&bytes)
            .ok()
            .filter(|text| !text.contains('\0'));
        Ok(text
            .context("it is not text in UTF-8 or UTF-16")?
            .replace("\r\n", "\n"))
    }

    fn check(&self, real: &Path) -> Result<()> {
        let below = real.strip_prefix(&self.root).ok().context(OUTSIDE)?;
        ensure!(!below.iter().any(is_hidden), "it is hidden");
        Ok(())
    }

    /// The files besides the instructions, with the deepest ones last.
    pub(crate) fn other_files(&self) -> Vec<String> {
        let walk = WalkDir::new(&self.root)
            .follow_root_links(false)
            .min_depth(1)
            .sort_by_file_name()
            .into_iter();
        let mut files: Vec<String> = walk
            .filter_entry(|entry| !is_hidden(entry.file_name()))
            .flatten()
            .filter(|entry| !entry.file_type().is_dir())
            .filter_map(|entry| {
                Some(
                    entry
                        .path()
                        .strip_prefix(&self.root)
                        .ok()?
                        .display()
                        .to_string(),
                )
            })
            .filter(|file| file != INSTRUCTIONS)
            .collect();
        files.sort_by_key(|file| file.matches('/').count());
        files
    }
}

/// Files such as `.env` and `.git/config` may contain credentials.
fn is_hidden(name: &OsStr) -> bool {
    name.as_encoded_bytes().starts_with(b".")
}
