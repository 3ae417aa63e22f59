//! Makes the calls that a [snippet](crate::content::snippet) asks for, as calls of its agent.

use super::call::CallPath;
use super::open::{CallState, OpenCall};
use super::pieces::Pieces;
use crate::abort::AbortReason;
use crate::content::printed::Printed;
use crate::content::snippet::{CONTINUE, Continuation, Pause, Request, Transcript, is_snippet};
use crate::content::tool_result;
use crate::interface::{CallForm, InterfaceFunction, tools_function};
use manes_format::value::Value;
use manes_policy::classifier::TOOLS;
use serde_json::json;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};

/// Takes the requests of a snippet, each with the way back for its answer.
pub(crate) type RequestSender = mpsc::UnboundedSender<(Request, oneshot::Sender<Value>)>;

/// The part that a call path has in a snippet.
#[derive(Debug, Default)]
pub(super) enum SnippetRole {
    #[default]
    None,
    /// The agent is about to get the outcome of a snippet, which may be a pause.
    Returned,
    /// The current call is one that a snippet has asked for.
    Requesting,
    /// The current call is [`CONTINUE`], which the grant of the snippet covers.
    Continuing,
    /// The guest is an interpreter.
    Interpreter(RequestSender, Printed),
}

impl CallPath {
    /// Hands the guest's calls of tools to `agent`, and its output to `printed`.
    pub(crate) fn of_interpreter(mut self, agent: RequestSender, printed: Printed) -> Self {
        self.snippet = SnippetRole::Interpreter(agent, printed);
        self
    }

    /// Takes what a snippet prints, which its interpreter logs with the level `trace`. False for any other call.
    pub(super) fn take_printed(&self, function: &InterfaceFunction, args: &[Value]) -> bool {
        if let SnippetRole::Interpreter(_, printed) = &self.snippet
            && function.id.unversioned() == "manes:agent/log"
            && let [level, Value::String(text), _] = args
            && level.as_str() == Some("trace")
        {
            printed.write(text);
            return true;
        }
        false
    }

    /// The blocking form of `function`, if this call starts a snippet.
    pub(super) fn started_snippet(
        &self,
        function: &InterfaceFunction,
        args: &[Value],
    ) -> Option<&'static InterfaceFunction> {
        let settings = &self.providers.guest().environment.config;
        if let [Value::String(tool), _] = args
            && is_snippet(tool, settings)
            && let CallForm::Start(started) = CallForm::of(&function.id)
            && started.id.unversioned() == TOOLS
        {
            return Some(started);
        }
        None
    }

    /// Runs a started snippet to its end. It may write to any server, so the guest's later calls must not overtake it.
    pub(super) async fn start_snippet(
        &mut self,
        function: &'static InterfaceFunction,
        args: Vec<Value>,
    ) -> Result<Option<Value>, AbortReason> {
        let id = self.new_started()?.id;
        let classification = self.classify(function, &args);
        let first = self.handle_call(function, args).await?;
        self.absence.end(&self.journal).await;
        let call = OpenCall {
            function,
            classification,
            digest: None,
            state: CallState::Ended(self.finish_snippet(first).await?, None),
            is_cancelled: false,
            pieces: Pieces::default(),
        };
        self.open.insert(id, call, None);
        Ok(Some(Value::U64(id)))
    }

    /// Runs a snippet from its first outcome to its result.
    pub(super) async fn finish_snippet(
        &mut self,
        first: Option<Value>,
    ) -> Result<Option<Value>, AbortReason> {
        self.snippet = SnippetRole::None;
        let Some(Pause {
            snippet: id,
            mut request,
            start: Some(snippet),
        }) = Pause::of(first.as_ref())
        else {
            return Ok(first);
        };
        let current = self.providers.guest().snippet.clone();
        *current.lock() = Some(Transcript {
            snippet,
            steps: Vec::new(),
        });
        let mut step = 0;
        let mut result = loop {
            self.snippet = SnippetRole::Requesting;
            let answer = self.request(&request).await?;
            if let Some(transcript) = &mut *current.lock() {
                transcript
                    .steps
                    .extend(answer.map(|answer| Arc::new((request, answer))));
            }
            // Clients see the progress of a long loop, and a crash repeats few of its reads.
            self.journal.pass_on();
            step += 1;
            let arguments = json!(Continuation { snippet: id, step }).to_string();
            self.snippet = SnippetRole::Continuing;
            let outcome = self
                .request(&Request::Call {
                    name: CONTINUE.to_owned(),
                    arguments,
                })
                .await;
            self.snippet = SnippetRole::None;
            let outcome = outcome?;
            match Pause::of(outcome.as_ref()) {
                Some(pause) => request = pause.request,
                None => break outcome,
            }
        };
        *current.lock() = None;
        // A pause has a text only if a person has changed the code.
        if let (Some(mut first), Some(result)) = (first, &mut result)
            && let (Some(note), Some(text)) = (
                tool_result::text_mut(&mut first),
                tool_result::text_mut(result),
            )
        {
            text.insert_str(0, note);
        }
        Ok(result)
    }

    async fn request(&mut self, request: &Request) -> Result<Option<Value>, AbortReason> {
        let (name, args) = match request.clone() {
            Request::Available => ("available", Vec::new()),
            Request::Call { name, arguments } => {
                ("call", vec![Value::String(name), Value::String(arguments)])
            }
        };
        let function = tools_function(name)
            .ok_or_else(|| AbortReason::Guest(format!("the host's WIT lacks {name}")))?;
        let outcome = self.handle_call(function, args).await?;
        self.absence.end(&self.journal).await;
        Ok(outcome)
    }
}

/// Pauses an interpreter until its agent has made the call with these arguments.
pub(super) async fn ask_agent(
    agent: RequestSender,
    args: Vec<Value>,
) -> Result<Option<Value>, AbortReason> {
    let request = match <[Value; 2]>::try_from(args) {
        Ok([Value::String(name), Value::String(arguments)]) => Request::Call { name, arguments },
        _ => Request::Available,
    };
    let (reply, answer) = oneshot::channel();
    drop(agent.send((request, reply)));
    answer
        .await
        .map(Some)
        .map_err(|_| AbortReason::cancellation())
}
