//! A loaded component: its digest, its imports and exports, and the code, which is ready to
//! instantiate.
//!
//! Every import is linked to the call path. A component that uses features which cannot be recorded
//! and replayed (`async`, `stream`, `future`, imports outside an interface) is refused here, with
//! the reason, before any of its code runs. In a server for WASI 0.3, such a function fails only when it is called, because
//! interpreters import all that their world offers.

use crate::content::event::bindings::AgentIndices;
use crate::content::http::HANDLER_0_3;
use crate::content::native::BuiltProgram;
use crate::content::own::BuiltTools;
use crate::interface::{Interface, InterfaceFunction, add_started};
use crate::sandbox::engine::lines::ModuleLines;
use crate::sandbox::engine::{
    self, COMPONENT_BYTES_MAX, LoadError, NAME_BYTES_MAX, WasmEngine, wasi3,
};
use crate::sandbox::interpose::{self, shape};
use crate::sandbox::store_data::StoreData;
use manes_format::ids::Digest;
use manes_format::program::ProgramParts;
use manes_policy::function::{FunctionId, compatible};
use manes_policy::host_package::HostPackage;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use wasmtime::component::types::ComponentItem;
use wasmtime::component::{Component, InstancePre, Linker};

mod comments;
mod contract;
mod functions;
mod program;
mod server;
mod stack;
mod tasks;

pub use comments::{Comments, check_wit_sizes, read_comments};
pub(crate) use contract::{function as host_function, interfaces as host_interfaces};
pub use functions::{ExportedFunctions, FunctionTool};
pub(crate) use program::Program;
pub(crate) use server::Server;
pub(crate) use stack::Backtrace;
pub use tasks::Tasks;

/// A compiled and linked component.
pub struct CompiledComponent {
    /// Its [digest](manes_format::program::component_digest).
    pub digest: Digest,
    /// The digest of the file from which it was loaded. It differs if the host has [adapted](engine::adapted) that file.
    pub file_digest: Digest,
    /// The [fingerprint](WasmEngine::fingerprint) of its engine.
    pub engine: Digest,
    /// Present if it is a server for WASI 0.3.
    pub tasks: Option<Tasks>,
    /// Size in bytes.
    pub bytes: usize,
    /// Imports by compatible name.
    pub imports: Arc<BTreeMap<String, Interface>>,
    /// Exports by compatible name.
    pub exports: Arc<BTreeMap<String, Interface>>,
    /// The digests of the imports and of the exports, once a deployment has needed them.
    pub(crate) contracts: OnceLock<[BTreeMap<String, Digest>; 2]>,
    /// The exports as tools.
    pub functions: ExportedFunctions,
    /// The code, linked to the call path.
    pub pre: InstancePre<StoreData>,
    /// The positions of the agent's exports, if the component is an agent.
    pub agent: Option<AgentIndices>,
    /// Present if the component exports the handler of `wasi:http`.
    pub(crate) server: Option<Server>,
    /// The number of the pool's instances that one of its instances counts as.
    pub(crate) pool_share: u32,
    pub(crate) program: Option<Program>,
    /// Empty for a program, because the lines of its interpreter say nothing about it.
    lines: Vec<ModuleLines>,
}

impl std::fmt::Debug for CompiledComponent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CompiledComponent")
            .field("digest", &self.digest)
            .field("imports", &self.imports.keys())
            .finish_non_exhaustive()
    }
}

impl CompiledComponent {
    /// The tools of its program, if it was built with rules for them.
    #[must_use]
    pub fn own_tools(&self) -> Option<&Arc<BuiltTools>> {
        self.program.as_ref()?.own.as_ref()
    }

    /// Its program, if the component only drives a process.
    #[must_use]
    pub fn native(&self) -> Option<&Arc<BuiltProgram>> {
        self.program.as_ref()?.native.as_ref()
    }

    /// True if the top level of its program can run once for many events.
    #[must_use]
    pub fn can_prepare(&self) -> bool {
        self.program
            .as_ref()
            .is_some_and(|program| program.prepare.is_some())
    }

    /// Its program, if the host supplies the interpreter's memory.
    pub(crate) fn split_program(&self) -> Option<(&Program, &engine::MainMemory)> {
        let program = self.program.as_ref()?;
        Some((program, program.interpreter.memory.as_ref()?))
    }

