//! Brings a template into the ledger. Each version stores only what differs from the one before.

use crate::error::{Result, WorkspaceError};
use crate::history::{Line, Owner, Recorder, State, Step};
use crate::scan::{Found, Rules, ScanError, Tracker, skipping};
use crate::tree::{Fate, WORKSPACE};
use crate::wire::mib;
use ignore::gitignore::Gitignore;
use manes_engine::provider::GrantedFolder;
use manes_ledger::Ledger;
use manes_manifest::{Manifest, WorkspaceSection};
use manes_policy::grants::{DirectoryAccess, DirectoryGrant};
use manes_system::System;
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::sync::Mutex;

pub(crate) struct Template {
    line: Line,
    folder: Option<DirectoryGrant>,
    project: PathBuf,
    skip: Gitignore,
    /// The readable folders inside of it, which a sandbox mounts instead.
    mounted: Vec<PathBuf>,
    disk_mib: u32,
    /// Its last step, and the files at that step.
    last: Mutex<Option<(u64, Tracker)>>,
}

pub(crate) fn readable(folder: &Path) -> Result<DirectoryGrant, String> {
    DirectoryGrant::new(folder.to_string_lossy(), "/", DirectoryAccess::Read)
        .map_err(|why| why.to_string())
}

impl Template {
    pub(crate) fn new(
        manifest: &Manifest,
        name: &str,
        section: &WorkspaceSection,
    ) -> Result<Self, String> {
        let folder = section
            .template
            .as_ref()
            .map(|folder| manifest.resolve(folder));
        let inside = |path: &PathBuf| {
            Some(Path::new(WORKSPACE).join(path.strip_prefix(folder.as_ref()?).ok()?))
        };
        Ok(Self {
            line: Line {
                name: name.to_owned(),
                owner: Owner::Template,
            },
            mounted: section
                .read
                .iter()
                .filter_map(|path| inside(&manifest.resolve(path)))
                .collect(),
            folder: folder.as_deref().map(readable).transpose()?,
            project: manifest.folder.clone(),
            skip: skipping(&section.skip).map_err(|why| format!("`skip`: {why}"))?,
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
        let found = self
            .scan(&mut tracker)
            .map_err(|why| WorkspaceError::Unusable(format!("cannot copy its template: {why}")))?;
        let position = match parent {
            Some(position) if found.changes.is_empty() => position,
            _ => {
                for (path, _) in found
                    .fates
                    .iter()
                    .filter(|(path, fate)| path.ends_with(".env") && *fate != Fate::Removed)
                {
                    tracing::warn!(
                        "[workspace.{}]: the ledger keeps {path:?} for good, and commands can read it; if it contains credentials, replace them, and add it to `skip`",
                        self.line.name
                    );
                }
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

    fn scan(&self, tracker: &mut Tracker) -> Result<Found, String> {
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
        let skips = |path: &Path, is_folder, _| {
            self.skip.matched(path, is_folder).is_ignore()
                || self.mounted.iter().any(|mounted| mounted == path)
        };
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
