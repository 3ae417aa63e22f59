//! Loads and checks the components of a manifest before a host or a ledger exists. A manifest that
//! cannot run must leave nothing behind.

use super::HostError;
use super::folder_grants::{self, ProtectedFolders};
use super::lacks::check_grants;
use crate::Supplied;
use crate::manifest::Manifest;
use manes_engine::deploy;
use manes_engine::interface::InterfaceFunction;
use manes_engine::provider::HostProviders;
use manes_engine::providers::script::StubScript;
use manes_engine::sandbox::component::{self, CompiledComponent};
use manes_engine::sandbox::engine;
use manes_engine::sandbox::engine::LoadError;
use manes_engine::sandbox::engine::WasmEngine;
use manes_format::ids::Digest;
use manes_format::program::{self, component_digest};
use manes_policy::grants::Catalog;
use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Role of a component.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// It handles events.
    Agent,
    /// It implements an interface for agents.
    Capability,
}

impl std::fmt::Display for Role {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Agent => "agent",
            Self::Capability => "capability",
        })
    }
}

/// A component file with its role and its name in the manifest, for checks and messages.
#[derive(Debug, Clone, Copy)]
pub(super) struct ComponentSource<'a> {
    pub(super) role: Role,
    pub(super) name: &'a str,
    pub(super) path: &'a Path,
    /// The content, if there is no file.
    pub(super) given: Option<&'a [u8]>,
}

/// An owned [`ComponentSource`], to move it to another thread.
#[derive(Debug)]
pub(super) struct OwnedComponentSource {
    role: Role,
    name: String,
    path: PathBuf,
}

impl OwnedComponentSource {
    pub(super) fn source(&self) -> ComponentSource<'_> {
        ComponentSource {
            role: self.role,
            name: &self.name,
            path: &self.path,
            given: None,
        }
    }
}

impl<'a> ComponentSource<'a> {
    /// The component of the section `name`.
    pub(super) fn of(manifest: &'a Manifest, role: Role, name: &'a str, path: &'a Path) -> Self {
        Self {
            role,
            name,
            path,
            given: manifest.given.get(name).map(|given| &*given.bytes),
        }
    }

    pub(super) fn to_owned(self) -> OwnedComponentSource {
        OwnedComponentSource {
            role: self.role,
            name: self.name.to_owned(),
            path: self.path.to_owned(),
        }
    }

    fn unread(&self, source: io::Error) -> HostError {
        HostError::Read {
            role: self.role,
            name: self.name.to_owned(),
            path: self.path.to_owned(),
            source,
        }
    }

    fn unusable(&self, source: LoadError) -> HostError {
        HostError::Load {
            role: self.role,
            name: self.name.to_owned(),
            path: self.path.to_owned(),
            source,
        }
    }

    /// Reads the file. A host that takes over reads the artifacts of its ledger, where a program lies beside its interpreter.
    pub(super) fn read(&self) -> Result<Vec<u8>, HostError> {
        if let Some(bytes) = self.given {
            return Ok(bytes.to_vec());
        }
        let read = |path: &Path| {
            manes_system::named_file::read_regular(path).map_err(|source| self.unread(source))
        };
        let bytes = read(self.path)?;
        Ok(match program::interpreter_of(&bytes) {
            Some(digest) => program::join(
                &read(&self.path.with_file_name(digest.to_string()))?,
                &bytes,
            ),
            None => bytes,
        })
    }

    /// Compiles the component in `bytes`. Does not check its role.
    pub(super) fn compile(
        &self,
        wasm: &WasmEngine,
        bytes: &[u8],
    ) -> Result<Arc<CompiledComponent>, HostError> {
        CompiledComponent::new(wasm, bytes).map_err(|source| self.unusable(source))
    }

