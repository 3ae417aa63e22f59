//! The interpreters of programs. A host loads each one once, and those with equal code share it.

use super::{LoadError, MEMORIES_MAX, WasmEngine, compile, pool_share};
use crate::sandbox::memory::split::Split;
use manes_format::ids::Digest;
use manes_system::os::memory::{Image, map_from_disk};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::path::Path;
use std::sync::{Arc, Weak};
use wasmtime::component::Component;

/// A smaller component starts faster from the pool, like the driver of native programs.
const SPLIT_BYTES_MIN: usize = 1 << 20;

type ByDigest<T> = Mutex<HashMap<Digest, Weak<T>>>;

/// What the programs of a host use now.
#[derive(Default)]
pub(super) struct Loaded {
    interpreters: ByDigest<Interpreter>,
    code: ByDigest<Component>,
}

pub(crate) struct Interpreter {
    pub(crate) code: Arc<Component>,
    /// `None` if `code` is the whole component, whose instances come from the pool.
    pub(crate) memory: Option<MainMemory>,
}

/// The memory that was split from the code.
pub(crate) struct MainMemory {
    pub(crate) image: Arc<Image>,
    /// The size that the code declares for it, in bytes.
    pub(crate) declared: usize,
    /// The folder for its images.
    pub(crate) folder: Option<Arc<Path>>,
}

impl Interpreter {
    pub(crate) fn load(
        wasm: &WasmEngine,
        digest: Digest,
        bytes: &[u8],
    ) -> Result<Arc<Self>, LoadError> {
        shared(&wasm.shared.interpreters, digest, || {
            match Self::split(wasm, bytes) {
                Ok(Some(split)) => Ok(split),
                // The whole component decides what is invalid.
                Ok(None) | Err(LoadError::Invalid(_)) => Ok(Self {
                    code: compile(wasm, bytes, None)?.into(),
                    memory: None,
                }),
                Err(error) => Err(error),
            }
        })
    }

    fn split(wasm: &WasmEngine, bytes: &[u8]) -> Result<Option<Self>, LoadError> {
        let Some(split) = (bytes.len() >= SPLIT_BYTES_MIN)
            .then(|| Split::of(bytes))
            .flatten()
        else {
            return Ok(None);
        };
        let code = shared(&wasm.shared.code, Digest::of(&split.code), || {
            let code = compile(wasm, &split.code, Some(bytes.len()))?;
            Ok(on_disk(wasm, &code).unwrap_or(code))
        })?;
        let memories = code
            .resources_required()
            .map(|needs| needs.num_memories as usize);
        if memories != Some(split.memories) || pool_share(&code) > MEMORIES_MAX {
            return Ok(None);
        }
        let image = Image::new(wasm.cache.as_deref(), split.size, &split.content)
            .map_err(LoadError::NoImage)?;
        let memory = Some(MainMemory {
            image: image.into(),
            declared: split.declared,
            folder: wasm.cache.clone(),
        });
        Ok(Some(Self { code, memory }))
    }
}

/// The same code, mapped from a file, because a program never runs most of its interpreter. A disk may be full, or forbid execution.
#[expect(unsafe_code, reason = "wasmtime trusts compiled code")]
fn on_disk(wasm: &WasmEngine, code: &Component) -> Option<Component> {
    map_from_disk(
        wasm.cache.as_deref()?,
        || code.serialize().ok(),
        // SAFETY: the file contains what this engine has just serialised, and never changes.
        |file| unsafe { Component::deserialize_file(code.engine(), file) }.ok(),
    )
}

fn shared<T>(
    all: &ByDigest<T>,
    digest: Digest,
    load: impl FnOnce() -> Result<T, LoadError>,
) -> Result<Arc<T>, LoadError> {
    let all = || all.lock();
    let known = all().get(&digest).and_then(Weak::upgrade);
    let loaded = known.map_or_else(|| load().map(Arc::new), Ok)?;
    all().insert(digest, Arc::downgrade(&loaded));
    Ok(loaded)
}
