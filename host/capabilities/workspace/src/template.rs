//! Brings a template into the ledger. Each version stores only what differs from the one before.

mod credentials;
mod git_files;
mod ignored;

use crate::error::{Result, WorkspaceError};
use crate::history::{Line, Owner, Recorder, State, Step};
use crate::layout::{MODULES, readable, real};
use crate::scan::{Found, Rules, ScanError, Tracker};
use crate::skip::Skip;
use crate::tree::WORKSPACE;
use crate::wire::mib;
use credentials::Verdict;
use ignored::Ignored;
use manes_engine::provider::GrantedFolder;
use manes_ledger::Ledger;
use manes_manifest::{Manifest, WorkspaceSection};
use manes_policy::grants::DirectoryGrant;
use manes_system::System;
use std::cell::RefCell;
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::sync::Mutex;

/// The most ignored files that a warning names.
const NAMED_MAX: usize = 10;

pub(crate) struct Template {
    line: Line,
    folder: Option<DirectoryGrant>,
    /// The same folder without links, and as the manifest writes it.
    real: PathBuf,
    written: PathBuf,
    project: PathBuf,
    skip: Skip,
    /// True if the folder has its own place in the sandbox, so that its scripts find their paths.
    is_in_place: bool,
    /// The readable folders inside of it, which a sandbox mounts instead.
    mounted: Vec<PathBuf>,
    disk_mib: u32,
    /// Its last step, and the files at that step.
    last: Mutex<Option<(u64, Tracker)>>,
}

/// The ignored folders `node_modules` of a template. Commands get them as if `read` named them, unless the section decides otherwise.
pub(crate) fn installed_modules(manifest: &Manifest, section: &WorkspaceSection) -> Vec<PathBuf> {
    let (Some(template), Ok(skip)) = (&section.template, Skip::new(&section.skip)) else {
        return Vec::new();
    };
    let top = real(manifest, template);
    let read = Vec::from_iter(section.read.iter().map(|folder| real(manifest, folder)));
    let (mut ignored, mut found, mut waiting) = (Ignored::new(&top), Vec::new(), vec![top.clone()]);
    while let Some(folder) = waiting.pop() {
        let entries = folder.read_dir().into_iter().flatten().flatten();
        for entry in entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir())) {
            let path = entry.path();
            let in_copy = Path::new(WORKSPACE).join(path.strip_prefix(&top).unwrap_or(&path));
            let verdict = skip.verdict(&in_copy, true);
            if path.ends_with(".git") || read.contains(&path) || verdict == Some(true) {
                continue;
            }
            if ignored.root(&path, true).is_none() {
                waiting.push(path);
            } else if path.ends_with(MODULES) && verdict.is_none() {
                found.push(path);
            }
        }
    }
    // The outermost one comes first in `PATH`.
    found.sort_by_key(|path| (path.components().count(), path.clone()));
    found
}

impl Template {
    pub(crate) fn new(
        manifest: &Manifest,
        name: &str,
        section: &WorkspaceSection,
        of_image: Option<PathBuf>,
    ) -> Result<Self, String> {
        let folder = section
            .template
            .as_ref()
            .map(|folder| manifest.resolve(folder));
        let is_in_place =
            |folder: PathBuf| folder == Path::new(section.place()) || Some(folder) == of_image;
        if folder
            .as_ref()
            .is_some_and(|folder| folder.join(".git").is_file())
        {
            tracing::warn!(target: "manes::manifest", "[workspace.{name}]: git will fail there, because the template is a worktree or a submodule; use a clone instead");
        }
        let inside = |path: &PathBuf| {
            Some(
                Path::new(WORKSPACE).join(
                    real(manifest, path)
                        .strip_prefix(real(manifest, folder.as_ref()?))
                        .ok()?,
                ),
            )
        };
        Ok(Self {
            line: Line {
                name: name.to_owned(),
                owner: Owner::Template,
            },
            is_in_place: folder
                .as_ref()
                .map(|folder| real(manifest, folder))
                .is_some_and(is_in_place),
            mounted: section.read.iter().filter_map(inside).collect(),
            folder: folder.as_deref().map(readable).transpose()?,
            real: (folder.as_ref().map(|folder| real(manifest, folder))).unwrap_or_default(),
            written: section.template.clone().unwrap_or_default(),
            project: manifest.folder.clone(),
            skip: Skip::new(&section.skip).map_err(|why| format!("`skip`: {why}"))?,
            disk_mib: section.limits.disk_mib,
            last: Mutex::default(),
        })
    }

    /// The step with the files that the folder contains now.
    pub(crate) async fn current(&self, ledger: &Arc<dyn Ledger>, system: &System) -> Result<u64> {
        let mut last = self.last.lock().await;
        let (parent, mut tracker) = match last.take() {
            Some((position, tracker)) => (Some(position), tracker),
            None => self.recorded(ledger)?,
        };
        let found = self.scan(&mut tracker).map_err(WorkspaceError::Unfit)?;
        let position = match parent {
            Some(position) if found.changes.is_empty() => position,
            _ => {
                let mut recorder = Recorder::new(&**ledger, system, &self.line);
                for chunk in found.chunks {
                    recorder.chunk(&chunk).await?;
                }
                recorder
                    .step(
                        Step {
                            parent,
                            changes: found.changes,
                            ..Step::default()
                        },
                        None,
                    )
                    .await?
            }
        };
        *last = Some((position, tracker));
        Ok(position)
    }

    fn recorded(&self, ledger: &Arc<dyn Ledger>) -> Result<(Option<u64>, Tracker)> {
        let (head, mut tracker) = (self.line.head(ledger)?, Tracker::default());
        for (path, node) in head
            .map(|head| State::read(ledger, head))
            .transpose()?
            .unwrap_or_default()
            .tree
        {
            tracker.insert(path.into(), node, None);
        }
        Ok((head, tracker))
    }

