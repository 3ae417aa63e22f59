//! Asks a component about itself before it is deployed. A capability answers with claims about its
//! effects, and an agent with a description of its needs.

use crate::deploy::{CAPABILITY, HANDLER};
use crate::journal::{AttemptContext, Journal};
use crate::limits::Limits;
use crate::provider::{
    GuestContext, GuestEnvironment, HostProviders, ProviderCall, ProviderFactory, ProviderFailure,
};
use crate::providers::{TOOLBOX, sealed};
use crate::recorded::prior_writes::PriorWrites;
use crate::sandbox::component::{Comments, CompiledComponent};
use crate::shared::spending::Allowance;
use manes_format::ids::Digest;
use manes_format::value::Value;
use manes_ledger::RecordSink;
use manes_policy::classifier::Effect;
use manes_policy::function::FunctionId;
use manes_policy::grants::EffectClaims;
use manes_system::{FrozenClock, SeededEntropy, System};
use std::sync::Arc;
use std::time::Duration;

/// The maximum time for an answer.
const ANSWER: Duration = Duration::from_secs(10);

/// The effects that a capability claims for its functions. The claims are recorded. A grant can
/// raise a claim, but nothing lowers it. Functions without a claim count as writes.
///
/// # Errors
/// The component traps, calls something outside, or does not answer in time.
pub async fn claims(
    loaded: &Arc<CompiledComponent>,
    of: &Introspection<'_>,
) -> Result<EffectClaims, String> {
    if !loaded.exports.contains_key(CAPABILITY) {
        return Ok(EffectClaims::default());
    }
    let claims = call_export(loaded, of, CAPABILITY, "effects").await?;
    Ok(claims
        .as_ref()
        .map(EffectClaims::from_value)
        .unwrap_or_default())
}

/// The agent's description of itself, as `manes:agent/types.description`. `None` if the component
/// is not an agent.
///
/// # Errors
/// The component traps, calls something outside, or does not answer in time.
pub async fn description(
    loaded: &Arc<CompiledComponent>,
    of: &Introspection<'_>,
) -> Result<Option<Value>, String> {
    if loaded.exports.contains_key(HANDLER) {
        call_export(loaded, of, HANDLER, "describe").await
    } else {
        Ok(None)
    }
}

/// The tools of a component: those of its toolbox, or else its functions.
///
/// # Errors
/// The component traps, calls something outside, or does not answer in time.
pub async fn tools(
    loaded: &Arc<CompiledComponent>,
    of: &Introspection<'_>,
) -> Result<Vec<Value>, String> {
    if !loaded.exports.contains_key(TOOLBOX) {
        return Ok(loaded.functions.listed(&Comments::new()));
    }
    call_export(loaded, of, TOOLBOX, "list-tools")
        .await
        .map(items)
}

/// The tools of a toolbox that runs with its grants, as it would for an agent. `records` takes its calls.
///
/// # Errors
/// The component fails, or does not answer in time.
pub async fn granted_tools(
    toolbox: &dyn ProviderFactory,
    of: &Introspection<'_>,
    records: Arc<dyn RecordSink>,
) -> Result<Vec<Value>, String> {
    let subject = AttemptContext {
        agent: of.name.to_owned(),
        ..AttemptContext::default()
    };
    let journal = Journal::live(
        subject,
        of.system.clone(),
        records,
        Limits::default().recorded_mib,
        PriorWrites::default(),
    );
    let caller = GuestContext::new(
        GuestEnvironment::default(),
        Arc::default(),
        journal,
        of.providers.clone(),
    );
    let call = ProviderCall {
        function: &FunctionId::new(TOOLBOX, "list-tools"),
        number: 1,
        agent_call: 1,
        key: None,
        is_repeated: false,
        effect: Effect::Read,
        allowance: Allowance::default(),
        pass: None,
        pieces: None,
        args: Vec::new(),
    };
    in_time(async {
        toolbox
            .instantiate(&caller, 1)
            .await?
            .call(call)
            .await
            .outcome
    })
    .await
    .map(items)
}

fn items(answer: Option<Value>) -> Vec<Value> {
    match answer {
        Some(Value::List(items)) => items,
        _ => Vec::new(),
    }
}

/// The context in which a component is asked.
pub struct Introspection<'a> {
    /// The name of the component in messages.
    pub name: &'a str,
    /// The host's clock and randomness. The component cannot read them.
    pub system: &'a System,
    /// The providers of the host. The component cannot call them.
    pub providers: &'a Arc<HostProviders>,
}

/// Calls a function without parameters.
///
/// # Errors
/// Fails if the component traps or calls something outside. Its answer must not depend on the place where it runs.
/// The base world answers, because the runtimes of some languages call it when they start. It has no time, no
/// environment, and random numbers that depend only on the component.
async fn call_export(
    loaded: &Arc<CompiledComponent>,
    of: &Introspection<'_>,
    interface: &str,
    function: &str,
) -> Result<Option<Value>, String> {
    let Introspection {
        name,
        system,
        providers,
    } = *of;
    let Digest([a, b, c, d, e, f, g, h, ..]) = loaded.digest;
    let system = System {
        clock: Arc::new(FrozenClock),
        entropy: Arc::new(SeededEntropy::new(u64::from_le_bytes([
            a, b, c, d, e, f, g, h,
        ]))),
        network: system.network.clone(),
    };
    let call_path = sealed::call_path(
        name,
        format!("[capability.{name}]"),
        system,
        providers.clone(),
        Limits::default(),
    );
    in_time(sealed::call(
        loaded.clone(),
        call_path,
        FunctionId::new(interface, function),
        Vec::new(),
    ))
    .await
}

async fn in_time(
    answer: impl Future<Output = Result<Option<Value>, ProviderFailure>>,
) -> Result<Option<Value>, String> {
    match tokio::time::timeout(ANSWER, answer).await {
        Ok(Ok(answer)) => Ok(answer),
        Ok(Err(ProviderFailure::Ended(reason))) => Err(reason.to_string()),
        Ok(Err(ProviderFailure::Trap(reason) | ProviderFailure::Unknown(reason))) => Err(reason),
        Err(_) => Err(format!("it did not answer within {} s", ANSWER.as_secs())),
    }
}
