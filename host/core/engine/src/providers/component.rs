//! Capability components. Such a component implements an interface for an agent, and has its own
//! store, limits and grants. The calls that it makes are recorded as children of the agent's call
//! that it serves.

mod replay;
mod streams;

pub use replay::{CapabilityRun, Incomplete, RunEnd, ServedInstance, served_instances};

use super::instance::ComponentInstance;
use crate::abort::AbortReason;
use crate::call_path::CallPath;
use crate::deploy::{self, READS_SETTING, SECTION_SETTING};
use crate::interface::Interface;
use crate::journal::scope::CallScope;
use crate::limits::{LimitKey, Limits};
use crate::provider::{
    Capabilities, CommandRun, ComponentConfig, GrantedFolders, GuestContext, GuestEnvironment,
    Provider, ProviderAnswer, ProviderCall, ProviderFactory, ProviderFailure, ProviderIdentity,
    ProviderSet,
};
use crate::sandbox::component::CompiledComponent;
use crate::sandbox::guest;
use crate::sandbox::store_data::StoreData;
use futures_util::future::BoxFuture;
use manes_format::ids::Digest;
use manes_format::record::EndStatus;
use manes_format::value::{Origin, Value};
use manes_policy::classifier::Effect;
use manes_policy::function::plain_name;
use manes_policy::grants::{EffectClaims, Grants};
use manes_policy::marks::BEFORE_LAST_WORDS;
use manes_policy::stack::with_place;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The number of bytes of a capability's standard error that go into the caller's record.
const WORDS_BYTES_MAX: usize = 1024;

/// A deployed capability component.
#[derive(Debug, Clone)]
pub struct ComponentCapability {
    /// Its name in the manifest, in records and in handles.
    pub name: String,
    pub component: Arc<CompiledComponent>,
    /// The effects that the component claims for its functions.
    pub claims: EffectClaims,
    /// The grants of the component itself.
    pub grants: Arc<Grants>,
    /// The granted folders, which are open.
    pub folders: Arc<GrantedFolders>,
    /// The limits of the component.
    pub limits: Limits,
    /// The config from the manifest.
    pub config: ComponentConfig,
    /// The granted environment variables with their values.
    pub env: Vec<(String, String)>,
    /// The capabilities that the component itself may call.
    pub capabilities: Capabilities,
    /// The leaf hash of its deployment record.
    pub deployment: Digest,
}

impl ProviderFactory for ComponentCapability {
    fn name(&self) -> &str {
        &self.name
    }

    fn interfaces(&self) -> &BTreeMap<String, Interface> {
        &self.component.exports
    }

    fn effects(&self) -> &EffectClaims {
        &self.claims
    }

    /// The deployment record pins the component, its grants, limits and settings, and the
    /// capabilities that it uses itself.
    fn identity(&self) -> ProviderIdentity {
        ProviderIdentity {
            version: self.deployment,
            component: Some(self.component.digest),
        }
    }

    fn instantiate<'a>(
        &'a self,
        guest: &'a GuestContext,
        agent_call: u64,
    ) -> BoxFuture<'a, Result<Box<dyn Provider>, ProviderFailure>> {
        Box::pin(async move { Ok(self.start(guest, agent_call, None).await? as Box<dyn Provider>) })
    }

    fn needs_evidence(&self) -> bool {
        let mut used = self.capabilities.values();
        self.grants.need_evidence() || used.any(|capability| capability.needs_evidence())
    }
}

impl ComponentCapability {
    /// Adds to its claims that the tools in `reads` of its section change nothing, and that those in `repeats` can be repeated.
    #[must_use]
    pub fn with_tool_claims(mut self, repeats: Vec<String>) -> Self {
        let reads: Vec<String> = self.setting(READS_SETTING);
        // A wildcard was written for tools, so a typed function has to be named exactly.
        let functions = self
            .component
            .exports
            .values()
            .flat_map(|interface| interface.functions.values());
        let typed = functions.map(|function| &function.id).filter(|id| {
            let is_named = |name: &String| match self.component.functions.tools.get(name) {
                Some(tool) => tool.function.id == **id,
                None => name == plain_name(&id.name),
            };
            reads.iter().any(is_named) && self.claims.claimed(id).is_none()
        });
        let typed = typed.map(|id| format!("{}.{}", id.unversioned(), id.name));
        let reads: Vec<String> = reads
            .iter()
            .map(|name| format!("toolbox.{name}"))
            .chain(typed)
            .collect();
        let reads = EffectClaims::new(reads.iter().map(|name| (name.as_str(), Effect::Read)));
        self.claims = self.claims.and(reads).with_idempotent(repeats);
        self
    }

    /// The same capability for a run whose output nobody should see.
    #[must_use]
    pub fn without_log(&self) -> Self {
        let mut quiet = self.clone();
        quiet.limits.log_kib = 0;
        quiet
    }

