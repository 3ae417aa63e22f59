//! Compiles components, and limits the cost.
//!
//! The author of a component decides how much time and memory its compilation takes. So a host
//! compiles in a separate process, which it can stop. That process writes the compiled code into
//! the host's cache, and the host loads it from there. The host itself never compiles a component
//! that is missing in the cache.

mod cost;
mod functions;
mod process;

pub use cost::CompileLimits;
pub use process::{serve, serve_composing};

use super::{LoadError, WasmEngine, structure};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use parking_lot::Mutex;
use sha2::{Digest as _, Sha256};
use std::fs::File;
use std::hash::{Hash as _, Hasher};
use std::io::{ErrorKind, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use wasmtime::Engine;
use wasmtime::component::Component;

/// The first bytes of a file in the cache. wasmtime compresses these files.
const ZSTD: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];

/// The process that compiles components.
#[derive(Debug, Clone, Default)]
pub enum Compiler {
    /// This process, without any limits. This is for tests and for trusted components.
    #[default]
    InProcess,
    /// A separate process for each component, one at a time.
    Child(Arc<CompilerProcess>),
}

/// How to start the process that compiles.
#[derive(Debug)]
pub struct CompilerProcess {
    /// The program. It must call [`serve`] if its first argument is `compile`, and [`serve_composing`] for `compose`.
    program: PathBuf,
    /// The folder for compiled code. The engine must use the same folder.
    cache: PathBuf,
    /// Held during a compilation, because the costs of several compilations would add up.
    turn: Mutex<()>,
}

impl Compiler {
    /// Compiles each component in a process of `program`, which writes into `cache`. The engine has
    /// to use the same cache.
    #[must_use]
    pub fn child(program: PathBuf, cache: PathBuf) -> Self {
        Self::Child(Arc::new(CompilerProcess {
            program,
            cache,
            turn: Mutex::new(()),
        }))
    }

    pub(super) fn program(&self) -> Option<&Path> {
        match self {
            Self::InProcess => None,
            Self::Child(child) => Some(&child.program),
        }
    }
}

/// Compiles the component in `bytes`. If it is only the code of an interpreter, `split_from` is the size of the whole.
pub(crate) fn compile(
    wasm: &WasmEngine,
    bytes: &[u8],
    split_from: Option<usize>,
) -> Result<Component, LoadError> {
    let engine = wasm.engine_for(bytes, split_from)?;
    match wasm.compiler() {
        Compiler::InProcess => structure::check(bytes)?,
        Compiler::Child(child) => child.fill_cache(engine, bytes, split_from)?,
    }
    // `from_binary` accepts neither the text format nor precompiled code. It loads compiled code
    // only from the cache, by the hash of the bytes.
    Component::from_binary(engine, bytes).map_err(|error| LoadError::invalid(format!("{error:#}")))
}

impl CompilerProcess {
    /// Composes a server for WASI 0.3, whose types can also take any amount of work.
    pub(super) fn compose(&self, bytes: &[u8]) -> Result<Vec<u8>, LoadError> {
        let _turn = self.turn.lock();
        self.run("compose", bytes, None)
    }

    /// Makes sure that the cache has the code of `bytes`.
    fn fill_cache(
        &self,
        engine: &Engine,
        bytes: &[u8],
        split_from: Option<usize>,
    ) -> Result<(), LoadError> {
        let name = cached_name(engine, bytes);
        if is_cached(&self.cache, &name) {
            return Ok(());
        }
        structure::check(bytes)?;
        let _turn = self.turn.lock();
        // Another thread may have compiled the same component in the meantime.
        if is_cached(&self.cache, &name) {
            return Ok(());
        }
        self.run("compile", bytes, split_from)?;
        if !is_cached(&self.cache, &name) {
            // A process that ended while it was writing leaves a file behind, which keeps other
            // processes from writing.
            remove_unfinished(&self.cache, &name);
            self.run("compile", bytes, split_from)?;
        }
        if is_cached(&self.cache, &name) {
            Ok(())
        } else {
            Err(LoadError::NotCached {
                cache: self.cache.clone(),
            })
        }
    }
}

/// The name of the file in wasmtime's cache that has the code of `bytes`.
///
/// wasmtime does not tell whether its cache has an entry, and it compiles missing entries. So this
/// function computes the same hash as wasmtime: over the engine's settings, the bytes, and two
/// options that are not used here. If another version of wasmtime computes another hash, the host
/// finds nothing and loads nothing, and a test fails.
fn cached_name(engine: &Engine, bytes: &[u8]) -> String {
    let mut hasher = Sha(Sha256::new());
    (
        engine.precompile_compatibility_hash(),
        bytes,
        None::<&[u8]>,
        None::<&str>,
    )
        .hash(&mut hasher);
    URL_SAFE_NO_PAD.encode(hasher.0.finalize())
}

/// The possible paths of a cache file. The cache has a folder for each version of wasmtime.
fn places(cache: &Path, name: &str) -> impl Iterator<Item = PathBuf> {
    let versions = std::fs::read_dir(cache.join("modules"))
        .into_iter()
        .flatten()
        .flatten();
    versions.map(move |version| version.path().join(name))
}

/// True if the cache has the code. A power failure can leave an empty file in the cache. Such a
/// file is deleted, because wasmtime would ignore it and compile in this process.
fn is_cached(cache: &Path, name: &str) -> bool {
    places(cache, name).any(|file| {
        let mut start = [0; ZSTD.len()];
        let whole = match File::open(&file).and_then(|mut code| code.read_exact(&mut start)) {
            Ok(()) => start == ZSTD,
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => false,
            // The file is missing, or it cannot be read now.
            Err(_) => return false,
        };
        if !whole {
            let _missing = std::fs::remove_file(&file);
        }
        whole
    })
}

fn remove_unfinished(cache: &Path, name: &str) {
    for file in places(cache, &format!("{name}.wip-atomic-write-mod")) {
        let _gone = std::fs::remove_file(file);
    }
}

/// Computes the SHA-256 of all data that is hashed.
struct Sha(Sha256);

impl Hasher for Sha {
    /// This value is not used, because 64 bits are too few.
    fn finish(&self) -> u64 {
        0
    }

    fn write(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_a_power_failure_emptied_is_not_taken_for_compiled_code() {
        let cache = tempfile::tempdir().unwrap();
        let version = cache.path().join("modules/wasmtime-1");
        std::fs::create_dir_all(&version).unwrap();
        for (name, content) in [
            ("empty", &[][..]),
            ("zeroes", &[0; 100]),
            ("code", b"\x28\xb5\x2f\xfd and more"),
        ] {
            std::fs::write(version.join(name), content).unwrap();
            assert_eq!(is_cached(cache.path(), name), name == "code");
            assert_eq!(
                version.join(name).exists(),
                name == "code",
                "the file would count as compiled code later"
            );
        }
        assert!(!is_cached(cache.path(), "missing"));
    }
}
