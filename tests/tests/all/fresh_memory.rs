//! Instances use the same memory one after the other.
//!
//! Goal: an instance never finds data of an earlier one. The engine asks the kernel which pages an instance has
//! changed, and clears only these. So the answer must include pages that are in swap, or that the kernel is moving.
//!
//! Method: one instance fills its memory, and the next one compares the same memory with its initial content.
//! `just test-fresh-memory` runs these tests with swap and with the rights that they need.

mod lanes;

use manes_engine::sandbox::engine::WasmEngine;
use manes_tests::host::fresh_engine;
use manes_tests::skipped::{leave_to, skip};
use rustix::mm::{Advice, madvise};
use std::fs;
use std::io::Write as _;
use std::sync::atomic::{AtomicBool, Ordering};
use wasmtime::{Instance, Module, Result, Store};

/// The first page of the memory comes from the module, and the others are empty.
const MODULE: &str = r#"(module (memory (export "memory") 1) (data (i32.const 0) "initial"))"#;
/// The variable with which `just test-fresh-memory` says that the tests have swap, and may compact all memory.
const PREPARED: &str = "MANES_TEST_COMPACTION";
/// The number of instances while the kernel compacts memory.
const INSTANCES: usize = 300_000;

struct Instances {
    engine: WasmEngine,
    module: Module,
    /// The address and the content of the first instance's memory.
    first: Option<(usize, Vec<u8>)>,
}

impl Instances {
    fn new() -> Result<Self> {
        let engine = fresh_engine();
        let module = Module::new(engine.engine(), wat::parse_str(MODULE)?)?;
        Ok(Self {
            engine,
            module,
            first: None,
        })
    }

    /// Checks the memory of a new instance, fills it, and passes it to `before_end`.
    fn next(&mut self, before_end: impl FnOnce(&mut [u8]) -> Result<()>) -> Result<()> {
        let mut store = Store::new(self.engine.engine(), ());
        store.set_fuel(u64::MAX)?;
        store.set_epoch_deadline(u32::MAX.into());
        let instance = Instance::new(&mut store, &self.module, &[])?;
        let memory = instance.get_memory(&mut store, "memory");
        let memory = memory.expect("an export").data_mut(&mut store);
        let address = memory.as_ptr().addr();
        let (first, initial) = self.first.get_or_insert_with(|| (address, memory.to_vec()));
        assert_eq!(address, *first, "the slot is another one");
        assert!(memory == initial, "bytes of the previous instance");
        memory.fill(0xAB);
        before_end(memory)
    }
}

#[test]
fn an_instance_finds_no_data_of_the_previous_one() -> Result<()> {
    let mut instances = Instances::new()?;
    instances.next(|_| Ok(()))?;
    instances.next(|_| Ok(()))
}

#[test]
fn pages_in_swap_are_cleared() -> Result<()> {
    let mut instances = Instances::new()?;
    // The first instance gets new pages, and the second one gets pages that were cleared and kept.
    instances.next(swap_out)?;
    instances.next(swap_out)?;
    instances.next(|_| Ok(()))
}

/// Moves the memory to swap, or skips the test if the kernel leaves it in place.
#[expect(unsafe_code, reason = "`madvise` has no safe form")]
fn swap_out(memory: &mut [u8]) -> Result<()> {
    let (start, length) = (memory.as_mut_ptr().cast(), memory.len());
    // SAFETY: the range is the borrowed memory, and this advice does not change its content.
    unsafe { madvise(start, length, Advice::LinuxPageOut) }?;
    let status = fs::read_to_string("/proc/self/status")?;
    let swapped = status.lines().find_map(|line| line.strip_prefix("VmSwap:"));
    if swapped.is_none_or(|size| size.trim() == "0 kB") {
        match std::env::var_os(PREPARED) {
            Some(_) => skip("use a kernel that moves pages to swap on request"),
            None => leave_to("test-fresh-memory"),
        }
    }
    Ok(())
}

#[test]
fn pages_that_the_kernel_moves_are_cleared() -> Result<()> {
    let mut instances = Instances::new()?;
    while_compacting(|| (0..INSTANCES).try_for_each(|_| instances.next(|_| Ok(()))))
}

fn while_compacting(check: impl FnOnce() -> Result<()>) -> Result<()> {
    // Compaction slows the whole machine down, so it happens only on request.
    if std::env::var_os(PREPARED).is_none() {
        leave_to("test-fresh-memory");
        return Ok(());
    }
    let mut compact = fs::File::create("/proc/sys/vm/compact_memory")?;
    let has_ended = std::sync::Arc::new(AtomicBool::new(false));
    let compacting = std::thread::spawn({
        let has_ended = has_ended.clone();
        move || {
            while !has_ended.load(Ordering::Relaxed) {
                compact.write_all(b"1").expect("a compaction");
            }
        }
    });
    let checked = check();
    has_ended.store(true, Ordering::Relaxed);
    compacting.join().expect("the compaction works");
    checked
}
