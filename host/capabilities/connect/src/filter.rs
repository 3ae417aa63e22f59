//! The seccomp filter. It is assembled here because `seccompiler` has no action for a listener.

use libc::{BPF_JEQ, BPF_JGE, BPF_JSET, seccomp_data, sock_filter};
use std::io;
use std::mem::offset_of;

const REFUSE: u32 = libc::SECCOMP_RET_ERRNO | libc::EPERM as u32;
/// Some kernels for x86-64 have each call a second time, from this number on.
const X32: u32 = 0x4000_0000;
/// Options that route packets through other hosts, or start a connection outside of `connect`.
const OPTIONS: [(i32, i32); 6] = [
    (libc::IPPROTO_IP, libc::IP_OPTIONS),
    (libc::IPPROTO_IPV6, libc::IPV6_RTHDR),
    (libc::IPPROTO_IPV6, libc::IPV6_2292RTHDR),
    (libc::IPPROTO_IPV6, libc::IPV6_2292PKTOPTIONS),
    (libc::IPPROTO_TCP, libc::TCP_FASTOPEN_CONNECT),
    (libc::IPPROTO_TCP, libc::TCP_ULP),
];

/// An offset in `seccomp_data`, a comparison, and a value.
type Test = (usize, u32, u32);

pub(crate) fn program() -> io::Result<Vec<sock_filter>> {
    // The kernel's `AUDIT_ARCH_*`, both little-endian.
    let architecture = match std::env::consts::ARCH {
        "x86_64" => 0xc000_003e,
        "aarch64" => 0xc000_00b7,
        _ => return Err(io::Error::other("`connect` needs x86-64 or aarch64")),
    };
    let mut rules = rule(&[(offset_of!(seccomp_data, nr), BPF_JGE, X32)], REFUSE);
    for number in [libc::SYS_socket, libc::SYS_connect] {
        rules.extend(rule(&[call(number)], libc::SECCOMP_RET_USER_NOTIF));
    }
    for number in [libc::SYS_bind, libc::SYS_listen, libc::SYS_io_uring_setup] {
        rules.extend(rule(&[call(number)], REFUSE));
    }
    for (number, index, flag) in [
        (libc::SYS_sendto, 3, libc::MSG_FASTOPEN),
        (libc::SYS_sendmsg, 2, libc::MSG_FASTOPEN),
        (libc::SYS_sendmmsg, 3, libc::MSG_FASTOPEN),
        // Once the broker is gone, a listener of the program's own could let its calls through.
        (
            libc::SYS_seccomp,
            1,
            libc::SECCOMP_FILTER_FLAG_NEW_LISTENER as i32,
        ),
    ] {
        rules.extend(rule(
            &[call(number), argument(index, BPF_JSET, flag)],
            REFUSE,
        ));
    }
    for (level, option) in OPTIONS {
        let (level, option) = (argument(1, BPF_JEQ, level), argument(2, BPF_JEQ, option));
        rules.extend(rule(&[call(libc::SYS_setsockopt), level, option], REFUSE));
    }
    rules.extend(rule(&[], libc::SECCOMP_RET_ALLOW));
    let mut program = when(
        rules,
        &(offset_of!(seccomp_data, arch), BPF_JEQ, architecture),
    );
    program.extend(rule(&[], libc::SECCOMP_RET_KILL_PROCESS));
    Ok(program)
}

fn call(number: i64) -> Test {
    (offset_of!(seccomp_data, nr), BPF_JEQ, number as u32)
}

/// Tests the lower half of an argument, which is all that the kernel reads of an `int`.
fn argument(index: usize, comparison: u32, value: i32) -> Test {
    (
        offset_of!(seccomp_data, args) + 8 * index,
        comparison,
        value as u32,
    )
}

/// Ends with `action` if all tests hold.
fn rule(tests: &[Test], action: u32) -> Vec<sock_filter> {
    tests
        .iter()
        .rfold(vec![instruction(libc::BPF_RET, action, 0)], when)
}

/// Skips `body` unless the test holds.
fn when(body: Vec<sock_filter>, &(offset, comparison, value): &Test) -> Vec<sock_filter> {
    let test = vec![
        instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, offset as u32, 0),
        instruction(libc::BPF_JMP | comparison, value, 1),
        instruction(libc::BPF_JMP | libc::BPF_JA, body.len() as u32, 0),
    ];
    [test, body].concat()
}

fn instruction(code: u32, k: u32, jt: u8) -> sock_filter {
    let code = code as u16;
    sock_filter { code, jt, jf: 0, k }
}
