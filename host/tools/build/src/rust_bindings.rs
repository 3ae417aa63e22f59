//! Bindings for Rust: the SDK's own, and those for the `wit` folder of a project.
//!
//! The bindings are written into source files, because the macro of `wit-bindgen` would add a minute to
//! the first build of each project.

use crate::world::World;
use anyhow::{Context as _, Result};
use std::collections::BTreeMap;
use std::path::Path;
use wit_bindgen_core::{Files, WorldGenerator as _};
use wit_bindgen_rust::{Opts, WithOption};
use wit_parser::{Resolve, WorldId};

/// The runtime functions that bindings call.
const RUNTIME: &str = "manes_sdk::bindings::rt";
const HEADER: &str = "// Written by `manes build` from the folder `wit`. Changes are lost.\n\
                      #![allow(warnings, clippy::all, clippy::pedantic, clippy::restriction, reason = \"generated code\")]\n";

const AGENT: &str = "agent.wit";
/// The packages that others may use.
const USED: [&str; 3] = [AGENT, "llm/llm.wit", "tools/tools.wit"];

/// One module of bindings in the SDK.
struct SdkModule {
    /// Name of the module.
    name: &'static str,
    /// WIT file below the folder `wit`.
    wit: &'static str,
    world: &'static str,
    /// Name of the macro that exports an implementation.
    export_macro: Option<&'static str>,
    /// Interfaces that another module already has.
    with: &'static [(&'static str, &'static str)],
}

const SDK_MODULES: [SdkModule; 10] = [
    SdkModule {
        name: "agent",
        wit: AGENT,
        world: "agent",
        export_macro: Some("export_agent"),
        with: &[],
    },
    SdkModule {
        name: "provider",
        wit: AGENT,
        world: "provider",
        export_macro: Some("export_provider"),
        // Both worlds import the same two interfaces.
        with: &[
            (
                "manes:agent/log@0.1.0",
                "crate::bindings::agent::manes::agent::log",
            ),
            (
                "manes:agent/context@0.1.0",
                "crate::bindings::agent::manes::agent::context",
            ),
        ],
    },
    SdkModule {
        name: "llm",
        wit: "llm/llm.wit",
        world: "llm-user",
        export_macro: None,
        with: &[],
    },
    SdkModule {
        name: "memory",
        wit: "memory/memory.wit",
        world: "memory-user",
        export_macro: None,
        with: &[],
    },
    SdkModule {
        name: "schedule",
        wit: "schedule/schedule.wit",
        world: "schedule-user",
        export_macro: None,
        with: &[],
    },
    SdkModule {
        name: "flow",
        wit: "flow/flow.wit",
        world: "task-user",
        export_macro: None,
        with: &[(
            "manes:agent/types@0.1.0",
            "crate::bindings::agent::manes::agent::types",
        )],
    },
    SdkModule {
        name: "http",
        wit: "http/http.wit",
        world: "http-user",
        export_macro: None,
        with: &[],
    },
    SdkModule {
        name: "tools_user",
        wit: "tools/tools.wit",
        world: "tools-user",
        export_macro: None,
        with: &[],
    },
    SdkModule {
        name: "tools_server",
        wit: "tools/tools.wit",
        world: "tools-server",
        export_macro: Some("export_toolbox"),
        with: &[],
    },
    SdkModule {
        name: "calls",
        wit: "calls/calls.wit",
        world: "calls-user",
        export_macro: None,
        // A started call has the same types as a call that waits.
        with: &[
            (
                "manes:llm/chat@0.1.0",
                "crate::bindings::llm::manes::llm::chat",
            ),
            (
                "manes:tools/tool-types@0.1.0",
                "crate::bindings::tools_user::manes::tools::tool_types",
            ),
            (
                "manes:tools/tools@0.1.0",
                "crate::bindings::tools_user::manes::tools::tools",
            ),
            (
                "manes:calls/http-calls@0.1.0/request",
                "crate::bindings::http::manes::http::client::Request",
            ),
            (
                "manes:calls/http-calls@0.1.0/response",
                "crate::bindings::http::manes::http::client::Response",
            ),
            (
                "manes:calls/http-calls@0.1.0/error",
                "crate::bindings::http::manes::http::client::Error",
            ),
        ],
    },
];

/// The modules `bindings::NAME` of the SDK, by name. `wit` is the folder with the contract.
///
/// # Errors
/// A file cannot be read, or its WIT is invalid.
pub fn of_sdk(wit: &Path) -> Result<BTreeMap<&'static str, String>> {
    let generated = SDK_MODULES.iter().map(|module| {
        let mut resolve = Resolve::default();
        for used in USED.iter().take_while(|used| **used != module.wit) {
            resolve.push_path(wit.join(used))?;
        }
        let (package, _) = resolve.push_path(wit.join(module.wit))?;
        let world = resolve.select_world(&[package], Some(module.world))?;
        let with = |(interface, path): &(&str, &str)| {
            let path = WithOption::Path((*path).to_owned());
            ((*interface).to_owned(), path)
        };
        let options = Opts {
            pub_export_macro: module.export_macro.is_some(),
            export_macro_name: module.export_macro.map(str::to_owned),
            default_bindings_module: Some(format!("manes_sdk::bindings::{}", module.name)),
            with: module.with.iter().map(with).collect(),
            additional_derive_attributes: vec!["PartialEq".to_owned()],
            runtime_path: Some(RUNTIME.to_owned()),
            ..Opts::default()
        };
        Ok((module.name, generate(&mut resolve, world, options)?))
    });
    generated.collect()
}

/// The bindings for the worlds in a project's `wit` folder.
///
/// # Errors
/// The WIT is invalid.
pub fn of_project(wit: &Path) -> Result<String> {
    let (mut resolve, world) = World::of_project("bindings", wit)?.into_parts();
    let options = Opts {
        generate_all: true,
        runtime_path: Some(RUNTIME.to_owned()),
        ..Opts::default()
    };
    let text = generate(&mut resolve, world, options)?;
    Ok(format!("{HEADER}{text}"))
}

fn generate(resolve: &mut Resolve, world: WorldId, options: Opts) -> Result<String> {
    let mut files = Files::default();
    options.build().generate(resolve, world, &mut files)?;
    let (_, text) = files.iter().next().context("no bindings were generated")?;
    Ok(String::from_utf8(text.to_vec())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// With `MANES_UPDATE` set, this test writes the bindings: `just bindings`.
    #[test]
    fn the_sdk_has_the_bindings_of_the_contract() {
        let root = std::env::current_dir().unwrap().join("../../..");
        for (name, text) in of_sdk(&root.join("wit")).unwrap() {
            let file = root.join(format!("sdk-guest/rust/src/bindings/{name}.rs"));
            if std::env::var_os("MANES_UPDATE").is_some() {
                std::fs::create_dir_all(file.parent().unwrap()).unwrap();
                std::fs::write(&file, &text).unwrap();
            }
            let written = std::fs::read_to_string(&file).unwrap_or_default();
            assert!(
                written == text,
                "{} is out of date; run `just bindings`",
                file.display()
            );
        }
    }
}
