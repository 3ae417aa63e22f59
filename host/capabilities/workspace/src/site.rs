//! What the workspaces of one section share: their template, their image, and the cells in which they run.

use crate::image::Image;
use crate::layout::{layout, real};
use crate::sandbox::Sandbox;
use crate::template::{Template, installed_modules};
use crate::tree::Tree;
use crate::wire::{Action, Done, Order, Ran, Setup};
use manes_manifest::{Manifest, WorkspaceSection};
use manes_process::{Cells, Layout};
use std::path::PathBuf;
use tempfile::TempDir;

pub(crate) struct Site {
    pub(crate) name: String,
    pub(crate) section: WorkspaceSection,
    pub(crate) readable: Vec<PathBuf>,
    pub(crate) template: Template,
    pub(crate) image: Option<Image>,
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
        let image = section
            .image
            .as_ref()
            .map(|folder| Image::new(real(manifest, folder)))
            .transpose()?;
        let of_image = image
            .as_ref()
            .and_then(|image| image.folder_at(section.place()));
        let mut copied = WorkspaceSection {
            template: section.template.clone().or_else(|| of_image.clone()),
            ..section.clone()
        };
        let modules = installed_modules(manifest, &copied);
        copied.read.extend(modules);
        let layout = Layout {
            is_sealed,
            ..layout(manifest, (name, &copied), hidden, empty.path())?
        };
        Ok(Self {
            name: name.to_owned(),
            template: Template::new(manifest, name, &copied, of_image)?,
            cells: Cells::new(layout)
                .map_err(|why| format!("cannot confine its commands: {why}"))?,
            image,
            readable: manifest.readable_in_workspace(name),
            section,
            _empty: empty,
        })
    }

    pub(crate) fn setup(&self) -> Setup {
        Setup {
            limits: self.section.limits,
            skip: self.section.skip.clone(),
            place: self.section.place().to_owned(),
            departed: Vec::new(),
            heir: None,
        }
    }
}

/// Checks the template of a section, and runs a command in an empty sandbox. Returns the digest of its image.
///
/// # Errors
/// The reason why this machine cannot do that, with the cure.
pub async fn try_sandbox(manifest: &Manifest, name: &str) -> Result<Option<String>, String> {
    let site = Site::new(manifest, name, &[], true)?;
    site.template.check()?;
    let image = site.image.as_ref().map(Image::digest).transpose()?;
    let started = Sandbox::start(&site.cells, site.setup(), &Tree::new(), |_| {
        Ok(Default::default())
    })
    .await;
    let action = Action::Run {
        command: ": > tried".to_owned(),
        timeout_s: site.section.limits.timeout_s,
    };
    let order = Order {
        action,
        agent: name.to_owned(),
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
        }) => Ok(image),
        other => Err(format!("a simple command has failed: {other:?}")),
    }
}
