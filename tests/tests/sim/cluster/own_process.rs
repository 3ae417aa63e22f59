//! Runs a simulation in a process in which nothing is random.
//!
//! tokio chooses at random which of several waiting tasks wakes up first, and hash maps have a random order. Both take their seeds
//! from `getrandom`, which the standard library lets a program replace. tokio also mixes in a counter of the process.

use anyhow::{Context as _, Result, ensure};
use std::cell::Cell;
use std::process::Command;

const VARIABLE: &str = "MANES_OWN_SEED";
const MARK: &str = "the result is ";

thread_local! {
    static SEED: Cell<Option<u64>> = const { Cell::new(None) };
}

/// # Safety
/// `buffer` has room for `length` bytes.
#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "this replaces a function of the C library")]
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut u8, length: usize, flags: u32) -> isize {
    let Some(seed) = SEED.get() else {
        // SAFETY: the arguments are those of the system call.
        return unsafe { libc::syscall(libc::SYS_getrandom, buffer, length, flags) } as isize;
    };
    let mut seed = manes_tests::Seed::new(seed);
    for place in 0..length {
        // SAFETY: the place is within the buffer.
        unsafe { buffer.add(place).write(seed.below(256) as u8) };
    }
    SEED.set(Some(seed.number()));
    length as isize
}

/// Starts `test` again in a new process, and returns the line that [`serve`] has computed there.
pub(super) fn run(test: &str, seed: u64) -> Result<String> {
    let output = Command::new(std::env::current_exe()?)
        .args([test, "--exact", "--nocapture"])
        .env(VARIABLE, seed.to_string())
        .output()?;
    ensure!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let printed = String::from_utf8(output.stdout)?;
    let line = printed.lines().find_map(|line| line.split_once(MARK));
    Ok(line.context("the process has not simulated")?.1.to_owned())
}

/// `None` unless [`run`] has started this process. Whatever depends on a cache belongs into `prepare`.
pub(super) fn serve<T: Send>(
    prepare: impl FnOnce() -> Result<T>,
    simulate: impl FnOnce(T, u64) -> Result<String> + Send,
) -> Option<Result<()>> {
    let seed = std::env::var(VARIABLE).ok()?.parse().ok()?;
    Some(prepare().and_then(|prepared| {
        let simulation = move || {
            SEED.set(Some(seed));
            simulate(prepared, seed)
        };
        let line = std::thread::scope(|scope| scope.spawn(simulation).join().expect("no panic"))?;
        println!("{MARK}{line}");
        Ok(())
    }))
}
