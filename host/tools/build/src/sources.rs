//! The sources of components, and whether they changed since the last build.
//!
//! Each build leaves a record in `.manes/build`: the compiler or command, and the size, time and digest of
//! each source. A component is out of date if a source has another content than in the record. The
//! time of a file only saves reading it.

pub(crate) mod package;
pub(crate) mod program;
mod python;

use crate::language::Language;
use crate::toolchain::Toolchain;
use ignore::{DirEntry, WalkBuilder};
use manes_engine::content::own::Wanted;
use manes_format::ids::Digest;
use manes_manifest::{BUILD_FOLDER, ComponentFiles, MCP_FUNCTION, Manifest};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

/// Folders without sources, the manifest, and the output of a host that was started with `nohup`.
const NO_SOURCES: [&str; 17] = [
    "target",
    "node_modules",
    "__pycache__",
    ".pytest_cache",
    ".mypy_cache",
    ".ruff_cache",
    ".zig-cache",
    "zig-out",
    "dist",
    ".git",
    ".manes",
    "venv",
    ".venv",
    "manes.toml",
    "manes.lock",
    "manes.tools.json",
    "nohup.out",
];
/// Endings of components, logs, and files that editors write while a source is open.
const NO_SOURCE_ENDINGS: [&str; 6] = [".wasm", ".log", ".swp", ".swx", "~", "#"];
/// Maximum number of files and folders to check. A larger folder is not a project.
const FILES_MAX: usize = 50_000;
/// Maximum size of a file whose content is compared. For larger files, size and time decide.
const COMPARED_BYTES_MAX: u64 = 16 << 20;
/// Files that some builds write themselves.
const WRITTEN_BY_BUILDS: [&str; 3] = ["Cargo.lock", "bindings.rs", "go.sum"];
/// A component that `manes build` can build.
#[derive(Debug, Clone)]
pub struct BuildTarget {
    /// Name of the agent or capability.
    pub name: String,
    /// True for an agent, false for a capability.
    pub is_agent: bool,
    /// File of the component.
    pub component: PathBuf,
    /// How it is built.
    pub method: BuildMethod,
    /// The function in the source, if that is an existing program.
    pub function: Option<String>,
    /// True if that program runs natively.
    pub is_native: bool,
    /// The paths that must stay out of that program.
    pub(crate) private: Vec<PathBuf>,
    /// The paths that are a part of that program even if Git does not track them.
    pub(crate) included: Vec<PathBuf>,
    /// The names in the `.env` of that program, which gets a warning if it misses one of these variables.
    pub(crate) dotenv: Vec<String>,
    /// The folders that are granted to its code outside of the sandbox.
    pub(crate) outside_folders: Vec<PathBuf>,
    /// The program's own tools that the manifest names.
    pub(crate) own: Option<Wanted>,
    /// True if its rules have to see the body of a request before it is sent.
    pub(crate) sends_whole: bool,
    /// The manifest's folder.
    pub folder: PathBuf,
    /// The folder with the sources of this component alone.
    pub project: PathBuf,
    /// The folders of other components' projects.
    others: Vec<PathBuf>,
    /// The only folders outside its project that the compiler can read, if it is confined.
    readable: Option<Vec<PathBuf>>,
}

/// How a component is built.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum BuildMethod {
    /// A shell command in the manifest's folder.
    Command(String),
    /// The tools of a language, for a main source file.
    Source(PathBuf),
}

