//! What the workspaces of one section share: their template, their gate, and the cells in which they run.

use crate::layout::layout;
use crate::sandbox::Sandbox;
use crate::template::Template;
use crate::tree::{Tree, WORKSPACE};
use crate::wire::{Action, Done, Order, Ran, Setup};
use manes_engine::scheduling::gate::Gate;
use manes_manifest::{Manifest, WorkspaceSection};
use manes_process::{Cells, Layout};
use std::path::PathBuf;
use std::time::Duration;
use tempfile::TempDir;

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
        let empty = manes_process::private_folder().map_err(|why| why.to_string())?;
        let layout = Layout {
            is_sealed,
            ..layout(manifest, (name, &section), hidden, empty.path())?
        };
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
            readable: manifest.readable_in_workspace(name),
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
        follows_links: true,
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
