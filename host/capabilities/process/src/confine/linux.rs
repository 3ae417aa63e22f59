//! Confines the program of a server. Landlock limits its files, and a seccomp filter its sockets.
//!
//! Both apply to a thread and to everything that it starts. So a thread of its own restricts itself, starts the program, and ends.

use super::{Failure, Network, UNAVAILABLE, filter, needs};
use crate::cell::Layout;
use crate::own_folders::OwnFolders;
use landlock::{
    ABI, Access as _, AccessFs, CompatLevel, Compatible as _, PathBeneath, Ruleset,
    RulesetAttr as _, RulesetCreated, RulesetCreatedAttr as _, Scope, path_beneath_rules,
};
use manes_connect::{Address, Broker};
use manes_engine::provider::GrantedFolder;
use manes_manifest::Manifest;
use manes_policy::grants::{DirectoryAccess, DirectoryGrant};
use rustix::process::{Pid, Resource, Rlimit, prlimit};
use std::path::{Path, PathBuf};
use tempfile::TempDir;
use tokio::process::{Child, Command};

/// The first version of Landlock that controls all ways to change the content of a file. Linux 6.2 has it.
const NEEDED: ABI = ABI::V3;
/// What a confined program may use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Confinement {
    granted: Vec<DirectoryGrant>,
    /// The files and folders that it needs to start.
    needed: Vec<PathBuf>,
    /// `None` if all addresses are allowed.
    addresses: Option<Vec<Address>>,
}

/// What a confined program needs while it runs.
#[derive(Debug)]
pub(crate) struct Confined {
    /// Its home and its temporary files.
    _scratch: TempDir,
    broker: Option<Broker>,
}

impl Confined {
    /// What the program may lack, for the message about a failure.
    pub(crate) fn advice(&self) -> String {
        self.broker.as_ref().and_then(Broker::last_refused).map_or_else(
|| "it is confined, so it may lack a folder in `directories`, or an address in `connect`".to_owned(),
|address| format!("it has tried to reach {address}, which is not in `connect`"))
    }
}

impl Confinement {
    /// The confinement of the program `name`, which runs `command` in `folder` and also reads `libraries`. `home` has the keys of the host.
    ///
    /// # Errors
    /// The program would see the project, the ledger or the keys, or an address is invalid.
    pub fn new(
        manifest: &Manifest,
        name: &str,
        (command, folder): (&[String], &Path),
        libraries: &[PathBuf],
        network: Network,
        home: Option<&Path>,
    ) -> Result<Self, String> {
        if !manes_system::os::is_linux() {
            return Err(UNAVAILABLE.to_owned());
        }
        let own = OwnFolders::new(manifest, home);
        let mut needed = needs::to_start(command, folder, &own.writable);
        needed.extend(libraries.iter().filter_map(|path| path.canonicalize().ok()));
        own.check_hidden(&needed)?;
        Ok(Self {
            granted: manifest.directories_of(name),
            needed,
            addresses: match network {
                Network::All => None,
                Network::Only(addresses) => Some(
                    addresses
                        .iter()
                        .map(|text| text.parse())
                        .collect::<Result<_, _>>()?,
                ),
            },
        })
    }

    /// The confinement of a cell that works in `folder`.
    pub(super) fn of_cell(layout: &Layout, folder: &Path) -> Result<Self, Failure> {
        let own = DirectoryGrant::new(folder.to_string_lossy(), "/", DirectoryAccess::ReadWrite)?;
        let addresses = layout
            .connect
            .iter()
            .filter(|_| !layout.is_sealed)
            .map(|text| text.parse());
        Ok(Self {
            granted: layout.granted.iter().cloned().chain([own]).collect(),
            needed: layout
                .readable
                .iter()
                .chain([&layout.code, &layout.template])
                .cloned()
                .collect(),
            addresses: Some(addresses.collect::<Result<_, _>>()?),
        })
    }

    /// Checks that the kernel has the needed version of Landlock.
    pub(super) fn probe() -> Result<(), String> {
        let rules = Ruleset::default().set_compatibility(CompatLevel::HardRequirement);
        rules
            .handle_access(AccessFs::from_all(NEEDED))
            .map(drop)
            .map_err(unenforced)
    }

