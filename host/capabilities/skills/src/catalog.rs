//! Finds the skills in a role's folders. Each folder becomes a skill, a warning or an error.

use crate::folder::{Folder, INSTRUCTIONS};
use crate::header::{Header, OPT_OUT};
use anyhow::{Context as _, Result, bail, ensure};
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

#[derive(Debug)]
pub(crate) struct Skill {
    pub(crate) description: String,
    pub(crate) folder: Folder,
}

#[derive(Debug, Default)]
pub(crate) struct Catalog {
    pub(crate) skills: BTreeMap<String, Skill>,
    pub(crate) warnings: Vec<String>,
    /// What only the author of a skill needs to know.
    pub(crate) remarks: Vec<String>,
}

impl Catalog {
    pub(crate) fn read(entries: &[PathBuf]) -> Result<Self> {
        let mut catalog = Self::default();
        let open = |entry: &PathBuf| {
            entry
                .canonicalize()
                .with_context(|| format!("cannot open {entry:?}"))
        };
        let entries = entries.iter().map(open).collect::<Result<Vec<_>>>()?;
        for entry in &entries {
            match is_skill(entry) {
                true => catalog.add(entry)?,
                false => catalog.add_collection(entry, &entries)?,
            }
        }
        Ok(catalog)
    }

    fn add_collection(&mut self, collection: &Path, entries: &[PathBuf]) -> Result<()> {
        let listed = collection.read_dir().and_then(|all| {
            all.map(|entry| Ok(entry?.path()))
                .collect::<io::Result<Vec<_>>>()
        });
        let mut paths = listed.with_context(|| format!("cannot list {collection:?}"))?;
        paths.retain(|path| !path.is_file() && !path.ends_with(".git"));
        paths.sort();
        ensure!(
            paths.iter().any(|path| is_skill(path)),
            "neither {collection:?} nor a folder directly in it contains a {INSTRUCTIONS}"
        );
        for path in paths {
            if path
                .canonicalize()
                .is_ok_and(|real| entries.contains(&real))
            {
                continue;
            }
            if !is_skill(&path) {
                self.warnings.push(format!(
                    "{path:?} is left out, because it contains no {INSTRUCTIONS}"
                ));
            } else if let Ok(target) = path.read_link() {
                bail!(
                    "{path:?} is a link, which is not followed; add its target {target:?} to `skills`"
                );
            } else {
                self.add(&path)?;
            }
        }
        Ok(())
    }

    fn add(&mut self, root: &Path) -> Result<()> {
        let (folder, file) = (
            Folder {
                root: root.to_owned(),
            },
            root.join(INSTRUCTIONS),
        );
        let Header {
            name,
            description,
            is_offered,
            flaws,
            is_cut,
        } = folder
            .text(INSTRUCTIONS.as_ref())
            .and_then(|text| {
                Header::parse(
                    &text,
                    &root.file_name().unwrap_or_default().to_string_lossy(),
                )
            })
            .with_context(|| format!("{file:?}"))?;
        if !is_offered {
            self.remarks
                .push(format!("{root:?} is left out, because it sets `{OPT_OUT}`"));
            return Ok(());
        }
        if let Some(other) = self.skills.get(&name).map(|other| &other.folder.root) {
            ensure!(
                other == root,
                "the skills in {other:?} and {root:?} are both named {name:?}; rename or remove one of them"
            );
            return Ok(());
        }
        self.warnings.extend(is_cut.then(|| format!(
            "{file:?}: its description ends before a #, which begins a comment; put the description in quotes"
        )));
        self.remarks
            .extend(flaws.iter().map(|flaw| format!("{file:?}: {flaw}")));
        self.skills.insert(
            name,
            Skill {
                description,
                folder,
            },
        );
        Ok(())
    }
}

/// A folder that cannot be read counts too, so that its error appears.
fn is_skill(folder: &Path) -> bool {
    let found = folder.join(INSTRUCTIONS).symlink_metadata();
    !found
        .is_err_and(|error| matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory))
}
