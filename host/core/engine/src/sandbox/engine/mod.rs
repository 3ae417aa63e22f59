//! The engine: the wasmtime configuration for all components, and its fingerprint.
//!
//! Invariant: with the same fingerprint and the same inputs, two runs have the same calls, outcomes
//! and fuel. Every feature that could make two runs differ is off: variable NaN bits, relaxed SIMD,
//! threads, garbage collection.
//!
//! Guests are interrupted by epochs. A thread advances the engine's epoch every millisecond while
//! instances exist, and a guest that notices the change lets other guests run. This does not change any result. Fuel only
//! measures how much a guest computed.
//!
//! Fuel is set after the instance is created, and is compared only between equal engines. If the host ended an
//! attempt (fuel, deadline, limit), the replay compares the calls before that, and then gives the attempt only
//! the rest of the recorded fuel and about one second more. Memory growth within the limit succeeds or ends the
//! attempt. It returns -1 only above the maximum that the component itself declares.
//!
//! A slot of the instance pool clears the changed pages that it keeps, and returns the others to the kernel.
//! wasmtime finds these pages with `pagemap_scan`, also if they are in swap or the kernel is moving them.
//! wasmtime cannot combine its pool with [memories of the host](super::memory), so interpreters run in a second engine. It differs
//! only in where memories come from, and in avoiding rare vector instructions.
//!
//! Servers for WASI 0.3 run in a third engine, which supports tasks and is created on first use. In the other two, that support
//! would change the fuel and slow down every import.

mod compile;
mod epochs;
mod interpreter;
pub mod lines;
mod load_error;
mod structure;
pub mod wasi3;

pub(crate) use compile::compile;
pub use compile::{CompileLimits, Compiler, serve, serve_composing};
pub(crate) use epochs::Interruptible;
pub(crate) use interpreter::{Interpreter, MainMemory};
pub use load_error::{COMPONENT_BYTES_MAX, LoadError, NAME_BYTES_MAX};
pub(crate) use structure::components_with_code;
pub use wasi3::adapted;

use crate::limits;
use crate::sandbox::memory::{MEMORY_BYTES_MAX, Memories};
use crate::sandbox::start::Starts;
use crate::scheduling::capacity::{Capacity, WORKING_INSTANCES};
use crate::scheduling::quota::Quotas;
use manes_format::ids::Digest;
use std::hash::{Hash as _, Hasher};
use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use thiserror::Error;
use wasmtime::component::Component;
use wasmtime::{
    Cache, CacheConfig, CacheStore, Config, Enabled, Engine, InstanceAllocationStrategy,
    PoolingAllocationConfig,
};

/// The number of live instances in the pool of a host: for the attempts that run, and for those that wait.
const POOL_INSTANCES: u32 = WORKING_INSTANCES + 5120;
/// The same number for commands that run one attempt at a time. Creating and freeing a large pool
/// takes milliseconds.
const SMALL_POOL_INSTANCES: u32 = 64;
/// The memory that an unused slot of the pool clears and keeps for the next instance. Most agents use less.
/// The pool never returns it, so with more a host would stay at the peak of each burst.
const KEPT_MEMORY_BYTES: usize = 64 << 10;
/// The same for a table.
const KEPT_TABLE_BYTES: usize = 4 << 10;
/// The same for a stack. An ordinary attempt uses less, mostly for the host's own calls.
const KEPT_STACK_BYTES: usize = 52 << 10;
/// The number of unused slots that may wait for another instance of the component that used them
/// last.
const WARM_SLOTS: u32 = 32;
/// The tables that the pool has for each of its instances.
const TABLES_PER_INSTANCE: u32 = 4;
/// The maximum number of core instances in one component. Language runtimes have up to a dozen.
const CORE_INSTANCES_MAX: u32 = 64;
const MEMORIES_MAX: u32 = 8;
/// The most frames in the stack of a guest. A panic in Rust takes a dozen by itself.
const FRAMES_MAX: usize = 48;
/// Names what orders the tasks of a server for WASI 0.3: the exact version of wasmtime, and that of `sandbox/idle.rs`.
const SCHEDULER: &[u8] = b"48.0.12 1";

