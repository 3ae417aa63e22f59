//! Runs a simulation in a process in which nothing is random.
//!
//! tokio chooses at random which of several waiting tasks wakes up first, and hash maps have a random order. Both take their seeds
//! from `getrandom`, which the standard library lets a program replace. tokio also mixes in a counter of the process.

use anyhow::{Context as _, Result, ensure};
use manes_engine::scheduling::threads::AgentThreads;
use parking_lot::{Condvar, Mutex};
use std::cell::Cell;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Builder;

const VARIABLE: &str = "MANES_OWN_SEED";
const THREADS_BEGIN_WITHIN: Duration = Duration::from_millis(500);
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

/// The first host of a process starts the threads for streams, and each of them advances tokio's counter when it begins.
fn start_lasting_threads() -> Result<()> {
    let runtime = Builder::new_current_thread().build()?;
    runtime.block_on(async { AgentThreads::new() })?;
    std::thread::sleep(THREADS_BEGIN_WITHIN);
    Ok(())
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
        start_lasting_threads()?;
        let simulation = move || {
            SEED.set(Some(seed));
            simulate(prepared, seed)
        };
        let line = std::thread::scope(|scope| scope.spawn(simulation).join().expect("no panic"))?;
        println!("{MARK}{line}");
        Ok(())
    }))
}

/// Lets the blocking tasks of a runtime run only while it has nothing else to do, and holds it up meanwhile.
#[derive(Default)]
pub(super) struct BlockingTurns(Arc<(Mutex<Turn>, Condvar)>);

#[derive(Default)]
struct Turn {
    threads: usize,
    is_theirs: bool,
}

impl BlockingTurns {
    pub(super) fn apply<'a>(&self, builder: &'a mut Builder) -> &'a mut Builder {
        let [named, started, stopped, parked] = [(); 4].map(|()| self.0.clone());
        builder
            .max_blocking_threads(1)
            .thread_keep_alive(Duration::ZERO)
            .thread_name_fn(move || {
                named.0.lock().threads += 1;
                String::new()
            })
            .on_thread_start(move || {
                started
                    .1
                    .wait_while(&mut started.0.lock(), |turn| !turn.is_theirs)
            })
            .on_thread_stop(move || {
                stopped.0.lock().threads -= 1;
                stopped.1.notify_all();
            })
            .on_thread_park(move || {
                let mut turn = parked.0.lock();
                turn.is_theirs = true;
                parked.1.notify_all();
                parked.1.wait_while(&mut turn, |turn| turn.threads > 0);
                turn.is_theirs = false;
            })
    }
}

/// A runtime that ends waits for its threads.
impl Drop for BlockingTurns {
    fn drop(&mut self) {
        let mut turn = self.0.0.lock();
        turn.is_theirs = true;
        self.0.1.notify_all();
        // Otherwise a waiting task would race with the runtime's end.
        self.0.1.wait_while(&mut turn, |turn| turn.threads > 0);
    }
}
