//! Lists and opens the files of a folder. No link leads out of it.

use anyhow::{Context as _, Result, ensure};
use manes_manifest::Manifest;
use rustix::fs::{Mode, OFlags};
use std::collections::BTreeMap;
use std::fmt;
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use walkdir::{DirEntry, WalkDir};

const HIDDEN: &str = "it is hidden";
const PICTURE: &str = "it is a picture";
const PICTURE_ENDINGS: [&str; 10] = [
    "avif", "bmp", "gif", "heic", "ico", "jpeg", "jpg", "png", "svg", "webp",
];

/// A file, or a part of one, that no search finds.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Omission {
    pub(crate) file: String,
    pub(crate) why: String,
}

impl Omission {
    /// True for files such as `.DS_Store` and `logo.png`, which deserve no warning.
    pub(crate) fn is_expected(&self) -> bool {
        [HIDDEN, PICTURE].contains(&&*self.why)
    }
}

impl fmt::Display for Omission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {}", self.file, self.why)
    }
}

#[derive(Debug)]
pub(crate) struct Folder {
    /// A path without links.
    pub(crate) root: PathBuf,
    /// The files of `[secret.NAME]`.
    secrets: Vec<PathBuf>,
}

impl Folder {
    pub(crate) fn new(manifest: &Manifest, directory: &Path) -> Result<Self> {
        let real = |path: &Path| manifest.resolve(path).canonicalize().ok();
        let root = real(directory).filter(|root| root.is_dir());
        // As for granted folders: a link in a project that someone else has written could lead anywhere.
        let path = manifest.resolve(directory);
        let mut own_steps = path
            .ancestors()
            .take_while(|step| step.starts_with(&manifest.folder) && *step != manifest.folder);
        ensure!(
            !own_steps.any(|step| step.components().as_path().is_symlink()),
            "{} leads through a link; write its target in `directory`",
            directory.display()
        );
        Ok(Self {
            root: root.with_context(|| {
                format!("{} is not a folder; check `directory`", directory.display())
            })?,
            secrets: manifest
                .secret
                .values()
                .filter_map(|secret| Some(manifest.resolve(secret.file.as_ref()?)))
                .collect(),
        })
    }

    /// The files by their relative paths, each with a stamp that changes with its content.
    pub(crate) fn list(&self) -> Result<(BTreeMap<String, String>, Vec<Omission>)> {
        fs::read_dir(&self.root).context("the folder cannot be read")?;
        let name = |path: &Path| {
            path.strip_prefix(&self.root)
                .unwrap_or(path)
                .display()
                .to_string()
        };
        let (mut files, mut omissions) = (BTreeMap::new(), Vec::new());
        let mut walk = WalkDir::new(&self.root)
            .min_depth(1)
            .follow_links(true)
            .into_iter();
        while let Some(entry) = walk.next() {
            let entry = match entry {
                Ok(entry) => entry,
                Err(error) => {
                    let why = error.io_error().map_or(
                        "it is a link to a folder above it".to_owned(),
                        ToString::to_string,
                    );
                    omissions.push(Omission {
                        file: error.path().map(name).unwrap_or_default(),
                        why,
                    });
                    continue;
                }
            };
            let (file, is_folder) = (name(entry.path()), entry.file_type().is_dir());
            match self.stamp(&entry) {
                Ok(_) if is_folder => {}
                Ok(stamp) => drop(files.insert(file, stamp)),
                Err(why) => {
                    omissions.push(Omission {
                        file,
                        why: why.to_string(),
                    });
                    if is_folder {
                        walk.skip_current_dir();
                    }
                }
            }
        }
        Ok((files, omissions))
    }

    fn stamp(&self, entry: &DirEntry) -> Result<String> {
        let name = entry
            .file_name()
            .to_str()
            .context("its name is not UTF-8; rename it")?;
        // Office keeps a file with the second prefix beside each open document.
        ensure!(!name.starts_with('.') && !name.starts_with("~$"), HIDDEN);
        let ending = entry.path().extension().unwrap_or_default();
        let is_picture = PICTURE_ENDINGS
            .iter()
            .any(|known| ending.eq_ignore_ascii_case(known));
        ensure!(!is_picture || entry.file_type().is_dir(), PICTURE);
        match entry.path_is_symlink() {
            true => self.check(&entry.path().canonicalize()?)?,
            false => self.check(entry.path())?,
        }
        // A copy can keep the time of modification, but not that of the last change of status.
        let status = entry.metadata()?;
        Ok(format!(
            "{} {} {}.{}",
            status.ino(),
            status.len(),
            status.ctime(),
            status.ctime_nsec()
        ))
    }

    fn check(&self, real: &Path) -> Result<()> {
        ensure!(
            real.starts_with(&self.root),
            "it is a link out of the folder; copy its target instead"
        );
        let mut steps = real.strip_prefix(&self.root)?.iter();
        ensure!(
            !steps.any(|step| step.as_encoded_bytes().starts_with(b".")),
            "it is a link to a hidden file"
        );
        // A secret can have several names, and can be replaced while the host runs.
        let id = |path: &Path| {
            path.metadata()
                .ok()
                .map(|status| (status.dev(), status.ino()))
        };
        ensure!(
            !self
                .secrets
                .iter()
                .filter_map(|secret| id(secret))
                .any(|secret| Some(secret) == id(real)),
            "it is a secret"
        );
        Ok(())
    }

    /// Opens a file, and checks what was opened: an agent may have replaced it since it was listed.
    pub(crate) fn open(&self, name: &str) -> Result<File> {
        let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::CLOEXEC;
        let file = File::from(
            rustix::fs::open(self.root.join(name), flags, Mode::empty())
                .map_err(std::io::Error::from)?,
        );
        self.check(&manes_system::os::path_of(&file)?)?;
        ensure!(file.metadata()?.is_file(), "it is not a regular file");
        Ok(file)
    }
}
