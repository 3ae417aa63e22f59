//! Components that an application gives its host as bytes. They are further sections of the manifest, and pass the same checks.

use crate::read::folder_of;
use crate::{Manifest, ManifestError, remove_repeated};
use manes_policy::topic::Pattern;
use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::sync::Arc;

/// Components by their names.
pub type GivenComponents = BTreeMap<String, Arc<GivenComponent>>;

/// An agent or a capability without a file.
pub struct GivenComponent {
    /// `agent` or `capability`.
    pub kind: &'static str,
    pub bytes: Vec<u8>,
    /// The keys of its section.
    pub keys: toml::Table,
    /// Its additions to the manifest's `results`.
    pub results: Vec<Pattern>,
}

impl fmt::Debug for GivenComponent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct(self.kind).finish_non_exhaustive()
    }
}

impl GivenComponent {
    /// The text of its section.
    fn section(&self, name: &str) -> Result<String, String> {
        let of_code = ["component", "source", "build", "function", "uses"];
        if let Some(key) = of_code.iter().find(|key| self.keys.contains_key(**key)) {
            return Err(format!(
                "{name} is given as bytes, so it cannot have `{key}`"
            ));
        }
        let mut keys = self.keys.clone();
        keys.insert("component".to_owned(), format!("<bytes of {name}>").into());
        let section = BTreeMap::from([(self.kind, BTreeMap::from([(name, keys)]))]);
        toml::to_string(&section).map_err(|why| why.to_string())
    }
}

impl Manifest {
    /// Like [`Manifest::read`], with further components. Without a file, the manifest belongs to `folder`.
    ///
    /// # Errors
    /// As for [`Manifest::read`], or the file has a section with the name of a component.
    pub fn read_with_given(
        file: Option<&Path>,
        folder: &Path,
        given: &GivenComponents,
    ) -> Result<Self, ManifestError> {
        let path = file.unwrap_or(Path::new("the components"));
        let invalid = |message| ManifestError::Invalid {
            path: path.to_owned(),
            message,
        };
        let mut text = file.map(Self::read_text).transpose()?.unwrap_or_default();
        let written: toml::Table = text.parse().unwrap_or_default();
        for (name, component) in given {
            if written
                .get(component.kind)
                .is_some_and(|all| all.get(name).is_some())
            {
                let why = format!("it already has a section for {name}; choose another name");
                return Err(invalid(why));
            }
            text = format!("{text}\n{}", component.section(name).map_err(invalid)?);
        }
        let mut manifest =
            Self::from_text(&text, path, file.map_or(folder, folder_of))?.with_downloaded(path)?;
        manifest.file = manifest.file.filter(|_| file.is_some());
        for name in given.keys() {
            manifest.adopt_given(given, name);
        }
        Ok(manifest)
    }

    pub(super) fn adopt_given(&mut self, given: &GivenComponents, name: &str) {
        if let Some(component) = given.get(name) {
            self.results.extend_from_slice(&component.results);
            remove_repeated(&mut self.results);
            self.given.insert(name.to_owned(), component.clone());
        }
    }
}
