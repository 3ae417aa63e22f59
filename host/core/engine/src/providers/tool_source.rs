//! Sources of tools in native code, such as MCP servers and web APIs. One adapter makes each of them a toolbox, and decides which
//! errors leave the outcome of a write unknown.

use super::tools::toolbox;
use crate::content::inquiry::{ANSWERED, ASKS, Inquiry};
use crate::content::tool_result;
use crate::interface::WitError;
use crate::provider::per_user::ActingUser;
use crate::provider::user_secret::NoCredential;
use crate::provider::{
    BoxFuture, BuiltinCapability, GuestContext, Provider, ProviderAnswer, ProviderCall,
    ProviderFailure,
};
use crate::recorded::ends::{MAY_HAVE_WRITTEN, NOT_MADE};
use crate::recorded::prior_writes::GivenAnswer;
use crate::scheduling::gate::GatePass;
use crate::shared::spending::{Allowance, CallCost};
use manes_format::value::Value;
use manes_policy::classifier::Effect;
use manes_policy::grants::EffectClaims;
use serde_json::{Map, Value as Json, json};
use std::fmt::Debug;
use std::sync::Arc;

/// The tools of one server. The host has checked the rules and the schema before each call.
pub trait ToolSource: Debug + Send + Sync + 'static {
    /// What the source remembers between the calls of one instance of an agent.
    type State: Debug + Default + Send + Sync;

    fn list(&self) -> Vec<Tool>;

    fn call(
        &self,
        call: ToolCall<'_>,
        state: &Self::State,
    ) -> impl Future<Output = ToolAnswer> + Send;
}

#[derive(Debug)]
pub struct Tool {
    pub name: String,
    pub description: String,
    /// The JSON schema of the arguments.
    pub parameters: Json,
}

#[derive(Debug)]
pub struct ToolCall<'a> {
    pub guest: &'a GuestContext,
    /// The name without its server.
    pub tool: &'a str,
    /// As JSON.
    pub arguments: &'a str,
    /// The idempotency key.
    pub key: &'a str,
    /// The number of the agent's call that it serves.
    pub number: u64,
    pub is_write: bool,
    /// True if an earlier call with this key may have taken effect.
    pub is_repeated: bool,
    pub allowance: Allowance,
    pub pass: Option<GatePass>,
}

impl ToolCall<'_> {
    #[must_use]
    pub fn user(&self) -> Option<ActingUser> {
        ActingUser::of(&self.guest.journal.subject().audience)
    }

    /// What the last round of this call has asked, with the answers up to the first refusal.
    #[must_use]
    pub fn answered(&self) -> Option<(Inquiry, Vec<GivenAnswer>)> {
        let journal = &self.guest.journal;
        let inquiry = journal.subject().kept.inquiry(self.key)?;
        let answers = inquiry
            .keyed()
            .map_while(|(key, _)| journal.answer(&key))
            .collect();
        Some((inquiry, answers))
    }
}

#[derive(Debug)]
pub struct ToolOutput {
    pub text: String,
    /// As JSON.
    pub data: Option<String>,
}

#[derive(Debug)]
pub enum ToolError {
    /// The arguments are wrong.
    Invalid(String),
    /// The tool has reported a failure.
    Failed(String),
    /// The call has not reached the tool.
    Unavailable(String),
    /// The server no longer offers the accepted tool, so the event waits.
    Lacking(String),
    /// No call can work until an operator acts, so the attempt fails.
    Broken(String),
    /// The call was sent, and may have taken effect.
    Unanswered(String),
    /// The call was not made, because it lacks the user's credential.
    NoCredential(NoCredential),
    /// The call needs the answers of people. The source then gets it again.
    Asks(Box<Inquiry>),
}

#[derive(Debug)]
pub struct ToolAnswer {
    pub result: Result<ToolOutput, ToolError>,
    /// Further facts for the record.
    pub notes: Map<String, Json>,
    pub cost: Option<CallCost>,
}

impl From<Result<ToolOutput, ToolError>> for ToolAnswer {
    fn from(result: Result<ToolOutput, ToolError>) -> Self {
        Self {
            result,
            notes: Map::new(),
            cost: None,
        }
    }
}

