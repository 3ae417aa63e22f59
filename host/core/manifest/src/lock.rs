//! `manes.lock`: the digests of components from registries.
//!
//! A manifest can name a component as `oci://REGISTRY/NAME:TAG`. `manes pull` downloads it and records its digest
//! here. So a tag that changes later has no effect, and no other command needs the registry.

use super::{Invalid, Manifest, ManifestError};
use manes_format::ids::Digest;
use manes_system::write_into_project;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The beginning of a component's path that is an address in a registry.
pub const REGISTRY_SCHEME: &str = "oci://";
/// The folder for downloaded components. Relative paths start at the manifest's folder.
const FOLDER: &str = ".manes/components";
const FILE: &str = "manes.lock";
const HEADER: &str =
    "# The components from registries. Written by `manes pull`; commit this file.\n\n";

/// The components that a project uses from registries.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ComponentLock {
    /// The components, by address without `oci://`.
    #[serde(default)]
    pub component: BTreeMap<String, LockedComponent>,
}

/// A component from a registry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LockedComponent {
    /// SHA-256 of the component.
    pub component: Digest,
    /// The digest of the package in the registry.
    pub package: String,
}

impl ComponentLock {
    /// Reads the lock file in a manifest's folder. A missing file is an empty lock.
    ///
    /// # Errors
    /// The file cannot be read, or its content is invalid.
    pub fn read(folder: &Path) -> Result<Self, ManifestError> {
        let path = folder.join(FILE);
        let text = match crate::text_file::read(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Self::default()),
            Err(source) => return Err(ManifestError::Read { path, source }),
        };
        toml::from_str(&text).map_err(|error| ManifestError::Invalid {
            path,
            message: error.to_string(),
        })
    }

    /// Writes the lock file.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn write(&self, folder: &Path) -> std::io::Result<()> {
        let text = toml::to_string(self).map_err(std::io::Error::other)?;
        write_into_project(
            folder,
            Path::new(FILE),
            format!("{HEADER}{text}").as_bytes(),
        )
    }
}

impl LockedComponent {
    /// True if the downloaded file exists below the manifest's folder, and has the recorded digest.
    #[must_use]
    pub fn is_downloaded(&self, folder: &Path) -> bool {
        let file = manes_system::named_file::read_regular(folder.join(self.path()));
        file.is_ok_and(|bytes| Digest::of(&bytes) == self.component)
    }

    /// The path of the downloaded component.
    #[must_use]
    pub fn path(&self) -> PathBuf {
        Path::new(FOLDER).join(format!("{}.wasm", self.component))
    }
}

impl Manifest {
    /// The addresses of all components from registries, without `oci://`.
    pub fn packages(&self) -> impl Iterator<Item = &str> {
        self.components()
            .filter_map(|files| package(files.component))
    }

    /// Replaces each address by the path of the downloaded component.
    pub(super) fn use_downloaded(&mut self, lock: &ComponentLock) -> Result<(), Invalid> {
        let folder = self.folder.clone();
        let find = |component: &Path| {
            let address = package(component)?;
            let locked = lock.component.get(address);
            let locked = locked.filter(|locked| locked.is_downloaded(&folder));
            Some(locked.map(LockedComponent::path).ok_or_else(|| {
                format!("{REGISTRY_SCHEME}{address} is not downloaded; run `manes pull`")
            }))
        };
        for (name, section) in &mut self.agent {
            if let Some(path) = find(&section.component) {
                let path =
                    path.map_err(|message| Invalid::at(&["agent", name, "component"], message))?;
                section.package = Some(std::mem::replace(&mut section.component, path));
            }
        }
        for (name, section) in &mut self.capability {
            if let Some(path) = find(&section.component) {
                let path = path
                    .map_err(|message| Invalid::at(&["capability", name, "component"], message))?;
                section.package = Some(std::mem::replace(&mut section.component, path));
            }
        }
        Ok(())
    }
}

/// The address of a component, if it comes from a registry.
fn package(component: &Path) -> Option<&str> {
    component.to_str()?.strip_prefix(REGISTRY_SCHEME)
}
