//! The seccomp filters of confined programs.

use super::Failure;
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule,
};
use std::collections::BTreeMap;

/// System calls that reach other processes, their keys or the kernel, or that would get around the filter.
const REFUSED: [i64; 15] = [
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
    libc::SYS_request_key,
];
/// The calls of debuggers and databases. Only an attended cell gets them: they stay inside of it, and its attendant counts the segments.
const SHARING: [i64; 8] = [
    libc::SYS_process_vm_readv,
    libc::SYS_process_vm_writev,
    libc::SYS_ptrace,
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

/// A call without rules always matches.
type Rules = BTreeMap<i64, Vec<SeccompRule>>;

/// For a program in the host's network. It gets no local sockets, because those of Docker or D-Bus would run anything.
pub(super) fn beside_host(has_network: bool) -> Result<BpfProgram, Failure> {
    // A broker restricts them further.
    let sockets = has_network.then(|| other_family(&[libc::AF_INET, libc::AF_INET6]));
    // Event loops need pairs of sockets, but one for datagrams can also send to any path.
    let mut pairs = vec![other_family(&[libc::AF_UNIX])?];
    for kind in [libc::SOCK_DGRAM, libc::SOCK_RAW] {
        pairs.push(SeccompRule::new(vec![condition(
            1,
            SeccompCmpOp::MaskedEq(0xf),
            kind,
        )?])?);
    }
    let sockets = Vec::from_iter(sockets.transpose()?);
    let rules = [(libc::SYS_socket, sockets), (libc::SYS_socketpair, pairs)];
    refusing(
        always(REFUSED)
            .chain(always(SHARING))
            .chain(rules)
            .collect(),
        libc::EPERM,
    )
}

pub(super) fn in_namespaces() -> Result<BpfProgram, Failure> {
    in_own_network(&SHARING)
}

/// For a program in its own network. Further families of sockets, such as vsock, would lead out of it.
fn in_own_network(refused: &[i64]) -> Result<BpfProgram, Failure> {
    let sockets = other_family(&[
        libc::AF_INET,
        libc::AF_INET6,
        libc::AF_NETLINK,
        libc::AF_UNIX,
    ])?;
    refusing(
        always(REFUSED.iter().chain(refused).copied())
            .chain([(libc::SYS_socket, vec![sockets])])
            .collect(),
        libc::EPERM,
    )
}

/// For the commands of an attended cell. In a namespace of their own, they could mount a file system that no limit covers.
/// The same holds for segments of System V, and a filter cannot read the flags of `clone3`.
pub(super) fn attended() -> Result<[BpfProgram; 3], Failure> {
    let has_flag = SeccompCmpOp::MaskedEq(libc::CLONE_NEWIPC.unsigned_abs().into());
    let rule = SeccompRule::new(vec![condition(0, has_flag, libc::CLONE_NEWIPC)?])?;
    let namespaces = [libc::SYS_clone, libc::SYS_unshare].map(|call| (call, vec![rule.clone()]));
    Ok([
        in_own_network(&[libc::SYS_fsopen, libc::SYS_mount])?,
        refusing(namespaces.into(), libc::EPERM)?,
        refusing(always([libc::SYS_clone3]).collect(), libc::ENOSYS)?,
    ])
}

/// For root on an image, who is the only user that the kernel knows there. Installers and servers fail if they cannot name another
/// one, so these calls succeed without an effect.
pub(super) fn with_one_user() -> Result<BpfProgram, Failure> {
    #[cfg(target_arch = "x86_64")]
    const OLDER: [i64; 2] = [libc::SYS_chown, libc::SYS_lchown];
    #[cfg(not(target_arch = "x86_64"))]
    const OLDER: [i64; 0] = [];
    let changes = always([
        libc::SYS_fchown,
        libc::SYS_fchownat,
        libc::SYS_setgid,
        libc::SYS_setgroups,
        libc::SYS_setregid,
        libc::SYS_setresgid,
        libc::SYS_setresuid,
        libc::SYS_setreuid,
        libc::SYS_setuid,
    ]);
    refusing(changes.chain(always(OLDER)).collect(), 0)
}

/// For a program that may start threads, but no process. A filter cannot read the flags of `clone3`, so that call seems to be missing.
pub(super) fn without_processes() -> Result<[BpfProgram; 2], Failure> {
    #[cfg(target_arch = "x86_64")]
    const FORKS: [i64; 2] = [libc::SYS_fork, libc::SYS_vfork];
    #[cfg(not(target_arch = "x86_64"))]
    const FORKS: [i64; 0] = [];
    let thread = SeccompCmpOp::MaskedEq(libc::CLONE_THREAD.unsigned_abs().into());
    let process = SeccompRule::new(vec![condition(0, thread, 0)?])?;
    Ok([
        refusing(
            always(FORKS)
                .chain([(libc::SYS_clone, vec![process])])
                .collect(),
            libc::EPERM,
        )?,
        refusing(always([libc::SYS_clone3]).collect(), libc::ENOSYS)?,
    ])
}

/// For a parser. Unlike the other filters, this one lists what is allowed.
pub(super) fn only_pipes() -> Result<BpfProgram, Failure> {
    let computing = always([
        libc::SYS_brk,
        libc::SYS_clock_gettime,
        libc::SYS_exit,
        libc::SYS_exit_group,
        libc::SYS_futex,
        libc::SYS_getrandom,
        libc::SYS_gettimeofday,
        libc::SYS_madvise,
        libc::SYS_mprotect,
        libc::SYS_mremap,
        libc::SYS_munmap,
        libc::SYS_restart_syscall,
        libc::SYS_rt_sigaction,
        libc::SYS_rt_sigprocmask,
        libc::SYS_rt_sigreturn,
        libc::SYS_sched_yield,
        libc::SYS_sigaltstack,
        // A thread of the allocator may still be starting.
        libc::SYS_rseq,
        libc::SYS_set_robust_list,
    ]);
    let anonymous = SeccompCmpOp::MaskedEq(libc::MAP_ANONYMOUS.unsigned_abs().into());
    let mut rules: Rules = computing.collect();
    for (call, only) in [
        (
            libc::SYS_read,
            condition(0, SeccompCmpOp::Eq, libc::STDIN_FILENO)?,
        ),
        (
            libc::SYS_write,
            condition(0, SeccompCmpOp::Eq, libc::STDOUT_FILENO)?,
        ),
        (
            libc::SYS_mmap,
            condition(3, anonymous, libc::MAP_ANONYMOUS)?,
        ),
    ] {
        rules.insert(call, vec![SeccompRule::new(vec![only])?]);
    }
    let refusal = SeccompAction::Errno(libc::EPERM.unsigned_abs());
    Ok(SeccompFilter::new(
        rules,
        refusal,
        SeccompAction::Allow,
        std::env::consts::ARCH.try_into()?,
    )?
    .try_into()?)
}

fn always(calls: impl IntoIterator<Item = i64>) -> impl Iterator<Item = (i64, Vec<SeccompRule>)> {
    calls.into_iter().map(|number| (number, Vec::new()))
}

fn condition(argument: u8, test: SeccompCmpOp, value: i32) -> Result<SeccompCondition, Failure> {
    Ok(SeccompCondition::new(
        argument,
        SeccompCmpArgLen::Dword,
        test,
        value.unsigned_abs().into(),
    )?)
}

fn other_family(allowed: &[i32]) -> Result<SeccompRule, Failure> {
    let differs = allowed
        .iter()
        .map(|family| condition(0, SeccompCmpOp::Ne, *family));
    Ok(SeccompRule::new(differs.collect::<Result<_, _>>()?)?)
}

fn refusing(mut rules: Rules, error: i32) -> Result<BpfProgram, Failure> {
    let second = Vec::from_iter(
        rules
            .keys()
            .copied()
            .chain(ONLY_X32)
            .map(|number| number | X32),
    );
    rules.extend(always(second));
    let refusal = SeccompAction::Errno(error.unsigned_abs());
    Ok(SeccompFilter::new(
        rules,
        SeccompAction::Allow,
        refusal,
        std::env::consts::ARCH.try_into()?,
    )?
    .try_into()?)
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::io::Read as _;

    #[test]
    fn a_parser_gets_no_file_socket_or_process() {
        let path = std::env::current_exe().unwrap();
        let mut inherited = File::open(&path).unwrap();
        let confined = || {
            seccompiler::apply_filter(&super::only_pipes().unwrap()).unwrap();
            [
                File::open(&path).err(),
                inherited.read_exact(&mut [0]).err(),
                std::net::TcpListener::bind("127.0.0.1:0").err(),
                std::process::Command::new("true").status().err(),
            ]
        };
        let errors = std::thread::scope(|scope| scope.spawn(confined).join().unwrap());
        assert_eq!(
            errors.map(|error| error?.raw_os_error()),
            [Some(libc::EPERM); 4]
        );
    }
}