impl BuildTarget {
    fn new(files: ComponentFiles<'_>, manifest: &Manifest) -> Option<Self> {
        let command = files
            .build
            .map(|build| BuildMethod::Command(build.to_owned()));
        let package = files
            .source
            .and_then(package::name)
            .filter(|_| files.function == Some(MCP_FUNCTION));
        let source = files.source.map(|source| {
            BuildMethod::Source(match package {
                Some(name) => {
                    package::program(name, &manifest.folder).unwrap_or_else(|| source.to_owned())
                }
                None => manifest.resolve(source),
            })
        });
        let method = source.or(command)?;
        let project = match &method {
            BuildMethod::Command(_) => manifest.folder.clone(),
            BuildMethod::Source(_) if package.is_some() => manifest.folder.clone(),
            BuildMethod::Source(source) if files.function.is_some() => {
                program::project_of(source, &manifest.folder)
            }
            BuildMethod::Source(source) => project_of(source, &manifest.folder),
        };
        let is_confined = files.function.is_none()
            && files.source.and_then(Language::of_source) == Some(Language::Python);
        Some(Self {
            readable: is_confined.then(|| python::import_folders(&project)),
            name: files.name.to_owned(),
            is_agent: files.is_agent,
            function: files.function.map(str::to_owned),
            is_native: manifest
                .agent
                .get(files.name)
                .is_some_and(|agent| agent.native.is_some()),
            private: files
                .function
                .map(|_| program::private_paths(manifest))
                .unwrap_or_default(),
            included: program::included(manifest, files.name),
            dotenv: files
                .function
                .map(|_| program::dotenv_names(&[&manifest.folder, &project]))
                .unwrap_or_default(),
            outside_folders: program::outside_folders(manifest, files.name),
            own: manifest
                .agent
                .get(files.name)
                .and_then(manes_manifest::AgentSection::wanted_tools),
            sends_whole: manifest
                .grants(files.name)
                .is_some_and(|grants| grants.need_whole_requests()),
            component: manifest.resolve(files.component),
            method,
            folder: manifest.folder.clone(),
            project,
            others: Vec::new(),
        })
    }

    /// The language of the main source file. `None` if a command builds the component.
    #[must_use]
    pub fn language(&self) -> Option<Language> {
        match &self.method {
            BuildMethod::Command(_) => None,
            BuildMethod::Source(source) => Language::of_source(source),
        }
    }

    /// The tools that `manes setup` has to install for it. A native program in Python needs none.
    #[must_use]
    pub fn toolchain(&self) -> Option<Toolchain> {
        self.language()
            .map(Toolchain::of)
            .filter(|tools| !(self.is_native && *tools == Toolchain::Python))
    }

    fn record_file(&self) -> PathBuf {
        self.folder
            .join(BUILD_FOLDER)
            .join(format!("{}.json", self.name))
    }

    /// The path below the manifest's folder, so that a project can be moved.
    fn relative<'a>(&self, path: &'a Path) -> &'a Path {
        path.strip_prefix(&self.folder).unwrap_or(path)
    }

    /// A text that changes if the same sources would make another component.
    fn method_text(&self) -> String {
        match &self.method {
            BuildMethod::Command(command) => format!("command {command}"),
            BuildMethod::Source(source) => {
                let sdk = self.language().map(crate::sdk::digest).unwrap_or_default();
                let linked = crate::encode::digest();
                let source = self.relative(source).display();
                let program = self
                    .function
                    .as_ref()
                    .map(|function| format!(" for {function} with {}", self.program_inputs()));
                let client = if self.sends_whole {
                    " for whole requests"
                } else {
                    ""
                };
                format!(
                    "source {source} with {sdk} and {linked}{client}{}",
                    program.unwrap_or_default()
                )
            }
        }
    }

    /// True if a change of the file can change the component. Besides its own project, a component can use sources of
    /// the same language that belong to no other component, as far as its compiler can read them.
    fn depends_on(&self, file: &Path) -> bool {
        let Some(language) = self.language() else {
            return true;
        };
        // A server from a package must not import the project's files.
        if let (BuildMethod::Source(source), Some(MCP_FUNCTION)) =
            (&self.method, self.function.as_deref())
            && self
                .relative(source)
                .iter()
                .any(|part| part == "node_modules")
        {
            return file == source;
        }
        if language.is_test(file) {
            return false;
        }
        let is_readable = |folders: &Vec<PathBuf>| {
            let real = file.canonicalize();
            real.is_ok_and(|real| folders.iter().any(|folder| real.starts_with(folder)))
        };
        let is_shared = || {
            language.is_source(file)
                && match &self.readable {
                    Some(folders) => is_readable(folders),
                    None => !self.others.iter().any(|other| is_inside(file, other)),
                }
        };
        (is_inside(file, &self.project) && language.can_read(file)) || is_shared()
    }
}