/// The engine could not be created.
#[derive(Debug, Error)]
#[error("failed to set up WebAssembly: {source}")]
pub struct EngineError {
    pub source: wasmtime::Error,
}

/// Compiles and runs components.
#[derive(Clone)]
pub struct WasmEngine {
    engine: Engine,
    /// For code whose memories the host supplies.
    for_images: Engine,
    for_tasks: Arc<LazyEngine>,
    /// The folder for compiled code and images.
    cache: Option<Arc<Path>>,
    fingerprint: Digest,
    quotas: Quotas,
    compiler: Compiler,
    shared: Arc<interpreter::Loaded>,
    pub(super) starts: Arc<Starts>,
}

/// An engine that is created on first use, with its settings and the size of its pool.
struct LazyEngine(OnceLock<Result<Engine, String>>, Config, Option<u32>);

impl std::fmt::Debug for WasmEngine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("WasmEngine")
            .field("fingerprint", &self.fingerprint)
            .finish_non_exhaustive()
    }
}

impl WasmEngine {
    /// Creates an engine that keeps compiled code in the folder `cache`, if it is given. The folder
    /// must belong to the host alone. Its code comes from the host's compiler, or from a package whose digest is a part of `manes`.
    ///
    /// # Errors
    /// Fails if wasmtime refuses the configuration, the machine or the cache folder.
    pub fn new(cache: Option<&Path>) -> Result<Self, EngineError> {
        Self::with_room(cache, Some(POOL_INSTANCES), None)
    }

    /// Creates an engine for a host that ends with its command. It has the same room, but maps each instance on demand,
    /// because creating the pool takes longer than a short flow.
    ///
    /// # Errors
    /// As for [`WasmEngine::new`].
    pub fn without_pool(cache: Option<&Path>) -> Result<Self, EngineError> {
        Self::with_room(cache, None, None)
    }

    /// Creates an engine for a command that runs at most one attempt at a time.
    ///
    /// # Errors
    /// As for [`WasmEngine::new`].
    pub fn with_small_pool(cache: Option<&Path>) -> Result<Self, EngineError> {
        Self::with_room(cache, Some(SMALL_POOL_INSTANCES), None)
    }

    /// Creates an engine for the process that compiles. `functions` has the compiled functions of earlier components.
    fn for_compiling(
        cache: &Path,
        functions: Option<Arc<dyn CacheStore>>,
    ) -> Result<Self, EngineError> {
        Self::with_room(Some(cache), Some(SMALL_POOL_INSTANCES), functions)
    }

    fn with_room(
        cache: Option<&Path>,
        instances: Option<u32>,
        functions: Option<Arc<dyn CacheStore>>,
    ) -> Result<Self, EngineError> {
        let failed = |source| EngineError { source };
        let mut config = config(cache, functions).map_err(failed)?;
        let engine = pooled(&config, instances).map_err(failed)?;
        let mut for_tasks = config.clone();
        for_tasks
            .concurrency_support(true)
            .wasm_component_model_async(true);
        config
            .with_host_memory(Arc::new(Memories))
            .memory_init_cow(false);
        avoid_rare_instructions(&mut config);
        let for_images = Engine::new(&config).map_err(failed)?;
        let fingerprint = fingerprint(&engine, &[]);
        epochs::advance(&[&engine, &for_images]).map_err(|source| failed(source.into()))?;
        Ok(Self {
            engine,
            for_images,
            for_tasks: Arc::new(LazyEngine(OnceLock::new(), for_tasks, instances)),
            cache: cache.map(Arc::from),
            fingerprint,
            quotas: Quotas::of_process(instances.unwrap_or(POOL_INSTANCES)),
            compiler: Compiler::InProcess,
            shared: Arc::default(),
            starts: Arc::default(),
        })
    }

