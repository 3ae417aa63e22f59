//! The WIT world of a component: the contract with the host, the interfaces that the SDK uses, and
//! the project's own `wit` folder.

use anyhow::{Context as _, Result};
use manes_engine::sandbox::component::check_wit_sizes;
use std::path::Path;
use wit_component::{StringEncoding, WitPrinter, embed_component_metadata};
use wit_parser::{PackageId, PackageName, Resolve, WorldId};

/// Name of the world.
pub(crate) const WORLD: &str = "component";

/// The first world of a project without an SDK.
pub const FIRST_WORLD: &str = include_str!("../templates/world.wit.in");

/// The packages that all components can use. A package comes after the packages that it uses.
const PACKAGES: [(&str, &str); 15] = [
    ("agent.wit", include_str!("../../../../wit/agent.wit")),
    ("flow.wit", include_str!("../../../../wit/flow/flow.wit")),
    ("http.wit", include_str!("../../../../wit/http/http.wit")),
    ("llm.wit", include_str!("../../../../wit/llm/llm.wit")),
    (
        "memory.wit",
        include_str!("../../../../wit/memory/memory.wit"),
    ),
    (
        "schedule.wit",
        include_str!("../../../../wit/schedule/schedule.wit"),
    ),
    ("tools.wit", include_str!("../../../../wit/tools/tools.wit")),
    ("calls.wit", include_str!("../../../../wit/calls/calls.wit")),
    (
        "program.wit",
        include_str!("../../../../wit/program/program.wit"),
    ),
    (
        "io.wit",
        include_str!("../../../core/engine/wit/deps/io.wit"),
    ),
    (
        "clocks.wit",
        include_str!("../../../core/engine/wit/deps/clocks.wit"),
    ),
    (
        "random.wit",
        include_str!("../../../core/engine/wit/deps/random.wit"),
    ),
    (
        "filesystem.wit",
        include_str!("../../../core/engine/wit/deps/filesystem.wit"),
    ),
    (
        "sockets.wit",
        include_str!("../../../core/engine/wit/deps/sockets.wit"),
    ),
    (
        "cli.wit",
        include_str!("../../../core/engine/wit/deps/cli.wit"),
    ),
];

/// Interfaces that a compiled module may import. A component gets only the used ones.
const OPTIONAL: [&str; 15] = [
    "manes:calls/calls@0.1.0",
    "manes:calls/http-calls@0.1.0",
    "manes:calls/model-calls@0.1.0",
    "manes:calls/relay-calls@0.1.0",
    "manes:calls/tool-calls@0.1.0",
    "manes:flow/tasks@0.1.0",
    "manes:http/client@0.1.0",
    "manes:llm/chat@0.1.0",
    "manes:memory/memory@0.1.0",
    "manes:schedule/schedules@0.1.0",
    "manes:tools/tools@0.1.0",
    "wasi:cli/stderr@0.2.12",
    "wasi:clocks/monotonic-clock@0.2.12",
    "wasi:clocks/wall-clock@0.2.12",
    "wasi:random/random@0.2.12",
];

/// The project's world with the interfaces of capabilities. `manes wit add` writes it.
const OWN_IMPORTS: &str = "imports";

/// The interfaces that a component can import, besides those of its contract.
pub(crate) enum Imports<'a> {
    /// All interfaces. The compiler leaves out the unused ones.
    All,
    /// Only the named interfaces, such as `manes:llm/chat@0.1.0`.
    Only(&'a [&'a str]),
}

impl Imports<'_> {
    fn items(&self) -> Vec<String> {
        let names = match self {
            Self::All => &OPTIONAL[..],
            Self::Only(names) => names,
        };
        names.iter().map(|name| format!("import {name};")).collect()
    }

    /// True if they include this world of the project.
    fn include(&self, world: &str) -> bool {
        matches!(self, Self::All) || world != OWN_IMPORTS
    }
}

/// The world of a component, with all packages that it needs.
#[derive(Debug)]
pub(crate) struct World {
    resolve: Resolve,
    package: PackageId,
    id: WorldId,
}

impl World {
    /// The world of an agent or a capability. `own` is the project's `wit` folder. A capability without an
    /// interface of its own is a toolbox.
    ///
    /// # Errors
    /// The project's own WIT is invalid.
    pub(crate) fn new(is_agent: bool, imports: Imports<'_>, own: Option<&Path>) -> Result<Self> {
        let contract = if is_agent { "agent" } else { "provider" };
        let mut items = vec![format!("include manes:agent/{contract}@0.1.0;")];
        items.extend(imports.items());
        let is_included = |world: &str| imports.include(world);
        let world = Self::with(WORLD, items.clone(), own, is_included)?;
        if is_agent || world.exports_own_interface() {
            return Ok(world);
        }
        items.push("export manes:tools/toolbox@0.1.0;".to_owned());
        Self::with(WORLD, items, own, is_included)
    }

