//! All routes, each with the clients that it admits. The OpenAPI file and `docs/api.md` are generated from these tables.

use crate::describe::Described;
use crate::error::RouteError;
use crate::handlers::versions;
use crate::handlers::{
    deployments, events, flow_stream, flows, host, keys, ledger, letters, memory, model_text,
    quality, records, replay, served, stream, tokens, usage, users, webhooks,
};
use crate::json::Json;
use crate::openapi::{self, Document, RouteInfo};
use crate::principal::Access::{self, Decide, Operate, Public, Read, Socket, Token, Topics};
use crate::runs::protocols::{ag_ui, langgraph, mcp, openai, responses, use_chat};
use crate::runs::{self, Dialect};
use crate::state::{CaseWriter, HostState, LedgerFolders, LedgerState};
use crate::turns::{self, Turns};
use crate::{dashboard, principal};
use axum::Router;
use axum::handler::Handler;
use axum::middleware::from_fn_with_state;
use axum::routing::{self, MethodRouter};
use manes_api::ErrorCode;
use manes_ledger::Ledger;
use manes_runtime::host::Host;
use serde_json::Value;
use std::sync::{Arc, LazyLock};

/// A route, and the function that answers.
struct Route<S> {
    info: RouteInfo,
    handler: MethodRouter<S>,
}

