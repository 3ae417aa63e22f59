//! Composes a server for WASI 0.3 with the host's adapter, as `guests/wasi3/README.md` describes.
//!
//! The result imports WASI 0.2, so grants, records and replays need to know nothing about 0.3. A ledger stores the composed component.

use super::{Compiler, LoadError, WasmEngine, structure};
use crate::content::http::HANDLER_0_3;
use manes_format::ids::Digest;
use std::borrow::Cow;
use std::error::Error;
use wac_graph::types::Package;
use wac_graph::{CompositionGraph, EncodeOptions};
use wasmparser::{BinaryReader, ComponentExportSectionReader, ComponentImportSectionReader};

/// `just components` builds these two.
const ADAPTER: &[u8] = include_bytes!("../../../wasi3/adapter.wasm");
const FRONT: &[u8] = include_bytes!("../../../wasi3/front.wasm");
/// The import and the export of the front.
pub(crate) const SCHEDULER: &str = "manes:wasi3/scheduler@0.1.0";
pub(crate) const SERVER: &str = "manes:wasi3/server@0.1.0";
/// The beginning of the last section of a composed component: its id and size, and its name. The digest of the server follows.
const ORIGIN: &[u8] = b"\x00\x2d\x0cmanes:origin";
const IMPORT_SECTION: u8 = 10;
const EXPORT_SECTION: u8 = 11;

/// The outermost sections with this id. Reading them skips all code.
fn sections(component: &[u8], wanted: u8) -> impl Iterator<Item = BinaryReader<'_>> {
    let mut rest = BinaryReader::new(component.get(8..).unwrap_or_default(), 0);
    let all = std::iter::from_fn(move || Some((rest.read_u8().ok()?, rest.read_reader().ok()?)));
    all.filter_map(move |(id, content)| (id == wanted).then_some(content))
}

fn is_server(component: &[u8]) -> bool {
    let lists = sections(component, EXPORT_SECTION).flat_map(ComponentExportSectionReader::new);
    let mut exports = lists.flat_map(|list| list.into_iter().map_while(Result::ok));
    exports.any(|export| {
        export
            .name
            .name
            .strip_prefix(HANDLER_0_3)
            .is_some_and(|rest| rest.starts_with('.'))
    })
}

/// True if a component needs the engine that runs tasks.
pub(crate) fn is_composed(component: &[u8]) -> bool {
    let lists = sections(component, IMPORT_SECTION).flat_map(ComponentImportSectionReader::new);
    let mut imports = lists.flat_map(|list| list.into_iter().map_while(Result::ok));
    imports.any(|import| import.name.name == SCHEDULER)
}

/// The digest of the server in a composed component.
pub(crate) fn origin(component: &[u8]) -> Option<Digest> {
    let (rest, digest) = component.split_last_chunk()?;
    rest.ends_with(ORIGIN).then_some(Digest(*digest))
}

/// The component that a host runs and stores for these bytes. Only a server for WASI 0.3 changes.
///
/// # Errors
/// Such a server does not fit the adapter, or composing it exceeds a limit.
pub fn adapted<'a>(wasm: &WasmEngine, bytes: &'a [u8]) -> Result<Cow<'a, [u8]>, LoadError> {
    if !is_server(bytes) {
        return Ok(Cow::Borrowed(bytes));
    }
    structure::check(bytes)?;
    let composed = match wasm.compiler() {
        Compiler::InProcess => compose(bytes).map_err(LoadError::Invalid)?,
        Compiler::Child(child) => child.compose(bytes)?,
    };
    Ok(Cow::Owned(composed))
}

pub(super) fn compose(server: &[u8]) -> Result<Vec<u8>, String> {
    let composed = link(server).map_err(|error| {
        let causes = std::iter::successors(Some(&*error), |error| (*error).source());
        let why = Vec::from_iter(causes.map(ToString::to_string)).join(": ");
        format!("it does not fit WASI 0.3.0, so build it with bindings for that version: {why}")
    })?;
    Ok([&composed, ORIGIN, &Digest::of(server).0].concat())
}

/// `0.3.0`, `0.3.2` and the release candidates name the same interface here. The check of types decides whether they fit.
fn plain(name: &str) -> &str {
    name.split_once("@0.3.").map_or(name, |(plain, _)| plain)
}

fn link(server: &[u8]) -> Result<Vec<u8>, Box<dyn Error>> {
    let mut graph = CompositionGraph::new();
    let mut offered = Vec::new();
    let parts = [
        ("part:adapter", ADAPTER),
        ("part:server", server),
        ("part:front", FRONT),
    ];
    for (name, bytes) in parts {
        let package = Package::from_bytes(name, None, bytes, graph.types_mut())?;
        let world = graph.types()[package.ty()].clone();
        let package = graph.register_package(package)?;
        let instance = graph.instantiate(package);
        // The server gets only WASI from the adapter, and gives only WASI to the front.
        let is_passed = |interface: &&String| name != "part:server" || is_newer(interface);
        for import in world.imports.keys().filter(is_passed) {
            let fits = |(_, export): &&(_, String)| plain(export) == plain(import);
            if let Some((from, export)) = offered.iter().rfind(fits) {
                let alias = graph.alias_instance_export(*from, export)?;
                graph.set_instantiation_argument(instance, import, alias)?;
            }
        }
        let exports = world.exports.keys().filter(is_passed);
        offered.extend(exports.map(|export| (instance, export.clone())));
    }
    let (front, _) = offered.last().ok_or("the front exports nothing")?;
    let entry = graph.alias_instance_export(*front, SERVER)?;
    graph.export(entry, SERVER)?;
    Ok(graph.encode(EncodeOptions::default())?)
}

/// True for an interface of WASI 0.3.
pub(crate) fn is_newer(interface: &str) -> bool {
    interface.starts_with("wasi:") && plain(interface) != interface
}

/// Says why a function that the adapter has left over cannot be called, and what to do instead.
#[must_use]
pub fn left_out(interface: &str) -> &'static str {
    match interface.split_once('/').filter(|_| is_newer(interface)) {
        Some(("wasi:filesystem", _)) => {
            "Manes lacks the files of WASI 0.3; use those of 0.2, as `std::fs` in Rust and `open` in Python do"
        }
        Some(("wasi:sockets", _)) => {
            "no component gets sockets; send requests with wasi:http/client"
        }
        _ => {
            "async functions, streams and futures cannot reach the host or a capability; use a synchronous interface, such as wasi:keyvalue, wasi:config or one of your own"
        }
    }
}
