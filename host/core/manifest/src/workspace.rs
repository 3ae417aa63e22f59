//! `[workspace.NAME]`: a private copy of a folder, in which agents run commands.

use super::{Invalid, Manifest, ProgramDirectory, check_concurrency, check_name};
use manes_policy::grants::{DirectoryAccess, HOME, WORKSPACE};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

const LIMIT_MAX: u32 = 1 << 20;
/// The kernel allows a sandbox twice as many threads.
const PROCESSES_MAX: u32 = 2048;
/// The folders that each sandbox mounts itself.
const TAKEN: &str = "/dev /proc /run/manes /sys /tmp";
/// The copy must not hide these. Without an image, they are read-only, so it cannot lie inside of them either.
const OF_MACHINE: &str = "/bin /etc /lib /lib64 /sbin /usr/bin /usr/include /usr/lib /usr/lib64 /usr/libexec /usr/local /usr/sbin /usr/share";

/// `[workspace.NAME]`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct WorkspaceSection {
    /// The folder of which each workspace is a copy. The ledger keeps its files for good, except those that git ignores. Without it, a workspace begins with what the `image` contains at `at`, or empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("examples" = ["checkout"]))]
    pub template: Option<PathBuf>,
    /// The place at which commands find the copy. The default is `/workspace`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("examples" = ["/app"]))]
    pub at: Option<String>,
    /// A folder with an unpacked root file system. Commands then run as root in a private, writable view of it, instead of using this machine's programs.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("examples" = ["debian"]))]
    pub image: Option<PathBuf>,
    /// Who gets a copy: each `thread`, or each `flow`. A flow without a thread always gets its own.
    pub per: WorkspaceScope,
    /// Folders that commands can read at their usual paths, and that are not recorded. The `bin` or `.bin` of each joins `PATH`.
    #[schemars(extend("examples" = [["venv"]]))]
    pub read: Vec<PathBuf>,
    /// Files that are neither copied nor recorded, written as in `.gitignore`. They are lost when the sandbox ends, unless a command has moved a recorded file there. `__pycache__` is always among them. A pattern after `!` copies what git ignores.
    #[schemars(extend("examples" = [["node_modules", "*.o"]]))]
    pub skip: Vec<String>,
    /// The addresses to which commands may open TCP connections, each as `HOST:PORT`.
    #[schemars(extend("examples" = [["packages.example.com:443"]]))]
    pub connect: Vec<String>,
    /// Environment variables for commands. The model can read them. Only `$PATH` in `PATH` is expanded.
    #[schemars(extend("examples" = [{ "PYTHONPATH": "/workspace/src" }]))]
    pub env: BTreeMap<String, String>,
    /// The most sandboxes that run at once. A further turn waits until another one has ended.
    pub concurrency: u32,
    /// What the commands in one workspace may use.
    pub limits: WorkspaceLimits,
}

/// Who gets a copy of a template.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(inline)]
pub enum WorkspaceScope {
    Thread,
    Flow,
}

/// The limits of one workspace. A command that reaches one is ended, and the model reads why.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct WorkspaceLimits {
    /// The time of one command, in seconds.
    pub timeout_s: u32,
    /// The output of one command, in MiB.
    pub output_mib: u32,
    /// The memory of all processes together, in MiB.
    pub memory_mib: u32,
    /// The number of processes.
    pub processes: u32,
    /// The size of all files, including the template, in MiB. They are kept in the machine's memory.
    pub disk_mib: u32,
    /// The changes that one flow may add to the ledger, in MiB.
    pub recorded_mib: u32,
}

impl Default for WorkspaceSection {
    fn default() -> Self {
        Self {
            template: None,
            at: None,
            image: None,
            per: WorkspaceScope::Thread,
            read: Vec::new(),
            skip: Vec::new(),
            connect: Vec::new(),
            env: BTreeMap::new(),
            concurrency: 8,
            limits: WorkspaceLimits::default(),
        }
    }
}

impl Default for WorkspaceLimits {
    fn default() -> Self {
        Self {
            timeout_s: 120,
            output_mib: 16,
            memory_mib: 2048,
            processes: 256,
            disk_mib: 1024,
            recorded_mib: 256,
        }
    }
}

/// The name under which a workspace is among [`Manifest::programs`].
#[must_use]
pub fn workspace_name(name: &str) -> String {
    format!("{name}.workspace")
}