    /// Lets the program also read a folder that the host has created for it.
    #[must_use]
    pub fn reading(mut self, folder: &Path) -> Self {
        self.needed.push(folder.to_owned());
        self
    }

    /// Starts the program `name`. `project` is the manifest's folder.
    pub(crate) fn spawn(
        &self,
        name: &str,
        command: &mut Command,
        project: &Path,
    ) -> Result<(Child, Confined), Failure> {
        let allowed = self.addresses.clone().filter(|allowed| !allowed.is_empty());
        let broker = allowed
            .map(|allowed| Broker::new(name, allowed))
            .transpose()?;
        command.envs(broker.iter().flat_map(Broker::variables));
        // git gives up on a file that exists and cannot be read, and `/etc/gitconfig` can contain credentials.
        if command
            .as_std()
            .get_envs()
            .all(|(name, _)| name != "GIT_CONFIG_SYSTEM")
        {
            command.env("GIT_CONFIG_SYSTEM", "/dev/null");
        }
        let scratch = tempfile::tempdir()?;
        for variable in ["HOME", "TMPDIR"] {
            if command
                .as_std()
                .get_envs()
                .all(|(name, _)| name != variable)
            {
                command.env(variable, scratch.path());
            }
        }
        let has_network = self
            .addresses
            .as_ref()
            .is_none_or(|allowed| !allowed.is_empty());
        let (files, calls) = (
            self.files(project, scratch.path())?,
            filter::beside_host(has_network)?,
        );
        let runtime = tokio::runtime::Handle::current();
        let start = || {
            files.restrict_self().map_err(unenforced)?;
            seccompiler::apply_filter(&calls).map_err(unenforced)?;
            broker
                .iter()
                .try_for_each(Broker::restrict_self)
                .map_err(unenforced)?;
            let _inside = runtime.enter();
            Ok::<_, Failure>(command.spawn()?)
        };
        let started = std::thread::scope(|scope| scope.spawn(start).join());
        Ok((
            started.map_err(|_| "the thread that starts it has failed")??,
            Confined {
                _scratch: scratch,
                broker,
            },
        ))
    }

    fn files(&self, project: &Path, scratch: &Path) -> Result<RulesetCreated, Failure> {
        let (all, read) = (AccessFs::from_all(NEEDED), AccessFs::from_read(NEEDED));
        let write = all & !(AccessFs::MakeChar | AccessFs::MakeBlock);
        let mut rules = Ruleset::default()
            .set_compatibility(CompatLevel::HardRequirement)
            .handle_access(all)
            .map_err(unenforced)?
            // From Linux 6.12 on, the program cannot send signals to other programs either.
            .set_compatibility(CompatLevel::BestEffort)
            .scope(Scope::Signal)?
            .create()?
            .add_rules(path_beneath_rules(&self.needed, read))?
            .add_rules(path_beneath_rules([scratch, Path::new("/dev/null")], write))?;
        for grant in &self.granted {
            let access = if grant.access() == DirectoryAccess::ReadWrite {
                write
            } else {
                read
            };
            let folder = GrantedFolder::open(grant.clone(), project)?;
            rules = rules.add_rule(PathBeneath::new(folder.handle()?, access))?;
        }
        Ok(rules)
    }
}

/// From now on, this process can only compute, read its standard input, and write its standard output. This needs no Landlock.
///
/// # Errors
/// The kernel lacks seccomp.
pub fn confine_to_pipes() -> Result<(), String> {
    filter::only_pipes()
        .and_then(|calls| Ok(seccompiler::apply_filter_all_threads(&calls)?))
        .map_err(|why| format!("the host's kernel cannot confine a process with seccomp ({why})"))
}

/// Limits the memory of a process, and of each process that it starts from now on.
pub(crate) fn limit_memory(process: Pid, bytes: u64) -> std::io::Result<()> {
    let limit = Rlimit {
        current: Some(bytes),
        maximum: Some(bytes),
    };
    prlimit(Some(process), Resource::Data, limit)?;
    Ok(())
}

fn unenforced(error: impl std::fmt::Display) -> String {
    format!(
        "this kernel cannot enforce the confinement, which needs Linux 6.2 or later with Landlock and seccomp ({error})"
    )
}
