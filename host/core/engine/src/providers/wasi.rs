//! WASI: files, timers and outgoing HTTP from the standard `wasmtime-wasi`, through the WASI
//! bridge.
//!
//! The bridge is a pass-through component, which the build of this crate generates from the
//! standard WIT. It lets the host call typed functions with values, so that WASI takes the same
//! call path as every other interface. The bridge can only use the content of its store: the
//! granted directories, and a dialler that checks each address.

mod files;
mod inspection;
mod replacing;

use super::dial::{Dialler, internal_error};
use super::empty_bodies::EmptyBodies;
use super::instance::ComponentInstance;
use crate::abort::AbortReason;
use crate::interface::Interface;
use crate::limits::{COPIED_ARGUMENT_BYTES_MAX, HTTP_FIELDS_BYTES_MAX, RANDOM_BYTES_MAX};
use crate::provider::file_write::{FileWrite, Inspection};
use crate::provider::{
    GuestContext, Provider, ProviderAnswer, ProviderCall, ProviderFactory, ProviderFailure,
    ProviderIdentity, WASI,
};
use crate::sandbox::component::host_interfaces;
use crate::sandbox::engine::WasmEngine;
use crate::sandbox::guest::enable_interruption;
use crate::scheduling::quota::{QuotaShare, Quotas};
use files::OpenFiles;
use futures_util::future::BoxFuture;
use manes_format::value::{Origin, Value};
use manes_policy::function::FunctionId;
use manes_policy::grants::{DirectoryAccess, EffectClaims};
use manes_policy::host_package::HostAccess;
use manes_system::Clock;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use thiserror::Error;
use wasmtime::Store;
use wasmtime::component::{Component, HasSelf, InstancePre, Linker, Resource, ResourceTable};
use wasmtime_wasi::filesystem::{Descriptor, Dir};
use wasmtime_wasi::p2::bindings::filesystem::preopens;
use wasmtime_wasi::{
    FsPerms, HostMonotonicClock, HostWallClock, OpenMode, WasiCtx, WasiCtxBuilder, WasiCtxView,
    WasiView,
};
use wasmtime_wasi_http::{WasiHttpCtx, WasiHttpCtxView, WasiHttpView};

/// The WASI bridge, as the build generated it.
const WASI_BRIDGE: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/bridge.wasm"));

/// The WASI bridge could not be set up.
#[derive(Debug, Error)]
#[error("failed to set up WASI: {0}")]
pub struct WasiError(pub String);

/// The data in the store of the WASI bridge.
struct WasiState {
    ctx: WasiCtx,
    /// The granted folders, each with its path in the guest.
    preopens: Vec<(Dir, String)>,
    http: WasiHttpCtx,
    table: ResourceTable,
    dialler: Dialler,
    /// The file descriptors that the guest holds, by the origin of its handle for each.
    files: HashMap<Origin, QuotaShare>,
    /// The file descriptors of the granted directories.
    _directories: Option<QuotaShare>,
}

/// wasmtime would open each granted folder by its path, which may lead to another folder by now.
impl preopens::Host for WasiState {
    fn get_directories(&mut self) -> wasmtime::Result<Vec<(Resource<Descriptor>, String)>> {
        self.preopens
            .iter()
            .cloned()
            .map(|(folder, path)| Ok((self.table.push(Descriptor::Dir(folder))?, path)))
            .collect()
    }
}

impl WasiView for WasiState {
    fn ctx(&mut self) -> WasiCtxView<'_> {
        WasiCtxView {
            ctx: &mut self.ctx,
            table: &mut self.table,
        }
    }
}

impl WasiHttpView for WasiState {
    fn http(&mut self) -> WasiHttpCtxView<'_> {
        WasiHttpCtxView {
            ctx: &mut self.http,
            table: &mut self.table,
            hooks: &mut self.dialler,
        }
    }
}

/// The host's clocks as clocks of WASI. Timers and readings must count from the same moment.
struct WasiClocks(Arc<dyn Clock>);

