//! The part of LangGraph Server's API that `langgraph-sdk` and its chat pages need. An assistant is a topic, and a run is a flow.
//!
//! | module | responsibility |
//! |---|---|
//! | `states` | the transcript of a thread as checkpoints |
//! | `input` | the message in the request for a run |
//! | `events` | the stream of a run |
//! | `search` | the filters, the order and the fields of lists |
//! | `assistants`, `threads`, `runs` | the routes |

pub(crate) mod assistants;
mod events;
mod input;
pub(crate) mod runs;
mod search;
mod states;
pub(crate) mod threads;

use crate::json::Json;
pub(crate) use events::error_frame;
use serde_json::{Value, json};

/// The answer on all other routes of that API.
pub(crate) const UNSUPPORTED: &str = "Manes does not offer this part of LangGraph Server's API. It lists assistants, creates and \
    searches threads, reads their state and history, and starts, joins and cancels runs";

pub(crate) async fn info() -> Json<Value> {
    Json(
        json!({ "version": env!("CARGO_PKG_VERSION"), "flags": { "assistants": true, "crons": false }, "host": { "kind": "manes" } }),
    )
}
