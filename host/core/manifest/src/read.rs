//! Makes a checked manifest from a file or a text. [`Manifest::check_rules`] is a step of its own, because a deployed version has to open
//! even if a later Manes finds a line in it that cannot do what it says.

use crate::{ComponentLock, Invalid, Manifest, place, remove_repeated, text_file};
use std::path::{Path, PathBuf};
use thiserror::Error;
use toml::de::DeTable;

/// Errors of reading a manifest.
#[derive(Debug, Error)]
pub enum ManifestError {
    /// The file cannot be read.
    #[error("failed to read {path}: {source}")]
    Read {
        /// Path of the file.
        path: PathBuf,
        /// Error of the operating system.
        source: std::io::Error,
    },
    /// The content is invalid. The message points to the line and column.
    #[error("{path}: {message}")]
    Invalid {
        /// Path of the file.
        path: PathBuf,
        /// The errors, with their positions.
        message: String,
    },
}

pub(super) fn folder_of(path: &Path) -> &Path {
    path.parent()
        .filter(|p| !p.as_os_str().is_empty())
        .unwrap_or_else(|| Path::new("."))
}

impl Manifest {
    /// Reads and checks a manifest.
    ///
    /// # Errors
    /// The file cannot be read, the manifest is not valid, or a component from a registry is not downloaded.
    pub fn read(path: &Path) -> Result<Self, ManifestError> {
        Self::read_with_addresses(path)?.with_downloaded(path)
    }

    /// Reads and checks another text in the place of this manifest.
    ///
    /// # Errors
    /// The text is not a valid manifest.
    pub fn with_text(&self, text: &str) -> Result<Self, ManifestError> {
        let path = self.file.clone().unwrap_or_else(|| self.folder.clone());
        let mut manifest =
            Self::parse(text, &self.folder).map_err(|message| ManifestError::Invalid {
                path: path.clone(),
                message,
            })?;
        manifest.file.clone_from(&self.file);
        manifest.with_downloaded(&path)
    }

    /// Replaces the addresses of registries by the downloaded components.
    pub(super) fn with_downloaded(mut self, path: &Path) -> Result<Self, ManifestError> {
        if self.packages().next().is_some() {
            let lock = ComponentLock::read(&self.folder)?;
            let used = self.use_downloaded(&lock);
            used.map_err(|invalid| ManifestError::Invalid {
                path: path.to_owned(),
                message: invalid.shown_in(&self.text),
            })?;
        }
        Ok(self)
    }

    /// Reads and checks a manifest. Components from registries keep their addresses, so the manifest cannot run.
    ///
    /// # Errors
    /// The file cannot be read, or the manifest is not valid.
    pub fn read_with_addresses(path: &Path) -> Result<Self, ManifestError> {
        Self::from_text(&Self::read_text(path)?, path, folder_of(path))
    }

    pub(super) fn read_text(path: &Path) -> Result<String, ManifestError> {
        text_file::read(path).map_err(|source| ManifestError::Read {
            path: path.to_owned(),
            source,
        })
    }

    pub(super) fn from_text(text: &str, path: &Path, folder: &Path) -> Result<Self, ManifestError> {
        let folder = folder
            .canonicalize()
            .map_err(|source| ManifestError::Read {
                path: path.to_owned(),
                source,
            })?;
        let mut manifest =
            Self::parse(text, &folder).map_err(|message| ManifestError::Invalid {
                path: path.to_owned(),
                message,
            })?;
        manifest.file = path.file_name().map(|name| folder.join(name));
        Ok(manifest)
    }

    /// Parses and checks the text of a manifest that belongs to `folder`.
    ///
    /// # Errors
    /// The error, with line and column.
    pub fn parse(text: &str, folder: &Path) -> Result<Self, String> {
        let mut manifest: Self = toml::from_str(text).map_err(|error| place::parsed(&error))?;
        folder.clone_into(&mut manifest.folder);
        text.clone_into(&mut manifest.text);
        manifest
            .expand(text)
            .and_then(|()| manifest.check())
            .map_err(|invalid| invalid.shown_in(text))?;
        Ok(manifest)
    }

    /// Adds the agents, capabilities and settings that follow from the written sections.
    fn expand(&mut self, text: &str) -> Result<(), Invalid> {
        let written: Option<toml::Value> = toml::from_str(text).ok();
        let in_order = DeTable::parse_recoverable(text).0.into_inner();
        self.add_secrets_of_agents()?;
        self.add_programs(written.as_ref(), &in_order)?;
        self.add_imports()?;
        self.add_roles(&in_order)?;
        self.add_workflows()?;
        self.add_toolboxes()?;
        self.add_secrets_of_capabilities()?;
        self.add_interpreters()?;
        remove_repeated(&mut self.results);
        self.order_extra_bodies(&in_order);
        self.add_component_paths();
        self.add_renewals(written.as_ref());
        self.add_user_secrets();
        Ok(())
    }
}