impl HostMonotonicClock for WasiClocks {
    fn resolution(&self) -> u64 {
        1
    }
    fn now(&self) -> u64 {
        self.0.monotonic_ns()
    }
}

impl HostWallClock for WasiClocks {
    fn resolution(&self) -> Duration {
        Duration::from_nanos(1)
    }
    fn now(&self) -> Duration {
        Duration::from_nanos(self.0.now_ns())
    }
}

/// The WASI bridge. It is compiled once, when the first guest needs it. Replays and most agents
/// never need it.
pub struct WasiBridge {
    wasm: WasmEngine,
    compiled: OnceLock<Result<CompiledBridge, WasiError>>,
    interfaces: OnceLock<BTreeMap<String, Interface>>,
    effects: EffectClaims,
}

struct CompiledBridge {
    pre: InstancePre<WasiState>,
    exports: Arc<BTreeMap<String, Interface>>,
}

impl std::fmt::Debug for WasiBridge {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("WasiBridge").finish_non_exhaustive()
    }
}

impl WasiBridge {
    /// A WASI bridge that is not compiled yet.
    #[must_use]
    pub fn new(wasm: &WasmEngine) -> Self {
        Self {
            wasm: wasm.clone(),
            compiled: OnceLock::new(),
            interfaces: OnceLock::new(),
            effects: EffectClaims::default(),
        }
    }

    fn compile(wasm: &WasmEngine) -> Result<CompiledBridge, WasiError> {
        let error = |error: wasmtime::Error| WasiError(format!("{error:#}"));
        let engine = wasm.engine();
        let component = Component::from_binary(engine, WASI_BRIDGE).map_err(error)?;
        let exports =
            crate::sandbox::component::exports(&component).map_err(|e| WasiError(e.to_string()))?;
        let mut linker = Linker::new(engine);
        wasmtime_wasi::p2::add_to_linker_async(&mut linker).map_err(error)?;
        wasmtime_wasi_http::p2::add_only_http_to_linker_async(&mut linker).map_err(error)?;
        linker.allow_shadowing(true);
        preopens::add_to_linker::<_, HasSelf<_>>(&mut linker, |state| state).map_err(error)?;
        let pre = linker.instantiate_pre(&component).map_err(error)?;
        Ok(CompiledBridge {
            pre,
            exports: Arc::new(exports),
        })
    }

    /// Creates an instance with the authority of the guest's grants.
    async fn start(&self, guest: &GuestContext) -> Result<Box<dyn Provider>, ProviderFailure> {
        let compiled = self.compiled.get_or_init(|| Self::compile(&self.wasm));
        let compiled = compiled
            .as_ref()
            .map_err(|error| fault(error.to_string()))?;
        let state = WasiState::new(guest, self.wasm.quotas())?;
        guest.journal.subject().shared.slot.add_instances(1);
        let mut store = Store::new(self.wasm.engine(), state);
        // The bridge itself only copies data, and the limits of each call bound the amount.
        store.set_fuel(u64::MAX)?;
        store.set_hostcall_fuel(COPIED_ARGUMENT_BYTES_MAX);
        enable_interruption(&mut store, &*guest.journal.system().clock)?;
        let instance = compiled
            .pre
            .instantiate_async(&mut store)
            .await
            .map_err(|error| fault(format!("{error:#}")))?;
        let instance = ComponentInstance::new(WASI, store, instance, compiled.exports.clone());
        Ok(Box::new(WasiInstance {
            wasi: instance,
            bodies: EmptyBodies::default(),
            files: OpenFiles::default(),
        }))
    }
}

impl ProviderFactory for WasiBridge {
    fn name(&self) -> &str {
        WASI
    }

    fn interfaces(&self) -> &BTreeMap<String, Interface> {
        self.interfaces
            .get_or_init(|| host_interfaces(&self.wasm, HostAccess::Granted))
    }

