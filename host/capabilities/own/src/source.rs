//! Answers the calls and steps of own tools.
//!
//! A process has no way to models or the web. It pauses with a `request` instead, which the guest makes as its own call, under its
//! grants and budgets. The host reads neither requests nor values: their form is a matter of the SDK on both sides.

use crate::pool::Pool;
use crate::process::{Owner, Process};
use manes_engine::content::own::{ANSWER, BuiltTools, CONTINUE, DESCRIBE, REBUILD, RESULT};
use manes_engine::providers::tool_source::{
    Tool, ToolAnswer, ToolCall, ToolError, ToolOutput, ToolSource,
};
use manes_engine::scheduling::gate::GatePass;
use manes_policy::wildcard::matches_text;
use serde_json::{Map, Value as Json, json};
use std::sync::Arc;
use tokio::sync::Mutex;

#[derive(Debug)]
pub(crate) struct OwnTools {
    pub(crate) built: Arc<BuiltTools>,
    pub(crate) pool: Option<Pool>,
    pub(crate) repeats: Vec<String>,
}

/// A call in a process. It ends with the instance of its agent.
#[derive(Debug)]
pub(crate) struct OpenCall {
    id: String,
    tool: String,
    process: Process,
    place: Option<GatePass>,
}

/// True if a call with this name takes a process from the pool.
pub(crate) fn needs_process(built: &BuiltTools, tool: &str) -> bool {
    tool.ends_with(DESCRIBE) || (!tool.contains(':') && built.is_outside(tool))
}

impl ToolSource for OwnTools {
    /// The call that waits for a response.
    type State = Mutex<Option<OpenCall>>;

    /// The program describes its tools to its model itself.
    fn list(&self) -> Vec<Tool> {
        Vec::new()
    }

    async fn call(&self, call: ToolCall<'_>, paused: &Self::State) -> ToolAnswer {
        let (guest, mut paused) = (call.guest, paused.lock().await);
        // The judge's `text` is a part of its verdict.
        let is_judge = call.tool == ANSWER;
        let answer = self.answer(call, &mut paused).await;
        guest
            .journal
            .subject()
            .shared
            .slot
            .hold_place(paused.is_some());
        answer
            .map(|mut data| {
                let text = data
                    .as_object_mut()
                    .filter(|_| !is_judge)
                    .and_then(|fields| fields.remove("text"));
                ToolOutput {
                    text: text
                        .as_ref()
                        .and_then(Json::as_str)
                        .unwrap_or_default()
                        .to_owned(),
                    data: Some(data.to_string()),
                }
            })
            .into()
    }
}

impl OwnTools {
    async fn answer(
        &self,
        call: ToolCall<'_>,
        paused: &mut Option<OpenCall>,
    ) -> Result<Json, ToolError> {
        if call.tool == ANSWER {
            return manes_llm::Judge::step(call.arguments, &call.guest.grants)
                .map_err(|error| ToolError::Invalid(error.to_string()))?
                .ok_or_else(|| ToolError::Broken(REBUILD.to_owned()));
        }
        let arguments: Map<String, Json> = serde_json::from_str(call.arguments)
            .map_err(|_| ToolError::Invalid("the arguments are no object".to_owned()))?;
        let id = arguments.get("call").and_then(Json::as_str);
        if call.tool.ends_with(RESULT) {
            return Ok(
                json!({ "call": id, "text": arguments.get("text"), "failed": arguments.get("failed") }),
            );
        }
        if let Some(tool) = call.tool.strip_suffix(CONTINUE) {
            let may_repeat = !call.is_write
                || call.is_repeated
                || self.repeats.iter().any(|name| matches_text(name, tool));
            return match paused
                .take()
                .filter(|open| open.tool == tool && Some(&*open.id) == id)
            {
                Some(open) => self
                    .exchange(
                        open,
                        &json!({ "response": arguments.get("response") }),
                        paused,
                    )
                    .await
                    .map(Json::from),
                None if may_repeat => Ok(
                    json!({ "call": id, "lost": true, "failed": true, "text": "its process has ended, so it begins again" }),
                ),
                None => Err(ToolError::Unanswered(format!(
                    "the process of own/{tool} has ended in the middle of the call"
                ))),
            };
        }
        if !needs_process(&self.built, call.tool) {
            return Ok(json!({ "call": call.key, "inside": true, "arguments": arguments }));
        }
        let described = call.tool.strip_suffix(DESCRIBE);
        let message = json!({ "tool": described.unwrap_or(call.tool), "arguments": arguments, "describe": described.is_some(), "key": call.key });
        let place = call.pass.or_else(|| paused.take()?.place);
        let attempt = call.guest.journal.subject();
        let owner = match (&attempt.audience.user, &attempt.audience.thread) {
            (Some(user), _) => Owner::User(user.id),
            (None, Some(thread)) => Owner::Thread(thread.id),
            (None, None) => Owner::Flow(attempt.flow),
        };
        let process = self.pool()?.take(owner).map_err(ToolError::Unavailable)?;
        let open = OpenCall {
            id: call.key.to_owned(),
            tool: call.tool.to_owned(),
            process,
            place,
        };
        let mut answer = self.exchange(open, &message, paused).await?;
        answer.insert("arguments".to_owned(), arguments.into());
        Ok(answer.into())
    }

    async fn exchange(
        &self,
        mut open: OpenCall,
        message: &Json,
        paused: &mut Option<OpenCall>,
    ) -> Result<Map<String, Json>, ToolError> {
        let mut answer = open
            .process
            .exchange(message)
            .await
            .map_err(ToolError::Unanswered)?;
        if let Some(why) = answer.get("refused").and_then(Json::as_str) {
            tracing::warn!("own/{} was not called: {why}", open.tool);
            return Err(ToolError::Unavailable(why.to_owned()));
        }
        answer.insert("call".to_owned(), open.id.clone().into());
        match answer.contains_key("request") {
            true => *paused = Some(open),
            false => self.pool()?.keep(open.process),
        }
        Ok(answer)
    }

    fn pool(&self) -> Result<&Pool, ToolError> {
        self.pool.as_ref().ok_or_else(|| ToolError::Unavailable("a test runs outside code only with live = [\"outside\"]; add that line, or a stub for this tool".to_owned()))
    }
}
