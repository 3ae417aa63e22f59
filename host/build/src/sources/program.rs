//! What the build of an existing program reads besides the sources of its project.

use super::{BuildTarget, is_inside};
use crate::language::Language;
use manes_format::ids::Digest;
use manes_manifest::{BUILD_FOLDER, Manifest, dotenv};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The name of the files that the SDK writes for a program, without their endings.
pub(crate) const OUTPUT: &str = "interpreter";
const ENVIRONMENTS: [&str; 2] = [".venv", "venv"];

/// The closest folder above a source that has libraries or a list of them, or else the manifest's folder.
pub(crate) fn project_of(source: &Path, manifest_folder: &Path) -> PathBuf {
    let list = Language::of_source(source).and_then(Language::project_file);
    let is_top = |folder: &&Path| {
        *folder == manifest_folder
            || ENVIRONMENTS
                .into_iter()
                .chain(list)
                .any(|name| folder.join(name).exists())
    };
    let top = source
        .ancestors()
        .skip(1)
        .find(is_top)
        .filter(|_| is_inside(source, manifest_folder));
    top.map_or_else(
        || super::project_of(source, manifest_folder),
        Path::to_owned,
    )
}

/// The files and folders that must not become a part of a program, because the ledger would keep them.
pub(super) fn private_paths(manifest: &Manifest) -> Vec<PathBuf> {
    let secrets = manifest
        .secret
        .values()
        .filter_map(|secret| secret.file.as_ref());
    let named = secrets
        .chain(&manifest.ledger)
        .chain(&manifest.file)
        .map(|path| manifest.resolve(path));
    named.chain(super::named_data(manifest)).collect()
}

/// The folders in `outside.directories` of an agent.
pub(super) fn outside_folders(manifest: &Manifest, agent: &str) -> Vec<PathBuf> {
    let section = manifest.agent.get(agent);
    section
        .into_iter()
        .flat_map(|section| &section.outside)
        .flat_map(|outside| &outside.directories)
        .map(|folder| manifest.resolve(&folder.host))
        .collect()
}

/// The names of the variables in the `.env` of these folders.
pub(super) fn dotenv_names(folders: &[&Path]) -> Vec<String> {
    let files = folders
        .iter()
        .flat_map(|folder| [".env", ".env.local"].map(|name| folder.join(name)));
    let variables = files.flat_map(|file| dotenv::variables(&file).unwrap_or_default());
    let names: BTreeSet<String> = variables.map(|(name, _)| name).collect();
    names.into_iter().collect()
}

impl BuildTarget {
    /// A digest of the installed libraries, the private paths, the names in `.env`, and the files that the last build has packed. Git may ignore those.
    pub(super) fn program_inputs(&self) -> Digest {
        let listed = self
            .project
            .join(BUILD_FOLDER)
            .join(&self.name)
            .join(OUTPUT)
            .with_extension("inputs");
        let listed = std::fs::read_to_string(listed).unwrap_or_default();
        let files = listed
            .lines()
            .map(PathBuf::from)
            .chain(self.lists_of_libraries());
        let contents = files.filter_map(|file| std::fs::read(file).ok());
        let private = self
            .private
            .iter()
            .map(|path| self.relative(path).as_os_str().as_encoded_bytes().to_vec());
        let mut digests: Vec<_> = contents
            .chain(private)
            .chain(
                self.own
                    .iter()
                    .map(|own| serde_json::json!(own).to_string().into_bytes()),
            )
            .chain(self.dotenv.iter().map(|name| name.as_bytes().to_vec()))
            .map(|bytes| Digest::of(&bytes).0)
            .collect();
        digests.sort_unstable();
        Digest::of(&digests.concat())
    }

    /// The files in which package managers note what they have installed.
    fn lists_of_libraries(&self) -> Vec<PathBuf> {
        if self.language() != Some(Language::Python) {
            let lists = [".package-lock.json", ".pnpm/lock.yaml", ".yarn-integrity"];
            return self
                .project
                .ancestors()
                .flat_map(|folder| lists.map(|list| folder.join("node_modules").join(list)))
                .collect();
        }
        let entries = |folder: PathBuf| folder.read_dir().into_iter().flatten().flatten();
        let own = ENVIRONMENTS.map(|name| self.project.join(name)).into_iter();
        let environment = own
            .chain(std::env::var_os("VIRTUAL_ENV").map(PathBuf::from))
            .find(|folder| folder.is_dir());
        let versions = environment
            .into_iter()
            .flat_map(|folder| entries(folder.join("lib")));
        let packages = versions.flat_map(|version| entries(version.path().join("site-packages")));
        packages
            .map(|package| package.path().join("RECORD"))
            .collect()
    }
}