    /// The bytes that are compiled and stored for the content of its file.
    pub(super) fn adapt(&self, wasm: &WasmEngine, bytes: Vec<u8>) -> Result<Vec<u8>, HostError> {
        match engine::adapted(wasm, &bytes).map_err(|source| self.unusable(source))? {
            Cow::Owned(adapted) => Ok(adapted),
            Cow::Borrowed(_) => Ok(bytes),
        }
    }

    /// Checks that the component has the exports of its role. A component that was compiled as an
    /// agent need not be a capability, and the reverse.
    pub(super) fn fits(&self, loaded: &CompiledComponent) -> Result<(), HostError> {
        let checked = match self.role {
            Role::Agent => deploy::check_agent(loaded),
            Role::Capability => deploy::check_capability(loaded),
        };
        checked.map_err(|source| self.unusable(source))
    }

    /// Checks the size and the first bytes of the file, without compiling it.
    fn glance(&self) -> Result<(), HostError> {
        let read_head = || {
            if let Some(bytes) = self.given {
                return Ok((bytes.len() as u64, bytes.iter().take(8).copied().collect()));
            }
            let mut file = manes_system::named_file::open_regular(self.path)?;
            let bytes = file.metadata()?.len();
            let mut head = Vec::new();
            file.by_ref().take(8).read_to_end(&mut head)?;
            io::Result::Ok((bytes, head))
        };
        let (bytes, head) = read_head().map_err(|source| self.unread(source))?;
        component::check_header(usize::try_from(bytes).unwrap_or(usize::MAX), &head)
            .map_err(|source| self.unusable(source))
    }
}

/// Components by the names of their agents and capabilities.
pub type NamedComponents = BTreeMap<String, Arc<CompiledComponent>>;

/// The compiled components that a host needs to start with a manifest.
#[derive(Debug, Default, Clone)]
pub struct PreparedManifest {
    pub(super) compiled: HashMap<Digest, ComponentWithBytes>,
    /// Digests of the components, by file.
    at: HashMap<PathBuf, Digest>,
    /// Components that the host takes as they are, by name. It neither reads nor stores their files.
    pub(super) given: NamedComponents,
    /// The providers of the host, if they are not the usual ones.
    pub(super) providers: Option<Arc<HostProviders>>,
    pub(super) supplied: Supplied,
    /// Stubs that answer calls instead of the agents' providers.
    pub(super) script: Option<Arc<StubScript>>,
    pub(super) stubbed_tools: Catalog,
    /// Folders of the host itself, which no agent may be granted.
    pub(super) own: ProtectedFolders,
    pub(super) takes_over: bool,
}

/// A component and the bytes from which it was compiled.
#[derive(Debug, Clone)]
pub(super) struct ComponentWithBytes {
    pub(super) loaded: Arc<CompiledComponent>,
    pub(super) bytes: Arc<Vec<u8>>,
}

/// Lists the components that are loaded at the start.
fn sources(manifest: &Manifest) -> Vec<(Role, &str, PathBuf)> {
    let agents = manifest
        .agent
        .iter()
        .map(|(name, a)| (Role::Agent, name.as_str(), manifest.resolve(&a.component)));
    let loaded = manifest
        .capability
        .iter()
        .filter(|(_, section)| section.load);
    let capabilities = loaded.map(|(name, c)| {
        (
            Role::Capability,
            name.as_str(),
            manifest.resolve(&c.component),
        )
    });
    agents.chain(capabilities).collect()
}

impl PreparedManifest {
    /// Sets the providers of the host. Use it to add built-in capabilities, or to reuse the providers
    /// of an earlier host with the same engine, so that WASI is compiled only once.
    #[must_use]
    pub fn with_providers(mut self, providers: Arc<HostProviders>) -> Self {
        self.providers = Some(providers);
        self
    }

    /// Sets the capabilities from outside of the core.
    #[must_use]
    pub fn with_supplied(mut self, supplied: Supplied) -> Self {
        self.supplied = supplied;
        self
    }

    /// Sets the schemas of the tools that only stubs provide, so that rules decide as with the real servers.
    #[must_use]
    pub fn with_stubbed_tools(mut self, tools: Catalog) -> Self {
        self.stubbed_tools = tools;
        self
    }

