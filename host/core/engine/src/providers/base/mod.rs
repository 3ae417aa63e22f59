//! The base world: the interfaces that every program needs to start. It is native code of the host
//! and is granted to every agent.
//!
//! Components of the Rust toolchain import thirteen WASI interfaces, and Python components
//! twenty-five. Without a grant they get clocks, random numbers, the granted environment variables,
//! standard streams that end in the log, no terminal and no directory. The base world needs no
//! second instance for this. Its pollables are always ready, so that a poll never waits for two
//! providers.

mod clocks;
mod drafts;
mod manes;
mod stdio;

use crate::abort::AbortReason;
use crate::interface::Interface;
use crate::journal::Journal;
use crate::limits::RANDOM_BYTES_MAX;
use crate::provider::{
    BASE, CommandRun, GuestContext, GuestEnvironment, Provider, ProviderAnswer, ProviderCall,
    ProviderFactory, ProviderFailure, ProviderIdentity, is_draft,
};
use crate::sandbox::component::host_interfaces;
use crate::sandbox::engine::WasmEngine;
use futures_util::future::BoxFuture;
use manes_format::value::{Handle, Origin, Value};
use manes_policy::function::FunctionId;
use manes_policy::grants::EffectClaims;
use manes_policy::host_package::HostAccess;
use manes_system::System;
use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::future::ready;
use std::sync::{Arc, OnceLock};

/// The factory of the base world.
pub struct BaseWorld {
    wasm: WasmEngine,
    interfaces: OnceLock<BTreeMap<String, Interface>>,
    effects: EffectClaims,
}

impl BaseWorld {
    /// The base world of a host.
    #[must_use]
    pub fn new(wasm: &WasmEngine) -> Self {
        Self {
            wasm: wasm.clone(),
            interfaces: OnceLock::new(),
            effects: EffectClaims::default(),
        }
    }
}

impl fmt::Debug for BaseWorld {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BaseWorld").finish_non_exhaustive()
    }
}

impl ProviderFactory for BaseWorld {
    fn name(&self) -> &str {
        BASE
    }

    fn interfaces(&self) -> &BTreeMap<String, Interface> {
        self.interfaces
            .get_or_init(|| host_interfaces(&self.wasm, HostAccess::Always))
    }

    /// Empty: the call classifier knows the effects of all functions of the host.
    fn effects(&self) -> &EffectClaims {
        &self.effects
    }

    fn identity(&self) -> ProviderIdentity {
        ProviderIdentity::builtin(BASE, env!("CARGO_PKG_VERSION"))
    }

    fn instantiate<'a>(
        &'a self,
        guest: &'a GuestContext,
        _agent_call: u64,
    ) -> BoxFuture<'a, Result<Box<dyn Provider>, ProviderFailure>> {
        let instance: Box<dyn Provider> = Box::new(BaseInstance::new(guest));
        Box::pin(ready(Ok(instance)))
    }
}

/// The base world of one guest.
#[derive(Debug)]
struct BaseInstance {
    environment: Arc<GuestEnvironment>,
    system: System,
    journal: Journal,
    handles: HashMap<Origin, BaseResource>,
    streams: stdio::OutputStreams,
    command: Option<CommandRun>,
}

/// The resource behind a handle of the base world.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BaseResource {
    Stdin,
    Stdout,
    Stderr,
    Pollable,
    Network,
}

/// The result of a call. `None` for a function without a result.
type CallResult = Result<Option<Value>, AbortReason>;

impl Provider for BaseInstance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        let answer = self.answer(call.function, call.number, &call.args);
        self.journal.count_cut_log(self.streams.take_cut());
        ProviderAnswer::free(ready(answer.map_err(ProviderFailure::Ended)))
    }

    /// Registers the handles in a recorded outcome. A later live call may use them, and the base
    /// world has to answer it.
    fn register_handles(&mut self, function: &FunctionId, outcome: &Value) {
        let kind = match (function.unversioned(), function.name.as_str()) {
            ("wasi:cli/stdin", _) => BaseResource::Stdin,
            ("wasi:cli/stdout", _) => BaseResource::Stdout,
            ("wasi:cli/stderr", _) => BaseResource::Stderr,
            ("wasi:sockets/instance-network", _) => BaseResource::Network,
            (_, name) if name.ends_with(".subscribe") => BaseResource::Pollable,
            _ => return,
        };
        outcome.handles(&mut |handle| {
            if handle.provider == BASE {
                self.handles.insert(handle.origin, kind);
            }
        });
    }
}

impl BaseInstance {
    fn new(guest: &GuestContext) -> Self {
        Self {
            environment: guest.environment.clone(),
            system: guest.journal.system().clone(),
            journal: guest.journal.clone(),
            handles: HashMap::new(),
            command: guest.command.clone(),
            streams: stdio::OutputStreams::new(
                &guest.environment,
                guest.output.clone(),
                &guest.journal,
            ),
        }
    }

