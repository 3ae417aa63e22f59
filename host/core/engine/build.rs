//! Generates the WASI bridge: a component that imports WASI 0.2 and exports it again.
//!
//! `wasmtime-wasi` and `wasmtime-wasi-http` implement WASI as typed Rust functions in a `Linker`,
//! and only a guest can call these functions. The host has to call them with values whose types it
//! knows only at run time. An instance of the bridge makes this possible. Each of its exports
//! passes its arguments to the import of the same name. The resource types on both sides are the
//! same, so a handle that one export returns can be passed to any other export.
//!
//! The build writes these files to `OUT_DIR`:
//!
//! - `bridge.wasm`: the bridge;
//! - `bridge_functions.rs`: an expression, `&[(interface, function), …]`, with all exports in
//!   order;
//! - `bridge_resources.rs`: an expression, `&[(interface, resource), …]`, with the interface that
//!   defines each resource;
//! - `contract.wasm`: a component without code that imports all interfaces of the host. The host
//!   refuses a guest that imports one of them with other types.
//!
//! The bridge is built only from the WIT files in `wit/`, and never from the types of a guest.

#[path = "build/component.rs"]
mod component;
#[path = "build/glue.rs"]
mod glue;
#[path = "build/types.rs"]
mod types;
#[path = "build/world.rs"]
mod world;

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::{env, error, fs, result};

/// The result of a build step. cargo shows the message of an error.
type Result<T> = result::Result<T, Box<dyn error::Error>>;

/// The WIT file with the contract between host and agents.
const AGENT_WIT: &str = "../../../wit/agent.wit";
/// The WIT file for the driver of native programs.
const PROCESS_WIT: &str = "process.wit";

fn main() -> ExitCode {
    match generate() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("cannot generate the WASI bridge: {error}");
            ExitCode::FAILURE
        }
    }
}

fn generate() -> Result<()> {
    // cargo watches a directory together with everything in it.
    for path in ["build.rs", "build", "wit", AGENT_WIT, PROCESS_WIT] {
        println!("cargo:rerun-if-changed={path}");
    }
    let root = directory("CARGO_MANIFEST_DIR")?;
    let out = directory("OUT_DIR")?;

    let (resolve, world) = world::load(&root.join("wit"), "bridge")?;
    let interfaces = world::interfaces(&resolve, world)?;
    let text = component::generate(&resolve, &interfaces)?;
    // The text stays next to the binary. It helps if the generated component is refused.
    fs::write(out.join("bridge.wat"), &text)?;
    let binary = wat::parse_str(&text)?;
    // The assembler does not validate the component, but decoding does. An error in the build is
    // better than an error when a host starts.
    wit_parser::decoding::decode(&binary).map_err(|error| format!("{error:#}"))?;
    fs::write(out.join("bridge.wasm"), binary)?;

    write_pairs(&out.join("bridge_functions.rs"), &interfaces, |interface| {
        interface.definition.functions.keys().cloned().collect()
    })?;
    write_pairs(&out.join("bridge_resources.rs"), &interfaces, |interface| {
        world::resources(&resolve, interface)
    })?;

    let (wasi, world) = world::load(&root.join("wit"), "contract")?;
    let mut text = component::imports(&wasi, &world::interfaces(&wasi, world)?)?;
    for (file, names) in [
        (AGENT_WIT, &["log", "context"][..]),
        (PROCESS_WIT, &["process"]),
    ] {
        let (own, package) = world::package(&root.join(file))?;
        text.push_str(&component::imports(
            &own,
            &world::named(&own, package, names)?,
        )?);
    }
    fs::write(
        out.join("contract.wasm"),
        wat::parse_str(format!("(component\n{text})\n"))?,
    )?;
    Ok(())
}

/// The directory in the environment variable `name`, which cargo sets.
fn directory(name: &str) -> Result<PathBuf> {
    let value = env::var_os(name).ok_or_else(|| format!("cargo did not set {name}"))?;
    Ok(PathBuf::from(value))
}

/// Writes a Rust expression that lists (interface, name) for each name that `names` returns.
fn write_pairs(
    path: &Path,
    interfaces: &[world::WitInterface<'_>],
    names: impl Fn(&world::WitInterface<'_>) -> Vec<String>,
) -> Result<()> {
    let mut text = String::from("&[\n");
    for interface in interfaces {
        for name in names(interface) {
            writeln!(text, "    ({:?}, {name:?}),", interface.id)?;
        }
    }
    text.push_str("]\n");
    fs::write(path, text)?;
    Ok(())
}