    /// Sets stubs that answer the calls of agents instead of their providers, for tests of agents.
    #[must_use]
    pub fn with_script(mut self, script: Arc<StubScript>) -> Self {
        self.script = Some(script);
        self
    }

    /// Sets the folders of the host itself, which no agent may be granted.
    #[must_use]
    pub fn with_own(mut self, own: ProtectedFolders) -> Self {
        self.own = own;
        self
    }

    /// Says whether the host will begin with [`Host::take_over`](super::Host::take_over).
    #[must_use]
    pub const fn with_takeover(mut self, takes_over: bool) -> Self {
        self.takes_over = takes_over;
        self
    }

    /// Lets a short-lived host start without the cost of reading and storing its components.
    #[must_use]
    pub fn with_components(mut self, components: NamedComponents) -> Self {
        self.given = components;
        self
    }

    /// The compiled components, for [`Self::with_components`].
    #[must_use]
    pub fn components(&self, manifest: &Manifest) -> NamedComponents {
        let named = |(_, name, path): (Role, &str, PathBuf)| {
            Some((
                name.to_owned(),
                self.compiled.get(self.at.get(&path)?)?.loaded.clone(),
            ))
        };
        sources(manifest).into_iter().filter_map(named).collect()
    }

    /// Lists the functions that a component of the manifest imports.
    pub fn imports<'a>(
        &'a self,
        component: &Path,
    ) -> impl Iterator<Item = &'a InterfaceFunction> + use<'a> {
        let loaded = self
            .at
            .get(component)
            .and_then(|digest| self.compiled.get(digest));
        let interfaces = loaded
            .into_iter()
            .flat_map(|compiled| compiled.loaded.callable().values());
        interfaces.flat_map(|interface| interface.functions.values())
    }

    /// Checks that the files of all components exist and look like components, and that all folders
    /// can be granted. This is fast and needs no engine.
    ///
    /// # Errors
    /// The first file or folder that cannot be used.
    pub fn glance(manifest: &Manifest, own: &ProtectedFolders) -> Result<(), HostError> {
        let mut folders = BTreeMap::new();
        for (role, name, path) in &sources(manifest) {
            ComponentSource::of(manifest, *role, name, path).glance()?;
            folders.insert((*name).to_owned(), folder_grants::open(manifest, name)?);
        }
        folder_grants::check(manifest, &folders, own)
    }

    /// Compiles and checks all components, and checks that each one imports the interfaces that it
    /// is granted.
    ///
    /// # Errors
    /// The first component that cannot be used.
    pub fn compile(wasm: &WasmEngine, manifest: &Manifest) -> Result<Self, HostError> {
        let mut prepared = Self::default();
        for (role, name, path) in sources(manifest) {
            let source = ComponentSource::of(manifest, role, name, &path);
            let loaded = prepared.load(wasm, source)?;
            source.fits(&loaded)?;
            check_grants(manifest, name, &loaded)?;
        }
        Ok(prepared)
    }

    /// Reads each file once, and compiles each content once.
    fn load(
        &mut self,
        wasm: &WasmEngine,
        source: ComponentSource<'_>,
    ) -> Result<Arc<CompiledComponent>, HostError> {
        if let Some(known) = self
            .at
            .get(source.path)
            .and_then(|digest| self.compiled.get(digest))
        {
            return Ok(known.loaded.clone());
        }
        let bytes = source.adapt(wasm, source.read()?)?;
        let digest = component_digest(&bytes);
        let loaded = match self.compiled.get(&digest) {
            Some(compiled) => compiled.loaded.clone(),
            None => source.compile(wasm, &bytes)?,
        };
        self.at.insert(source.path.to_owned(), digest);
        self.compiled.insert(
            digest,
            ComponentWithBytes {
                loaded: loaded.clone(),
                bytes: Arc::new(bytes),
            },
        );
        Ok(loaded)
    }
}