/// True if a path is in a folder. With `..`, a path can begin with the folder and lead out of it.
fn is_inside(path: &Path, folder: &Path) -> bool {
    let below = path.strip_prefix(folder);
    below.is_ok_and(|below| !below.components().any(|part| part == Component::ParentDir))
}

/// The closest folder above a source with the project file of its language, or else the source's own
/// folder. The search ends at the first folder that also contains the manifest.
fn project_of(source: &Path, manifest_folder: &Path) -> PathBuf {
    let own = source.parent().unwrap_or(manifest_folder);
    let file = Language::of_source(source).and_then(Language::project_file);
    for folder in own.ancestors() {
        if file.is_some_and(|name| folder.join(name).is_file()) {
            return folder.to_owned();
        }
        if folder.ends_with("..") || manifest_folder.starts_with(folder) {
            break;
        }
    }
    own.to_owned()
}

/// All components of the manifest that `manes build` can build.
#[must_use]
pub fn targets(manifest: &Manifest) -> Vec<BuildTarget> {
    let files = manifest.components();
    let mut targets: Vec<BuildTarget> = files
        .filter_map(|files| BuildTarget::new(files, manifest))
        .collect();
    let projects: Vec<PathBuf> = targets
        .iter()
        .map(|target| target.project.clone())
        .collect();
    for target in &mut targets {
        let own = &target.project;
        // The project of another component can contain this one.
        let others = projects.iter().filter(|other| !is_inside(own, other));
        target.others = others.cloned().collect();
    }
    targets
}

/// Components that are missing, or whose sources changed since they were built. `home` holds data of
/// the host.
#[must_use]
pub fn outdated(manifest: &Manifest, home: &Path) -> Vec<BuildTarget> {
    let mut targets = targets(manifest);
    let sources = Sources::find(manifest, home);
    targets.retain(|target| !is_current(target, &sources));
    targets
}

fn is_current(target: &BuildTarget, sources: &Sources) -> bool {
    let Some(built) = modified(&target.component) else {
        return false;
    };
    let record = manes_system::named_file::read(target.record_file()).ok();
    let record = record.and_then(|bytes| serde_json::from_slice::<BuildRecord>(&bytes).ok());
    match (record, &target.method) {
        (Some(record), _) => record.is_current(target, sources),
        // Another program built the component, such as a script that called the compiler.
        (None, BuildMethod::Command(_)) => {
            let mut times = sources.files.values().filter_map(|file| file.modified);
            times.all(|modified| modified <= built)
        }
        (None, BuildMethod::Source(_)) => false,
    }
}

/// The modification time of a file.
#[must_use]
pub fn modified(path: &Path) -> Option<SystemTime> {
    path.metadata().ok()?.modified().ok()
}

/// The sources of a manifest's components.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Sources {
    /// The source files.
    pub files: BTreeMap<PathBuf, SourceFile>,
    /// The folders that can contain sources.
    pub folders: BTreeSet<PathBuf>,
}

/// The size and the modification time of a source file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SourceFile {
    size: u64,
    modified: Option<SystemTime>,
}

