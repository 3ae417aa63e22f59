//! A toolbox in front of a component that is none. Each of its functions is a tool.

use super::{ComponentCapability, toolbox};
use crate::content::tool_result;
use crate::deploy::DESCRIPTIONS_SETTING;
use crate::interface::{Interface, WitError};
use crate::provider::{
    BoxFuture, CommandRun, GuestContext, Provider, ProviderAnswer, ProviderCall, ProviderFactory,
    ProviderFailure, ProviderIdentity,
};
use crate::sandbox::component::FunctionTool;
use manes_format::value::Value;
use manes_policy::classifier::Effect;
use manes_policy::grants::EffectClaims;
use serde::Deserialize;
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;

/// The functions of a capability as tools.
#[derive(Debug)]
pub struct FunctionToolbox {
    capability: Arc<ComponentCapability>,
    interfaces: BTreeMap<String, Interface>,
    effects: EffectClaims,
}

impl FunctionToolbox {
    /// The capability that has the functions.
    #[must_use]
    pub fn capability(&self) -> &ComponentCapability {
        &self.capability
    }

    /// # Errors
    /// The contract of Manes cannot be read.
    pub fn new(capability: Arc<ComponentCapability>) -> Result<Self, WitError> {
        let tools = capability.component.functions.tools.iter();
        let reads =
            tools.filter(|(_, tool)| capability.claims.effect(&tool.function.id) != Effect::Write);
        let reads: Vec<String> = reads.map(|(name, _)| format!("toolbox.{name}")).collect();
        let effects = EffectClaims::new(reads.iter().map(|name| (name.as_str(), Effect::Read)))
            .and(capability.claims.clone());
        Ok(Self {
            capability,
            interfaces: toolbox()?,
            effects,
        })
    }
}

impl ProviderFactory for FunctionToolbox {
    fn name(&self) -> &str {
        &self.capability.name
    }

    fn interfaces(&self) -> &BTreeMap<String, Interface> {
        &self.interfaces
    }

    fn effects(&self) -> &EffectClaims {
        &self.effects
    }

    fn identity(&self) -> ProviderIdentity {
        self.capability.identity()
    }

    /// A program gets a new instance for each call.
    fn component_of(&self, args: &[Value]) -> Option<&str> {
        let (_, name) = args.first()?.as_str()?.split_once('/')?;
        let tool = self.capability.component.functions.tools.get(name)?;
        (!tool.is_command()).then(|| self.name())
    }

    fn needs_evidence(&self) -> bool {
        self.capability.needs_evidence()
    }

    fn instantiate<'a>(
        &'a self,
        guest: &'a GuestContext,
        _agent_call: u64,
    ) -> BoxFuture<'a, Result<Box<dyn Provider>, ProviderFailure>> {
        let instance: Box<dyn Provider> = Box::new(FunctionInstance {
            capability: self.capability.clone(),
            caller: guest.clone(),
            instance: None,
        });
        Box::pin(ready(Ok(instance)))
    }
}

#[derive(Debug)]
struct FunctionInstance {
    capability: Arc<ComponentCapability>,
    caller: GuestContext,
    /// The first call of a function creates it.
    instance: Option<Box<dyn Provider>>,
}

impl Provider for FunctionInstance {
    fn call<'a>(&'a mut self, mut call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        ProviderAnswer::free(async move {
            let (component, args) = (
                self.capability.component.clone(),
                std::mem::take(&mut call.args),
            );
            let tools = &component.functions.tools;
            let [Value::String(name), Value::String(arguments), _] = args.as_slice() else {
                return Ok(Some(Value::List(
                    component
                        .functions
                        .listed(&self.capability.setting(DESCRIPTIONS_SETTING)),
                )));
            };
            // The name and the schema were checked before.
            let tool = tools
                .get(name)
                .ok_or_else(|| ProviderFailure::Trap(format!("there is no function {name}")))?;
            let call = ProviderCall {
                function: &tool.function.id,
                ..call
            };
            let unreadable = |error: serde_json::Error| {
                ProviderFailure::Trap(format!("the arguments of {name} cannot be read: {error}"))
            };
            match tool.is_command() {
                true => {
                    self.run(call, serde_json::from_str(arguments).map_err(unreadable)?)
                        .await
                }
                false => {
                    self.apply(
                        call,
                        tool,
                        &serde_json::from_str(arguments).map_err(unreadable)?,
                    )
                    .await
                }
            }
            .map(Some)
        })
    }
}

#[derive(Deserialize)]
struct CommandArguments {
    args: Option<Vec<String>>,
    input: Option<String>,
}

impl FunctionInstance {
    async fn apply(
        &mut self,
        mut call: ProviderCall<'_>,
        tool: &FunctionTool,
        arguments: &Json,
    ) -> Result<Value, ProviderFailure> {
        for (name, shape) in &tool.function.signature.params {
            match Value::from_json(shape, arguments.get(name).unwrap_or(&Json::Null)) {
                Ok(value) => call.args.push(value),
                Err(error) => return Ok(tool_result::error("invalid", format!("{name}: {error}"))),
            }
        }
        let instance = match &mut self.instance {
            Some(instance) => instance,
            none => none.insert(
                self.capability
                    .instantiate(&self.caller, call.agent_call)
                    .await?,
            ),
        };
        let (text, data) = match instance.call(call).await.outcome? {
            Some(Value::Result(Err(error))) => {
                return Ok(tool_result::error(
                    "failed",
                    error.map_or_else(|| "it has failed".to_owned(), |error| shown(&error).0),
                ));
            }
            Some(Value::Result(Ok(Some(value)))) => shown(&value),
            None | Some(Value::Result(Ok(None))) => ("done".to_owned(), None),
            Some(value) => shown(&value),
        };
        Ok(tool_result::output(text, data))
    }

    /// Runs a program. Its `main` can run only once in an instance.
    async fn run(
        &mut self,
        call: ProviderCall<'_>,
        given: CommandArguments,
    ) -> Result<Value, ProviderFailure> {
        let run = CommandRun::new(
            given.args.unwrap_or_default(),
            given.input.unwrap_or_default(),
        );
        let mut instance = self
            .capability
            .start(&self.caller, call.agent_call, Some(run.clone()))
            .await?;
        let outcome = instance.call(call).await.outcome;
        let run = run.lock();
        let code = match run.exit_code {
            Some(code) => code,
            None => u8::from(!matches!(outcome?, Some(Value::Result(Ok(_))))),
        };
        Ok(match code {
            0 => tool_result::output(run.output(), None),
            _ => tool_result::error(
                "failed",
                format!(
                    "the program has failed\n{}{}",
                    run.output(),
                    instance.stderr_tail()
                ),
            ),
        })
    }
}

/// The text of a value for a model, and its JSON unless it is only a text.
fn shown(value: &Value) -> (String, Option<String>) {
    let json = || value.to_json().to_string();
    match value {
        Value::String(text) => (text.clone(), None),
        Value::Bytes(bytes)
            if let Ok(text) = str::from_utf8(bytes)
                && !text.contains(|c: char| c.is_control() && !c.is_whitespace()) =>
        {
            (text.to_owned(), Some(json()))
        }
        _ => (json(), Some(json())),
    }
}