/// The capability for a source, which limits the time of its calls itself.
///
/// # Errors
/// The contract of Manes cannot be read.
pub fn tool_server(name: &str, source: impl ToolSource) -> Result<BuiltinCapability, WitError> {
    let listed = source.list();
    let tools: Arc<[Value]> = listed
        .iter()
        .map(|tool| tool_result::tool(&tool.name, &tool.description, &tool.parameters))
        .collect();
    let source = Arc::new(source);
    let server = BuiltinCapability::new(name, toolbox()?.into(), move |guest, _| {
        Arc::new(SourceInstance {
            source: source.clone(),
            tools: tools.clone(),
            guest: guest.clone(),
            state: Default::default(),
        })
    });
    Ok(server
        .with_own_deadline()
        .with_tools(listed.into_iter().map(|tool| (tool.name, tool.parameters))))
}

/// The claim that the tools with these names, which may contain `*`, change nothing.
#[must_use]
pub fn reading_tools(names: impl IntoIterator<Item = impl AsRef<str>>) -> EffectClaims {
    let claims = names
        .into_iter()
        .map(|name| EffectClaims::new([(&*format!("toolbox.{}", name.as_ref()), Effect::Read)]));
    claims.fold(EffectClaims::default(), EffectClaims::and)
}

#[derive(Debug)]
struct SourceInstance<S: ToolSource> {
    source: Arc<S>,
    tools: Arc<[Value]>,
    guest: GuestContext,
    state: S::State,
}

impl<S: ToolSource> SourceInstance<S> {
    async fn answer(&self, call: ProviderCall<'_>) -> ProviderAnswer {
        let [
            Value::String(tool),
            Value::String(arguments),
            Value::String(key),
        ] = call.args.as_slice()
        else {
            return Ok(Some(Value::List(self.tools.to_vec()))).into();
        };
        let (is_write, is_repeated) = (call.effect == Effect::Write, call.is_repeated);
        let call = ToolCall {
            guest: &self.guest,
            tool,
            arguments,
            key,
            is_write,
            number: call.agent_call,
            is_repeated,
            allowance: call.allowance,
            pass: call.pass,
        };
        let ToolAnswer {
            result,
            mut notes,
            cost,
        } = self.source.call(call, &self.state).await;
        if !matches!(result, Err(ToolError::Asks(_)))
            && self.guest.journal.subject().kept.inquiry(key).is_some()
        {
            notes.insert(ANSWERED.to_owned(), json!(key));
        }
        let outcome = match result {
            Err(ToolError::Asks(inquiry)) => {
                notes.insert(ASKS.to_owned(), json!({ key: json!(inquiry).to_string() }));
                notes.extend(is_write.then(|| (MAY_HAVE_WRITTEN.to_owned(), true.into())));
                let why = "the tool asks a person, which is possible only in a call that the agent itself makes";
                Ok(tool_result::error("unavailable", why.to_owned()))
            }
            Ok(ToolOutput { text, data }) => Ok(tool_result::output(text, data)),
            Err(ToolError::Invalid(why)) => Ok(tool_result::error("invalid", why)),
            Err(ToolError::Failed(why)) => Ok(tool_result::error("failed", why)),
            Err(ToolError::Broken(why)) => Err(ProviderFailure::Trap(why)),
            Err(ToolError::Unanswered(why)) if is_write => Err(ProviderFailure::Unknown(why)),
            // The error of a repeated write says nothing about the first one.
            Err(ToolError::Unavailable(why) | ToolError::Lacking(why))
                if is_write && is_repeated =>
            {
                Err(ProviderFailure::Unknown(why))
            }
            Err(ToolError::Lacking(why)) => {
                notes.insert(NOT_MADE.to_owned(), true.into());
                Err(ProviderFailure::Ended(crate::abort::AbortReason::Lacking(
                    why,
                )))
            }
            Err(ToolError::NoCredential(lack)) if is_write && is_repeated => {
                Err(ProviderFailure::Unknown(lack.to_string()))
            }
            Err(ToolError::NoCredential(lack)) => {
                notes.insert(NOT_MADE.to_owned(), true.into());
                Ok(match lack {
                    NoCredential::Denied(why) => tool_result::error("denied", why),
                    NoCredential::Unavailable(why) => tool_result::error("unavailable", why),
                })
            }
            Err(ToolError::Unanswered(why) | ToolError::Unavailable(why)) => {
                Ok(tool_result::error("unavailable", why))
            }
        };
        ProviderAnswer {
            outcome: outcome.map(Some),
            notes: (!notes.is_empty()).then(|| notes.into()),
            cost,
        }
    }
}

impl<S: ToolSource> Provider for Arc<SourceInstance<S>> {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        Box::pin(self.answer(call))
    }

    fn share(&self) -> Option<Box<dyn Provider>> {
        Some(Box::new(self.clone()))
    }
}