    /// Empty: the call classifier knows the effects of all functions of the host.
    fn effects(&self) -> &EffectClaims {
        &self.effects
    }

    fn identity(&self) -> ProviderIdentity {
        ProviderIdentity::builtin(WASI, env!("CARGO_PKG_VERSION"))
    }

    fn instantiate<'a>(
        &'a self,
        guest: &'a GuestContext,
        _agent_call: u64,
    ) -> BoxFuture<'a, Result<Box<dyn Provider>, ProviderFailure>> {
        Box::pin(self.start(guest))
    }

    fn prepare(&self) {
        self.compiled.get_or_init(|| Self::compile(&self.wasm));
    }
}

/// WASI for one guest.
#[derive(Debug)]
struct WasiInstance {
    wasi: ComponentInstance<WasiState>,
    bodies: EmptyBodies,
    files: OpenFiles,
}

impl WasiInstance {
    async fn perform(&mut self, call: ProviderCall<'_>) -> Result<Option<Value>, ProviderFailure> {
        let Self {
            wasi,
            bodies,
            files,
        } = self;
        let ProviderCall { function, args, .. } = call;
        wasi.data_mut().dialler.key = call.key;
        if let Some(refusal) = refuse_special_file(wasi, function, &args).await? {
            return Ok(Some(refusal));
        }
        if let Some(refusal) =
            replacing::keep_permissions(wasi, function, call.number, &args).await?
        {
            return Ok(Some(refusal));
        }
        let dropped = args
            .first()
            .filter(|_| function.name.starts_with("[resource-drop]"))
            .cloned();
        let instead_of_closed = bodies.before(function, &args);
        let outcome = files.call(wasi, function, call.number, args).await?;
        let outcome = bodies.after(function, outcome, instead_of_closed);
        // Only an error of the call that sends a request says that it has changed nothing. A repeated one may have done so before.
        if let Some((fetch, is_write)) = wasi.data_mut().dialler.fetching.take()
            && let (Err(lack), false) = (fetch.await, call.is_repeated)
            && let Some(Value::Result(Ok(Some(response)))) = &outcome
        {
            wasi.drop_handle(std::slice::from_ref(response)).await?;
            wasi.data_mut().dialler.take_back(is_write, call.agent_call);
            let why = Value::Option(Some(Box::new(Value::String(internal_error(lack)))));
            let error = Value::Variant("internal-error".to_owned(), Some(Box::new(why)));
            return Ok(Some(Value::err(Some(error))));
        }
        if let Some(handles) = dropped.as_ref().or(outcome.as_ref()) {
            wasi.data_mut()
                .count_files(function, handles)
                .map_err(ProviderFailure::Ended)?;
        }
        Ok(outcome)
    }
}

impl Provider for WasiInstance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        ProviderAnswer::free(async move {
            // The bridge only passes on the guest's arguments. Its trap is the guest's fault.
            self.perform(call).await.map_err(|failure| match failure {
                ProviderFailure::Trap(message) => {
                    ProviderFailure::Ended(AbortReason::Guest(message))
                }
                other => other,
            })
        })
    }

    fn inspect<'a>(
        &'a mut self,
        write: FileWrite<'a>,
    ) -> BoxFuture<'a, Result<Inspection, ProviderFailure>> {
        Box::pin(self.inspect_write(write))
    }
}