    /// The kind of section from which it comes.
    #[must_use]
    pub fn kind(&self) -> &str {
        self.config
            .get(SECTION_SETTING)
            .map_or("capability", String::as_str)
    }

    /// A setting that the manifest has written as JSON.
    pub(super) fn setting<T: DeserializeOwned + Default>(&self, key: &str) -> T {
        self.config
            .get(key)
            .and_then(|json| serde_json::from_str(json).ok())
            .unwrap_or_default()
    }

    pub(super) async fn start(
        &self,
        caller: &GuestContext,
        agent_call: u64,
        command: Option<CommandRun>,
    ) -> Result<Box<CapabilityInstance>, ProviderFailure> {
        self.start_on(self.call_path(caller, agent_call, command))
            .await
    }

    /// Its environment while it serves this agent.
    #[must_use]
    pub fn environment(&self, agent: &str) -> GuestEnvironment {
        GuestEnvironment {
            name: format!("{agent}/{}", self.name),
            section: format!("[{}.{}]", self.kind(), self.name),
            env: deploy::variables(&self.config, &self.env),
            config: self.config.clone(),
            imports: self.component.imports.clone(),
            attempt: 1,
            log_bytes_max: usize::try_from(self.limits.log_kib << 10).unwrap_or(usize::MAX),
            call_bytes_max: usize::try_from(self.limits.call_kib << 10).unwrap_or(usize::MAX),
        }
    }

    fn call_path(
        &self,
        caller: &GuestContext,
        agent_call: u64,
        command: Option<CommandRun>,
    ) -> CallPath {
        let mut exports = self.component.exports.values();
        let may_write = exports.any(|interface| {
            let mut functions = interface.functions.values();
            functions.any(|function| self.claims.effect(&function.id) == Effect::Write)
                && !interface.name.starts_with("manes:")
        });
        let journal = match may_write {
            true => caller.journal.clone().keeping_large_calls(),
            false => caller.journal.clone(),
        };
        let attempt = journal.subject();
        let environment = GuestEnvironment {
            attempt: u32::try_from(attempt.attempt).unwrap_or(u32::MAX),
            ..self.environment(&attempt.agent)
        };
        let guest = GuestContext::new(
            environment,
            match caller.grants.edition {
                edition if edition == self.grants.edition => self.grants.clone(),
                edition => Arc::new(Grants::clone(&self.grants).in_edition(edition)),
            },
            journal,
            caller.host.clone(),
        )
        .with_folders(self.folders.clone());
        let scope = CallScope::Capability {
            name: self.name.clone(),
            section: guest.environment.section.clone(),
            parent: agent_call,
            served: Digest::default(),
        };
        let providers =
            ProviderSet::new(GuestContext { command, ..guest }, self.capabilities.clone());
        let mut call_path = CallPath::new(scope, providers, self.limits.clone());
        call_path.follow_restoration();
        call_path
    }

    async fn start_on(
        &self,
        call_path: CallPath,
    ) -> Result<Box<CapabilityInstance>, ProviderFailure> {
        let blame = Blame {
            capability: self.name.clone(),
            section: call_path.section(),
            fuel: self.limits.fuel,
        };
        let (store, instance) = guest::instantiate(&self.component, call_path, &self.limits, None)
            .await
            .map_err(|error| match error.downcast_ref::<wasmtime::Trap>() {
                Some(wasmtime::Trap::OutOfFuel) => {
                    ProviderFailure::Trap(guest::INSTANTIATION_OUT_OF_FUEL.into())
                }
                _ => blame.assign(error.into()),
            })?;
        let exports = self.component.functions.callable.clone();
        Ok(Box::new(CapabilityInstance {
            instance: ComponentInstance::new(&self.name, store, instance, exports),
            component: self.component.clone(),
            lent: BTreeMap::new(),
            blame,
        }))
    }
}

/// Decides who is to blame for a failure of a capability.
#[derive(Debug)]
struct Blame {
    capability: String,
    section: String,
    fuel: u64,
}

impl Blame {
    /// A failure of a capability is the capability's fault, not the caller's. Two cases are
    /// different: a failing ledger is not the fault of either, and a write with an unknown outcome
    /// is a question for the operator.
    fn assign(&self, failure: ProviderFailure) -> ProviderFailure {
        let message = match failure {
            ProviderFailure::Ended(AbortReason::Ledger(_) | AbortReason::Diverged(_)) => {
                return failure;
            }
            // The question stays the same for the agent and the capability: a retry would not know
            // more.
            ProviderFailure::Ended(reason @ AbortReason::Unknown { .. }) => {
                return ProviderFailure::Ended(reason);
            }
            ProviderFailure::Ended(reason) => format!("{}: {reason}", reason.status().name()),
            ProviderFailure::Trap(message) if message == wasmtime::Trap::OutOfFuel.to_string() => {
                let more = self.fuel.saturating_add(1);
                let advice = LimitKey::Fuel.advice(&self.section, self.fuel, more);
                let status = EndStatus::OutOfFuel.name();
                format!("{status}: the fuel was used up; {advice}")
            }
            ProviderFailure::Trap(_) | ProviderFailure::Unknown(_) => return failure,
        };
        ProviderFailure::Ended(AbortReason::Provider {
            provider: self.capability.clone(),
            message,
        })
    }
}

