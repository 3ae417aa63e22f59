//! Confines the program of a server. Landlock limits its files, and a seccomp filter its sockets.
//!
//! Both apply to a thread and to everything that it starts. So a thread of its own restricts itself, starts the program, and ends.

use super::needs;
use landlock::{
    ABI, Access as _, AccessFs, CompatLevel, Compatible as _, PathBeneath, PathFd, Ruleset,
    RulesetAttr as _, RulesetCreated, RulesetCreatedAttr as _, Scope, path_beneath_rules,
};
use manes_engine::provider::GrantedFolder;
use manes_manifest::{Manifest, McpSection};
use manes_policy::grants::{DirectoryAccess, DirectoryGrant};
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule,
};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use tempfile::TempDir;
use tokio::process::{Child, Command};

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// The first version of Landlock that controls all ways to change the content of a file. Linux 6.2 has it.
const NEEDED: ABI = ABI::V3;
/// System calls that reach other processes, their keys or the kernel, or that would get around the filter.
const REFUSED: [i64; 23] = [
    libc::SYS_add_key,
    libc::SYS_bpf,
    libc::SYS_fanotify_init,
    libc::SYS_finit_module,
    libc::SYS_init_module,
    libc::SYS_io_uring_setup,
    libc::SYS_kexec_load,
    libc::SYS_keyctl,
    libc::SYS_msgctl,
    libc::SYS_msgrcv,
    libc::SYS_msgsnd,
    libc::SYS_open_by_handle_at,
    libc::SYS_perf_event_open,
    libc::SYS_pidfd_getfd,
    libc::SYS_process_vm_readv,
    libc::SYS_process_vm_writev,
    libc::SYS_ptrace,
    libc::SYS_request_key,
    libc::SYS_semctl,
    libc::SYS_semop,
    libc::SYS_semtimedop,
    libc::SYS_shmat,
    libc::SYS_shmctl,
];
/// Some kernels for x86-64 have each call a second time, with this bit in its number.
const X32: i64 = 0x4000_0000;
/// The numbers that only this second set has.
const ONLY_X32: std::ops::Range<i64> = 512..548;

/// What a confined program may use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Confinement {
    granted: Vec<DirectoryGrant>,
    /// The files and folders that it needs to start.
    needed: Vec<PathBuf>,
    has_network: bool,
}

impl Confinement {
    /// The confinement of the server `name`. `home` has the keys of the host.
    pub(super) fn new(
        manifest: &Manifest,
        name: &str,
        section: &McpSection,
        home: Option<&Path>,
    ) -> Result<Self, String> {
        let needed = needs::to_start(
            &section.command,
            &section.start_folder(&manifest.folder),
            &manifest.writable_directories(),
        );
        let ledger = manifest
            .ledger
            .as_ref()
            .map(|folder| manifest.resolve(folder));
        for own in [Some(&*manifest.folder), ledger.as_deref(), home]
            .into_iter()
            .flatten()
        {
            let own = own.canonicalize().unwrap_or_else(|_| own.to_owned());
            if let Some(around) = needed.iter().find(|path| own.starts_with(path)) {
                return Err(format!(
                    "cannot confine the program, because it needs {} to start, and would see {}; move that folder",
                    around.display(),
                    own.display()
                ));
            }
        }
        Ok(Self {
            granted: manifest.directories_of(name),
            needed,
            has_network: section.network == Some(true),
        })
    }

    /// Starts a program. Its home and its temporary files are in the returned folder. `project` is the manifest's folder.
    pub(super) fn spawn(
        &self,
        command: &mut Command,
        project: &Path,
    ) -> Result<(Child, TempDir), Failure> {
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
        let (files, calls) = (self.files(project, scratch.path())?, self.calls()?);
        let runtime = tokio::runtime::Handle::current();
        let start = || {
            files.restrict_self().map_err(unenforced)?;
            seccompiler::apply_filter(&calls).map_err(unenforced)?;
            let _inside = runtime.enter();
            Ok::<_, Failure>(command.spawn()?)
        };
        let started = std::thread::scope(|scope| scope.spawn(start).join());
        Ok((
            started.map_err(|_| "the thread that starts it has failed")??,
            scratch,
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
            rules = rules.add_rule(PathBeneath::new(PathFd::new(folder.path()?)?, access))?;
        }
        Ok(rules)
    }

    /// The filter refuses local sockets even with a network, because those of Docker or D-Bus would run anything.
    fn calls(&self) -> Result<BpfProgram, Failure> {
        let condition = |argument, test, value: i32| {
            SeccompCondition::new(
                argument,
                SeccompCmpArgLen::Dword,
                test,
                value.unsigned_abs().into(),
            )
        };
        let mut sockets = Vec::new();
        if self.has_network {
            let families = [libc::AF_INET, libc::AF_INET6]
                .map(|family| condition(0, SeccompCmpOp::Ne, family));
            sockets.push(SeccompRule::new(
                families.into_iter().collect::<Result<_, _>>()?,
            )?);
        }
        // Event loops need pairs of sockets, but one for datagrams can also send to any path.
        let mut pairs = vec![SeccompRule::new(vec![condition(
            0,
            SeccompCmpOp::Ne,
            libc::AF_UNIX,
        )?])?];
        for kind in [libc::SOCK_DGRAM, libc::SOCK_RAW] {
            pairs.push(SeccompRule::new(vec![condition(
                1,
                SeccompCmpOp::MaskedEq(0xf),
                kind,
            )?])?);
        }
        let mut rules =
            BTreeMap::from([(libc::SYS_socket, sockets), (libc::SYS_socketpair, pairs)]);
        let second: Vec<i64> = rules
            .keys()
            .copied()
            .chain(REFUSED)
            .chain(ONLY_X32)
            .map(|number| number | X32)
            .collect();
        rules.extend(
            REFUSED
                .into_iter()
                .chain(second)
                .map(|number| (number, Vec::new())),
        );
        let refusal = SeccompAction::Errno(libc::EPERM.unsigned_abs());
        Ok(SeccompFilter::new(
            rules,
            SeccompAction::Allow,
            refusal,
            std::env::consts::ARCH.try_into()?,
        )?
        .try_into()?)
    }
}

fn unenforced(error: impl std::fmt::Display) -> String {
    format!(
        "this kernel cannot enforce `directories` and `network`, which need Linux 6.2 or later with Landlock and seccomp ({error})"
    )
}
