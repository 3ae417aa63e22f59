//! Brings a template into the ledger. Each version stores only what differs from the one before.

mod credentials;

use crate::error::{Result, WorkspaceError};
use crate::history::{Line, Owner, Recorder, State, Step};
use crate::layout::{readable, real};
use crate::scan::{Found, Rules, ScanError, Tracker};
use crate::skip::Skip;
use crate::tree::WORKSPACE;
use crate::wire::mib;
use credentials::Verdict;
use manes_engine::provider::GrantedFolder;
use manes_ledger::Ledger;
use manes_manifest::{Manifest, WorkspaceSection};
use manes_policy::grants::DirectoryGrant;
use manes_system::System;
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::sync::Mutex;

pub(crate) struct Template {
    line: Line,
    folder: Option<DirectoryGrant>,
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

    fn skips(&self, path: &Path, is_folder: bool) -> bool {
        let own = path.strip_prefix(WORKSPACE).unwrap_or(path);
        let real = Path::new(self.folder.as_ref().map_or("", DirectoryGrant::host)).join(own);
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
        let skips = |path: &Path, is_folder, _| self.skips(path, is_folder);
        let rules = Rules {
            skips: &skips,
            disk_bytes: mib(self.disk_mib),
            room_bytes: u64::MAX,
        };
        tracker.scan(folder.iter().map(|folder| (WORKSPACE, folder.as_fd())), &rules).map_err(|error| match error {
            ScanError::Disk | ScanError::Room => format!("it needs more than {} MiB; raise `limits.disk_mib`, or name large folders in `read` or `skip`", self.disk_mib),
            ScanError::File(why) => why,
        })
    }
}