    /// The world of the interpreter of a program, which is an agent or an MCP server.
    ///
    /// # Errors
    /// The project's own WIT is invalid.
    pub(crate) fn of_interpreter(
        is_agent: bool,
        imports: Imports<'_>,
        own: Option<&Path>,
    ) -> Result<Self> {
        let mut items = imports.items();
        let contract = match is_agent {
            true => "include manes:agent/agent@0.1.0; export manes:program/start@0.1.0;",
            false => {
                "include manes:agent/provider@0.1.0; export manes:tools/toolbox@0.1.0; \
                import wasi:filesystem/types@0.2.12; import wasi:filesystem/preopens@0.2.12;"
            }
        };
        items.push(format!("{contract} export manes:program/program@0.1.0;"));
        // The project's interfaces belong to its other components.
        let own = own.filter(|_| is_agent);
        if let Imports::All = imports {
            items.push("import wasi:cli/environment@0.2.12;".to_owned());
        }
        Self::with(WORLD, items, own, |world| imports.include(world))
    }

    /// True if the world exports more than the contract of every capability.
    fn exports_own_interface(&self) -> bool {
        let world = self.resolve.worlds.get(self.id);
        world.is_some_and(|world| world.exports.len() > 1)
    }

    /// The interfaces in the project's `wit` folder alone, for bindings. `name` is the name of the world.
    ///
    /// # Errors
    /// The project's own WIT is invalid.
    pub(crate) fn of_project(name: &str, own: &Path) -> Result<Self> {
        Self::with(name, Vec::new(), Some(own), |_| true)
    }

    /// A world with these items and some worlds of the project's `wit` folder.
    fn with(
        name: &str,
        mut items: Vec<String>,
        own: Option<&Path>,
        is_included: impl Fn(&str) -> bool,
    ) -> Result<Self> {
        let mut resolve = known_packages()?;
        if let Some(own) = own {
            let why = || format!("the interfaces in {} are invalid", own.display());
            check_wit_sizes(own).map_err(anyhow::Error::msg)?;
            let mut project = Resolve::default();
            let (package, _) = project.push_dir(own).with_context(why)?;
            let package = project.packages.get(package).with_context(why)?;
            for world in package.worlds.keys().filter(|world| is_included(world)) {
                items.push(format!("include {};", package.name.interface_id(world)));
            }
            resolve.merge(project).with_context(why)?;
        }
        let text = format!(
            "package manes:component;\nworld {name} {{ {} }}\n",
            items.join(" ")
        );
        let package = resolve.push_str("component.wit", &text)?;
        let id = resolve.select_world(&[package], Some(name))?;
        Ok(Self {
            resolve,
            package,
            id,
        })
    }

    /// The only world of a WIT file. It can use all known packages.
    ///
    /// # Errors
    /// The WIT is invalid.
    pub(crate) fn parse(text: &str) -> Result<Self> {
        let mut resolve = known_packages()?;
        let package = resolve.push_str("world.wit", text)?;
        let id = resolve.select_world(&[package], None)?;
        Ok(Self {
            resolve,
            package,
            id,
        })
    }

    /// Describes the imports and exports of a core module by this world.
    ///
    /// # Errors
    /// The description cannot be encoded.
    pub(crate) fn embed(&self, module: &mut Vec<u8>) -> Result<()> {
        embed_component_metadata(module, &self.resolve, self.id, StringEncoding::UTF8)
    }

    /// The packages, for a generator of bindings. It may change them.
    pub(crate) fn into_parts(self) -> (Resolve, WorldId) {
        (self.resolve, self.id)
    }

    /// The world and its packages as one WIT file.
    ///
    /// # Errors
    /// The WIT cannot be written as text.
    pub(crate) fn text(&self) -> Result<String> {
        let packages = self.resolve.packages.iter().map(|(id, _)| id);
        let others: Vec<PackageId> = packages.filter(|id| *id != self.package).collect();
        let mut printer = WitPrinter::default();
        printer.print(&self.resolve, self.package, &others)?;
        Ok(printer.output.to_string())
    }

    /// The world and its packages as JSON, for generators of bindings.
    ///
    /// # Errors
    /// The JSON cannot be written.
    pub(crate) fn json(&self) -> Result<String> {
        Ok(serde_json::to_string(&self.resolve)?)
    }
}

/// The WIT packages for a component that is built without an SDK: the name and the text of each.
///
/// # Errors
/// A package is invalid.
pub fn host_packages() -> Result<Vec<(PackageName, &'static str)>> {
    let http = (
        "wasi-http.wit",
        include_str!("../../../core/engine/wit/deps/http.wit"),
    );
    // Only the interpreters of the SDKs export `manes:program`.
    let public = PACKAGES
        .into_iter()
        .filter(|(file, _)| *file != "program.wit");
    let mut resolve = Resolve::default();
    let packages = public.chain([http]).map(|(file, text)| {
        let id = resolve.push_str(file, text)?;
        Ok((resolve.packages.get(id).context(file)?.name.clone(), text))
    });
    packages.collect()
}

fn known_packages() -> Result<Resolve> {
    let mut resolve = Resolve::default();
    for (name, text) in PACKAGES {
        resolve.push_str(name, text)?;
    }
    Ok(resolve)
}