impl Sources {
    /// Finds the sources in the manifest's folder, and in the projects of components outside it. Files that Git
    /// ignores are not sources. The result is empty if the manifest has nothing to build.
    #[must_use]
    pub fn find(manifest: &Manifest, home: &Path) -> Self {
        let mut sources = Self::default();
        let targets = targets(manifest);
        if targets.is_empty() {
            return sources;
        }
        let data = data_paths(manifest, home);
        let root = manifest.folder.clone();
        let is_wanted = move |entry: &DirEntry| {
            let path = entry.path();
            let is_folder = entry.file_type().is_some_and(|kind| kind.is_dir());
            // Paths outside can have `..`. They can also lead to the manifest's folder, which is searched already.
            let outside = (!is_inside(path, &root)).then(|| path.canonicalize().ok());
            let is_excluded = data.contains(path)
                || outside
                    .flatten()
                    .is_some_and(|real| real == root || data.contains(&real))
                || (is_folder && is_ledger(path));
            can_be_source(path) && !is_excluded
        };
        let mut walk = WalkBuilder::new(&manifest.folder);
        for target in &targets {
            if !is_inside(&target.project, &manifest.folder) {
                walk.add(&target.project);
            }
        }
        let entries = walk
            .hidden(false)
            .ignore(false)
            // Only `.gitignore` files in the project count. The project itself can lie in a folder
            // that Git ignores, and need not be in a repository.
            .parents(false)
            .require_git(false)
            // The output of this program can go to a file in the project.
            .skip_stdout(true)
            .filter_entry(is_wanted)
            .build();
        for entry in entries.flatten().take(FILES_MAX) {
            match entry.file_type() {
                Some(kind) if kind.is_dir() => {
                    sources.folders.insert(entry.into_path());
                }
                Some(kind) if kind.is_file() => {
                    if let Some(file) = SourceFile::of(entry.path()) {
                        sources.files.insert(entry.into_path(), file);
                    }
                }
                _ => {}
            }
        }
        // Git may ignore a main source, for example because another program writes it.
        for target in targets {
            if let BuildMethod::Source(source) = target.method
                && let Some(file) = SourceFile::of(&source)
            {
                sources.files.insert(source, file);
            }
        }
        sources
    }
}

impl SourceFile {
    fn of(path: &Path) -> Option<Self> {
        let metadata = path.metadata().ok()?;
        Some(Self {
            size: metadata.len(),
            modified: metadata.modified().ok(),
        })
    }
}

/// False if the name shows that a file is not a source, or that a folder contains none.
#[must_use]
pub fn can_be_source(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    !NO_SOURCES.contains(&&*name) && !NO_SOURCE_ENDINGS.iter().any(|end| name.ends_with(end))
}

/// Paths without sources: granted directories hold data of agents, `cases` holds test cases, the home holds data
/// of the host, and scripts hold the answers of models.
fn data_paths(manifest: &Manifest, home: &Path) -> BTreeSet<PathBuf> {
    let cases = manifest.folder.join("cases");
    let home = home.canonicalize();
    // This removes `.` from the paths, so that they are equal to those of the walk.
    let plain = |path: PathBuf| path.components().collect();
    named_data(manifest)
        .chain([cases])
        .chain(home)
        .map(plain)
        .collect()
}

/// The granted directories, and the scripts of models.
fn named_data(manifest: &Manifest) -> impl Iterator<Item = PathBuf> {
    let agents = manifest.agent.values().flat_map(|agent| &agent.directories);
    let capabilities = manifest.capability.values();
    let grants = agents.chain(capabilities.flat_map(|capability| &capability.directories));
    let granted = grants.map(|grant| manifest.resolve(Path::new(grant.host())));
    let models = manifest.model.values();
    let scripts = models.filter_map(|model| model.uses.strip_prefix("script:"));
    let scripts = scripts.map(|file| manifest.resolve(Path::new(file)));
    let of_servers = manifest
        .mcp
        .values()
        .flat_map(|server| server.directories.iter().flatten())
        .filter(|folder| folder.is_writable());
    let outside = manifest
        .agent
        .values()
        .flat_map(program::process_folders)
        .filter(|folder| folder.is_writable());
    granted.chain(scripts).chain(
        of_servers
            .chain(outside)
            .map(|folder| manifest.resolve(&folder.host)),
    )
}

/// True if the folder is a ledger. The manifest can put the ledger anywhere.
fn is_ledger(folder: &Path) -> bool {
    folder.join("segments").is_dir() && folder.join("LOCK").is_file()
}

/// The sources of the last build of a component.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BuildRecord {
    /// The command, or the main source and the version of its tools.
    method: String,
    files: BTreeMap<PathBuf, RecordedFile>,
    /// The component, as the build left it.
    component: Option<RecordedFile>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct RecordedFile {
    size: u64,
    /// Nanoseconds since 1970.
    modified: u128,
    /// `None` for a file over [`COMPARED_BYTES_MAX`].
    digest: Option<String>,
}

