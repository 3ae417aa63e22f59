//! Generates agents with random code: valid components that import the interfaces of the host and
//! export a handler.
//!
//! `smith SEED` writes the components to standard output, each after its length (u32,
//! little-endian), until the reader closes the pipe. It is a separate program because `wasm-smith`
//! needs other features of crates that wasmtime uses. In the host's workspace, all of wasmtime
//! would be compiled a second time.

use anyhow::{Context as _, Result};
use arbitrary::Unstructured;
use std::fmt::Write as _;
use std::io::Write as _;
use std::path::Path;
use wasm_encoder::{CodeSection, Function, Module, RawSection};
use wasm_smith::Config;
use wasmparser::{ExternalKind, Parser, Payload, TypeRef};
use wit_component::{ComponentEncoder, StringEncoding, embed_component_metadata};
use wit_parser::abi::{AbiVariant, WasmSignature, WasmType};
use wit_parser::{Resolve, TypeDefKind, WorldId, WorldItem};

/// The imports and exports of the agents.
const WORLD: &str = "package fuzz:stranger;
world stranger {
    include manes:agent/agent@0.1.0;
    import wasi:io/poll@0.2.12;
    import wasi:io/streams@0.2.12;
    import wasi:clocks/monotonic-clock@0.2.12;
    import wasi:clocks/wall-clock@0.2.12;
    import wasi:random/random@0.2.12;
    import wasi:cli/environment@0.2.12;
    import wasi:cli/exit@0.2.12;
    import wasi:cli/stdin@0.2.12;
    import wasi:cli/stdout@0.2.12;
    import wasi:filesystem/types@0.2.12;
    import wasi:filesystem/preopens@0.2.12;
    import wasi:http/types@0.2.12;
    import wasi:http/outgoing-handler@0.2.12;
}";

/// Maximum number of random bytes for one module. More bytes give longer functions.
const BYTES_MAX: u64 = 8 << 10;
/// The address at which the host writes the texts of an event. The texts may overlap.
const TEXTS_AT: i32 = 1024;

fn main() -> Result<()> {
    let seed = std::env::args()
        .nth(1)
        .context("usage: smith SEED")?
        .parse()?;
    let (resolve, world) = world()?;
    let shape = wat::parse_str(shape(&resolve, world)?)?;
    let mut random = Random(seed);
    let mut out = std::io::stdout().lock();
    loop {
        let bytes: Vec<u8> = (0..random.number() % BYTES_MAX)
            .map(|_| random.number().to_le_bytes()[0])
            .collect();
        let component = component(&resolve, world, &shape, &bytes)?;
        let length = u32::try_from(component.len())?.to_le_bytes();
        if out
            .write_all(&length)
            .and_then(|()| out.write_all(&component))
            .is_err()
        {
            return Ok(());
        }
    }
}

/// The random number generator SplitMix64.
struct Random(u64);

impl Random {
    fn number(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let z = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }
}

fn world() -> Result<(Resolve, WorldId)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut resolve = Resolve::default();
    resolve.push_dir(root.join("host/core/engine/wit"))?;
    resolve.push_file(root.join("wit/agent.wit"))?;
    let package = resolve.push_str("stranger.wit", WORLD)?;
    let world = resolve.select_world(&[package], None)?;
    Ok((resolve, world))
}

