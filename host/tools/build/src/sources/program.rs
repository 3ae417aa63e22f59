//! What the build of an existing program reads besides the sources of its project.

use super::{BuildTarget, can_be_source, is_inside, is_ledger};
use crate::language::Language;
use ignore::WalkBuilder;
use manes_format::ids::Digest;
use manes_manifest::{AgentSection, BUILD_FOLDER, Manifest, ProgramDirectory, dotenv};
use std::collections::BTreeSet;
use std::io::Read as _;
use std::path::{Path, PathBuf};

/// The name of the files that the SDK writes for a program, without their endings.
pub(crate) const OUTPUT: &str = "interpreter";
/// The component of every native program.
pub(crate) const DRIVER: &[u8] = include_bytes!("../../driver.wasm");
const ENVIRONMENTS: [&str; 2] = [".venv", "venv"];

/// The closest folder above a source that has libraries or a list of them, or else the manifest's folder.
pub(crate) fn project_of(source: &Path, manifest_folder: &Path) -> PathBuf {
    // The SDK's own program, which starts a `command`, works in the user's project.
    if source.starts_with(manifest_folder.join(crate::sdk::FOLDER)) {
        return manifest_folder.to_owned();
    }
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
        .chain(
            manifest
                .agent
                .values()
                .filter(|agent| agent.native.is_some())
                .flat_map(|agent| &agent.env_file),
        )
        .chain(&manifest.file)
        .map(|path| manifest.resolve(path));
    named.chain(super::named_data(manifest)).collect()
}

/// The folders in `outside.directories` and `native.directories`.
pub(super) fn process_folders(agent: &AgentSection) -> impl Iterator<Item = &ProgramDirectory> {
    let outside = agent.outside.iter().flat_map(|own| &own.directories);
    outside.chain(agent.native.iter().flat_map(|own| &own.directories))
}

/// True for a ledger, an exported flow and a test case. They contain the conversations of users.
fn has_records(path: &Path) -> bool {
    const EXPORT: &[u8; 22] = br#"{"format":"manes-flow/"#;
    let mut start = [0; EXPORT.len()];
    let is_case = path
        .parent()
        .is_some_and(|folder| folder.ends_with("cases"))
        && path.extension().is_some_and(|ending| ending == "toml");
    let is_read = path.is_file()
        && std::fs::File::open(path)
            .and_then(|mut file| file.read_exact(&mut start))
            .is_ok();
    is_case || (is_read && start == *EXPORT) || is_ledger(path)
}

/// The content of a file, or the names in a folder.
fn content(path: PathBuf) -> Option<Vec<u8>> {
    let Ok(entries) = path.read_dir() else {
        return match manes_system::named_file::read(&path) {
            // A change of such a file must still cause a build.
            Err(error) if error.kind() == std::io::ErrorKind::FileTooLarge => {
                let about = path.metadata().ok()?;
                Some(format!("{} {:?}", about.len(), about.modified().ok()).into_bytes())
            }
            read => read.ok(),
        };
    };
    let names = entries
        .flatten()
        .filter(|entry| can_be_source(&entry.path()) && !has_records(&entry.path()));
    let names: BTreeSet<_> = names
        .map(|entry| entry.file_name().into_encoded_bytes())
        .collect();
    Some(Vec::from_iter(names).join(&0))
}

/// The paths of the [`process_folders`] of an agent.
pub(super) fn outside_folders(manifest: &Manifest, agent: &str) -> Vec<PathBuf> {
    let section = manifest.agent.get(agent);
    section
        .into_iter()
        .flat_map(process_folders)
        .map(|folder| manifest.resolve(&folder.host))
        .collect()
}

/// The paths in the `include` of an agent or a server, and the scripts that its `command` names.
pub(super) fn included(manifest: &Manifest, name: &str) -> Vec<PathBuf> {
    let agent = manifest.agent.get(name);
    let of_server = manifest.sandboxed_mcp.get(name).map(|own| &own.include);
    let listed = agent.map(|own| &own.include).or(of_server);
    let listed = listed.into_iter().flatten();
    let native = agent.and_then(|own| own.native.as_ref());
    let words = native.into_iter().flat_map(|own| &own.command).enumerate();
    let scripts = words
        .map(|(place, word)| (place, manifest.resolve(Path::new(word))))
        .filter(|(place, file)| {
            let is_script = *place == 0
                || Language::of_source(file).is_some()
                || file.extension().is_some_and(|ending| ending == "sh");
            is_script && is_inside(file, &manifest.folder) && file.is_file()
        });
    listed
        .map(|path| manifest.resolve(path))
        .chain(scripts.map(|(_, file)| file))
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
    /// Refuses a path in `include` that the build could not store.
    pub(crate) fn check_included(&self) -> anyhow::Result<()> {
        for path in &self.included {
            let name = self.relative(path).display();
            anyhow::ensure!(
                path.exists(),
                "`include` names {name}, which does not exist; write the path of a file or a folder, without `*`"
            );
            anyhow::ensure!(
                is_inside(path, &self.folder) || is_inside(path, &self.project),
                "`include` names {name}, which lies outside of the project; move it there, or grant its folder in `directories`"
            );
        }
        Ok(())
    }

    /// The paths that must stay out of the program. It can take along whole folders, in which the host may keep data too.
    pub(crate) fn private_paths(&self, home: &Path) -> Vec<PathBuf> {
        let mut paths = self.private.clone();
        if self.is_native || !self.included.is_empty() {
            let mut walk = WalkBuilder::new(&self.folder);
            walk.add(&self.project)
                .standard_filters(false)
                .filter_entry(|entry| {
                    can_be_source(entry.path()) && !entry.path().parent().is_some_and(is_ledger)
                });
            let all = walk.build().flatten().map(ignore::DirEntry::into_path);
            paths.extend(
                all.filter(|path| has_records(path))
                    .collect::<BTreeSet<_>>(),
            );
            paths.extend(home.canonicalize());
        }
        paths
    }

    /// A digest of the installed libraries, the private and the included paths, the names in `.env`, and the files that the last build has packed. Git may ignore those.
    pub(super) fn program_inputs(&self) -> Digest {
        let listed = self
            .project
            .join(BUILD_FOLDER)
            .join(&self.name)
            .join(OUTPUT)
            .with_extension("inputs");
        let listed = manes_system::named_file::read_text(listed).unwrap_or_default();
        let files = listed
            .lines()
            .map(PathBuf::from)
            .chain(self.lists_of_libraries());
        let contents = files.filter_map(content);
        let granted = self.outside_folders.iter().filter(|_| self.is_native);
        let private = self
            .private
            .iter()
            .chain(granted)
            .map(|path| self.relative(path).as_os_str().as_encoded_bytes().to_vec());
        let included = (self.included.iter())
            .map(|path| format!("include {}", self.relative(path).display()).into_bytes());
        let mut digests: Vec<_> = contents
            .chain(private)
            .chain(included)
            .chain(self.is_native.then(|| DRIVER.to_vec()))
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