    /// Uses `compiler` for components. The default is to compile in this process.
    #[must_use]
    pub fn with_compiler(self, compiler: Compiler) -> Self {
        Self { compiler, ..self }
    }

    /// Changes the room for attempts that wait.
    #[must_use]
    pub fn with_capacity(mut self, change: impl FnOnce(Capacity) -> Capacity) -> Self {
        self.quotas.capacity = change(self.quotas.capacity);
        self
    }

    pub(crate) const fn compiler(&self) -> &Compiler {
        &self.compiler
    }

    /// The wasmtime engine.
    #[must_use]
    pub const fn engine(&self) -> &Engine {
        &self.engine
    }

    /// The engine for a whole component, or for the code that was split from one.
    fn engine_for(&self, bytes: &[u8], split_from: Option<usize>) -> Result<&Engine, LoadError> {
        let LazyEngine(engine, config, instances) = &*self.for_tasks;
        let create = || {
            let engine = pooled(config, *instances).map_err(|error| format!("{error:#}"))?;
            epochs::advance(&[&engine]).map_err(|error| error.to_string())?;
            Ok(engine)
        };
        match split_from {
            Some(_) => Ok(&self.for_images),
            None if wasi3::is_composed(bytes) => (engine.get_or_init(create).as_ref())
                .map_err(|why| LoadError::Invalid(format!("cannot set up WASI 0.3: {why}"))),
            None => Ok(&self.engine),
        }
    }

    /// The fingerprint for the components of one of its engines.
    pub(super) fn fingerprint_of(&self, engine: &Engine) -> Digest {
        match self.for_tasks.0.get() {
            Some(Ok(own)) if Engine::same(own, engine) => fingerprint(engine, SCHEDULER),
            _ => self.fingerprint,
        }
    }

    /// A digest of version, settings and target. Fuel is comparable only between engines with the
    /// same fingerprint.
    #[must_use]
    pub const fn fingerprint(&self) -> Digest {
        self.fingerprint
    }

    /// The quotas that all guests of this engine share.
    #[must_use]
    pub const fn quotas(&self) -> &Quotas {
        &self.quotas
    }
}

fn pooled(config: &Config, instances: Option<u32>) -> wasmtime::Result<Engine> {
    let Some(instances) = instances else {
        return Engine::new(config);
    };
    let mut pooled = config.clone();
    pooled.allocation_strategy(InstanceAllocationStrategy::Pooling(pool(instances)));
    // Otherwise each stack of the pool keeps all pages that a deep recursion has used.
    pooled.async_stack_zeroing(true);
    // Some machines limit the address space. Instances are then created on demand, which is
    // slower and otherwise the same.
    Engine::new(&pooled).or_else(|_| Engine::new(config))
}

/// Makes the code equal for all x86-64 processors with AVX2, so that the packages can provide it for interpreters.
fn avoid_rare_instructions(config: &mut Config) {
    if cfg!(target_arch = "x86_64") {
        for set in "_vnni 512bitalg 512dq 512f 512vbmi 512vl 512vnni".split(' ') {
            // SAFETY: code that does without these vector instructions also runs on a processor that supports them.
            #[expect(unsafe_code, reason = "other flags could make the code unsound")]
            unsafe {
                config.cranelift_flag_set(&format!("has_avx{set}"), "false");
            }
        }
    }
}

fn config(
    cache: Option<&Path>,
    functions: Option<Arc<dyn CacheStore>>,
) -> wasmtime::Result<Config> {
    let mut config = Config::new();
    config.wasm_component_model(true);
    config.consume_fuel(true);
    config.epoch_interruption(true);
    config.cranelift_nan_canonicalization(true);
    config.relaxed_simd_deterministic(true);
    config.concurrency_support(false);
    config.wasm_threads(false);
    config.shared_memory(false);
    config.wasm_gc(false);
    config.wasm_function_references(false);
    config.wasm_exceptions(false);
    config.wasm_memory64(false);
    config.memory_init_cow(true);
    config.wasm_backtrace_max_frames(NonZeroUsize::new(FRAMES_MAX));
    if let Some(functions) = functions {
        config.enable_incremental_compilation(functions)?;
    }
    if let Some(folder) = cache {
        let mut cache = CacheConfig::new();
        cache.with_directory(folder);
        config.cache(Some(Cache::new(cache)?));
    }
    Ok(config)
}

