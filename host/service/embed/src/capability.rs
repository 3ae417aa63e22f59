//! Functions of the application behind a WIT interface.

use anyhow::{Context as _, anyhow, bail, ensure};
use manes_engine::interface::{InterfaceFunction, parse_wit};
use manes_engine::provider::{
    BoxFuture, BuiltinCapability, Provider, ProviderAnswer, ProviderCall, ProviderFailure,
};
use manes_format::value::{Shape, Value};
use manes_policy::classifier::Effect;
use manes_policy::function::FunctionId;
use manes_policy::grants::EffectClaims;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;
use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio::task::JoinSet;

/// Reads the arguments, and returns the work that has not begun yet.
type Body = dyn Fn(Call, Json) -> serde_json::Result<BoxFuture<'static, serde_json::Result<Json>>>
    + Send
    + Sync;

/// Rust functions that agents import through a WIT interface.
///
/// An agent needs the interface in its `capabilities`. Rules, approvals and the record apply as for a capability component, and a
/// replay does not call your functions. They run as tasks of the runtime that started the host.
///
/// A function takes its arguments as a tuple. Values pass through serde with the names of the WIT, so derive your records, enums and
/// variants with `#[serde(rename_all = "kebab-case")]`. A function that returns a `result` returns Rust's [`Result`].
#[derive(Debug)]
pub struct Capability {
    name: String,
    wit: String,
    functions: Vec<Function>,
}

struct Function {
    name: String,
    effect: Effect,
    body: Box<Body>,
}

impl fmt::Debug for Function {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

/// Who calls a function of a [`Capability`].
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Call {
    /// The name of the agent.
    pub agent: String,
    /// The user of its flow. An agent cannot choose this.
    pub user: Option<String>,
    /// An idempotency key, which is equal whenever this call is repeated for the same event.
    pub key: String,
}

impl Capability {
    /// A capability for the interfaces in the text of a WIT package. `name` stands in its records.
    ///
    /// It provides each interface for which you add a function, and then needs all functions of that interface. Resources are not
    /// supported. [`Builder::start`](crate::Builder::start) checks this.
    #[must_use]
    pub fn new(name: &str, wit: &str) -> Self {
        Self {
            name: name.to_owned(),
            wit: wit.to_owned(),
            functions: Vec::new(),
        }
    }

    /// Adds a function that changes nothing, under the name `interface.function`. The host may call it again after a crash.
    #[must_use]
    pub fn read<A, F>(
        self,
        name: &str,
        function: impl Fn(Call, A) -> F + Send + Sync + 'static,
    ) -> Self
    where
        A: DeserializeOwned + Send + 'static,
        F: Future<Output: Serialize> + Send + 'static,
    {
        self.with(name, Effect::Read, function)
    }

    /// Adds a function that changes something, under the name `interface.function`. Its call is in the ledger before it begins, and a
    /// retry of the agent gets the recorded result.
    #[must_use]
    pub fn write<A, F>(
        self,
        name: &str,
        function: impl Fn(Call, A) -> F + Send + Sync + 'static,
    ) -> Self
    where
        A: DeserializeOwned + Send + 'static,
        F: Future<Output: Serialize> + Send + 'static,
    {
        self.with(name, Effect::Write, function)
    }

    fn with<A, F>(
        mut self,
        name: &str,
        effect: Effect,
        function: impl Fn(Call, A) -> F + Send + Sync + 'static,
    ) -> Self
    where
        A: DeserializeOwned + Send + 'static,
        F: Future<Output: Serialize> + Send + 'static,
    {
        let function = Arc::new(function);
        let body: Box<Body> = Box::new(move |call, args| {
            let (function, args) = (function.clone(), serde_json::from_value(args)?);
            Ok(Box::pin(async move {
                serde_json::to_value(function(call, args).await)
            }))
        });
        self.functions.push(Function {
            name: name.to_owned(),
            effect,
            body,
        });
        self
    }

    pub(crate) fn into_provider(self) -> anyhow::Result<BuiltinCapability> {
        let context = format!("cannot use the capability {}", self.name);
        self.bind().context(context)
    }

