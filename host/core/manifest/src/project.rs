//! A project as one value: its manifest, the files that describe its models and tools, and its components. `manes deploy` stores it
//! with the ledger, so that every host runs the same project. Credentials and granted folders stay on each machine.

use crate::{Manifest, storable, text_file};
use manes_format::ids::Digest;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use toml::Table;

/// The file with the accepted tools of MCP servers.
pub const TOOLS_FILE: &str = "manes.tools.json";
/// The beginning of the `uses` of a model that answers from a file.
pub const SCRIPT: &str = "script:";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Project {
    pub manifest: String,
    /// The texts by their paths, as the manifest writes them.
    pub files: BTreeMap<PathBuf, String>,
    /// The components of the loaded agents and capabilities, by name.
    pub components: BTreeMap<String, Digest>,
    /// False if version 0.6 or an earlier one has deployed it, when `history_steps` was not the default.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub steps_by_default: bool,
}

impl Project {
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        serde_json::json!(self).to_string().into_bytes()
    }

    /// What differs from `before`, for people. It names keys, and of their values only `tools` and `restrict`. `runs_alike` knows
    /// the components whose files differ, and give the same code.
    #[must_use]
    pub fn changes(&self, before: &Self, runs_alike: impl Fn(&str) -> bool) -> Vec<String> {
        let [old, new] = [before, self].map(|project| sections(&project.manifest));
        let in_manifest = differing(&old, &new).map(|name| match (old.get(name), new.get(name)) {
            (Some(old), Some(new)) => {
                let keys: Vec<&str> = differing(old, new).map(String::as_str).collect();
                let [old, new] = [old, new].map(|keys| {
                    let lists = ["tools", "restrict"].map(|key| keys.get(key)?.as_array());
                    Vec::from_iter(lists.into_iter().flatten().flatten())
                });
                let removed = old
                    .iter()
                    .filter(|rule| !new.contains(rule))
                    .map(|rule| format!("; removes {rule}"));
                let added = new
                    .iter()
                    .filter(|rule| !old.contains(rule))
                    .map(|rule| format!("; adds {rule}"));
                format!(
                    "{name} {}{}",
                    keys.join(", "),
                    String::from_iter(removed.chain(added))
                )
                .trim_start()
                .to_owned()
            }
            (None, _) => format!("{name} added"),
            (_, None) => format!("{name} removed"),
        });
        let files = differing(&before.files, &self.files).map(|path| path.display().to_string());
        let is_in_both = |name: &&String| {
            before.components.contains_key(*name) && self.components.contains_key(*name)
        };
        let code = differing(&before.components, &self.components)
            .filter(is_in_both)
            .filter(|name| !runs_alike(name));
        in_manifest
            .chain(files)
            .chain(code.map(|name| format!("the code of {name}")))
            .collect()
    }
}

fn differing<'a, K: Ord, V: PartialEq>(
    old: &'a BTreeMap<K, V>,
    new: &'a BTreeMap<K, V>,
) -> impl Iterator<Item = &'a K> {
    let keys: BTreeSet<&K> = old.keys().chain(new.keys()).collect();
    keys.into_iter().filter(|key| old.get(key) != new.get(key))
}

/// The keys of each section by its heading. Those before the first section have an empty heading.
fn sections(manifest: &str) -> BTreeMap<String, BTreeMap<String, toml::Value>> {
    let (mut sections, mut top) = (BTreeMap::new(), BTreeMap::new());
    for (kind, value) in toml::from_str::<Table>(manifest).unwrap_or_default() {
        match value.clone().try_into::<BTreeMap<String, _>>() {
            Ok(named) => sections.extend(
                named
                    .into_iter()
                    .map(|(name, keys)| (format!("[{kind}.{name}]"), keys)),
            ),
            Err(_) => drop(top.insert(kind, value)),
        }
    }
    sections.insert(String::new(), top);
    sections
}

impl Manifest {
    /// The project of this manifest with these components.
    ///
    /// # Errors
    /// One of its files cannot be read, or the manifest seems to contain a credential.
    pub fn project(&self, components: BTreeMap<String, Digest>) -> Result<Project, String> {
        let specs = self.openapi.values().map(|api| api.spec.as_path());
        let tools = Some(TOOLS_FILE).filter(|file| self.folder.join(file).exists());
        let read = |path: &Path| match self.read_file(path) {
            Ok(text) => Ok((path.to_owned(), text)),
            Err(error) => Err(format!("cannot read {}: {error}", path.display())),
        };
        let paths = specs.chain(self.scripts().chain(tools).map(Path::new));
        Ok(Project {
            manifest: storable::storable(&self.text)?,
            files: paths
                .map(read)
                .chain(self.api_parts().map(Ok))
                .collect::<Result<_, _>>()?,
            components,
            steps_by_default: (self.stored.as_ref()).is_none_or(|stored| stored.steps_by_default),
        })
    }

    fn scripts(&self) -> impl Iterator<Item = &str> {
        self.model
            .values()
            .filter_map(|model| model.uses.strip_prefix(SCRIPT))
    }

    /// The files of the stored project that describe APIs.
    pub fn stored_api_files(&self) -> impl Iterator<Item = &Path> {
        let all = self.stored.iter().flat_map(|project| project.files.keys());
        all.map(PathBuf::as_path).filter(|path| {
            self.scripts()
                .chain([TOOLS_FILE])
                .all(|other| Path::new(other) != *path)
        })
    }

    /// An empty manifest for the folder of `file`.
    #[must_use]
    pub fn at_place_of(file: &Path) -> Self {
        let folder = file.with_file_name(".");
        Self {
            folder: folder.canonicalize().unwrap_or(folder),
            ..Self::default()
        }
    }

    /// The manifest of a stored project, in the place of this one.
    ///
    /// # Errors
    /// It is not valid on this machine, or has another number of partitions.
    pub fn with_project(&self, project: Arc<Project>) -> Result<Self, String> {
        let mut parsed = Self::parse(&project.manifest, &self.folder)?;
        if !project.steps_by_default {
            crate::legacy::keep_histories(&mut parsed, &project.manifest)?;
        }
        Self {
            file: self.file.clone(),
            stored: Some(project),
            ..parsed
        }
        .for_partition_of(self)
    }

    /// The text of a file in the stored project.
    #[must_use]
    pub fn stored_file(&self, path: &Path) -> Option<&str> {
        self.stored.as_ref()?.files.get(path).map(String::as_str)
    }

    /// Reads a file that the manifest names, from the stored project or else from its folder.
    ///
    /// # Errors
    /// As [`text_file::read`].
    pub fn read_file(&self, path: &Path) -> io::Result<String> {
        self.stored_file(path).map_or_else(
            || text_file::read(&self.resolve(path)),
            |text| Ok(text.to_owned()),
        )
    }
}
