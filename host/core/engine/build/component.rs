//! Writes the text of the bridge component.
//!
//! ```text
//! imports     one instance per interface, and identifiers for its types
//! $heap       memory and the allocator
//! lowered     every imported function as a core function; drop functions
//! $glue       one core function per export
//! lifted      every glue function as a component function
//! shims       one nested component and its instance per interface
//! exports     those instances
//! ```
//!
//! The host cannot call an import that is exported directly, because a function needs core code
//! behind it. An instance that only lists types and lifted functions does not work either: the name
//! `[method]input-stream.read` is valid only where `input-stream` was *exported*, and only a
//! component can export it. So each interface has a shim, a nested component that imports the types
//! and the lifted functions and exports them again. A resource that passes through a shim stays the
//! same resource.

use crate::Result;
use crate::glue::{Glue, Lifting};
use crate::types::Types;
use crate::world::{self, WitInterface};
use std::fmt::Write as _;
use wit_parser::Resolve;

/// Distinguishes the exported types of a shim from its imported types.
const EXPORTED: &str = "exported/";

/// The text of a component that imports and exports all `interfaces`.
pub(crate) fn generate(resolve: &Resolve, interfaces: &[WitInterface<'_>]) -> Result<String> {
    let types = Types::new(resolve);
    let mut glue = Glue::new(resolve, &types);
    let mut parts = Parts::default();
    for (index, interface) in interfaces.iter().enumerate() {
        let known = interfaces.get(..=index).unwrap_or_default();
        parts
            .add(&types, &mut glue, interface, &world::closure(known))
            .map_err(|error| format!("in `{}`: {error}", interface.id))?;
    }
    let heap_module = glue.heap_module();
    let glue_module = glue.glue_module()?;
    let drops = glue.drop_definitions()?;
    let drop_exports = glue.drop_exports()?;
    let Parts {
        imports,
        lowered,
        lowered_exports,
        lifted,
        exports,
    } = parts;
    Ok(format!(
        "(component $bridge
{imports}{heap_module}  (core instance $heap (instantiate $heap))
  (alias core export $heap \"memory\" (core memory $memory))
  (alias core export $heap \"realloc\" (core func $realloc))
  (alias core export $heap \"reset\" (core func $reset))
{lowered}{drops}{glue_module}  (core instance $lowered
{lowered_exports}{drop_exports}  )
  (core instance $glue (instantiate $glue
    (with \"heap\" (instance $heap)) (with \"lowered\" (instance $lowered))))
{lifted}{exports})
"
    ))
}

/// The text of the imports of all `interfaces`.
pub(crate) fn imports(resolve: &Resolve, interfaces: &[WitInterface<'_>]) -> Result<String> {
    let types = Types::new(resolve);
    interfaces
        .iter()
        .map(|interface| import(&types, interface, true))
        .collect()
}

/// The parts of the text that grow with each interface.
#[derive(Default)]
struct Parts {
    imports: String,
    lowered: String,
    lowered_exports: String,
    lifted: String,
    exports: String,
}

impl Parts {
    /// Adds one interface. `sources` are the interface itself and all interfaces that its types
    /// come from.
    fn add(
        &mut self,
        types: &Types<'_>,
        glue: &mut Glue<'_>,
        interface: &WitInterface<'_>,
        sources: &[&WitInterface<'_>],
    ) -> Result<()> {
        self.imports.push_str(&import(types, interface, true)?);
        self.functions(types, glue, interface)?;
        self.export(types, interface, sources)
    }

    /// Adds the functions of one interface to the core modules.
    fn functions(
        &mut self,
        types: &Types<'_>,
        glue: &mut Glue<'_>,
        interface: &WitInterface<'_>,
    ) -> Result<()> {
        let id = &interface.id;
        for (name, function) in &interface.definition.functions {
            let label = format!("{id}#{name}");
            let Lifting { post_return } = glue.add(&label, function)?;
            writeln!(
                self.lowered,
                "  (core func $\"lowered/{label}\" (canon lower (func $\"{id}\" \"{name}\") (memory $memory) (realloc $realloc)))",
            )?;
            writeln!(
                self.lowered_exports,
                "    (export \"{label}\" (func $\"lowered/{label}\"))"
            )?;
            let signature = types.signature(function)?;
            let after = if post_return {
                " (post-return $reset)"
            } else {
                ""
            };
            writeln!(
                self.lifted,
                "  (func $\"lifted/{label}\"{signature} (canon lift (core func $glue \"{label}\") (memory $memory) (realloc $realloc){after}))",
            )?;
        }
        Ok(())
    }

    /// Adds the shim of one interface and its export.
    fn export(
        &mut self,
        types: &Types<'_>,
        interface: &WitInterface<'_>,
        sources: &[&WitInterface<'_>],
    ) -> Result<()> {
        let id = &interface.id;
        let exported = types.prefixed(EXPORTED);
        let mut shim = String::new();
        let mut arguments = String::new();
        for source in sources {
            shim.push_str(&import(types, source, false)?);
            let source = &source.id;
            writeln!(
                arguments,
                "    (with \"{source}\" (instance $\"{source}\"))"
            )?;
        }
        for (name, ty) in &interface.definition.types {
            let from = types.identifier(*ty)?;
            let to = exported.identifier(*ty)?;
            writeln!(shim, "  (export {to} \"{name}\" (type {from}))")?;
        }
        for (index, (name, function)) in interface.definition.functions.iter().enumerate() {
            // The import does not have the function's own name, which would have to obey the rules
            // for methods.
            let import = format!("f{index}");
            let from = types.signature(function)?;
            let to = exported.signature(function)?;
            writeln!(
                shim,
                "  (import \"{import}\" (func ${import}{from}))\n  (export \"{name}\" (func ${import}) (func{to}))"
            )?;
            writeln!(
                arguments,
                "    (with \"{import}\" (func $\"lifted/{id}#{name}\"))"
            )?;
        }
        write!(
            self.exports,
            "  (component $\"shim/{id}\"\n{shim}  )
  (instance $\"shim/{id}\" (instantiate $\"shim/{id}\"\n{arguments}  ))
  (export \"{id}\" (instance $\"shim/{id}\"))\n"
        )?;
        Ok(())
    }
}

/// The text that imports one interface, with or without its functions, and names its types.
fn import(types: &Types<'_>, interface: &WitInterface<'_>, functions: bool) -> Result<String> {
    let id = &interface.id;
    let mut text = format!("  (import \"{id}\" (instance $\"{id}\"\n");
    for (name, ty) in &interface.definition.types {
        writeln!(text, "{}", types.declaration(name, *ty)?)?;
    }
    if functions {
        for (name, function) in &interface.definition.functions {
            let signature = types.signature(function)?;
            writeln!(text, "    (export \"{name}\" (func{signature}))")?;
        }
    }
    text.push_str("  ))\n");
    for (name, ty) in &interface.definition.types {
        let identifier = types.identifier(*ty)?;
        writeln!(
            text,
            "  (alias export $\"{id}\" \"{name}\" (type {identifier}))"
        )?;
    }
    Ok(text)
}
