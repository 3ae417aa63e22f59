//! Instances use the same memory one after the other.
//!
//! Goal: an instance never finds data of an earlier one. Method: the first instance writes to its
//! memory, the kernel moves that memory to swap, and the second instance reads it. On a machine
//! without swap, the pages stay in place. The test then prints SKIPPED for this step, and only the
//! rule in `clippy.toml` keeps the unsafe setting out.

use manes_tests::host::fresh_engine;
use rustix::mm::{Advice, madvise};
use wasmtime::{Instance, Module, Result, Store};

/// The first page of the memory comes from the module, and the others are empty.
const MODULE: &str = r#"(module (memory (export "memory") 1) (data (i32.const 0) "initial"))"#;

#[test]
fn an_instance_finds_no_data_of_the_previous_one() -> Result<()> {
    let engine = fresh_engine();
    let module = Module::new(engine.engine(), wat::parse_str(MODULE)?)?;
    let instantiate = || -> Result<_> {
        let mut store = Store::new(engine.engine(), ());
        store.set_fuel(u64::MAX)?;
        store.set_epoch_deadline(u32::MAX.into());
        let instance = Instance::new(&mut store, &module, &[])?;
        let memory = instance.get_memory(&mut store, "memory");
        Ok((store, memory.expect("the module exports its memory")))
    };

    let (mut store, memory) = instantiate()?;
    let (address, initial) = (memory.data_ptr(&store), memory.data(&store).to_vec());
    memory.data_mut(&mut store).fill(0xAB);
    swap_out(memory.data_mut(&mut store))?;
    drop(store);

    let (store, memory) = instantiate()?;
    assert_eq!(memory.data_ptr(&store), address, "the slot is another one");
    let bytes = memory.data(&store).iter().zip(&initial);
    let changed = bytes.filter(|(found, initial)| found != initial).count();
    assert_eq!(changed, 0, "bytes of the previous instance");
    Ok(())
}

#[expect(unsafe_code, reason = "`madvise` has no safe form")]
fn swap_out(memory: &mut [u8]) -> Result<()> {
    // The first line is a heading.
    if std::fs::read_to_string("/proc/swaps").map_or(0, |swaps| swaps.lines().count()) < 2 {
        eprintln!("SKIPPED: this machine has no swap");
        return Ok(());
    }
    // SAFETY: the range is the borrowed memory, and this advice does not change its content.
    unsafe {
        madvise(
            memory.as_mut_ptr().cast(),
            memory.len(),
            Advice::LinuxPageOut,
        )?
    };
    Ok(())
}