/// Returns a core module with the imports and exports of the world, as text.
fn shape(resolve: &Resolve, world: WorldId) -> Result<String> {
    let mut imports = String::new();
    let mut exports = String::new();
    for (key, item) in &resolve.worlds[world].imports {
        let WorldItem::Interface { id, .. } = item else {
            continue;
        };
        let module = resolve.name_world_key(key);
        for (name, function) in &resolve.interfaces[*id].functions {
            let signature = signature(&resolve.wasm_signature(AbiVariant::GuestImport, function));
            writeln!(imports, "(import {module:?} {name:?} (func {signature}))")?;
        }
        for (name, ty) in &resolve.interfaces[*id].types {
            if matches!(resolve.types[*ty].kind, TypeDefKind::Resource) {
                writeln!(
                    imports,
                    "(import {module:?} \"[resource-drop]{name}\" (func (param i32)))"
                )?;
            }
        }
    }
    for (key, item) in &resolve.worlds[world].exports {
        let WorldItem::Interface { id, .. } = item else {
            continue;
        };
        for (name, function) in &resolve.interfaces[*id].functions {
            let signature = signature(&resolve.wasm_signature(AbiVariant::GuestExport, function));
            writeln!(
                exports,
                "(func (export \"{}#{name}\") {signature} unreachable)",
                resolve.name_world_key(key)
            )?;
        }
    }
    let realloc =
        "(func (export \"cabi_realloc\") (param i32 i32 i32 i32) (result i32) unreachable)";
    Ok(format!(
        "(module {imports} {exports} {realloc} (memory (export \"memory\") 1))"
    ))
}

fn signature(signature: &WasmSignature) -> String {
    let list = |word: &str, types: &[WasmType]| {
        let types = types.iter().map(|ty| match ty {
            WasmType::I64 | WasmType::PointerOrI64 => " i64",
            WasmType::F32 => " f32",
            WasmType::F64 => " f64",
            WasmType::I32 | WasmType::Pointer | WasmType::Length => " i32",
        });
        if types.len() == 0 {
            String::new()
        } else {
            format!("({word}{})", types.collect::<String>())
        }
    };
    list("param", &signature.params) + &list("result", &signature.results)
}

fn component(resolve: &Resolve, world: WorldId, shape: &[u8], bytes: &[u8]) -> Result<Vec<u8>> {
    let config = Config {
        available_imports: Some(shape.to_vec()),
        exports: Some(shape.to_vec()),
        max_imports: 20,
        // The shape above exports one memory, and the engine accepts only one in a module.
        max_memories: 0,
        // The host's engine disables these features.
        exceptions_enabled: false,
        gc_enabled: false,
        memory64_enabled: false,
        shared_everything_threads_enabled: false,
        threads_enabled: false,
        ..Config::default()
    };
    let module = wasm_smith::Module::new(config, &mut Unstructured::new(bytes))?;
    let mut module = with_memory(&module.to_bytes())?;
    embed_component_metadata(&mut module, resolve, world, StringEncoding::UTF8)?;
    ComponentEncoder::default().module(&module)?.encode()
}

/// Replaces `cabi_realloc` with a function that returns valid memory. With a random function, the
/// host could not pass any event.
fn with_memory(module: &[u8]) -> Result<Vec<u8>> {
    let mut out = Module::new();
    let mut imported = 0;
    let mut realloc = None;
    let mut code = None;
    for payload in Parser::new(0).parse_all(module) {
        let payload = payload?;
        match &payload {
            Payload::ImportSection(imports) => {
                for import in imports.clone().into_imports() {
                    imported += u32::from(matches!(import?.ty, TypeRef::Func(_)));
                }
            }
            Payload::ExportSection(exports) => {
                for export in exports.clone() {
                    let export = export?;
                    let found = export.kind == ExternalKind::Func && export.name == "cabi_realloc";
                    realloc = realloc.or_else(|| found.then(|| export.index - imported));
                }
            }
            Payload::CodeSectionStart { .. } => code = Some(CodeSection::new()),
            Payload::CodeSectionEntry(body) => {
                let code = code.as_mut().context("a function before its section")?;
                if Some(code.len()) == realloc {
                    let mut function = Function::new([]);
                    function.instructions().i32_const(TEXTS_AT).end();
                    code.function(&function);
                } else {
                    code.raw(body.as_bytes());
                }
                continue;
            }
            _ => {}
        }
        if let Some((id, range)) = payload
            .as_section()
            .filter(|(id, _)| *id != wasm_encoder::SectionId::Code as u8)
        {
            if let Some(code) = code.take() {
                out.section(&code);
            }
            out.section(&RawSection {
                id,
                data: &module[range],
            });
        }
    }
    if let Some(code) = code {
        out.section(&code);
    }
    Ok(out.finish())
}
