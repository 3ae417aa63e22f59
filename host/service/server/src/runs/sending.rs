//! Turns the message of a chat client into an event.

use super::chat::malformed;
use super::follow::Run;
use super::messages::Chat;
use super::transcript::SeenBy;
use super::{event, retries};
use crate::error::RouteError;
use crate::handlers::events;
use crate::json::header;
use crate::principal::Principal;
use crate::state::HostState;
use http::HeaderMap;
use manes_api::{ErrorCode, RunRequest};
use manes_engine::content::event::{EventData, HISTORY};
use manes_engine::content::turn::{FILES, Follows, GRAPH, TURN, TurnMark};
use manes_policy::marks::INSTRUCTIONS;
use manes_policy::topic::Topic;
use manes_runtime::host::clients::random_id;
use manes_runtime::manifest::Manifest;
use manes_runtime::page::{self, Page, Shown};
use serde_json::{Value, json};

/// The size of what a client can read back. Each reader of the thread loads it for all turns.
const ECHO_KIB_MAX: usize = 256;

/// A message, in the terms that all protocols share.
#[derive(Debug, Default)]
pub(super) struct Sending {
    pub(super) chat: Chat,
    pub(super) topic: String,
    pub(super) user: Option<String>,
    pub(super) thread: Option<String>,
    /// `None` if the earlier messages show which turn this one follows.
    pub(super) follows: Option<Follows>,
    /// The conversation of a client that repeats it, and also names a turn.
    pub(super) shown: Option<Vec<Shown>>,
    /// The id of the event, unless a header has one.
    pub(super) id: Option<String>,
    /// True if the protocol lets an application pass system messages on as they are, in the history.
    pub(super) has_instructions: bool,
    /// The options for a graph.
    pub(super) graph: Option<Value>,
    /// The data of the event, if it is not the text of the message.
    pub(super) data: Option<Value>,
    /// Instructions that later turns do not see.
    pub(super) instructions: String,
    /// The parts of the request that the client can read back, as an object. Its nulls are not stored.
    pub(super) echo: Value,
}

impl Sending {
    /// Records the event, unless the request is a retry, and follows its flow.
    pub(super) async fn send(
        self,
        state: HostState,
        client: Principal,
        headers: &HeaderMap,
    ) -> Result<Run, RouteError> {
        let Self {
            mut chat,
            topic,
            user,
            thread,
            mut follows,
            shown,
            id,
            has_instructions,
            mut graph,
            data,
            instructions,
            echo,
        } = self;
        let is_whole = has_whole_history(headers)?;
        if is_whole {
            // In a whole conversation, the number of a message serves as its id.
            chat.id = Some(format!("message-{}", chat.number()));
        }
        chat.refuse_side_task()?;
        let ignores_history = has_role_or_workflow(&state.host.manifest(), &topic);
        let view = client.sight.of_chat(state.host.manifest(), &topic);
        let is_text = data.is_none();
        let mut event = event(
            RunRequest {
                topic,
                data: data.unwrap_or_else(|| "".into()),
                user,
                thread,
                to: None,
            },
            headers,
        )?;
        let has_id = id.is_some();
        event.id = event.id.or(id);
        let was_named = event.thread.is_some();
        follows.take_if(|follows| was_named && *follows == Follows::NewThread);
        if follows == Some(Follows::NewThread) {
            event.thread = Some(random_id());
        }
        let has_thread = event.thread.is_some();
        let mut event = events::check(&state.host, &client, event).await?;
        view.check(&event.submission.topic)?;
        let instructs = has_instructions && !client.sight.is_customer();
        if !instructs || ignores_history {
            chat.attach_instructions();
        }
        chat.attach_text(INSTRUCTIONS, &instructions);
        let files = chat.take_files(!was_named)?;
        let (unanswered, hashes) = chat.unanswered();
        let shown = shown.or_else(|| (has_thread && follows.is_none()).then(|| chat.shown()));
        event.page = shown.map(|exchanges| Page {
            exchanges,
            is_whole,
            answers: Box::new(SeenBy(client.clone(), state.host.manifest())),
        });
        let mark = TurnMark {
            page: event
                .page
                .as_ref()
                .map(|page| page::digest(&page.exchanges, &chat.text)),
            id: chat.id.take(),
            text_bytes: (!chat.references.is_empty()).then_some(chat.text.len()),
            follows: follows.unwrap_or(Follows::Messages(hashes)),
            unanswered,
            echo: stored(echo)?,
            ..TurnMark::default()
        };
        if client.sight.is_customer() {
            narrow_state(graph.as_mut(), &state.host.manifest());
        }
        let extensions = [
            (HISTORY, chat.history(instructs)),
            (FILES, (!files.is_empty()).then(|| json!(files).to_string())),
            (TURN, has_thread.then(|| json!(mark).to_string())),
            (GRAPH, graph.map(|options| options.to_string())),
        ];
        let content = &mut event.submission.content;
        content.extensions.extend(
            extensions
                .into_iter()
                .filter_map(|(name, value)| Some((name.to_owned(), value?))),
        );
        if is_text {
            content.data = EventData::Text(json!(chat.text + &chat.references).to_string());
        }
        let (submitted, content) = retries::record_once(&state, event, headers, has_id).await?;
        let run = Run::new(state, client, submitted, None);
        Ok(run.in_chat(Some(view)).retried_as(content))
    }
}

/// Tells a graph which keys of its state a customer sees.
fn narrow_state(graph: Option<&mut Value>, manifest: &Manifest) {
    if let Some(Value::Object(options)) = graph {
        options.insert("show".to_owned(), json!(manifest.chat.show_state));
    }
}

fn has_whole_history(headers: &HeaderMap) -> Result<bool, RouteError> {
    match header(headers, "Manes-History")?.as_deref() {
        None => Ok(false),
        Some("whole") => Ok(true),
        Some(_) => Err(malformed("the header Manes-History can only be `whole`")),
    }
}

/// True if the topic reaches an agent that does not read the system messages in the history.
fn has_role_or_workflow(manifest: &Manifest, topic: &str) -> bool {
    let Ok(topic) = topic.parse::<Topic>() else {
        return false;
    };
    manifest.agent.iter().any(|(name, agent)| {
        agent
            .subscribe
            .iter()
            .any(|pattern| pattern.matches(&topic))
            && matches!(manifest.kind_of(name), "role" | "workflow")
    })
}

fn stored(echo: Value) -> Result<Option<String>, RouteError> {
    let Value::Object(mut parts) = echo else {
        return Ok(None);
    };
    parts.retain(|_, part| !part.is_null());
    let is_large = |part: &Value| part.to_string().len() > ECHO_KIB_MAX << 10;
    if parts.get("parts").is_some_and(is_large) {
        let why = format!("the data parts of a message can have {ECHO_KIB_MAX} KiB");
        return Err(RouteError::new(ErrorCode::TooLarge, why));
    }
    // Frameworks fill the metadata by themselves, and the run does not depend on it.
    for (name, part) in parts.iter_mut().filter(|(_, part)| is_large(part)) {
        let why = format!("`{name}` is larger than {ECHO_KIB_MAX} KiB");
        tracing::warn!("a part of a request is not stored, because {why}");
        *part = json!({ "manes_left_out": why });
    }
    Ok((!parts.is_empty()).then(|| Value::from(parts).to_string()))
}