    /// Answers one call.
    ///
    /// # Errors
    /// Returns [`AbortReason`] for an exit, an exceeded limit, or a function that WASI 0.2 does not have.
    fn answer(&mut self, function: &FunctionId, call: u64, args: &[Value]) -> CallResult {
        if function.name.starts_with("[resource-drop]") {
            for arg in args {
                arg.handles(&mut |handle| {
                    self.handles.remove(&handle.origin);
                });
            }
            return Ok(None);
        }
        let name = function.name.as_str();
        match function.unversioned() {
            "wasi:cli/environment" => self.environment(name),
            "wasi:cli/exit" => {
                let code = exit_code(args);
                if let Some(command) = &self.command {
                    command.lock().exit_code = Some(code);
                }
                Err(AbortReason::Exited(code))
            }
            "wasi:cli/stdin" => Ok(Some(self.open(
                call,
                "wasi:io/streams@0.2/input-stream",
                BaseResource::Stdin,
            ))),
            "wasi:cli/stdout" => Ok(Some(self.open(
                call,
                "wasi:io/streams@0.2/output-stream",
                BaseResource::Stdout,
            ))),
            "wasi:cli/stderr" => Ok(Some(self.open(
                call,
                "wasi:io/streams@0.2/output-stream",
                BaseResource::Stderr,
            ))),
            "wasi:cli/terminal-stdin" | "wasi:cli/terminal-stdout" | "wasi:cli/terminal-stderr" => {
                Ok(Some(Value::Option(None)))
            }
            "wasi:random/random" | "wasi:random/insecure" | "wasi:random/insecure-seed" => {
                self.random(name, args)
            }
            "wasi:clocks/wall-clock" | "wasi:clocks/monotonic-clock" => self.clock(function),
            "wasi:io/streams" => self.stream(function, call, args),
            "wasi:io/poll" => poll(function, args),
            "wasi:filesystem/preopens" => Ok(Some(Value::List(Vec::new()))),
            // Errors of the base world never come from a file.
            "wasi:filesystem/types" if name == "filesystem-error-code" => {
                Ok(Some(Value::Option(None)))
            }
            "wasi:sockets/instance-network" => Ok(Some(self.open(
                call,
                "wasi:sockets/network@0.2/network",
                BaseResource::Network,
            ))),
            "manes:agent/log" => Ok(self.log(args)),
            // The front door reads these calls from the record.
            "manes:agent/response" => Ok(None),
            "manes:agent/context" => self.context(function, args),
            interface if is_draft(interface) => self.draft(function, args),
            _ => Err(unknown(function)),
        }
    }

    fn open(&mut self, call: u64, resource: &str, kind: BaseResource) -> Value {
        let origin = Origin { call, index: 0 };
        self.handles.insert(origin, kind);
        Value::Handle(Handle {
            provider: BASE.into(),
            resource: resource.into(),
            origin,
        })
    }

    fn kind(&self, arg: Option<&Value>) -> Option<BaseResource> {
        arg.and_then(Value::as_handle)
            .and_then(|handle| self.handles.get(&handle.origin))
            .copied()
    }

    fn environment(&self, name: &str) -> CallResult {
        Ok(Some(match name {
            "get-environment" => Value::List(
                self.environment
                    .env
                    .iter()
                    .map(|(k, v)| {
                        Value::Tuple(vec![Value::String(k.clone()), Value::String(v.clone())])
                    })
                    .collect(),
            ),
            "get-arguments" => {
                let args = self
                    .command
                    .iter()
                    .flat_map(|command| command.lock().args.clone());
                Value::List(
                    [self.environment.name.clone()]
                        .into_iter()
                        .chain(args)
                        .map(Value::String)
                        .collect(),
                )
            }
            _ => Value::Option(None),
        }))
    }

    fn random(&self, name: &str, args: &[Value]) -> CallResult {
        let number = || {
            let mut bytes = [0; 8];
            self.system.entropy.fill(&mut bytes);
            Value::U64(u64::from_le_bytes(bytes))
        };
        Ok(Some(match (name, args) {
            ("get-random-bytes" | "get-insecure-random-bytes", [Value::U64(len)]) => {
                if *len > RANDOM_BYTES_MAX {
                    return Err(AbortReason::Guest(format!(
                        "too many random bytes: one call can return at most {RANDOM_BYTES_MAX}"
                    )));
                }
                let mut bytes = vec![0; usize::try_from(*len).unwrap_or_default()];
                self.system.entropy.fill(&mut bytes);
                Value::Bytes(bytes)
            }
            ("insecure-seed", _) => Value::Tuple(vec![number(), number()]),
            _ => number(),
        }))
    }
}

/// Answers polls. All pollables of the base world are always ready.
fn poll(function: &FunctionId, args: &[Value]) -> CallResult {
    match (function.name.as_str(), args) {
        ("[method]pollable.ready", _) => Ok(Some(Value::Bool(true))),
        ("[method]pollable.block", _) => Ok(None),
        // WASI allows a trap here: without a pollable, the poll would never return.
        ("poll", [Value::List(pollables)]) if pollables.is_empty() => Err(AbortReason::Guest(
            "the guest polled an empty list, which would never return".into(),
        )),
        ("poll", [Value::List(pollables)]) => {
            let ours = |value: &Value| value.as_handle().is_some_and(|h| h.provider == BASE);
            let ready = pollables
                .iter()
                .enumerate()
                .filter(|(_, value)| ours(value));
            Ok(Some(Value::List(
                ready
                    .filter_map(|(i, _)| u32::try_from(i).ok())
                    .map(Value::U32)
                    .collect(),
            )))
        }
        _ => Err(unknown(function)),
    }
}

const fn exit_code(args: &[Value]) -> u8 {
    match args {
        [Value::U8(code)] => *code,
        [Value::Result(Ok(_))] => 0,
        _ => 1,
    }
}

fn unknown(function: &FunctionId) -> AbortReason {
    AbortReason::Guest(format!("{function} is not a function of the base world"))
}