/// An instance of a capability that serves an attempt.
#[derive(Debug)]
pub(super) struct CapabilityInstance {
    instance: ComponentInstance<StoreData>,
    component: Arc<CompiledComponent>,
    /// The places of the [streams](streams) in its table of handles, by the origins of the caller's handles.
    lent: BTreeMap<Origin, u32>,
    blame: Blame,
}

impl CapabilityInstance {
    pub(super) fn stderr_tail(&mut self) -> String {
        self.instance.data_mut().call_path.stderr_tail()
    }

    async fn perform(&mut self, call: ProviderCall<'_>) -> Result<Option<Value>, ProviderFailure> {
        let key = call.key.unwrap_or_default();
        let call_path = &mut self.instance.data_mut().call_path;
        call_path.serve(call.agent_call, key);
        if !call_path.follow_restoration() {
            call_path.go_live().await;
        }
        // Only the list of tools is known to leave no state in the instance.
        if call.function.name != "list-tools" {
            call_path.journal().subject().shared.slot.pin();
        }
        let outcome = self.enter(call).await;
        let is_held = self.instance.has_returned_handles() || !self.lent.is_empty();
        let call_path = &mut self.instance.data_mut().call_path;
        // The calls of a capability end before the call that they serve.
        let closed = call_path.close(outcome.is_ok()).await;
        call_path.report_losses(is_held);
        let outcome = closed.map_err(ProviderFailure::Ended).and(outcome);
        let stack = match (&outcome, &self.instance.trapped) {
            (Err(ProviderFailure::Trap(_)), Some(backtrace)) => {
                Box::pin(backtrace.frames(&self.component)).await
            }
            _ => Vec::new(),
        };
        outcome.map_err(|failure| match self.blame.assign(failure) {
            // The message goes into the caller's record, where the trap alone would not explain the
            // failure.
            ProviderFailure::Trap(message) => {
                let message = with_place(message, &stack);
                let stderr = self.stderr_tail();
                match last_words(&stderr) {
                    Some(words) if let Some(thrown) = thrown_text(&words) => {
                        ProviderFailure::Trap(thrown)
                    }
                    Some(words) => {
                        ProviderFailure::Trap(format!("{message}{BEFORE_LAST_WORDS}{words}"))
                    }
                    None => ProviderFailure::Trap(message),
                }
            }
            other => other,
        })
    }
}

impl Provider for CapabilityInstance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        ProviderAnswer::free(self.perform(call))
    }

    fn is_restorable(&mut self) -> bool {
        self.instance
            .data_mut()
            .call_path
            .unrestorable(&[])
            .is_none()
    }
}

/// The last message on standard error, in one line. It starts at the last panic, if there is one.
fn last_words(stderr: &str) -> Option<String> {
    let lines: Vec<&str> = stderr
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty())
        .collect();
    let panicked = lines
        .iter()
        .rposition(|line| line.contains(" panicked at "));
    let from = panicked.unwrap_or_else(|| lines.len().saturating_sub(1));
    // Rust prints this note with every panic.
    let last = lines
        .into_iter()
        .skip(from)
        .filter(|line| !line.starts_with("note: run with `RUST_BACKTRACE"));
    let words = last.collect::<Vec<_>>().join(" ");
    let end = words.floor_char_boundary(WORDS_BYTES_MAX);
    words
        .get(..end)
        .filter(|words| !words.is_empty())
        .map(str::to_owned)
}

/// The text that JavaScript has thrown out of an export. Its runtime turns it into a panic.
fn thrown_text(words: &str) -> Option<String> {
    let (_, quoted) = words.split_once(": Value(String(Ok(")?;
    serde_json::Deserializer::from_str(quoted)
        .into_iter()
        .next()?
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_words_are_the_last_panic_or_the_last_line() {
        let rust = "begun\n\nthread '<unnamed>' panicked at src/lib.rs:3:5:\ngone\nnote: run with `RUST_BACKTRACE=1`\n";
        assert_eq!(
            last_words(rust).as_deref(),
            Some("thread '<unnamed>' panicked at src/lib.rs:3:5: gone")
        );
        assert_eq!(
            last_words("one\nabort: two\n").as_deref(),
            Some("abort: two")
        );
        assert_eq!(
            thrown_text(r#"Failed to call 'f': Value(String(Ok("no \"a\"")))"#).as_deref(),
            Some("no \"a\"")
        );
        assert_eq!(last_words(" \n"), None);
        assert_eq!(
            last_words(&"é".repeat(600)).map(|words| words.len()),
            Some(WORDS_BYTES_MAX)
        );
    }
}