fn pool(instances: u32) -> PoolingAllocationConfig {
    let mut pool = PoolingAllocationConfig::new();
    pool.total_component_instances(instances);
    pool.total_core_instances(instances * CORE_INSTANCES_MAX);
    pool.total_memories(instances);
    pool.total_tables(instances * TABLES_PER_INSTANCE);
    pool.total_stacks(instances);
    pool.async_stack_keep_resident(KEPT_STACK_BYTES);
    pool.max_unused_warm_slots(WARM_SLOTS);
    pool.max_core_instances_per_component(CORE_INSTANCES_MAX);
    pool.max_memories_per_component(MEMORIES_MAX);
    pool.max_tables_per_component(CORE_INSTANCES_MAX);
    pool.max_memory_size(MEMORY_BYTES_MAX);
    pool.table_elements(limits::TABLE_ELEMENTS_MAX);
    pool.table_keep_resident(KEPT_TABLE_BYTES);
    // Pages that stay in memory save page faults for the next instance. With this system call, wasmtime clears only
    // the pages that were changed. Without the call, clearing takes longer than the page faults. A page that the call
    // misses would show the data of one instance to the next, so run `just test-fresh-memory` after an update.
    if manes_system::os::is_linux() && PoolingAllocationConfig::is_pagemap_scan_available() {
        pool.pagemap_scan(Enabled::Yes);
        pool.linear_memory_keep_resident(KEPT_MEMORY_BYTES);
    }
    pool
}

/// The number of the pool's instances whose memories or tables one instance of `component` takes.
pub(crate) fn pool_share(component: &Component) -> u32 {
    let share = component.resources_required().map(|needs| {
        needs
            .num_memories
            .max(needs.num_tables.div_ceil(TABLES_PER_INSTANCE))
    });
    share.unwrap_or_default().max(1)
}

fn fingerprint(engine: &Engine, scheduler: &[u8]) -> Digest {
    /// Collects the data that wasmtime hashes for its own compatibility check.
    #[derive(Default)]
    struct Sink(Vec<u8>);
    impl Hasher for Sink {
        fn finish(&self) -> u64 {
            0
        }
        fn write(&mut self, bytes: &[u8]) {
            self.0.extend_from_slice(bytes);
        }
    }
    let mut sink = Sink::default();
    engine.precompile_compatibility_hash().hash(&mut sink);
    sink.write(scheduler);
    Digest(manes_format::ids::hash(
        "engine",
        &[b"wasmtime 48", &sink.0],
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_the_scheduler_follows_the_version_of_wasmtime() {
        let version = str::from_utf8(SCHEDULER)
            .unwrap()
            .split(' ')
            .next()
            .unwrap();
        let pinned = format!("\nwasmtime = {{ version = \"={version}\"");
        assert!(include_str!("../../../../../../Cargo.toml").contains(&pinned));
    }

    #[test]
    fn a_component_counts_with_all_its_memories_and_tables() {
        let engine = WasmEngine::with_small_pool(None).unwrap();
        for (item, count, share) in [
            ("", 1, 1),
            ("(memory 1)", 2, 2),
            ("(table 1 funcref)", 9, 3),
        ] {
            let instances = "(core instance (instantiate 0))".repeat(count);
            let text = format!("(component (core module {item}) {instances})");
            assert_eq!(
                pool_share(&Component::new(engine.engine(), text).unwrap()),
                share
            );
        }
    }
}
