//! What the workspaces of one section share: their template, and what their commands see of this machine.

use crate::sandbox::Sandbox;
use crate::template::{Template, readable};
use crate::tree::{Tree, WORKSPACE};
use crate::wire::{Action, Done, Order, Ran, Setup, mib};
use manes_engine::scheduling::gate::Gate;
use manes_manifest::{Manifest, WorkspaceSection, workspace_name};
use manes_process::{Cells, Layout, OwnFolders};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tempfile::TempDir;

const SHELL: &str = "/bin/bash";
const PATH: &str = "/home/agent/.local/bin:/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin";
const VARIABLES: [(&str, &str); 8] = [
    ("GIT_CONFIG_SYSTEM", "/etc/gitconfig"),
    ("GIT_EDITOR", "true"),
    ("LANG", "C.UTF-8"),
    ("PAGER", "cat"),
    ("SHELL", SHELL),
    ("TERM", "dumb"),
    ("TZ", "UTC"),
    ("USER", "agent"),
];

pub(crate) struct Site {
    pub(crate) name: String,
    pub(crate) section: WorkspaceSection,
    pub(crate) readable: Vec<PathBuf>,
    pub(crate) template: Template,
    pub(crate) gate: Gate,
    pub(crate) cells: Cells,
    /// A cell begins with this empty folder, and gets its files from the ledger.
    _empty: TempDir,
}

impl Site {
    /// `hidden` are the folders of the ledger and the keys. A site that `is_sealed` opens no connection.
    pub(crate) fn new(
        manifest: &Manifest,
        name: &str,
        hidden: &[PathBuf],
        is_sealed: bool,
    ) -> Result<Self, String> {
        let section = manifest.workspace.get(name).cloned().unwrap_or_default();
        let (own, folders) = (
            OwnFolders::new(manifest, None).hiding(hidden),
            manifest.readable_in_workspace(name),
        );
        let empty = manes_process::private_folder().map_err(|why| why.to_string())?;
        let original = section.template.as_ref().map_or_else(
            || empty.path().to_owned(),
            |folder| manifest.resolve(folder),
        );
        if let Some(folder) = folders.iter().find(|folder| original.starts_with(folder)) {
            return Err(format!(
                "`read` or `skills` names {}, which contains the template; name only the other folders",
                folder.display()
            ));
        }
        if !Path::new(SHELL).exists() {
            return Err(format!(
                "this machine lacks {SHELL}; install the package bash"
            ));
        }
        // A virtual environment only links to its interpreter.
        let interpreters = folders
            .iter()
            .filter(|folder| folder.join("pyvenv.cfg").exists())
            .map(|folder| folder.join("bin/python"));
        let mut needed = Vec::from_iter(
            interpreters
                .chain([SHELL.into()])
                .flat_map(|program| manes_process::environment(&program, &own)),
        );
        needed.retain(|path| !folders.contains(path));
        own.check_hidden(&needed)?;
        let read = Vec::from_iter(section.read.iter().map(|folder| manifest.resolve(folder)));
        let bins = read
            .iter()
            .map(|folder| folder.join("bin"))
            .filter(|bin| bin.is_dir());
        let path = bins
            .map(|bin| format!("{}:", bin.display()))
            .collect::<String>()
            + PATH;
        let defaults = VARIABLES
            .into_iter()
            .chain([("PATH", &*path)])
            .map(|(name, value)| (name.to_owned(), value.to_owned()));
        let layout = Layout {
            name: workspace_name(name),
            code: empty.path().to_owned(),
            template: empty.path().to_owned(),
            original,
            // Skills inside of the template are also ordinary files of the copy.
            not_in_copy: folders
                .iter()
                .filter(|folder| !read.contains(folder))
                .cloned()
                .collect(),
            variables: defaults.chain(section.env.clone()).collect(),
            readable: needed,
            granted: folders
                .iter()
                .map(|folder| readable(folder))
                .collect::<Result<_, _>>()?,
            connect: section.connect.clone(),
            is_sealed,
            memory_bytes: mib(section.limits.memory_mib),
            attended_bytes: Some(mib(section.limits.disk_mib)),
            ..Layout::default()
        };
        manes_process::check_addresses(&section.connect)
            .map_err(|why| format!("`connect`: {why}"))?;
        Ok(Self {
            name: name.to_owned(),
            template: Template::new(manifest, name, &section)?,
            cells: Cells::new(layout)
                .map_err(|why| format!("cannot confine its commands: {why}"))?,
            gate: Gate::new(
                &format!("workspace.{name}"),
                section.concurrency,
                Duration::ZERO,
            ),
            readable: folders,
            section,
            _empty: empty,
        })
    }

    pub(crate) fn setup(&self) -> Setup {
        Setup {
            limits: self.section.limits,
            skip: self.section.skip.clone(),
        }
    }
}

/// Runs a command in an empty sandbox of a section.
///
/// # Errors
/// The reason why this machine cannot do that, with the cure.
pub async fn try_sandbox(manifest: &Manifest, name: &str) -> Result<(), String> {
    let site = Site::new(manifest, name, &[], true)?;
    let started = Sandbox::start(&site.cells, site.setup(), &Tree::new(), |_| {
        Ok(Default::default())
    })
    .await;
    let action = Action::Run {
        command: format!("touch {WORKSPACE}/tried"),
        timeout_s: site.section.limits.timeout_s,
    };
    let order = Order {
        action,
        room_bytes: u64::MAX,
    };
    match started
        .map_err(|why| why.to_string())?
        .perform(&order, None, std::future::pending())
        .await
        .map_err(|why| why.to_string())?
        .done
    {
        Done::Command(Ran {
            exit_code: Some(0), ..
        }) => Ok(()),
        other => Err(format!("a simple command has failed: {other:?}")),
    }
}
