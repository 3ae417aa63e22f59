//! Code that a model writes, as the records have it.
//!
//! A snippet cannot call a tool itself. It pauses, and the outcome of `code/python` is its request. The call path makes that call
//! as the agent's next one, and then calls `code/continue`, which returns the next request or the result. So rules, approvals and
//! resuming see only ordinary calls in sequence, and a replay needs no interpreter.

use manes_format::value::Value;
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The server of the tools that run code.
pub const SERVER: &str = "code";
/// Its tools. The interpreter of each is the capability `code-LANGUAGE`.
pub const LANGUAGES: [&str; 2] = ["javascript", "python"];
/// The tool that gives a paused snippet the answer to its request.
pub const CONTINUE: &str = "code/continue";
/// The setting with an agent's languages, separated by spaces. Without it, a server with the name [`SERVER`] is not the host's.
pub const SETTING: &str = "manes.code";

/// True if `tool` runs a snippet for an agent with these settings.
#[must_use]
pub fn is_snippet(tool: &str, settings: &BTreeMap<String, String>) -> bool {
    tool.split_once('/')
        .is_some_and(|(server, _)| server == SERVER)
        && settings.contains_key(SETTING)
}

/// Everything that a snippet depends on, besides the answers to its requests.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Snippet {
    pub(crate) language: String,
    /// The arguments of its tool, after the changes of people.
    pub(crate) arguments: String,
    pub(crate) seed: u64,
    pub(crate) time_ns: u64,
}

/// A call of `manes:tools/tools` that a snippet asks for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Request {
    Available,
    Call { name: String, arguments: String },
}

/// The `data` in the output of a snippet that has not ended. The output of one that has ended has no data.
#[derive(Debug, Serialize, Deserialize)]
pub struct Pause {
    /// Identifies the snippet in its attempt.
    pub snippet: u64,
    pub(crate) request: Request,
    /// Only the first pause has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) start: Option<Snippet>,
}

/// The arguments of [`CONTINUE`].
#[derive(Debug, Serialize, Deserialize)]
pub struct Continuation {
    /// The same as in its [`Pause`].
    pub snippet: u64,
    pub(crate) step: usize,
}

impl Pause {
    pub(crate) fn of(outcome: Option<&Value>) -> Option<Self> {
        let Value::Result(Ok(Some(output))) = outcome? else {
            return None;
        };
        let Value::Option(Some(data)) = output.field("data")? else {
            return None;
        };
        serde_json::from_str(data.as_str()?).ok()
    }
}

/// A snippet with its requests and their answers. A fresh instance that gets them reaches the same state, so the instance is only a cache.
#[derive(Debug, Clone)]
pub(crate) struct Transcript {
    pub(crate) snippet: Snippet,
    pub(crate) steps: Vec<Arc<(Request, Value)>>,
}

/// The transcript of the snippet that an agent waits for. The call path writes it from live and recorded calls alike.
#[derive(Debug, Clone, Default)]
pub struct CurrentSnippet(Arc<Mutex<Option<Transcript>>>);

impl CurrentSnippet {
    /// True while the agent's calls are those of a snippet.
    #[must_use]
    pub fn is_running(&self) -> bool {
        self.lock().is_some()
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Option<Transcript>> {
        self.0.lock()
    }
}
