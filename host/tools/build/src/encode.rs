//! Makes a component of a core module, and links the HTTP client into components that use it.

use crate::world::World;
use anyhow::{Context as _, Result};
use manes_format::ids::Digest;
use wac_graph::types::Package;
use wac_graph::{CompositionGraph, EncodeOptions};
use wit_component::ComponentEncoder;

/// Implements `manes:http/client` with `wasi:http`. `just components` builds it from
/// `guests/capabilities/http-client`.
const HTTP_CLIENT: &[u8] = include_bytes!("../http-client.wasm");
/// Implements it so that the host sees each request as a whole.
const WHOLE_REQUESTS: &str = include_str!("../adapter/whole-requests.wat");
const HTTP_INTERFACE: &str = "manes:http/client@";

/// The functions of WASI preview 1 for compilers that do not know components.
const ADAPTER: &str = include_str!("../adapter/adapter.wat");
const ADAPTER_WIT: &str = include_str!("../adapter/adapter.wit");
/// The module that the adapter replaces.
const PREVIEW_1: &str = "wasi_snapshot_preview1";

/// The digest of all code that builds add to components.
pub(crate) fn digest() -> Digest {
    Digest::of(
        &[
            HTTP_CLIENT,
            WHOLE_REQUESTS.as_bytes(),
            ADAPTER.as_bytes(),
            ADAPTER_WIT.as_bytes(),
        ]
        .concat(),
    )
}

/// Makes a component of a core module that has the imports and exports of the world.
///
/// # Errors
/// The module does not match the world.
pub(crate) fn encode(mut module: Vec<u8>, world: &World) -> Result<Vec<u8>> {
    world.embed(&mut module)?;
    let mut adapter = wat::parse_str(ADAPTER)?;
    World::parse(ADAPTER_WIT)?.embed(&mut adapter)?;
    let mut encoder = ComponentEncoder::default()
        .validate(true)
        .module(&module)
        .context("the module does not match its interfaces")?
        .adapter(PREVIEW_1, &adapter)?;
    encoder.encode()
}

/// Links the HTTP client into a component that imports it. Other components stay as they are.
///
/// # Errors
/// The component is invalid.
pub(crate) fn link_http(component: Vec<u8>, sends_whole: bool) -> Result<Vec<u8>> {
    let mut graph = CompositionGraph::new();
    let package = Package::from_bytes(
        "manes:component",
        None,
        component.clone(),
        graph.types_mut(),
    )?;
    let world = &graph.types()[package.ty()];
    if !world
        .imports
        .keys()
        .any(|name| name.starts_with(HTTP_INTERFACE))
    {
        return Ok(component);
    }
    let socket = graph.register_package(package)?;
    let client = match sends_whole {
        true => wat::parse_str(WHOLE_REQUESTS)?,
        false => HTTP_CLIENT.to_vec(),
    };
    let client = Package::from_bytes("manes:http-client", None, client, graph.types_mut())?;
    let client = graph.register_package(client)?;
    wac_graph::plug(&mut graph, vec![client], socket)?;
    Ok(graph.encode(EncodeOptions::default())?)
}
