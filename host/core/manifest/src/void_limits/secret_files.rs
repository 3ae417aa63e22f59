//! Finds granted folders that contain a file with credentials.

use super::{Placed, problem};
use crate::secrecy::is_credential;
use crate::{Manifest, dotenv};
use manes_engine::provider::FolderLocation;
use manes_policy::grants::{Problem, ProblemKind};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// A file that no grant may reach.
struct SecretFile {
    path: PathBuf,
    place: FolderLocation,
}

impl SecretFile {
    fn new(path: PathBuf) -> Self {
        Self {
            place: FolderLocation::of(&path),
            path,
        }
    }
}

fn has_credential(file: &Path) -> bool {
    let variables = dotenv::variables(file).unwrap_or_default();
    (variables.iter()).any(|(name, value)| is_credential(name, value))
}

/// The problem of a grant of `folder`, if it reaches one of the files, or has a `.env` of its own with a credential.
fn exposed(files: &[SecretFile], folder: &Path) -> Option<Problem> {
    let place = FolderLocation::of(folder);
    let reached = files.iter().filter(|file| file.place.is_below(&place));
    let own = dotenv::layers(&folder.join(".env")).into_iter();
    let own = own.filter(|file| has_credential(file));
    let file = reached.map(|file| file.path.clone()).chain(own).next()?;
    Some(problem(
        ProblemKind::Misleading,
        ("directories", folder.display()),
        format!(
            "would give access to {}, a file with credentials",
            file.display()
        ),
        "move that file out of the folder, or grant a separate folder, such as data",
    ))
}

impl Manifest {
    /// The `.env` files from which the host reads credentials, and the other `env_file`s that contain one.
    fn variable_files(&self) -> Vec<SecretFile> {
        let named = self
            .agent
            .values()
            .filter_map(|own| own.env_file.as_deref());
        let named = BTreeSet::from_iter(named.map(|file| self.resolve(file)));
        let all = named
            .into_iter()
            .filter(|file| has_credential(file))
            .chain([self.folder.join(".env")]);
        let all = all.flat_map(|file| dotenv::layers(&file));
        all.map(SecretFile::new).collect()
    }

    pub(super) fn granted_secret_files(&self) -> Vec<Placed<'_>> {
        let mut files = self.variable_files();
        let mut found = Vec::new();
        // A host checks the files of secrets itself when it starts a process.
        for program in self.programs() {
            let (owner, sort) = program.split_once('.').unwrap_or((program.as_str(), ""));
            let workspace = self
                .workspace
                .get_key_value(owner)
                .filter(|_| sort == "workspace");
            let section = match (workspace, self.mcp.get_key_value(owner)) {
                (Some((name, _)), _) => Some(("workspace", name)),
                (None, Some((name, _))) => Some(("mcp", name)),
                (None, None) => self
                    .agent
                    .get_key_value(owner)
                    .map(|(name, _)| (self.kind_of(name), name)),
            };
            // A template is only copied, without such files.
            let template =
                workspace.and_then(|(_, own)| Some(self.resolve(own.template.as_deref()?)));
            let grants = self.directories_of(&program);
            let folders = grants.iter().map(|grant| Path::new(grant.host()));
            let folders = folders.filter(|folder| Some(*folder) != template.as_deref());
            let problems = Vec::from_iter(folders.filter_map(|folder| exposed(&files, folder)));
            found.extend(section.map(|(kind, name)| (kind, name.as_str(), problems)));
        }
        let of_secrets = self.secret.values().filter_map(|own| own.file.as_deref());
        files.extend(of_secrets.map(|file| SecretFile::new(self.resolve(file))));
        let agents = self
            .agent
            .iter()
            .map(|(name, own)| (name, &own.directories));
        let capabilities = self
            .capability
            .iter()
            .map(|(name, own)| (name, &own.directories));
        for (name, grants) in agents.chain(capabilities) {
            let folders = grants
                .iter()
                .map(|grant| self.resolve(Path::new(grant.host())));
            let problems = Vec::from_iter(folders.filter_map(|folder| exposed(&files, &folder)));
            found.push((self.kind_of(name), name.as_str(), problems));
        }
        found
    }
}
