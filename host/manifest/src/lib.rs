//! `manes.toml`: declares the agents and capabilities, and the permissions of each.
//!
//! Unknown keys are errors. Relative paths start at the manifest's own folder, so a manifest means
//! the same in every working directory.

mod chat;
mod code;
mod component;
mod confinement;
mod credentials;
mod documents;
pub mod dotenv;
mod front_door;
mod lock;
mod memory;
mod model;
mod native;
mod needs;
mod openapi;
mod order;
mod outside;
mod partition;
mod place;
mod program;
mod project;
mod recorded;
mod role;
mod rules;
mod schema;
mod services;
mod sign_in;
mod skills;
mod storable;
pub mod text;
pub mod text_file;
mod times;
mod toolboxes;
mod user_secrets;
mod workflow;
mod workspace;

pub use component::{BUILD_FOLDER, ComponentFiles, built_component};
pub use front_door::{NotifySection, SignatureScheme, WebhookSection};
pub use lock::{ComponentLock, LockedComponent, REGISTRY_SCHEME};
pub use services::{
    ExposeSection, MCP_CONCURRENCY_DEFAULT, McpAsk, McpSection, ScheduleSection, SecretReference,
    SecretSection, SecretValue, VariableValue,
};

pub use chat::ChatSection;
pub use code::CodeSection;
pub use confinement::ProgramDirectory;
pub use documents::DocumentsSection;
pub use manes_policy::did_you_mean;
pub use memory::MemorySection;
pub use model::{CloudAuth, LOCAL_CONCURRENCY, ModelPrice, ModelSection};
pub use native::{EmbeddingModels, NativeCapabilities};
pub use openapi::{ApiFiles, OpenApiSection};
pub use outside::{OutsideSection, outside_name};
pub use partition::Partition;
pub use program::MODELS_SETTING;
pub use program::native::{NativeSection, native_name};
pub use program::setting::only_loading;
pub use program::setting::{Kept, PROGRAM_SETTING};
pub use project::{Project, SCRIPT, TOOLS_FILE};
pub use role::{RoleExample, RoleSection};
pub use rules::RuleProblem;
pub use schema::SCHEMA;
pub use sign_in::SignInSection;
pub use skills::{SKILLS_TOOL, may_run_in, skills_server};
pub use toolboxes::MCP_FUNCTION;
pub use user_secrets::{UserCredentials, UserValues};
pub use workflow::{WORKFLOW_SETTING, WorkflowSection, workflow_in};
pub use workspace::{WorkspaceLimits, WorkspaceScope, WorkspaceSection, workspace_name};