macro_rules! methods {
    ($($function:ident $method:literal,)*) => {$(
        fn $function<T, I, S, H>(path: &'static str, access: Access, handler: H) -> Route<S>
        where
            T: 'static,
            S: Clone + Send + Sync + 'static,
            H: Handler<T, S> + Described<I>,
        {
            Route {
                info: RouteInfo { method: $method, path, access, about: "", headers: &[], describe: H::describe },
                handler: routing::$function(principal::Admitting(access, handler)),
            }
        }
    )*};
}

methods! { get "GET", post "POST", put "PUT", delete "DELETE", }

impl<S> Route<S> {
    const fn about(mut self, about: &'static str) -> Self {
        self.info.about = about;
        self
    }

    const fn headers(mut self, headers: &'static [(&'static str, &'static str)]) -> Self {
        self.info.headers = headers;
        self
    }
}

const KEY: (&str, &str) = (
    "Idempotency-Key",
    "The id of the event, with up to 255 bytes. A repeated request starts nothing new.",
);
const USER: (&str, &str) = (
    "Manes-User",
    "The user, in UTF-8. It replaces the user in the body.",
);
const THREAD: (&str, &str) = (
    "Manes-Thread",
    "The thread, in UTF-8. It replaces the thread in the body.",
);
const LAST: (&str, &str) = (
    "Last-Event-ID",
    "The last `id` that the client has. The stream continues after it.",
);

/// Routes with which clients start work.
fn client_routes() -> Vec<Route<Arc<HostState>>> {
    vec![
        post("/v1/runs", Topics, runs::start).headers(&[KEY, USER, THREAD, LAST])
            .about("Submits an event, and streams its flow to the end. If the host stops first, the stream ends with an event `error`."),
        get("/v1/runs/{flow}", Token, runs::resume).headers(&[LAST])
            .about("Streams a flow from its beginning, also after it has ended."),
        post("/v1/events", Topics, events::submit).headers(&[KEY, USER])
            .about("Submits an event, like `manes run` and `manes emit`. The status is 201 for a new event, and 200 for a repeated one."),
        post(openai::COMPLETIONS, Topics, openai::complete).headers(&[KEY, USER, THREAD])
            .about("A run in the form of OpenAI's chat completions."),
        get(openai::MODELS, Token, openai::models).about("The topics on which the client can submit events."),
        get("/v1/models/{topic}", Token, openai::model).about("One of these topics."),
        post(responses::PATH, Topics, responses::create).headers(&[KEY, USER, THREAD]).about("A run in the form of OpenAI's Responses."),
        get("/v1/responses/{response}", Topics, responses::show).about("The current state of a response, or its stream."),
        post("/v1/responses/{response}/cancel", Topics, responses::cancel).about("Cancels the flow of a response."),
        post("/v1/use-chat/{topic}", Topics, use_chat::send).headers(&[KEY, USER]).about("A run for `useChat` of Vercel's AI SDK."),
        get("/v1/use-chat/{topic}/{thread}", Topics, use_chat::messages).about("The messages of a chat, for a page that is loaded again."),
        get("/v1/use-chat/{topic}/{thread}/stream", Topics, use_chat::resume).about("The stream of a chat's open answer, or the status 204."),
        post("/v1/ag-ui/{topic}", Topics, ag_ui::run).headers(&[KEY, USER, THREAD]).about("A run in the form of AG-UI."),
        post("/v1/mcp", Topics, mcp::serve).headers(&[KEY, USER, THREAD])
            .about("The Model Context Protocol over Streamable HTTP, without sessions."),
        post("/v1/webhooks/{name}", Public, webhooks::deliver)
            .about("A delivery for `[webhook.NAME]`. It needs a valid signature, and is answered when its event is durable."),
    ]
}

/// Routes for the clients of LangGraph Server.
fn langgraph_routes() -> Vec<Route<Arc<HostState>>> {
    use langgraph::{assistants, runs, threads};
    vec![
        get("/v1/langgraph/info", Topics, langgraph::info).about("Shows that the host works."),
        post(
            "/v1/langgraph/assistants/search",
            Topics,
            assistants::search,
        )
        .about("The topics of the client, as assistants."),
        get("/v1/langgraph/assistants/{topic}", Topics, assistants::show).about("One assistant."),
        post("/v1/langgraph/threads", Topics, threads::create).about("Creates a thread."),
        post("/v1/langgraph/threads/search", Topics, threads::search).about("The user's threads."),
        get("/v1/langgraph/threads/{thread}", Topics, threads::show).about("One thread."),
        get(
            "/v1/langgraph/threads/{thread}/state",
            Topics,
            threads::state,
        )
        .about("The newest state of a thread."),
        get(
            "/v1/langgraph/threads/{thread}/state/{checkpoint_id}",
            Topics,
            threads::state_by_id,
        )
        .about("The state of a thread at a checkpoint."),
        post(
            "/v1/langgraph/threads/{thread}/state/checkpoint",
            Topics,
            threads::state_at,
        )
        .about("The state at the checkpoint in the body."),
        post(
            "/v1/langgraph/threads/{thread}/history",
            Topics,
            threads::history,
        )
        .about("The states after each message and each answer."),
        post("/v1/langgraph/runs/stream", Topics, runs::stream_alone)
            .about("Starts a run in a new thread, and streams it."),
        post("/v1/langgraph/runs/wait", Topics, runs::wait_alone)
            .about("Starts a run in a new thread, and returns its values."),
        post(
            "/v1/langgraph/threads/{thread}/runs/stream",
            Topics,
            runs::stream,
        )
        .about(
            "Starts a run, and streams it. Only a resumable stream stays open while staff decide.",
        ),
        post(
            "/v1/langgraph/threads/{thread}/runs/wait",
            Topics,
            runs::wait,
        )
        .about("Starts a run, and returns its values."),
        post("/v1/langgraph/threads/{thread}/runs", Topics, runs::create)
            .about("Starts a run in the background."),
        get("/v1/langgraph/threads/{thread}/runs", Topics, runs::list)
            .about("The runs of a thread."),
        get(
            "/v1/langgraph/threads/{thread}/runs/{flow}",
            Topics,
            runs::show,
        )
        .about("One run."),
        get(
            "/v1/langgraph/threads/{thread}/runs/{flow}/stream",
            Topics,
            runs::join_stream,
        )
        .about("Streams a run from its beginning to its end."),
        get(
            "/v1/langgraph/threads/{thread}/runs/{flow}/join",
            Topics,
            runs::join,
        )
        .about("Waits for the end of a run, and returns its values."),
        post(
            "/v1/langgraph/threads/{thread}/runs/{flow}/cancel",
            Topics,
            runs::cancel,
        )
        .about("Cancels a run."),
    ]
}

/// Routes that need only the ledger.
fn ledger_routes() -> Vec<Route<LedgerState>> {
    vec![
        get("/v1/flows", Token, flows::list)
            .about("The newest flows, in the order of the ledger. Without `user` and `thread`, the host searches the newest 10,000 \
                    flows before `before` and `until_ns`. With `text`, `score` or `version`, it searches all flows for a client that may read them."),
        get("/v1/flows/stream", Token, flow_stream::follow).headers(&[LAST])
            .about("The new summaries of flows that change. An event with only an `id` follows them; \
                    it is the last record that they cover. The event `reset` says that the \
                    client has missed more than 20,000 records, and has to read the list again. In a stream of several partitions, \
                    the `id` contains a number for each, and the event `missing` lists those that do not answer whenever that list changes."),
        get("/v1/flows/{flow}", Token, flows::show).about("One flow. A very large flow takes time and memory, because it is read whole. \
                    A token without `--read` gets no calls and logs, and only the data of the first event and of the results."),
        get("/v1/flows/{flow}/patch", Read, crate::handlers::workspaces::patch).about("The changes in a workspace of a flow, or those of one call. \
                    It takes turns with replays. The error is `refused` if the files were erased."),
        get("/v1/threads", Token, flows::threads)
            .about("Up to 1,000 threads, the most recent first. Without `user`, the host searches the newest 10,000 flows."),
        get("/v1/decisions", Token, letters::open_decisions)
            .about("The activations that wait for people. A token sees the questions of its groups, and those in the flows that it sees."),
        get("/v1/comparisons", Read, crate::handlers::comparisons::list).about("The last 30 runs of `manes eval` on recorded turns on this machine, the newest first."),
        get("/v1/comparisons/{id}", Read, crate::handlers::comparisons::show).about("One of these runs. A turn whose flow was erased keeps only its verdict."),
        get("/v1/dead-letters", Read, letters::dead).about("The dead letters."),
        get("/v1/records", Read, records::page)
            .about("A page of records. Without `from`, it has the newest ones. The host looks at 100,000 records for each request."),
        get("/v1/records/stream", Read, stream::follow).headers(&[LAST])
            .about("Records as they become durable, from `from` or from now on. It takes neither `before` nor `limit`. The `id` of an \
                    event is the number of its record. Without a matching record, the host sends only an `id` every 15 seconds. \
                    The stream ends when the host stops."),
        get("/v1/checkpoint", Read, ledger::checkpoint).about("A signed checkpoint of all blocks."),
        post("/v1/verify", Operate, ledger::verify)
            .about("Verifies the ledger, and answers like `manes verify --json`. The ledger must extend the last checkpoint of this \
                    machine, and each one in `checkpoints`. The status is 200 even if `verified` is false, \
                    and `finding` then has the reason. With partitions, the answer describes the first one with a finding, or else partition 0, \
                    and `partitions` contains all reports. The request fails if one does not answer."),
        post("/v1/compact", Socket, ledger::compact)
            .about("Erases the content of old flows in some segments. `manes compact` repeats this request until `next` is null."),
        get("/v1/keys", Socket, keys::list).about("The keys that may sign the ledger."),
        post("/v1/keys/rotate", Socket, keys::rotate).about("Signs with a new key from now on, and returns this key. \
                    It revokes the old key, unless the request has `keep_old`."),
        post("/v1/keys/{key}/enrol", Socket, keys::enrol)
            .about("Lets the key of another host sign blocks. `{key}` is the complete key. `manes key add` makes the signature \
                    on the machine with the root key."),
        post("/v1/keys/{key}/revoke", Socket, keys::revoke)
            .about("Revokes the key of another host. `{key}` is the complete key. `manes key revoke` makes the signature \
                    on the machine with the root key."),
    ]
}

/// Routes about the work of a running host.
fn work_routes() -> Vec<Route<Arc<HostState>>> {
    vec![
        post("/v1/decisions/{activation}", Decide, letters::decide)
            .about("Answers an activation that waits for people. `approve` and `refuse` need `--approve`, and `repeat`, `done` and `give-up` \
                    need `--operate`. The token that has started a flow can answer what an MCP server asks its user. \
                    `wait_ms` counts only for a client that may read all flows. \
                    The error is `wrong-state` if the activation does not wait for this answer, and `refused` if the person cannot answer."),
        post("/v1/flows/{flow}/cancel", Token, events::cancel)
            .about("Stops a flow, and lets its open workflows undo their steps. \
                    A flow that has ended gives `wrong-state`. The flows of other clients need `--operate`."),
        post("/v1/flows/{flow}/score", Token, quality::score)
            .about("Scores a flow. A new score replaces the earlier one of the same person. The flows of other clients need `--operate`."),
        get("/v1/flows/{flow}/waits", Token, runs::thread::waits).about("What a flow waits for. The list is empty while it works, and after its end."),
        get("/v1/transcript", Token, runs::thread::transcript).about("The turns of a thread, with their calls, approvals, costs, scores and waits. \
                    It includes turns that were edited or erased, but no forks. An unknown thread has no turns."),
        get("/v1/flows/{flow}/text", Read, model_text::follow)
            .about("The text that models write in a flow, until the host stops. `GET /v1/runs/{flow}` also has the past and the end. \
                    A host without models answers `not-found`."),
        post("/v1/flows/{flow}/replay", Read, replay::replay)
            .about("Executes the attempts of a flow or an activation again from their records, and compares. Replays and verifications \
                    run one at a time, on a thread of low priority. `component` needs the Unix socket. \
                    The error is `refused` if there are no such attempts, or the component cannot be read."),
        post("/v1/flows/{flow}/policy", Read, replay::policy).about("Checks the recorded calls of a flow against other grants. \
                    It executes nothing but a replay. An invalid manifest gives `refused`."),
        post("/v1/flows/{flow}/case", Read, crate::handlers::cases::create).about("The file of a lasting test case, as `manes test --lasting --from` \
                    writes it. The host neither stores nor runs it. The error is `refused` if the flow cannot become a case."),
        get("/v1/flows/{flow}/grants", Read, replay::suggest)
            .about("The smallest manifest under which the flow would have run in the same way."),
        post("/v1/dead-letters/{activation}/retry", Operate, letters::retry).about("Continues a dead letter from its records, without \
                    repeating a write. The error is `wrong-state` if it is no dead letter, or if its thread or workflow has moved on."),
        post("/v1/dead-letters/{activation}/requeue", Operate, events::requeue).about("Runs a dead letter again from the start. \
                    The error is `wrong-state` if it is no dead letter, or if it has written and `repeat_writes` is not set."),
        post("/v1/dead-letters/{activation}/dismiss", Operate, events::dismiss).about("Gives up a dead letter."),
        post("/v1/forks/{activation}", Operate, events::fork).about("Runs an attempt again from one of its calls, in a new flow. \
                    The error is `refused` if the attempt has no such call, the answer does not fit the call, or the agent is not in the manifest. \
                    It is `wrong-state` if the fork may repeat a write and `repeat_writes` is not set."),
        get("/v1/usage", Read, usage::show).about("Cost, flows, failures and waiting times over time, by agent and by user."),
        get("/v1/baselines", Read, quality::behaviors).about("Compares the last attempts of each agent with its baseline."),
        post("/v1/baselines/{agent}", Operate, quality::set_baseline).about("Makes the last attempts of an agent its baseline. \
                    Too few attempts give `malformed`."),
        get("/v1/memory", Read, memory::list).about("Entries of the memory, in the order of their keys. \
                    A page has 100 entries by default, and 1,000 at most. Its last key, as `after`, continues the list."),
        post("/v1/memory", Operate, memory::change).about("Changes or removes an entry of the memory."),
        post("/v1/forget", Socket, users::forget).about("Erases everything about a user."),
    ]
}

/// Routes about the host itself.
fn own_routes() -> Vec<Route<Arc<HostState>>> {
    vec![
        get("/v1/host", Token, host::show).about("The running host. The answer shows that the host works."),
        get(openapi::PATH, Public, openapi_file).about("This API as an OpenAPI 3.1 file."),
        get("/v1/client", Token, tokens::client).about("The name and the scopes of the client."),
        get("/v1/tokens", Socket, tokens::list).about("The tokens, including those that have expired."),
        post("/v1/tokens", Socket, tokens::create).about("Creates a token."),
        delete("/v1/tokens/{name}", Socket, tokens::revoke).about("Revokes a token, and ends its open requests."),
        post("/v1/dashboard/links", Socket, dashboard::link).about("Creates a link to the local dashboard. \
                    A host without a dashboard answers `not-found`."),
        get("/v1/deployments", Read, deployments::list).about("The deployed agents and capabilities, with their current work."),
        put("/v1/deployments/{name}", Socket, deployments::load)
            .about("Loads an agent or a capability, like `manes load` and `manes swap`. The host reads the manifest again. \
                    The error is `wrong-state` if other agents would have to stop."),
        delete("/v1/deployments/{name}", Socket, deployments::unload).about("Unloads an agent or a capability. \
                    The error is `wrong-state` if others need it."),
        post("/v1/deployments/{name}/pause", Operate, deployments::pause)
            .about("Pauses an agent: its running attempts finish, and new events queue. \
                    A paused agent gives `wrong-state`."),
        post("/v1/deployments/{name}/resume", Operate, deployments::resume).about("Resumes a paused agent. \
                    Any other agent gives `wrong-state`."),
        get("/v1/manifest", Read, host::manifest).about("The text of the active manifest, and the path of its file."),
        get("/v1/manifest/drift", Read, deployments::drift)
            .about("The differences between the host and its files: the manifest, the components and their sources."),
        post("/v1/manifest/apply", Socket, deployments::apply)
            .about("Replaces the active manifest by its file, without running `build` commands. If that fails, nothing changes."),
        post("/v1/artifacts", Socket, versions::upload)
            .about("Stores a component or a project with the ledger, piece by piece and one at a time."),
        post("/v1/versions", Socket, versions::deploy)
            .about("Activates an uploaded project as a new version, for all hosts. If that fails, nothing changes."),
        post("/v1/versions/rollback", Socket, versions::roll_back).about("Activates an earlier version again."),
    ]
}

fn host_routes() -> impl Iterator<Item = Route<Arc<HostState>>> {
    client_routes()
        .into_iter()
        .chain(langgraph_routes())
        .chain(work_routes())
        .chain(own_routes())
}

fn infos() -> impl Iterator<Item = RouteInfo> {
    fn info<S>(routes: Vec<Route<S>>) -> impl Iterator<Item = RouteInfo> {
        routes.into_iter().map(|route| route.info)
    }
    info(client_routes())
        .chain(info(ledger_routes()))
        .chain(info(work_routes()))
        .chain(info(own_routes()))
        .chain(info(langgraph_routes()))
}

/// Method and path of all routes.
#[must_use]
pub fn list() -> Vec<(&'static str, &'static str)> {
    infos().map(|route| (route.method, route.path)).collect()
}

/// The OpenAPI file.
#[must_use]
pub fn openapi() -> &'static Value {
    static FILE: LazyLock<Value> = LazyLock::new(|| {
        let mut document = Document::new();
        infos().for_each(|route| document.add(&route));
        document.finish()
    });
    &FILE
}