/// Answers a call that would open something other than a file or a folder. Returns `None` for all
/// other calls.
///
/// Opening a named pipe waits for the program at its other end, on a thread that cannot be stopped.
///
/// # Errors
/// As for [`ComponentInstance::call`].
async fn refuse_special_file(
    wasi: &mut ComponentInstance<WasiState>,
    function: &FunctionId,
    args: &[Value],
) -> Result<Option<Value>, ProviderFailure> {
    const OPEN: &str = "[method]descriptor.open-at";
    const STAT: &str = "[method]descriptor.stat-at";
    // Both functions begin with the same parameters: the folder, the flags for links, and the path.
    let Some(path) = args.get(..3).filter(|_| function.name == OPEN) else {
        return Ok(None);
    };
    let stat = FunctionId {
        name: STAT.to_owned(),
        ..function.clone()
    };
    let found = wasi.call(&stat, 0, path.to_vec()).await?;
    let Some(Value::Result(Ok(Some(found)))) = found else {
        return Ok(None);
    };
    let Value::Record(fields) = *found else {
        return Ok(None);
    };
    let is = |kind: &str| fields.contains(&("type".to_owned(), Value::Enum(kind.to_owned())));
    let opens = is("regular-file") || is("directory") || is("symbolic-link");
    Ok((!opens).then(|| Value::err(Some(Value::Enum("unsupported".to_owned())))))
}

/// The host could not provide WASI. The guest is not to blame.
fn fault(message: String) -> ProviderFailure {
    ProviderFailure::Ended(AbortReason::Provider {
        provider: WASI.into(),
        message,
    })
}

impl WasiState {
    /// Counts the file descriptors behind the handles that a function of `wasi:filesystem`
    /// returned. A dropped handle releases its file descriptor.
    ///
    /// # Errors
    /// Fails if the agent already holds as many file descriptors as it may.
    fn count_files(&mut self, function: &FunctionId, handles: &Value) -> Result<(), AbortReason> {
        if function.name.starts_with("[resource-drop]") {
            handles.handles(&mut |handle| drop(self.files.remove(&handle.origin)));
            return Ok(());
        }
        if !function.interface.starts_with("wasi:filesystem/") {
            return Ok(());
        }
        let mut counted = Ok(());
        handles.handles(&mut |handle| {
            let held = self.files.len() as u64;
            match self
                .dialler
                .quotas
                .descriptors
                .take_more(&self.dialler.agent, held, 1)
            {
                Ok(taken) => drop(self.files.insert(handle.origin, taken)),
                Err(exhausted) => counted = Err(exhausted),
            }
        });
        counted
    }

    fn new(guest: &GuestContext, quotas: &Quotas) -> Result<Self, ProviderFailure> {
        let GuestContext {
            grants,
            folders,
            journal,
            ..
        } = guest;
        let system = journal.system();
        let agent = journal.subject().agent.clone();
        let directories = match grants.directories.len() as u64 {
            0 => None,
            count => Some(
                quotas
                    .descriptors
                    .take(&agent, count)
                    .map_err(ProviderFailure::Ended)?,
            ),
        };
        let mut builder = WasiCtxBuilder::new();
        builder
            .monotonic_clock(WasiClocks(system.clock.clone()))
            .wall_clock(WasiClocks(system.clock.clone()));
        builder
            .allow_tcp(false)
            .allow_udp(false)
            .allow_ip_name_lookup(false)
            .max_random_size(RANDOM_BYTES_MAX);
        let mut preopens = Vec::new();
        for grant in &grants.directories {
            // If a grant was revoked after the attempt began, its folder is not open. Calls to it
            // are denied.
            let Some(folder) = folders.get(grant.guest()) else {
                continue;
            };
            let (permissions, mode) = match grant.access() {
                DirectoryAccess::Read => (FsPerms::ReadOnly, OpenMode::READ),
                DirectoryAccess::ReadWrite => {
                    (FsPerms::ReadWrite, OpenMode::READ | OpenMode::WRITE)
                }
            };
            let folder = Dir::new(folder.handle().map_err(fault)?, permissions, mode, false);
            preopens.push((folder, grant.guest().to_owned()));
        }
        let mut http = WasiHttpCtx::new();
        http.set_field_size_limit(HTTP_FIELDS_BYTES_MAX);
        Ok(Self {
            ctx: builder.build(),
            preopens,
            http,
            table: ResourceTable::new(),
            dialler: Dialler::new(guest, None),
            files: HashMap::new(),
            _directories: directories,
        })
    }
}