    /// True if git ignores a path, and no line of `skip` keeps it.
    fn is_ignored(&self, ignored: &mut Ignored, own: &Path, is_folder: bool) -> bool {
        let real = self.real.join(own);
        ignored.root(&real, is_folder).is_some_and(|root| {
            let in_copy = Path::new(WORKSPACE).join(root.strip_prefix(&self.real).unwrap_or(root));
            // The rest of a folder that `skip` keeps comes along.
            self.skip.verdict(&in_copy, is_folder || root != real) != Some(false)
        })
    }

    /// Names the ignored paths, with the lines that make them available.
    fn report(&self, left_out: &[PathBuf]) {
        let name = &self.line.name;
        let (folders, files): (Vec<&PathBuf>, Vec<&PathBuf>) = left_out
            .iter()
            .partition(|own| self.real.join(own).is_dir());
        for folder in folders {
            let written = self.written.join(folder);
            let (folder, written) = (folder.display(), written.display());
            tracing::warn!(target: "manes::manifest", "[workspace.{name}]: {folder}/ is not copied, because git ignores it; let commands use it with `read = [\"{written}\"]`, or store it for good with `skip = [\"!/{folder}\"]`");
        }
        if let Some(first) = files.first() {
            let named = files.iter().take(NAMED_MAX);
            let mut named = Vec::from_iter(named.map(|file| file.display().to_string()));
            named.extend(
                (files.len() > NAMED_MAX).then(|| format!("and {} more", files.len() - NAMED_MAX)),
            );
            let (named, first) = (named.join(", "), first.display());
            tracing::warn!(target: "manes::manifest", "[workspace.{name}]: the files that git ignores are not copied ({named}); to store one for good, write `skip = [\"!/{first}\"]`");
        }
    }

    /// `leaves_out` decides about the paths that neither `read` nor `skip` names.
    fn skips(&self, path: &Path, is_folder: bool, leaves_out: impl Fn(&Path) -> bool) -> bool {
        let own = path.strip_prefix(WORKSPACE).unwrap_or(path);
        let real = self.real.join(own);
        let (name, file) = (&self.line.name, own.display());
        if self
            .mounted
            .iter()
            .any(|mounted| Some(&**mounted) == path.parent())
        {
            return true;
        }
        if let Some(is_skipped) = self.skip.verdict(path, is_folder) {
            return is_skipped;
        }
        // A readable folder stays as an empty one, on which the sandbox mounts it.
        if !self.mounted.iter().any(|mounted| mounted == path) && leaves_out(own) {
            return true;
        }
        let verdict = (!is_folder).then(|| credentials::judge(&real));
        if let Some(Verdict::Changed) = verdict {
            tracing::warn!(target: "manes::manifest", "[workspace.{name}]: {file} has changes that git lacks, and the ledger keeps them for good; add \"{file}\" to `skip` if they are credentials, or else \"!{file}\"");
        }
        if let Some(Verdict::Credential) = verdict {
            tracing::warn!(target: "manes::manifest", "[workspace.{name}]: {file} is not copied, because the ledger would keep its credentials for good; add \"{file}\" to `skip`, or \"!{file}\" to copy it");
            return true;
        }
        if path.ends_with("pyvenv.cfg") && !self.is_in_place {
            let folder = real.parent().unwrap_or(&real).display();
            tracing::warn!(target: "manes::manifest", "[workspace.{name}]: the scripts of a virtual environment fail in its copy; name {folder} in `read`, or add it to `skip`");
        }
        false
    }

    /// Finds out whether the folder can be copied, and records nothing.
    pub(crate) fn check(&self) -> Result<(), String> {
        self.scan(&mut Tracker::default()).map(drop)
    }

    fn scan(&self, tracker: &mut Tracker) -> Result<Found, String> {
        self.changes(tracker)
            .map_err(|why| format!("cannot copy its template: {why}"))
    }

    fn changes(&self, tracker: &mut Tracker) -> Result<Found, String> {
        let open = |grant| {
            GrantedFolder::open(grant, &self.project)
                .map_err(|why| why.to_string())?
                .handle()
        };
        let folder = self.folder.clone().map(open).transpose()?;
        let folder = folder
            .map(|folder| crate::scan::open(folder.as_fd(), ".", rustix::fs::OFlags::DIRECTORY))
            .transpose()
            .map_err(|why| why.to_string())?;
        let (ignored, left_out) = (
            RefCell::new(Ignored::new(&self.real)),
            RefCell::new(Vec::new()),
        );
        let skips = |path: &Path, is_folder: bool, _: bool| {
            self.skips(path, is_folder, |own: &Path| {
                let is_ignored = self.is_ignored(&mut ignored.borrow_mut(), own, is_folder);
                if is_ignored {
                    left_out.borrow_mut().push(own.to_owned());
                }
                is_ignored
            })
        };
        let rewrites = |path: &Path| {
            let own = path.strip_prefix(WORKSPACE).ok()?;
            git_files::rewrite_of(own, &self.real.join(own))
        };
        let rules = Rules {
            skips: &skips,
            rewrites: &rewrites,
            disk_bytes: mib(self.disk_mib),
            room_bytes: u64::MAX,
        };
        let found = tracker.scan(
            folder.iter().map(|folder| (WORKSPACE, folder.as_fd())),
            &rules,
        );
        self.report(&left_out.borrow());
        found.map_err(|error| match error {
            ScanError::Disk | ScanError::Room => format!("it needs more than {} MiB; raise `limits.disk_mib`, or name large folders in `read` or `skip`", self.disk_mib),
            ScanError::File(why) => why,
        })
    }
}