    fn bind(self) -> anyhow::Result<BuiltinCapability> {
        let mut interfaces = parse_wit(&self.wit)?;
        let effects = EffectClaims::new(
            self.functions
                .iter()
                .map(|function| (function.name.as_str(), function.effect)),
        );
        let mut bound = HashMap::new();
        for function in self.functions {
            let mut all = interfaces
                .values()
                .flat_map(|interface| interface.functions.values());
            let names = Vec::from_iter(all.clone().map(short_name)).join(", ");
            let declared = all.find(|declared| short_name(declared) == function.name);
            let declared = declared.ok_or_else(|| {
                anyhow!(
                    "its WIT declares no function {}, but {names}",
                    function.name
                )
            })?;
            let before = bound.insert(
                declared.id.clone(),
                (function, declared.signature.result.clone()),
            );
            ensure!(before.is_none(), "{} was added twice", short_name(declared));
        }
        interfaces.retain(|id, _| bound.keys().any(|function| function.interface == *id));
        ensure!(
            !interfaces.is_empty(),
            "add its functions with `read` or `write`"
        );
        for interface in interfaces.values() {
            ensure!(
                interface.resources.is_empty(),
                "{} contains a resource, which only a capability component can provide",
                interface.name
            );
            if let Some(missing) = interface
                .functions
                .values()
                .find(|function| !bound.contains_key(&function.id))
            {
                bail!(
                    "add its function {} with `read` or `write`",
                    short_name(missing)
                );
            }
        }
        let (functions, runtime) = (Arc::new(bound), Handle::current());
        let capability = BuiltinCapability::new(&self.name, interfaces.into(), move |guest, _| {
            let attempt = guest.journal.subject();
            let caller = Call {
                agent: attempt.agent.clone(),
                user: attempt.audience.user_name().map(str::to_owned),
                key: String::new(),
            };
            Instance {
                functions: functions.clone(),
                runtime: runtime.clone(),
                caller,
            }
        });
        Ok(capability.with_effects(effects))
    }
}

/// `interface.function`, without the package.
fn short_name(InterfaceFunction { id, .. }: &InterfaceFunction) -> String {
    format!(
        "{}.{}",
        id.unversioned().rsplit('/').next().unwrap_or_default(),
        id.name
    )
}

/// A capability for one attempt.
#[derive(Debug)]
struct Instance {
    /// Each function with the type of its result.
    functions: Arc<HashMap<FunctionId, (Function, Option<Shape>)>>,
    runtime: Handle,
    caller: Call,
}

impl Instance {
    async fn answer(&self, call: ProviderCall<'_>) -> Result<Option<Value>, ProviderFailure> {
        let (function, result) = self
            .functions
            .get(call.function)
            .ok_or_else(|| ProviderFailure::Trap(format!("{} is missing", call.function)))?;
        let caller = Call {
            key: call.key.unwrap_or_default().to_string(),
            ..self.caller.clone()
        };
        // serde reads `()` from `null`.
        let args = if call.args.is_empty() {
            Json::Null
        } else {
            call.args.iter().map(Value::to_json).collect()
        };
        let work = (function.body)(caller, args);
        let work = work.map_err(|why| {
            ProviderFailure::Trap(format!(
                "the arguments of {function:?} do not fit the tuple of its Rust function: {why}"
            ))
        })?;
        // From here on, a write may have taken effect.
        let failed = |why: String| match call.effect {
            Effect::Write => ProviderFailure::Unknown(format!("{function:?}: {why}")),
            Effect::Local | Effect::Read => ProviderFailure::Trap(format!("{function:?}: {why}")),
        };
        // A read ends with its attempt, but a write is not cut off halfway.
        let mut reads = JoinSet::new();
        let returned = match call.effect {
            Effect::Write => Some(self.runtime.spawn(work).await),
            Effect::Local | Effect::Read => {
                reads.spawn_on(work, &self.runtime);
                reads.join_next().await
            }
        };
        let returned = returned
            .transpose()
            .map_err(|panic| failed(panic.to_string()))?;
        let returned = returned
            .transpose()
            .map_err(|why| failed(why.to_string()))?
            .unwrap_or_default();
        to_wit(result.as_ref(), returned)
            .map_err(|why| failed(format!("its result does not fit the WIT: {why}")))
    }
}

impl Provider for Instance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        ProviderAnswer::free(self.answer(call))
    }
}

fn to_wit(shape: Option<&Shape>, returned: Json) -> anyhow::Result<Option<Value>> {
    let Some(shape) = shape else {
        ensure!(returned.is_null(), "the function returns nothing there");
        return Ok(None);
    };
    let returned = match (shape, returned) {
        (Shape::Result(..), Json::Object(case)) => case
            .into_iter()
            .map(|(name, value)| (name.to_lowercase(), value))
            .collect(),
        (_, other) => other,
    };
    let value = Value::from_json(shape, &returned).map_err(|why| {
        anyhow!("{why} in {shape}; a serde type needs `rename_all = \"kebab-case\"`")
    })?;
    // An optional field under another name would silently arrive as `none`.
    match lost_field(&returned, &value.to_json()) {
        Some(name) => bail!("it declares no field {name}"),
        None => Ok(Some(value)),
    }
}

fn lost_field<'a>(given: &'a Json, kept: &Json) -> Option<&'a str> {
    match (given, kept) {
        (Json::Object(given), Json::Object(kept)) => given.iter().find_map(|(name, value)| {
            kept.get(name)
                .map_or(Some(name.as_str()), |kept| lost_field(value, kept))
        }),
        (Json::Array(given), Json::Array(kept)) => given
            .iter()
            .zip(kept)
            .find_map(|(given, kept)| lost_field(given, kept)),
        _ => None,
    }
}