impl BuildRecord {
    /// Records the sources of a target. Call it before the build, so that a change during the build is
    /// noticed later.
    #[must_use]
    pub fn new(target: &BuildTarget, sources: &Sources) -> Self {
        let files = sources.files.iter();
        let files = files.filter(|(path, _)| target.depends_on(path));
        let files = files.map(|(path, file)| {
            let key = target.relative(path).to_owned();
            (key, RecordedFile::of(path, file))
        });
        Self {
            method: target.method_text(),
            files: files.collect(),
            component: None,
        }
    }

    /// Adds the component, and the sources that the build itself wrote, such as a lock file.
    pub fn finish(&mut self, target: &BuildTarget, sources: &Sources) {
        // The build of a program has listed its inputs.
        self.method = target.method_text();
        let component = SourceFile::of(&target.component);
        self.component = component.map(|file| RecordedFile::of(&target.component, &file));
        for (path, file) in &sources.files {
            let name = path.file_name().unwrap_or_default();
            let is_written = WRITTEN_BY_BUILDS.iter().any(|written| name == *written);
            if is_written && target.depends_on(path) {
                let key = target.relative(path).to_owned();
                self.files.insert(key, RecordedFile::of(path, file));
            }
        }
    }

    /// Stores the record beside the builds of the target's manifest.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn write(&self, target: &BuildTarget) -> std::io::Result<()> {
        let file = target.record_file();
        if let Some(folder) = file.parent() {
            std::fs::create_dir_all(folder)?;
        }
        std::fs::write(file, serde_json::to_vec(self)?)
    }

    /// True if the target would be built from the same content, and nothing else replaced the component.
    fn is_current(&self, target: &BuildTarget, sources: &Sources) -> bool {
        let files = sources.files.iter();
        let files: BTreeMap<_, _> = files.filter(|(path, _)| target.depends_on(path)).collect();
        let component = SourceFile::of(&target.component);
        let component = self.component.as_ref().zip(component.as_ref());
        self.method == target.method_text()
            && component.is_some_and(|(recorded, file)| recorded.is(&target.component, file))
            && files.len() == self.files.len()
            && files.into_iter().all(|(path, file)| {
                let recorded = self.files.get(target.relative(path));
                recorded.is_some_and(|recorded| recorded.is(path, file))
            })
    }
}

impl RecordedFile {
    fn of(path: &Path, file: &SourceFile) -> Self {
        Self {
            size: file.size,
            modified: nanoseconds(file.modified),
            digest: digest(path, file.size),
        }
    }

    /// True if the file still has the recorded content.
    fn is(&self, path: &Path, file: &SourceFile) -> bool {
        self.size == file.size
            && (self.modified == nanoseconds(file.modified)
                || (self.digest.is_some() && self.digest == digest(path, file.size)))
    }
}

fn nanoseconds(time: Option<SystemTime>) -> u128 {
    let since = time.and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    since.unwrap_or_default().as_nanos()
}