use manes_engine::deploy::AgentHosts;
use manes_engine::deploy::SECTION_SETTING;
use manes_engine::limits::Renewed;
use manes_engine::limits::{LimitKey, Limits};
use manes_engine::provider::{BASE, ComponentConfig, WASI};
use manes_format::next_step::ATTEMPTS_RETRY;
use manes_policy::budget::{Budget, Budgets};
use manes_policy::grants::{
    Approvers, CapabilityGrant, DirectoryGrant, FlowRules, Grants, HttpGrant, PEOPLE, PublishGrant,
    Restriction, Rule, distinct_directories, variable_names,
};
use manes_policy::topic::Pattern;
use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use std::collections::{BTreeMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use thiserror::Error;
use toml::de::DeTable;

/// The attempts of an agent without `concurrency` that run at the same time. Attempts that wait do not count.
pub const CONCURRENCY_DEFAULT: u32 = 4;
/// Longest time limit of a model or server, in seconds.
const SECONDS_MAX: u64 = 86_400;
/// Largest `concurrency` of an agent, a model or a server.
const CONCURRENCY_MAX: u32 = 100_000;
/// Names that no section can have.
const RESERVED_NAMES: [&str; 4] = [BASE, WASI, "none", "host"];

/// The component that executes workflows. `manes` writes this file before it reads components.
pub const WORKFLOW_COMPONENT: &str = ".manes/build/host/workflow.wasm";
/// The component of roles.
pub const ROLE_COMPONENT: &str = ".manes/build/host/role.wasm";

/// Errors of reading a manifest.
#[derive(Debug, Error)]
pub enum ManifestError {
    /// The file cannot be read.
    #[error("failed to read {path}: {source}")]
    Read {
        /// Path of the file.
        path: PathBuf,
        /// Error of the operating system.
        source: std::io::Error,
    },
    /// The content is invalid. The message points to the line and column.
    #[error("{path}: {message}")]
    Invalid {
        /// Path of the file.
        path: PathBuf,
        /// The errors, with their positions.
        message: String,
    },
}

/// The agents and capabilities of a project, and the permissions of each. Everything that is not granted is denied.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[schemars(title = "manes.toml")]
pub struct Manifest {
    /// The ledger's folder, or `nats://HOST:PORT/NAME` for a ledger that several hosts share. `--ledger` and
    /// `MANES_LEDGER` override it. The default is `.manes/ledger` in the manifest's folder.
    #[schemars(length(min = 1), extend("examples" = ["/var/lib/manes/hello"]))]
    pub ledger: Option<PathBuf>,
    /// The number of [partitions](partitions.md) among which a service on NATS divides its users. It is fixed when the service is
    /// created, and the default is 1. On a ledger in a folder, and in tests, the project runs undivided.
    #[schemars(range(min = 1, max = partition::PARTITIONS_MAX), extend("examples" = [4]))]
    pub partitions: Option<u32>,
    /// Whether the ledger [stores once](retention.md#the-size-of-conversations) what a conversation repeats. Manes 0.3 and its verifiers cannot read such
    /// a ledger, so the default is `false` for ledgers that 0.3 or an earlier version has created, and otherwise `true`. A host reads this key when it starts.
    pub packed: Option<bool>,
    /// How long a flow keeps its content after it has ended. `manes up` then [erases](retention.md) it for good. Without
    /// this key, the content stays.
    #[serde(deserialize_with = "times::retain")]
    #[schemars(with = "Option<String>", extend("examples" = ["30d"]))]
    pub retain: Option<std::time::Duration>,
    /// How long a thread stays after its last turn. `manes up` then [erases](retention.md#threads) its memory and the content of
    /// its flows for good. Without this key, the memory of threads stays, also with `retain`.
    #[serde(deserialize_with = "times::retain_threads")]
    #[schemars(with = "Option<String>", extend("examples" = ["90d"]))]
    pub retain_threads: Option<std::time::Duration>,
    /// How long an event [waits out an outage](recovery.md#outages) of a model or a service before it becomes a dead letter. Without
    /// this key, it gets only the `attempts` of its agent, which take about two minutes. An agent with `attempts = 1` is never retried.
    #[serde(deserialize_with = "times::retry_for")]
    #[schemars(with = "Option<String>", extend("examples" = ["1h"]))]
    pub retry_for: Option<std::time::Duration>,
    /// After this time, a chat completion that is not streamed gets status 200 and white space, so that
    /// [a proxy keeps waiting](recovery.md#slow-answers) for the answer. A later failure appears only in the body.
    #[serde(deserialize_with = "times::keep_alive")]
    #[schemars(with = "Option<String>", extend("examples" = ["30s"]))]
    pub keep_alive: Option<std::time::Duration>,
    /// Whether a [rule that cannot do what it says](rules.md#mistakes-that-manes-reports) makes the manifest invalid. Otherwise Manes only warns.
    pub strict_rules: bool,
    /// Topics whose events are results. `manes run` prints them. They need no subscribers.
    #[schemars(extend("examples" = [["hello.greeted"]]))]
    pub results: Vec<Pattern>,
    /// Topics on which [CloudEvents from NATS](nats.md#cloudevents) lose their envelope, so that agents get only the
    /// data.
    #[schemars(extend("examples" = [["shop.>"]]))]
    pub cloudevents: Vec<Pattern>,
    /// The most that all agents together may use, as [budgets](models.md#budgets).
    #[schemars(extend("examples" = [["$20 per day"]]))]
    pub budget: Vec<Budget>,
    /// Agents whose texts and calls of tools appear in no [stream](front-door.md#streams). Their results and failures still do, and so does a call that waits for an approval.
    #[schemars(extend("examples" = [["critic"]]))]
    pub unstreamed: Vec<String>,
    /// Rules for flows, by the topic of the event that starts them: the most that agents may do in such a flow. An
    /// agent also needs its own grants. A missing list limits nothing. Capabilities keep their grants.
    #[schemars(with = "BTreeMap<String, FlowRules>", transform = schema::by_topic)]
    pub flow: BTreeMap<Pattern, FlowRules>,
    /// Agents by name: components that handle events.
    #[schemars(transform = schema::named)]
    pub agent: BTreeMap<String, AgentSection>,
    /// Capabilities by name: components that implement interfaces for agents and for each other.
    #[schemars(transform = schema::named)]
    pub capability: BTreeMap<String, CapabilitySection>,
    /// Language models by name. Agents without a model name use `default`. If the manifest has no `[model.default]`, a
    /// model server on this machine answers, or a built-in script that says so.
    #[schemars(transform = schema::named)]
    pub model: BTreeMap<String, ModelSection>,
    /// Servers of the Model Context Protocol by name. Their tools are `NAME/TOOL` for agents. The first list of tools
    /// is accepted and written into `manes.tools.json`. `manes tools` shows and accepts later changes.
    #[schemars(transform = schema::named)]
    pub mcp: BTreeMap<String, McpSection>,
    /// The MCP servers with a `source`. They are in `capability`, and not in `mcp`.
    #[serde(skip)]
    pub sandboxed_mcp: BTreeMap<String, McpSection>,
    /// Settings for the [code that models write](code.md). The tools `code/python` and `code/javascript` also work without this section.
    pub code: CodeSection,
    /// [Web APIs](tools.md#web-apis) by name. Each operation is a tool `NAME/OPERATION`.
    #[schemars(transform = schema::named)]
    pub openapi: BTreeMap<String, OpenApiSection>,
    /// [Folders of documents](documents.md) by name. Each has the tool `NAME/search`.
    #[schemars(transform = schema::named)]
    pub documents: BTreeMap<String, DocumentsSection>,
    /// [Workspaces](workspaces.md) by name. Each offers tools such as `NAME/run` and `NAME/edit`.
    #[schemars(transform = schema::named)]
    pub workspace: BTreeMap<String, WorkspaceSection>,
    /// Settings for the [memory](memory.md#search-by-meaning) of all agents.
    pub memory: MemorySection,
    /// Tools for clients of the Model Context Protocol, by name. `manes mcp` and the route `/v1/mcp` offer them. A call starts a flow, and its
    /// results are the answer.
    #[schemars(transform = schema::named)]
    pub expose: BTreeMap<String, ExposeSection>,
    /// Credentials by name. Other sections refer to them as `secret:NAME`. Agents never see them.
    pub secret: BTreeMap<String, SecretSection>,
    /// Groups of people who approve calls. A rule names a group after `ask`: see [approvals](approvals.md).
    #[schemars(transform = schema::named)]
    pub people: Approvers,
    /// Agents that are prompts for a model, by name. An event on the topic NAME asks the model, and its answer is an
    /// event on NAME.done.
    #[schemars(transform = schema::named)]
    pub role: BTreeMap<String, RoleSection>,
    /// Workflows by name: steps that agents, tools and people perform, see [workflows](workflows.md). An event on the
    /// topic NAME starts one, and its answer is an event on NAME.done.
    #[schemars(transform = schema::named)]
    pub workflow: BTreeMap<String, WorkflowSection>,
    /// Events at set times, by name. `manes up` submits each of them exactly once, also after a downtime.
    #[schemars(transform = schema::named)]
    pub schedule: BTreeMap<String, ScheduleSection>,
    /// Other services whose deliveries become events, by name. They send to `/v1/webhooks/NAME`: see
    /// [webhooks](front-door.md#webhooks).
    #[schemars(transform = schema::named)]
    pub webhook: BTreeMap<String, WebhookSection>,
    /// [Notifications](approvals.md#notifications) about new questions, by the name of the group in `[people.NAME]`.
    #[schemars(transform = schema::named)]
    pub notify: BTreeMap<String, NotifySection>,
    /// Identity providers by name. The front door accepts their JWTs as chat tokens: see [signing in](sign-in.md).
    #[schemars(transform = schema::named)]
    pub sign_in: BTreeMap<String, SignInSection>,
    /// Settings for [chats](chat.md) with customers.
    pub chat: ChatSection,
    /// The manifest's folder. Relative paths start here.
    #[serde(skip)]
    pub folder: PathBuf,
    /// The file from which the manifest was read, if any.
    #[serde(skip)]
    pub file: Option<PathBuf>,
    /// The deployed project to which this manifest belongs. Its files and components replace those in `folder`.
    #[serde(skip)]
    pub stored: Option<Arc<Project>>,
    /// The partition whose shares this manifest has. Only [`Manifest::for_partition`] sets it.
    #[serde(skip)]
    pub partition: Option<Partition>,
    /// The manifest before it was divided.
    #[serde(skip)]
    whole: Option<Arc<Self>>,
    /// The original text.
    #[serde(skip)]
    text: String,
}

/// Reads settings. Agents get all of them as text, and lists and tables as JSON.
fn shared<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ComponentConfig, D::Error> {
    let mut config = BTreeMap::new();
    for (key, value) in BTreeMap::<String, toml::Value>::deserialize(deserializer)? {
        let text = match value {
            toml::Value::String(text) => text,
            nested @ (toml::Value::Array(_) | toml::Value::Table(_)) => {
                serde_json::to_string(&nested).map_err(D::Error::custom)?
            }
            plain => plain.to_string(),
        };
        config.insert(key, text);
    }
    Ok(Arc::new(config))
}

/// `[agent.NAME]`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("anyOf" = [{ "required": ["source"] }, { "required": ["component"] }]))]
pub struct AgentSection {
    /// The component, if it has no `source`: a file, or `oci://` and the address of a package in a registry. `manes
    /// pull` downloads packages. Relative paths start at the manifest's folder.
    #[serde(default)]
    #[schemars(extend("examples" = ["target/wasm32-wasip2/release/hello.wasm"]))]
    pub component: PathBuf,
    /// The address in a registry, if `component` is a downloaded file.
    #[serde(skip)]
    pub package: Option<PathBuf>,
    /// The main source file. Its extension names the language: `.rs`, `.py`, `.js`, `.ts`, `.go`, `.c`, `.cpp` or
    /// `.zig`. Manes builds the component if a file of the project changed. See [languages](languages/README.md).
    #[serde(default)]
    #[schemars(extend("examples" = ["main.py"]))]
    pub source: Option<PathBuf>,
    /// Runs an [existing program](programs.md) in Python, JavaScript or TypeScript: this function in `source` gets the data of
    /// each event, and its result is an event on TOPIC.done. It can also name a graph, an agent of a framework or a web app.
    /// `NAME()` is a factory of one of these, and `__main__` runs the file as a script. Any other expression works too, such as `Agent().graph`.
    #[serde(default)]
    #[schemars(extend("examples" = ["answer"]))]
    pub function: Option<String>,
    /// Runs `function` as a [command](programs.md#entries) with these arguments. `{text}`, `{user}` and `{thread}` stand for
    /// those of the event.
    #[serde(default)]
    #[schemars(extend("examples" = [["--task={text}"]]))]
    pub args: Option<Vec<String>>,
    /// The method and the path of the request that `function` gets, if it is a [web app or a handler](programs.md#entries).
    #[serde(default)]
    #[schemars(extend("examples" = ["POST /chat"]))]
    pub route: Option<String>,
    /// The [data](programs.md#entries) that `function` gets instead of a plain text. `{text}`, `{user}` and `{thread}` stand
    /// for those of the event.
    #[serde(default)]
    #[schemars(extend("examples" = [{ "topic": "{text}" }]))]
    pub input: Option<serde_json::Map<String, serde_json::Value>>,
    /// Shares the [store](programs.md#conversations-and-the-store) of a graph between all users, below this key of the memory.
    #[serde(default)]
    #[schemars(extend("examples" = ["shared/shop/"]))]
    pub store: Option<String>,
    /// The fields by whose meaning a graph's [store](programs.md#conversations-and-the-store) finds its items, or `$` for the
    /// whole item. The agent needs the model `embeddings`.
    #[serde(default)]
    #[schemars(extend("examples" = [["$"]]))]
    pub store_index: Vec<String>,
    /// What the program [keeps](programs.md#variables-and-files-of-a-thread) from one event of a thread to the next: its
    /// changes of `variables`, and the `files` that it writes. It needs `memory = ["thread/*"]`.
    #[serde(default)]
    #[schemars(extend("examples" = [["variables", "files"]]))]
    pub keep: Vec<Kept>,
    /// A file with values for the variables in `env` that the host's environment lacks, for an agent with `function`. These
    /// values are recorded with the deployment.
    #[serde(default)]
    #[schemars(extend("examples" = [".env"]))]
    pub env_file: Option<PathBuf>,
    /// The code of `function` that runs [outside of the sandbox](#agentnameoutside).
    #[serde(default)]
    pub outside: Option<OutsideSection>,
    /// Runs the whole program of `function` [natively](#agentnamenative).
    #[serde(default)]
    pub native: Option<NativeSection>,
    /// The model of the manifest for each [name of a model](programs.md#names-of-models) in the program of `function`, as in
    /// `{ "gpt-5-mini" = "cheap" }`. `*` stands for all other names.
    #[serde(default)]
    pub model_names: BTreeMap<String, String>,
    /// Command that builds the file `component`, for other languages and tools. It runs in the manifest's folder if the
    /// content of a file in that folder changed. Changes to files in other folders are not detected: build with `manes
    /// build NAME` after such a change.
    #[serde(default)]
    #[schemars(extend("examples" = ["cargo build --release --target wasm32-wasip2"]))]
    pub build: Option<String>,
    /// Runs an ordinary [`wasi:http` component](http.md), which the front door serves below `/v1/http/TOPIC/`. Its responses are events
    /// on TOPIC.done, and `attempts` is 1 unless you set it.
    #[serde(default)]
    pub serve: bool,
    /// Topics that the agent subscribes to.
    #[schemars(length(min = 1), extend("examples" = [["hello.asked"]]))]
    pub subscribe: Vec<Pattern>,
    /// Events that the agent may emit, by their topics. [Conditions](rules.md#conditions) on the data can follow.
    #[serde(default)]
    #[schemars(extend("examples" = [["hello.greeted"]]))]
    pub publish: Vec<PublishGrant>,
    /// HTTP requests that are allowed: `METHOD [SCHEME://]HOST[:PORT]/PATH`. The method `*` matches every method. `*.`
    /// before a host matches all its subdomains. A path matches itself and all paths below it. A path that ends in `/`
    /// matches only the paths below it. Without a scheme, both http and https are allowed.
    /// [Conditions](rules.md#conditions) can follow.
    #[serde(default)]
    #[schemars(extend("examples" = [["GET api.example.com/v1/"], [{ "request": "POST api.example.com/v1/", "on-unknown": "ask" }]]))]
    pub http: Vec<HttpGrant>,
    /// Folders of the host that are accessible, each under its own path. They are opened when the component is loaded,
    /// and stay the same folders even if they are renamed. If a folder is deleted and created again, `manes swap NAME`
    /// or a restart opens the new one. A granted folder must not lie inside another granted folder that is writable.
    /// The same folder can be granted to several agents and capabilities.
    #[serde(default, deserialize_with = "distinct_directories")]
    #[schemars(extend("examples" = [[{ "host": "data", "guest": "/data", "access": "read" }]]))]
    pub directories: Vec<DirectoryGrant>,
    /// Names of environment variables of the host that can be read. The deployment record does not contain their
    /// values, but each read is recorded as a call with its result.
    #[serde(default, deserialize_with = "variable_names")]
    #[schemars(inner(pattern(r"^[^=* \u0000]+$")), extend("examples" = [["REGION"]]))]
    pub env: Vec<String>,
    /// Interfaces of capabilities that may be called: `namespace:package/interface`. With `@VERSION`, only compatible
    /// versions are allowed, and with `#FUNCTION` only that function. [Conditions](rules.md#conditions) on the arguments can follow.
    #[serde(default)]
    #[schemars(extend("examples" = [["manes:table/table"], [{ "interface": "my:shop/orders", "on-unknown": "repeat", "effects": { "buy": "write" } }]]))]
    pub capabilities: Vec<CapabilityGrant>,
    /// Language models that the agent may use, as [rules](rules.md).
    #[serde(default)]
    #[schemars(extend("examples" = [["default"]]))]
    pub models: Vec<Rule>,
    /// Tools that the agent may call, as [rules](rules.md).
    #[serde(default)]
    #[schemars(extend("examples" = [["files/*", "bank/pay"]]))]
    pub tools: Vec<Rule>,
    /// [Restrictions](rules.md#restrictions) on tools, requests and functions of capabilities. They grant nothing, and no other line cancels them.
    #[serde(default)]
    #[schemars(extend("examples" = [["bank/pay only if amount > 0", "bank/pay ask if amount > 50"]]))]
    pub restrict: Vec<Restriction>,
    /// Keys in the [memory](memory.md) that the agent may use, with `*` as a wildcard.
    #[serde(default)]
    #[schemars(extend("examples" = [["agent/*", "shared/team/* if access = read"]]))]
    pub memory: Vec<Rule>,
    /// Credentials that may be in requests, without being readable: see [secrets in
    /// requests](sandbox.md#secrets-in-requests).
    #[serde(default)]
    #[schemars(extend("items" = schema::name()), extend("examples" = [["github"]]))]
    pub secrets: Vec<String>,
    /// The most that the agent may use, as [budgets](models.md#budgets).
    #[serde(default)]
    #[schemars(extend("examples" = [["$0.50 per flow", "3 calls of bank/pay per flow"]]))]
    pub budget: Vec<Budget>,
    /// Settings that `context.config` returns, by key. The component gets each value as text, and a list or a table as JSON. A graph
    /// of LangGraph gets them as its context and in `configurable`.
    #[serde(default, deserialize_with = "shared")]
    #[schemars(schema_with = "schema::config", extend("examples" = [{ "greeting": "Hello" }]))]
    pub config: ComponentConfig,
    /// Limits of one attempt. If an attempt reaches a limit, the error message shows the line that raises it.
    #[serde(default)]
    #[schemars(transform = schema::limits(|_| true))]
    #[schemars(extend("examples" = [{ "memory_mib": 256, "deadline_ms": 120000 }]))]
    pub limits: Limits,
    /// True if the manifest does not set `memory_mib`.
    #[serde(skip)]
    pub memory_is_default: bool,
    /// The limits that progress renews.
    #[serde(skip)]
    pub renewed: Renewed,
    /// Maximum number of attempts at the same time, including those that wait. Without it, attempts that wait do not
    /// count.
    #[serde(default)]
    #[schemars(range(min = 1, max = CONCURRENCY_MAX))]
    pub concurrency: Option<u32>,
    /// Maximum number of attempts for one event. Some kinds of failure allow fewer.
    #[serde(default = "attempts_default")]
    #[schemars(range(min = 1, max = ATTEMPTS_RETRY))]
    pub attempts: u64,
    /// The hosts of a shared ledger that run the agent: `leader` or `all`. By default these are all hosts, but local folders and
    /// programs [keep an agent on the leader](cluster.md#where-agents-run). With `all`, each host uses its own documents, MCP
    /// programs and servers on `localhost`.
    #[serde(default)]
    #[schemars(with = "String", extend("enum" = [AgentHosts::Leader, AgentHosts::All]))]
    pub hosts: Option<AgentHosts>,
}

/// `[capability.NAME]`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("anyOf" = [{ "required": ["source"] }, { "required": ["component"] }]))]
pub struct CapabilitySection {
    /// Path of the component file. It is never empty in a valid manifest.
    #[serde(default)]
    pub component: PathBuf,
    /// The address in a registry, if `component` is a downloaded file.
    #[serde(skip)]
    pub package: Option<PathBuf>,
    /// The main source file. Its extension names the language.
    #[serde(default)]
    pub source: Option<PathBuf>,
    /// Command that builds the component. It runs in the manifest's folder when sources changed.
    #[serde(default)]
    pub build: Option<String>,
    /// If false, the capability is not loaded at the start. `manes load NAME` loads it into the running host.
    #[serde(default = "yes")]
    pub load: bool,
    /// Requests that the capability may send.
    #[serde(default)]
    pub http: Vec<HttpGrant>,
    /// Directories that the capability can access.
    #[serde(default, deserialize_with = "distinct_directories")]
    pub directories: Vec<DirectoryGrant>,
    /// Environment variables of the host that the capability can read.
    #[serde(default, deserialize_with = "variable_names")]
    pub env: Vec<String>,
    /// Interfaces of other capabilities that the capability may call.
    #[serde(default)]
    pub capabilities: Vec<CapabilityGrant>,
    /// [Restrictions](rules.md#restrictions) on the capability's own calls, without `ask`.
    #[serde(default)]
    #[schemars(extend("examples" = [["DELETE api.example.com/ never"]]))]
    pub restrict: Vec<Restriction>,
    /// Credentials that the capability may send in requests, without reading them.
    #[serde(default)]
    pub secrets: Vec<String>,
    /// Settings that `context.config` returns.
    #[serde(default, deserialize_with = "shared")]
    pub config: ComponentConfig,
    /// Limits of the capability while it serves one attempt. The deadline, the size of the records and the number of
    /// emitted events are limits of the agent.
    #[serde(default, deserialize_with = "capability_limits")]
    #[schemars(transform = schema::limits(LimitKey::applies_to_capability))]
    #[schemars(extend("examples" = [{ "memory_mib": 256 }]))]
    pub limits: Limits,
    /// Tools that perform a call with the same key only once, as a list of names with `*`. The host repeats their calls
    /// after a crash.
    #[serde(default)]
    #[schemars(extend("examples" = [["pay"]]))]
    pub repeats: Vec<String>,
    /// Tools that change nothing, as a list of names with `*`. Other tools count as writes, unless the component declares them.
    /// A name without `*` also covers typed calls of that function.
    #[serde(default)]
    #[schemars(extend("examples" = [["get-*"]]))]
    pub reads: Vec<String>,
    /// What a model reads about [functions that are tools](tools.md#any-component), by the name of the tool.
    #[serde(default)]
    #[schemars(extend("examples" = [{ "get-time": "The current time in UTC" }]))]
    pub descriptions: BTreeMap<String, String>,
    /// The WIT file or folder of the component. Its comments describe the other functions.
    #[serde(default)]
    pub wit: Option<PathBuf>,
}

impl AgentSection {
    /// An agent whose component is a part of the program. It answers events on the topic `name` on `name.done`.
    fn of_program(
        (kind, name): (&str, &str),
        component: &str,
        config: Vec<(&str, String)>,
    ) -> Result<Self, String> {
        let invalid = |error: &dyn std::fmt::Display| error.to_string();
        let config = config
            .into_iter()
            .chain([(SECTION_SETTING, kind.to_owned())]);
        let config = config.map(|(key, value)| (key.to_owned(), value));
        Ok(Self {
            component: PathBuf::from(component),
            package: None,
            source: None,
            build: None,
            function: None,
            args: None,
            route: None,
            serve: false,
            input: None,
            store: None,
            store_index: Vec::new(),
            keep: Vec::new(),
            env_file: None,
            outside: None,
            native: None,
            model_names: BTreeMap::new(),
            memory_is_default: false,
            renewed: Renewed::default(),
            subscribe: vec![name.parse().map_err(|error| invalid(&error))?],
            publish: vec![
                format!("{name}.done")
                    .parse()
                    .map_err(|error| invalid(&error))?,
            ],
            http: Vec::new(),
            directories: Vec::new(),
            env: Vec::new(),
            capabilities: Vec::new(),
            models: Vec::new(),
            tools: Vec::new(),
            restrict: Vec::new(),
            memory: Vec::new(),
            secrets: Vec::new(),
            budget: Vec::new(),
            config: Arc::new(config.collect()),
            limits: Limits::default(),
            concurrency: None,
            attempts: ATTEMPTS_RETRY,
            hosts: None,
        })
    }
}

/// Makes the answers to events on `topic` results.
fn add_result(results: &mut Vec<Pattern>, topic: &str) {
    results.extend(format!("{topic}.done").parse::<Pattern>());
}

fn remove_repeated(results: &mut Vec<Pattern>) {
    let mut seen = HashSet::new();
    results.retain(|pattern| seen.insert(pattern.clone()));
}

const fn attempts_default() -> u64 {
    ATTEMPTS_RETRY
}

const fn yes() -> bool {
    true
}

/// Reads the limits of a capability. Limits that count for a whole attempt can only be set for an
/// agent.
fn capability_limits<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Limits, D::Error> {
    let table = toml::Table::deserialize(deserializer)?;
    if let Some(limit) = LimitKey::ALL
        .into_iter()
        .find(|l| !l.applies_to_capability() && table.contains_key(l.key()))
    {
        let key = limit.key();
        let limits = LimitKey::ALL
            .into_iter()
            .filter(|l| l.applies_to_capability())
            .map(LimitKey::key);
        let known = limits.collect::<Vec<_>>().join(", ");
        return Err(D::Error::custom(format!(
            "{key} cannot be set for a capability, because it limits an agent's whole attempt; set \
             it in the [agent.NAME] that uses this capability (limits of a capability: {known})"
        )));
    }
    Limits::deserialize(table).map_err(|error| D::Error::custom(error.message()))
}

impl Manifest {
    /// Reads and checks a manifest.
    ///
    /// # Errors
    /// The file cannot be read, the manifest is not valid, or a component from a registry is not downloaded.
    pub fn read(path: &Path) -> Result<Self, ManifestError> {
        Self::read_with_addresses(path)?.with_downloaded(path)
    }

    /// Reads and checks another text in the place of this manifest.
    ///
    /// # Errors
    /// The text is not a valid manifest.
    pub fn with_text(&self, text: &str) -> Result<Self, ManifestError> {
        let path = self.file.clone().unwrap_or_else(|| self.folder.clone());
        let mut manifest =
            Self::parse(text, &self.folder).map_err(|message| ManifestError::Invalid {
                path: path.clone(),
                message,
            })?;
        manifest.file.clone_from(&self.file);
        manifest.with_downloaded(&path)
    }

    /// Replaces the addresses of registries by the downloaded components.
    fn with_downloaded(mut self, path: &Path) -> Result<Self, ManifestError> {
        if self.packages().next().is_some() {
            let lock = ComponentLock::read(&self.folder)?;
            let used = self.use_downloaded(&lock);
            used.map_err(|(section, name, message)| ManifestError::Invalid {
                path: path.to_owned(),
                message: place::at(&self.text, &[section, &name, "component"], &message),
            })?;
        }
        Ok(self)
    }

    /// Reads and checks a manifest. Components from registries keep their addresses, so the manifest cannot run.
    ///
    /// # Errors
    /// The file cannot be read, or the manifest is not valid.
    pub fn read_with_addresses(path: &Path) -> Result<Self, ManifestError> {
        let text = text_file::read(path).map_err(|source| ManifestError::Read {
            path: path.to_owned(),
            source,
        })?;
        let folder = path
            .parent()
            .filter(|p| !p.as_os_str().is_empty())
            .unwrap_or_else(|| Path::new("."));
        let folder = folder
            .canonicalize()
            .map_err(|source| ManifestError::Read {
                path: path.to_owned(),
                source,
            })?;
        let mut manifest = Self::parse(&text, &folder)
            .and_then(Self::with_checked_rules)
            .map_err(|message| ManifestError::Invalid {
                path: path.to_owned(),
                message,
            })?;
        manifest.file = path.file_name().map(|name| folder.join(name));
        Ok(manifest)
    }

    /// Parses and checks the text of a manifest that belongs to `folder`.
    ///
    /// # Errors
    /// The error, with line and column.
    pub fn parse(text: &str, folder: &Path) -> Result<Self, String> {
        let mut manifest: Self = toml::from_str(text).map_err(|error| place::parsed(&error))?;
        folder.clone_into(&mut manifest.folder);
        text.clone_into(&mut manifest.text);
        let listed = |(path, message): ([String; 3], String)| (Vec::from(path), message);
        let written: Option<toml::Value> = toml::from_str(text).ok();
        let in_order = DeTable::parse_recoverable(text).0.into_inner();
        let added = manifest
            .add_programs(written.as_ref(), &in_order)
            .and_then(|()| manifest.add_roles(&in_order))
            .map_err(listed)
            .and_then(|()| manifest.add_workflows())
            .and_then(|()| manifest.add_toolboxes().map_err(listed))
            .and_then(|()| manifest.add_interpreters().map_err(listed));
        added.map_err(|(path, message)| {
            let path: Vec<&str> = path.iter().map(String::as_str).collect();
            place::at(text, &path, &message)
        })?;
        remove_repeated(&mut manifest.results);
        manifest.order_extra_bodies(&in_order);
        manifest.add_component_paths();
        manifest.add_renewals(written.as_ref());
        manifest.add_user_secrets();
        manifest.check().map_err(|(path, message)| {
            let path: Vec<&str> = path.iter().map(String::as_str).collect();
            place::at(text, &path, &message)
        })?;
        Ok(manifest)
    }

    /// The text from which the manifest was read.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns `message` together with the line of the section's key to which it belongs.
    #[must_use]
    pub fn at(&self, name: &str, key: &str, message: &str) -> String {
        place::at(&self.text, &[self.kind_of(name), name, key], message)
    }

    /// The kind of the section with this name, such as `role`.
    #[must_use]
    pub fn kind_of(&self, name: &str) -> &str {
        match self.agent.get(name) {
            Some(agent) => agent
                .config
                .get(SECTION_SETTING)
                .map_or("agent", String::as_str),
            None if self.mcp.contains_key(name) || self.sandboxed_mcp.contains_key(name) => "mcp",
            None => "capability",
        }
    }

    /// Checks the rules that the types do not express. An error contains the path of the invalid
    /// key.
    fn check(&self) -> Result<(), (Vec<String>, String)> {
        let path = |parts: &[&str]| {
            parts
                .iter()
                .map(|part| (*part).to_owned())
                .collect::<Vec<_>>()
        };
        if self
            .ledger
            .as_ref()
            .is_some_and(|folder| folder.as_os_str().is_empty())
        {
            return Err((
                path(&["ledger"]),
                "the ledger's folder has no name; set a folder, or remove the line".to_owned(),
            ));
        }
        let agents = self
            .agent
            .iter()
            .map(|(name, agent)| ("agent", name, &agent.limits));
        let capabilities = self
            .capability
            .iter()
            .map(|(name, c)| (c.kind(), name, &c.limits));
        for (section, name, limits) in agents.chain(capabilities) {
            check_name(name).map_err(|message| (path(&[section, name]), message))?;
            limits
                .check()
                .map_err(|error| (path(&[section, name, "limits"]), format!("{name}: {error}")))?;
        }
        for (name, agent) in &self.agent {
            let section = match self.role.contains_key(name) {
                true => "role",
                false => "agent",
            };
            let wrong = |key: &str, message: String| Err((path(&[section, name, key]), message));
            if agent.subscribe.is_empty() {
                let message = format!(
                    "agent {name} has no subscriptions; add a topic: subscribe = [\"{name}.asked\"]"
                );
                return wrong("subscribe", message);
            }
            if let Err(message) = check_concurrency(agent.concurrency) {
                return wrong("concurrency", format!("{section} {name}: {message}"));
            }
            if agent.attempts == 0 || agent.attempts > ATTEMPTS_RETRY {
                return wrong(
                    "attempts",
                    format!("agent {name}: attempts must be from 1 to {ATTEMPTS_RETRY}"),
                );
            }
            if agent.hosts == Some(AgentHosts::All) && !agent.directories.is_empty() {
                let message = format!(
                    "agent {name}: `hosts = \"all\"` is not possible with `directories`, because the \
                     files are on one machine; remove one of the two lines"
                );
                return wrong("hosts", message);
            }
        }
        if let Some(name) = self
            .capability
            .keys()
            .find(|name| self.agent.contains_key(*name))
        {
            let message =
                format!("an agent and a capability are both named {name}; rename one of them");
            return Err((path(&["capability", name]), message));
        }
        // Steps come before the grants that follow from them, because only steps have a line.
        self.check_workflows()?;
        self.check_names()?;
        self.check_people()?;
        self.check_once()?;
        self.check_memory()?;
        self.check_front_door()?;
        self.check_sign_in()?;
        self.check_user_secrets()?;
        self.check_components()
            .and_then(|()| self.check_services())
            .and_then(|()| self.check_apis())
            .and_then(|()| self.check_documents())
            .and_then(|()| self.check_skills())
            .and_then(|()| self.check_workspaces())
            .map_err(|(place, message)| (path(&place), message))?;
        self.check_partitions()
    }

    /// Checks the sections for models, servers and credentials.
    fn check_services(&self) -> Result<(), ([&str; 3], String)> {
        for (name, secret) in &self.secret {
            let at = ["secret", name, "env"];
            secret.check().map_err(|message| (at, message.to_owned()))?;
            secret
                .places()
                .map_err(|message| (["secret", name, "to"], message))?;
            secret
                .header()
                .map_err(|message| (["secret", name, "header"], message))?;
        }
        let agents = self.agent.iter();
        let agents = agents.map(|(name, agent)| ("agent", name, &agent.secrets));
        let capabilities = self.capability.iter();
        let capabilities = capabilities.map(|(name, c)| (c.kind(), name, &c.secrets));
        for (section, name, secrets) in agents.chain(capabilities) {
            for secret in secrets {
                if self
                    .secret
                    .get(secret)
                    .is_none_or(|secret| secret.to.is_empty())
                {
                    let message = format!(
                        "no request can have the secret {secret}; add [secret.{secret}] with `to`, as in \
                         to = [\"https://api.example.com/\"]"
                    );
                    return Err(([section, name, "secrets"], message));
                }
            }
        }
        for (name, schedule) in &self.schedule {
            check_name(name).map_err(|message| (["schedule", name, "topic"], message))?;
            let mut subscriptions = self.agent.values().flat_map(|agent| &agent.subscribe);
            if !subscriptions.any(|pattern| pattern.matches(&schedule.topic)) {
                let message = format!("no agent subscribes to {}", schedule.topic);
                return Err((["schedule", name, "topic"], message));
            }
        }
        for (name, model) in &self.model {
            check_name(name).map_err(|message| (["model", name, "uses"], message))?;
            for (key, seconds) in [("timeout_s", model.timeout_s), ("stall_s", model.stall_s)] {
                let checked = seconds.map_or(Ok(()), check_seconds);
                checked.map_err(|message| (["model", name, key], message))?;
            }
            check_concurrency(model.concurrency)
                .map_err(|message| (["model", name, "concurrency"], message))?;
            model
                .check()
                .map_err(|(key, message)| (["model", name, key], message))?;
            let is_missing = |other: &&String| !self.model.contains_key(*other);
            if let Some(other) = model.fallback.iter().find(is_missing) {
                let message = format!("the model {other} has no section [model.{other}]; add it");
                return Err((["model", name, "fallback"], message));
            }
        }
        for (name, tool) in &self.expose {
            check_seconds(tool.timeout_s)
                .map_err(|message| (["expose", name, "timeout_s"], message))?;
            check_name(name).map_err(|message| (["expose", name, "topic"], message))?;
        }
        for (name, server) in &self.mcp {
            check_seconds(server.timeout_s)
                .map_err(|message| (["mcp", name, "timeout_s"], message))?;
            check_concurrency(server.concurrency)
                .map_err(|message| (["mcp", name, "concurrency"], message))?;
            let at = ["mcp", name, "command"];
            check_name(name).map_err(|message| (at, message))?;
            if server.command.is_empty() == server.url.is_none() {
                let message = "an MCP server needs either `command` or `url`, or a `source`";
                return Err((at, message.to_owned()));
            }
            if let Some((key, why)) = server.misplaced_key() {
                return Err((["mcp", name, key], why.to_owned()));
            }
            if self.capability.contains_key(name) || self.agent.contains_key(name) {
                let message = format!("another section is also named {name}; rename one of them");
                return Err((at, message));
            }
        }
        Ok(())
    }

    /// Replaces the section `name` with the section of another manifest. Its paths still refer to
    /// the same files.
    pub fn adopt(&mut self, other: &Self, name: &str) {
        self.agent.remove(name);
        self.capability.remove(name);
        self.agent.extend(
            other
                .agent_of(name)
                .map(|section| (name.to_owned(), section)),
        );
        for topic in self
            .agent
            .get(name)
            .filter(|agent| agent.serve)
            .iter()
            .flat_map(|agent| &agent.subscribe)
        {
            add_result(&mut self.results, topic.as_str());
        }
        remove_repeated(&mut self.results);
        self.capability.extend(
            other
                .capability_of(name)
                .map(|section| (name.to_owned(), section)),
        );
    }

    /// Returns the section of an agent, with absolute paths.
    #[must_use]
    pub fn agent_of(&self, name: &str) -> Option<AgentSection> {
        let mut section = self.agent.get(name)?.clone();
        section.component = self.resolve(&section.component);
        section.directories = self.directories(&section.directories);
        Some(section)
    }

    /// Returns the section of a capability, with absolute paths.
    #[must_use]
    pub fn capability_of(&self, name: &str) -> Option<CapabilitySection> {
        let mut section = self.capability.get(name)?.clone();
        section.component = self.resolve(&section.component);
        section.directories = self.directories(&section.directories);
        Some(section)
    }

    /// Makes a path of the manifest absolute.
    #[must_use]
    pub fn resolve(&self, path: &Path) -> PathBuf {
        self.folder.join(path)
    }

    fn directories(&self, grants: &[DirectoryGrant]) -> Vec<DirectoryGrant> {
        let absolute = |grant: &DirectoryGrant| {
            let host = self
                .resolve(Path::new(grant.host()))
                .to_string_lossy()
                .into_owned();
            DirectoryGrant::new(host, grant.guest(), grant.access())
                .unwrap_or_else(|_| grant.clone())
        };
        grants.iter().map(absolute).collect()
    }

    /// Returns the grants of the agent or capability `name`, with absolute directories.
    #[must_use]
    pub fn grants(&self, name: &str) -> Option<Grants> {
        let capability = || {
            self.capability
                .get(name)
                .map(|section| self.capability_grants(section))
        };
        self.agent
            .get(name)
            .map(|section| self.agent_grants(section))
            .or_else(capability)
    }

    /// Returns the grants of an agent, with absolute directories.
    #[must_use]
    pub fn agent_grants(&self, agent: &AgentSection) -> Grants {
        let grants = Grants {
            publish: agent.publish.clone(),
            http: agent.http.clone(),
            directories: self.directories(&agent.directories),
            env: agent.env.clone(),
            capabilities: agent.capabilities.clone(),
            models: agent.models.clone(),
            tools: agent.tools.clone(),
            restrict: agent.restrict.clone(),
            memory: agent.memory.clone(),
            flows: self.flow.clone(),
            budgets: Budgets {
                own: agent.budget.clone(),
                shared: self.budget.clone(),
            },
            people: Approvers::new(),
            secrets: agent.secrets.clone(),
        };
        let people = grants.approver_names().filter_map(|name| {
            let group = self.people.get(name)?;
            Some((name.to_owned(), group.clone()))
        });
        let as_tools = self.people.iter().filter(|(name, _)| {
            let tool = format!("{PEOPLE}{name}");
            grants.tools.iter().any(|rule| rule.matches(&tool))
        });
        let as_tools = as_tools.map(|(name, group)| (name.clone(), group.clone()));
        let people = people.chain(as_tools).collect();
        Grants { people, ..grants }
    }

    /// Returns the grants of a capability, with absolute directories.
    #[must_use]
    pub fn capability_grants(&self, capability: &CapabilitySection) -> Grants {
        Grants {
            publish: Vec::new(),
            http: capability.http.clone(),
            restrict: capability.restrict.clone(),
            directories: self.directories(&capability.directories),
            env: capability.env.clone(),
            capabilities: capability.capabilities.clone(),
            secrets: capability.secrets.clone(),
            ..Grants::default()
        }
    }
}

fn check_concurrency(concurrency: Option<u32>) -> Result<(), String> {
    match concurrency {
        None | Some(1..=CONCURRENCY_MAX) => Ok(()),
        _ => Err(format!("concurrency must be from 1 to {CONCURRENCY_MAX}")),
    }
}

fn check_seconds(seconds: u64) -> Result<(), String> {
    match seconds {
        1..=SECONDS_MAX => Ok(()),
        _ => Err(format!("write a number of seconds from 1 to {SECONDS_MAX}")),
    }
}

/// Checks the name of an agent or capability. Names appear in topics, records and messages, so they
/// consist of letters, digits, `-` and `_`.
///
/// # Errors
/// The rule that the name breaks.
pub fn check_name(name: &str) -> Result<(), String> {
    let plain = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
    if name.is_empty() || name.len() > 64 || !name.chars().all(plain) {
        return Err(format!(
            "the name {name:?} is invalid; use only letters, digits, - and _, at most 64 characters"
        ));
    }
    if RESERVED_NAMES.contains(&name) {
        Err(format!(
            "the name {name} is reserved by the host; choose another name"
        ))
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Manifest, String> {
        Manifest::parse(text, Path::new("/"))
    }

    /// A manifest with an agent and a capability. `line` is added to one of the sections.
    fn with(section: &str, line: &str) -> String {
        let text = "[agent.a]\ncomponent = \"a.wasm\"\nsubscribe = [\"a.do\"]\n[capability.c]\ncomponent = \"c.wasm\"\n";
        assert!(text.contains(section), "{section} is not a section");
        text.replace(section, &format!("{section}\n{line}"))
    }

    #[test]
    fn every_line_that_a_message_suggests_is_accepted_where_it_says() {
        for limit in LimitKey::ALL {
            let max = limit.max();
            let standard = limit.of(&Limits::default());
            for section in ["[agent.a]", "[capability.c]"] {
                if section == "[capability.c]" && !limit.applies_to_capability() {
                    continue;
                }
                for value in [1, standard, max / 2, max / 2 + 1, max - 1]
                    .into_iter()
                    .filter(|value| *value < max)
                {
                    for needed in [value + 1, max] {
                        let advice = limit.advice(section, value, needed);
                        let (place, line) = advice.split_once(" with: ").expect("a line");
                        let place = place.strip_prefix("raise it in ").expect("a place");
                        let manifest = parse(&with(place, line))
                            .unwrap_or_else(|error| panic!("{advice}: {error}"));
                        let limits = if section == "[agent.a]" {
                            &manifest.agent["a"].limits
                        } else {
                            &manifest.capability["c"].limits
                        };
                        assert!(
                            limit.of(limits) >= needed,
                            "{advice} is too little for {needed}"
                        );
                    }
                }
                for (value, needed) in [(max, max + 1), (1, max + 1)] {
                    let advice = limit.advice(section, value, needed);
                    assert!(
                        !advice.contains("limits = {") && advice.contains("is the most"),
                        "{advice}"
                    );
                    let beyond = with(
                        section,
                        &format!("limits = {{ {} = {} }}", limit.key(), max + 1),
                    );
                    assert!(
                        parse(&beyond).unwrap_err().contains("out of range"),
                        "{beyond}"
                    );
                }
            }
        }
    }

    #[test]
    fn concurrency_is_optional_and_has_a_range() {
        type Read = fn(&Manifest) -> Option<u32>;
        let sections: [(&str, Read); 4] = [
            ("[agent.a]\nsource = \"a.py\"\nsubscribe = [\"a\"]", |m| {
                m.agent["a"].concurrency
            }),
            ("[role.a]\nprompt = \"p\"", |m| m.agent["a"].concurrency),
            ("[model.a]\nuses = \"script\"", |m| m.model["a"].concurrency),
            ("[mcp.a]\ncommand = [\"a\"]", |m| m.mcp["a"].concurrency),
        ];
        for (section, read) in sections {
            assert_eq!(read(&parse(section).unwrap()), None, "{section}");
            let set = |value: u32| parse(&format!("{section}\nconcurrency = {value}"));
            for value in [1, 100_000] {
                assert_eq!(read(&set(value).unwrap()), Some(value), "{section}");
            }
            for value in [0, 100_001] {
                let error = set(value).unwrap_err();
                assert!(error.contains("from 1 to 100000"), "{error}");
                assert!(
                    error.contains(&format!("| concurrency = {value}")),
                    "{error}"
                );
            }
        }
        let workflow = "[role.a]\nprompt = \"p\"\n[workflow.w]\nsteps = [{ do = \"a\" }]";
        assert_eq!(parse(workflow).unwrap().agent["w"].concurrency, None);
    }

    #[test]
    fn a_missing_concurrency_is_not_a_part_of_a_version() {
        for line in ["", "concurrency = 2"] {
            let text =
                format!("[model.a]\nuses = \"script\"\n{line}\n[mcp.a]\ncommand = [\"a\"]\n{line}");
            let manifest = parse(&text).unwrap();
            let model = serde_json::to_string(&manifest.model["a"]).unwrap();
            let server = serde_json::to_string(&manifest.mcp["a"]).unwrap();
            for json in [model, server] {
                assert_eq!(json.contains("concurrency"), !line.is_empty(), "{json}");
            }
        }
    }

    #[test]
    fn a_capability_has_no_limits_of_a_whole_attempt() {
        for limit in LimitKey::ALL {
            let line = format!("limits = {{ {} = 5 }}", limit.key());
            let capability = parse(&with("[capability.c]", &line));
            assert_eq!(capability.is_ok(), limit.applies_to_capability(), "{line}");
            if let Err(error) = capability {
                assert!(
                    error.contains(limit.key()) && error.contains("[agent.NAME]"),
                    "{error}"
                );
                assert!(error.contains("line 5"), "{error}");
            }
            assert!(parse(&with("[agent.a]", &line)).is_ok(), "{line}");
        }
        let slip = parse(&with("[capability.c]", "limits = { memory = 5 }")).unwrap_err();
        assert!(
            slip.contains("unknown field `memory`") && slip.contains("memory_mib"),
            "{slip}"
        );
        let word = parse(&with("[capability.c]", "limits = { fuel = \"much\" }")).unwrap_err();
        assert!(word.contains("invalid type"), "{word}");
    }
}