    /// Compiles and links `bytes`.
    ///
    /// # Errors
    /// Fails if the component is invalid or too large, or uses a feature that cannot be recorded.
    pub fn new(wasm: &WasmEngine, bytes: &[u8]) -> Result<Arc<Self>, LoadError> {
        check_header(bytes.len(), bytes)?;
        let bytes = &*engine::adapted(wasm, bytes)?;
        let invalid = |error: wasmtime::Error| LoadError::invalid(format!("{error:#}"));
        let program = ProgramParts::of(bytes)
            .map(|parts| Program::compile(wasm, parts))
            .transpose()?;
        let (digest, component) = match &program {
            Some(program) => (program.digest, Component::clone(&program.interpreter.code)),
            None => (Digest::of(bytes), engine::compile(wasm, bytes, None)?),
        };
        let engine = component.engine();
        let mut names = shape::ResourceNames::default();
        let has_tasks = program.is_none() && wasi3::is_composed(bytes);
        let mut left_out = has_tasks.then(BTreeSet::new);
        let mut imports = interfaces(&component, &mut names, Direction::Import, left_out.as_mut())?;
        let exports = match has_tasks {
            true => [(
                HANDLER_0_3.to_owned(),
                Interface {
                    name: format!("{HANDLER_0_3}.0"),
                    ..Interface::default()
                },
            )]
            .into(),
            false => interfaces(&component, &mut names, Direction::Export, None)?,
        };
        contract::check(wasm, &imports)?;
        add_started(&mut imports).map_err(|item| LoadError::Unsupported {
            item,
            reason: "the host has no such function with this type; generate the bindings from the host's WIT".into(),
        })?;
        let mut linker = Linker::<StoreData>::new(engine);
        let resources =
            interpose::link(&mut linker, engine, &component, &imports).map_err(invalid)?;
        let pre = linker.instantiate_pre(&component).map_err(invalid)?;
        let tasks = match left_out {
            Some(mut left_out) => {
                imports.retain(|id, interface| {
                    !(interface.functions.is_empty()
                        && (left_out.contains(id) || wasi3::is_newer(&interface.name)))
                });
                // The adapter provides the clocks, which are only imported for the types that other interfaces take from them.
                left_out
                    .retain(|id| *id != compatible(wasi3::SCHEDULER) && !id.contains("-clock@"));
                Some(Tasks {
                    stacks: engine::components_with_code(bytes)?.saturating_add(1),
                    left_out: Vec::from_iter(left_out),
                })
            }
            None => None,
        };
        crate::content::messaging::add_tasks(&mut imports);
        let agent = AgentIndices::new(&pre).ok();
        let ty = component.component_type();
        let bare = ty.exports(engine).filter_map(|(name, item)| match item.ty {
            ComponentItem::ComponentFunc(function) => {
                Some((name.to_owned(), shape::signature(&function, &names)))
            }
            _ => None,
        });
        let comments = if agent.is_some() || has_tasks {
            Comments::new()
        } else {
            comments::embedded(bytes)
        };
        Ok(Arc::new(Self {
            server: Server::of(wasm, &component, [&imports, &exports], resources),
            functions: ExportedFunctions::new(&exports, bare.collect(), &comments),
            digest,
            file_digest: wasi3::origin(bytes).filter(|_| has_tasks).unwrap_or(digest),
            engine: wasm.fingerprint_of(engine),
            bytes: bytes.len(),
            imports: Arc::new(imports),
            exports: Arc::new(exports),
            contracts: OnceLock::new(),
            pre,
            agent,
            pool_share: engine::pool_share(&component)
                .max(tasks.as_ref().map_or(0, |tasks| tasks.stacks)),
            tasks,
            lines: if program.is_some() {
                Vec::new()
            } else {
                ModuleLines::of(bytes, wasm.compiler())
            },
            program,
        }))
    }

    /// The interfaces of all calls that its records can contain.
    #[must_use]
    pub fn callable(&self) -> &BTreeMap<String, Interface> {
        self.server
            .as_ref()
            .map_or(&self.imports, |server| &server.callable)
    }

    /// The exported interface with this compatible name.
    #[must_use]
    pub fn export(&self, id: &str) -> Option<&Interface> {
        self.exports.get(id)
    }

    /// True if one of its exports defines the resource with this full name.
    #[must_use]
    pub fn defines(&self, resource: &str) -> bool {
        let mut defined = self.exports.values().flat_map(|export| &export.defines);
        defined.any(|name| name == resource)
    }

    /// The imported interfaces that neither the base world nor WASI provides. Capabilities have to
    /// implement them.
    pub fn foreign_imports(&self) -> impl Iterator<Item = &Interface> {
        self.imports
            .values()
            .filter(|i| HostPackage::of(&i.name).is_none())
    }
}

/// Checks the size and the first bytes of a component, without compiling it.
pub fn check_header(bytes: usize, head: &[u8]) -> Result<(), LoadError> {
    if bytes > COMPONENT_BYTES_MAX {
        return Err(LoadError::Size { bytes });
    }
    match head {
        head if head.starts_with(b"\0asm\x01\0\0\0") => Err(LoadError::CoreModule),
        head if !head.starts_with(b"\0asm") => {
            Err(LoadError::Invalid("it is not WebAssembly".to_owned()))
        }
        _ => Ok(()),
    }
}