impl WorkspaceSection {
    /// The place at which commands find the copy.
    #[must_use]
    pub fn place(&self) -> &str {
        self.at.as_deref().unwrap_or(WORKSPACE)
    }

    fn check_place(&self) -> Result<(), String> {
        let place = self.place();
        let is_name = |name: &str| !matches!(name, "" | "." | "..") && !name.contains([':', '\0']);
        if !place
            .strip_prefix('/')
            .is_some_and(|rest| rest.split('/').all(is_name))
        {
            return Err(format!(
                "{place:?} must be a plain absolute path such as \"/app\", without a slash at its end"
            ));
        }
        let of_machine = OF_MACHINE
            .split(' ')
            .filter(|folder| self.image.is_none() || Path::new(folder).starts_with(place));
        let overlaps = |other: &&str| {
            Path::new(place).starts_with(other) || Path::new(other).starts_with(place)
        };
        match TAKEN
            .split(' ')
            .chain([HOME])
            .chain(of_machine)
            .find(overlaps)
        {
            Some(other) => Err(format!(
                "a sandbox needs {other} for itself; choose a place such as \"/app\""
            )),
            None => Ok(()),
        }
    }

    fn check(&self) -> Result<(), Invalid> {
        self.check_place().map_err(|why| Invalid::key("at", why))?;
        check_concurrency(Some(self.concurrency))
            .map_err(|why| Invalid::key("concurrency", why))?;
        let limits = &self.limits;
        for (key, value, max) in [
            ("timeout_s", limits.timeout_s, LIMIT_MAX),
            ("output_mib", limits.output_mib, LIMIT_MAX),
            ("memory_mib", limits.memory_mib, LIMIT_MAX),
            ("processes", limits.processes, PROCESSES_MAX),
            ("disk_mib", limits.disk_mib, LIMIT_MAX),
            ("recorded_mib", limits.recorded_mib, LIMIT_MAX),
        ] {
            if !(1..=max).contains(&value) {
                return Err(Invalid::key(
                    "limits",
                    format!("{key} must be from 1 to {max}"),
                ));
            }
        }
        let is_void = |pattern: &&String| {
            pattern
                .trim_start_matches('!')
                .split('/')
                .any(|name| [".", "..", "~"].contains(&name))
        };
        if let Some(pattern) = self.skip.iter().find(is_void) {
            return Err(Invalid::key(
                "skip",
                format!(
                    "{pattern:?} matches nothing; write a name such as \"build\", or \"/build\" for the top of the workspace only"
                ),
            ));
        }
        for (name, value) in &self.env {
            if name.is_empty() || name.contains(['=', '\0']) || value.contains('\0') {
                return Err(Invalid::key(
                    "env",
                    format!("{name:?} is no valid variable"),
                ));
            }
            if value.starts_with("secret:") {
                return Err(Invalid::key(
                    "env",
                    format!(
                        "{name} cannot be a secret, because a command could print it for the model and the ledger"
                    ),
                ));
            }
        }
        Ok(())
    }
}

impl Manifest {
    /// The folders of this machine that the commands of a workspace can read.
    #[must_use]
    pub fn readable_in_workspace(&self, name: &str) -> Vec<PathBuf> {
        let read = self
            .workspace
            .get(name)
            .into_iter()
            .flat_map(|section| &section.read);
        read.map(|folder| self.resolve(folder))
            .chain(self.skills_in_workspace(name))
            .collect()
    }

    pub(super) fn folders_of_workspace(&self, name: &str) -> Option<Vec<ProgramDirectory>> {
        let section = self.workspace.get(name)?;
        let own = section.template.iter().chain(&section.image).cloned();
        let all = own.chain(self.readable_in_workspace(name));
        Some(
            all.map(|host| ProgramDirectory {
                host,
                access: DirectoryAccess::Read,
            })
            .collect(),
        )
    }

    pub(super) fn check_workspaces(&self) -> Result<(), Invalid> {
        for (name, section) in &self.workspace {
            let at = |invalid: Invalid| invalid.within("workspace", name);
            check_name(name).map_err(|why| at(Invalid::key("template", why)))?;
            section.check().map_err(at)?;
            if self.sections_named(name) > 1 || self.agent.contains_key(name) {
                return Err(at(Invalid::key(
                    "template",
                    format!("another section is also named {name}; rename one of them"),
                )));
            }
        }
        Ok(())
    }
}