fn digest(path: &Path, size: u64) -> Option<String> {
    let content = (size <= COMPARED_BYTES_MAX).then(|| manes_system::named_file::read(path).ok());
    content
        .flatten()
        .map(|bytes| Digest::of(&bytes).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    struct Project {
        folder: tempfile::TempDir,
        manifest: Manifest,
    }

    impl Project {
        fn new(manifest: &str) -> Self {
            let folder = tempfile::tempdir().unwrap();
            let root = folder.path().canonicalize().unwrap();
            let manifest = Manifest::parse(manifest, &root).unwrap();
            Self { folder, manifest }
        }

        fn write(&self, path: &str, text: &str) {
            let path = self.folder.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }

        /// Writes a component and its record, as a build does.
        fn build(&self) {
            let sources = Sources::find(&self.manifest, Path::new("/none"));
            for target in targets(&self.manifest) {
                fs::create_dir_all(target.component.parent().unwrap()).unwrap();
                fs::write(&target.component, "").unwrap();
                let mut record = BuildRecord::new(&target, &sources);
                record.finish(&target, &sources);
                record.write(&target).unwrap();
            }
        }

        fn outdated(&self) -> Vec<String> {
            let targets = outdated(&self.manifest, Path::new("/none"));
            targets.into_iter().map(|target| target.name).collect()
        }
    }

    #[test]
    fn only_another_content_makes_a_component_outdated() {
        let project = Project::new(
            "[agent.a]\nsource = \"a/main.py\"\nsubscribe = [\"a.do\"]\n\
             [capability.b]\nsource = \"b/main.py\"\n",
        );
        project.write("a/main.py", "1");
        project.write("b/main.py", "1");
        assert_eq!(project.outdated(), ["a", "b"]);
        project.build();
        assert_eq!(project.outdated(), [""; 0]);
        // The same content with another time, test caches and tests.
        let later = UNIX_EPOCH + std::time::Duration::from_secs(9);
        let file = fs::File::options()
            .write(true)
            .open(project.folder.path().join("a/main.py"));
        file.unwrap().set_modified(later).unwrap();
        project.write(".pytest_cache/x", "2");
        project.write("a/test_main.py", "2");
        project.write("a/README.md", "2");
        assert_eq!(project.outdated(), [""; 0]);
        project.write("a/helper.py", "2");
        assert_eq!(project.outdated(), ["a"]);
        project.build();
        fs::remove_file(project.folder.path().join("a/helper.py")).unwrap();
        assert_eq!(project.outdated(), ["a"]);
        project.build();
        // Python can import a module outside its project only after an editable installation.
        project.write("shared/words.py", "1");
        assert_eq!(project.outdated(), [""; 0]);
        project.write(
            "a/.venv/lib/python3.14/site-packages/words.pth",
            "../../../../../shared\n",
        );
        project.build();
        project.write("notes.py", "1");
        assert_eq!(project.outdated(), [""; 0]);
        project.write("shared/words.py", "22");
        assert_eq!(project.outdated(), ["a"]);
        project.build();
        // A component that another program replaced.
        project.write(".manes/build/b.wasm", "other");
        assert_eq!(project.outdated(), ["b"]);
    }

    #[test]
    fn a_module_that_all_can_import_makes_all_outdated() {
        let project = Project::new(
            "[capability.a]\nsource = \"a/main.js\"\n[capability.b]\nsource = \"b/main.js\"\n",
        );
        project.build();
        project.write("shared/words.js", "1");
        assert_eq!(project.outdated(), ["a", "b"]);
    }

    #[test]
    fn a_project_beside_the_manifest_is_built_again_after_a_change_of_any_source() {
        let mut project = Project::new(
            "[agent.a]\nsource = \"src/lib.rs\"\nsubscribe = [\"a.do\"]\n\
             [capability.b]\nsource = \"../b/src/lib.rs\"\n",
        );
        project.manifest.folder.push("a");
        for file in ["Cargo.toml", "src/lib.rs"] {
            project.write(&format!("a/{file}"), "1");
            project.write(&format!("b/{file}"), "1");
        }
        for (file, outdated) in [
            ("b/src/more.rs", "b"),
            ("b/Cargo.toml", "b"),
            ("a/src/lib.rs", "a"),
        ] {
            project.build();
            project.write(file, "changed");
            assert_eq!(project.outdated(), [outdated], "{file}");
        }
    }

    #[test]
    fn data_in_a_project_above_the_manifest_are_not_sources() {
        let mut project = Project::new("[agent.a]\nsource = \"../a.py\"\nsubscribe = [\"a.do\"]\n");
        project.manifest.folder.push("deploy");
        for file in ["a.py", "helper.py", "deploy/manes.toml", "home/heads/1"] {
            project.write(file, "1");
        }
        let sources = Sources::find(&project.manifest, &project.folder.path().join("home"));
        let names = sources.files.keys().filter_map(|path| path.file_name());
        assert_eq!(names.collect::<Vec<_>>(), ["a.py", "helper.py"]);
    }

    #[test]
    fn the_project_file_of_a_language_marks_its_folder() {
        let project = Project::new("[capability.b]\nsource = \"b/src/lib.rs\"\n");
        let folder = project.manifest.folder.clone();
        let source = folder.join("b/src/lib.rs");
        assert_eq!(project_of(&source, &folder), folder.join("b/src"));
        project.write("b/Cargo.toml", "");
        assert_eq!(project_of(&source, &folder), folder.join("b"));
    }
}