/// The imported interfaces of a component.
///
/// # Errors
/// Fails if the component imports something that cannot be recorded.
pub(crate) fn imports(component: &Component) -> Result<BTreeMap<String, Interface>, LoadError> {
    interfaces(
        component,
        &mut shape::ResourceNames::default(),
        Direction::Import,
        None,
    )
}

/// The exported interfaces of a component. Resources that it also imports keep the name of the
/// import.
///
/// # Errors
/// Fails if the component imports or exports something that cannot be recorded.
pub fn exports(component: &Component) -> Result<BTreeMap<String, Interface>, LoadError> {
    let mut names = shape::ResourceNames::default();
    interfaces(component, &mut names, Direction::Import, None)?;
    interfaces(component, &mut names, Direction::Export, None)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    Import,
    Export,
}

/// With `left_out`, a function that cannot be recorded is no error, and its interface is added there.
fn interfaces(
    component: &Component,
    names: &mut shape::ResourceNames,
    side: Direction,
    mut left_out: Option<&mut BTreeSet<String>>,
) -> Result<BTreeMap<String, Interface>, LoadError> {
    let engine = component.engine();
    let ty = component.component_type();
    let items: Vec<(String, ComponentItem)> = match side {
        Direction::Import => ty
            .imports(engine)
            .map(|(name, item)| (name.to_owned(), item.ty))
            .collect(),
        Direction::Export => ty
            .exports(engine)
            .map(|(name, item)| (name.to_owned(), item.ty))
            .collect(),
    };
    let mut found = BTreeMap::new();
    for (name, item) in items {
        check_name(&name)?;
        match item {
            ComponentItem::ComponentInstance(instance) => {
                let exports = instance
                    .exports(engine)
                    .map(|(n, e)| (n.to_owned(), e.ty))
                    .collect();
                let interface = interface(&name, exports, names, left_out.as_deref_mut())?;
                merge(&mut found, interface);
            }
            // Only `ExportedFunctions` has the functions outside an interface.
            _ if side == Direction::Export => {}
            ComponentItem::Type(_) | ComponentItem::Resource(_) => {}
            ComponentItem::ComponentFunc(_) => {
                let reason = "a function outside an interface has no provider; import it through an interface".into();
                return Err(LoadError::Unsupported { item: name, reason });
            }
            _ => {
                let reason =
                    "components that import modules or components are not supported".into();
                return Err(LoadError::Unsupported { item: name, reason });
            }
        }
    }
    Ok(found)
}

fn check_name(name: &str) -> Result<(), LoadError> {
    let bytes = name.len();
    if bytes > NAME_BYTES_MAX {
        return Err(LoadError::Name {
            begin: name.chars().take(40).collect(),
            bytes,
        });
    }
    Ok(())
}

/// Adds an interface. A component may import two patch versions of the same interface, and the host
/// treats them as one interface.
fn merge(found: &mut BTreeMap<String, Interface>, interface: Interface) {
    match found.entry(interface.id()) {
        std::collections::btree_map::Entry::Vacant(slot) => drop(slot.insert(interface)),
        std::collections::btree_map::Entry::Occupied(mut slot) => {
            let known = slot.get_mut();
            known.functions.extend(interface.functions);
            known.resources.extend(interface.resources);
            known.defines.extend(interface.defines);
        }
    }
}

fn interface(
    name: &str,
    items: Vec<(String, ComponentItem)>,
    names: &mut shape::ResourceNames,
    mut left_out: Option<&mut BTreeSet<String>>,
) -> Result<Interface, LoadError> {
    let id = compatible(name);
    let mut interface = Interface {
        name: name.to_owned(),
        ..Interface::default()
    };
    for (item, ty) in &items {
        check_name(item)?;
        if let ComponentItem::Resource(resource) = ty {
            let (resource, new) = names.name(*resource, &id, item);
            if new {
                interface.defines.push(resource.clone());
            }
            interface.resources.push((item.clone(), resource));
        }
    }
    for (item, ty) in items {
        if let ComponentItem::ComponentFunc(function) = ty {
            let signature = shape::signature(&function, names);
            if let Some(left_out) = &mut left_out
                && (signature.is_err() || wasi3::is_newer(name))
            {
                left_out.insert(id.clone());
                continue;
            }
            let signature = signature.map_err(|reason| LoadError::Unsupported {
                item: format!("{name}#{item}"),
                reason,
            })?;
            interface.functions.insert(
                item.clone(),
                InterfaceFunction {
                    id: FunctionId::new(name, &item),
                    signature,
                },
            );
        }
    }
    Ok(interface)
}