async fn openapi_file() -> Json<&'static Value> {
    Json(openapi())
}

fn router<S: Clone + Send + Sync + 'static>(
    routes: impl IntoIterator<Item = Route<S>>,
    state: S,
) -> Router {
    let add = |router: Router<S>, route: Route<S>| router.route(route.info.path, route.handler);
    routes
        .into_iter()
        .fold(Router::new(), add)
        .with_state(state)
}

/// Adds the answers for unknown requests.
fn finished(router: Router) -> Router {
    let refuse = |code, why: &'static str| {
        move |_: principal::Principal, uri: http::Uri| async move {
            let is_langgraph = Dialect::of(uri.path()) == Some(Dialect::LangGraph);
            RouteError::new(
                code,
                if is_langgraph {
                    langgraph::UNSUPPORTED
                } else {
                    why
                },
            )
        }
    };
    router
        .fallback(refuse(ErrorCode::NotFound, "this route does not exist"))
        .method_not_allowed_fallback(refuse(
            ErrorCode::WrongMethod,
            "this route has other methods",
        ))
}

/// The complete API of a host. Each listener adds a layer that authenticates its clients: see
/// [`crate::Principal`].
pub fn host_api(host: Arc<Host>, folders: LedgerFolders) -> Router {
    host_api_with_cases(host, folders, None)
}

/// Like [`host_api`]. With `cases`, its clients can also make test cases.
pub fn host_api_with_cases(
    host: Arc<Host>,
    folders: LedgerFolders,
    cases: Option<CaseWriter>,
) -> Router {
    let ledger = LedgerState {
        memory: Some(host.memory().clone()),
        ..LedgerState::new(host.ledger().clone(), folders)
    };
    let ledger_router = router(ledger_routes(), ledger.clone());
    let absence = from_fn_with_state(host.ledger().clone(), crate::absence::confirm);
    let state = Arc::new(HostState::new(host, ledger, cases));
    finished(ledger_router.merge(router(host_routes(), state.clone())))
        .layer(from_fn_with_state(Turns::default(), turns::take))
        .merge(served::router(state))
        .layer(absence)
}

/// The part of the API that needs only a ledger, for work on a ledger without a host.
pub fn ledger_api(ledger: Arc<dyn Ledger>, folders: LedgerFolders) -> Router {
    finished(router(ledger_routes(), LedgerState::new(ledger, folders)))
}
