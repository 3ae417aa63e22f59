//! The threads that interrupt guests. They sleep while the process has no instance, so an idle host does not wake every millisecond.

use parking_lot::{Condvar, Mutex};
use std::thread;
use std::time::Duration;
use wasmtime::{Engine, EngineWeak};

/// The time that a guest computes before other guests run. A switch takes about a microsecond. With
/// many running guests, each one waits for the turns of all others.
const EPOCH: Duration = Duration::from_millis(1);
/// A sleeping thread looks this often whether its engines still exist.
const NAP: Duration = Duration::from_secs(5);

static INSTANCES: Mutex<usize> = Mutex::new(0);
static CREATED: Condvar = Condvar::new();

/// The epochs of all engines advance while such a value exists.
pub(crate) struct Interruptible(());

impl Interruptible {
    pub(crate) fn new() -> Self {
        *INSTANCES.lock() += 1;
        CREATED.notify_all();
        Self(())
    }
}

impl Drop for Interruptible {
    fn drop(&mut self) {
        *INSTANCES.lock() -= 1;
    }
}

/// Starts the thread that advances the epochs of the engines. The thread ends with the last one.
pub(super) fn advance(engines: &[&Engine]) -> std::io::Result<()> {
    let engines = Vec::from_iter(engines.iter().map(|engine| engine.weak()));
    let advance = move || {
        while engines
            .iter()
            .filter_map(EngineWeak::upgrade)
            .inspect(Engine::increment_epoch)
            .count()
            > 0
        {
            CREATED.wait_while_for(&mut INSTANCES.lock(), |instances| *instances == 0, NAP);
            thread::sleep(EPOCH);
        }
    };
    thread::Builder::new()
        .name("manes-epochs".to_owned())
        .spawn(advance)
        .map(drop)
}
