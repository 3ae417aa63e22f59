//! `[agent.NAME]`: a component that handles events.

use crate::component::settings;
use crate::{CONCURRENCY_MAX, Kept, NativeSection, OutsideSection, SecretReference, schema};
use manes_engine::deploy::{AgentHosts, SECTION_SETTING};
use manes_engine::limits::{Limits, Renewed};
use manes_engine::provider::ComponentConfig;
use manes_format::next_step::ATTEMPTS_RETRY;
use manes_policy::budget::Budget;
use manes_policy::grants::{
    CapabilityGrant, DirectoryGrant, HttpGrant, PublishGrant, Restriction, Rule,
    distinct_directories, variable_names,
};
use manes_policy::topic::Pattern;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

/// The attempts of an agent without `concurrency` that run at the same time. Attempts that wait do not count.
pub const CONCURRENCY_DEFAULT: u32 = 4;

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
    /// Files and folders that are [stored with the program](reference/programs.md#builds) although Git does not track them.
    #[serde(default)]
    #[schemars(extend("examples" = [["prompts"]]))]
    pub include: Vec<PathBuf>,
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
    /// With `serve`, the front door [sends a response in pieces](http.md#stream-a-response) while the component is still running.
    #[serde(default)]
    pub stream: bool,
    /// With `serve`, `"0.3"` allows a [server for WASI 0.3](http.md#wasi-03). Components for 0.2 always run.
    #[serde(default)]
    #[schemars(with = "String", extend("enum" = ["0.2", "0.3"]))]
    pub wasi: Option<String>,
    /// Serves [`wasmcloud:messaging`](other-hosts.md#messaging) with events. The component's handler gets the events of `subscribe`,
    /// and answers on NAME.done. Its other messages need a grant in `publish`.
    #[serde(default)]
    pub messaging: bool,
    /// Topics that the agent subscribes to.
    #[schemars(length(min = 1), extend("examples" = [["hello.asked"]]))]
    pub subscribe: Vec<Pattern>,
    /// Events that the agent may emit, by their topics. [Conditions](rules.md#conditions) on the data can follow.
    #[serde(default)]
    #[schemars(extend("examples" = [["hello.greeted"]]))]
    pub publish: Vec<PublishGrant>,
    /// HTTP requests that are allowed: `METHOD [SCHEME://]HOST[:PORT]/PATH`. The method `*` matches every method. `*.`
    /// before a host matches all its subdomains. A path matches itself and all paths below it. The path `/v1/`
    /// does not match `/v1`. Without a scheme, both http and https are allowed.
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
    /// values, but each read is recorded as a call with its result. A credential is refused.
    #[serde(default, deserialize_with = "variable_names")]
    #[schemars(inner(pattern(r"^[^=* \u0000]+$")), extend("examples" = [["REGION"]]))]
    pub env: Vec<String>,
    /// Interfaces of capabilities that may be called: `namespace:package/interface`. With `@VERSION`, only compatible
    /// versions are allowed, and with `#FUNCTION` only that function. [Conditions](rules.md#conditions) on the arguments can follow.
    #[serde(default)]
    #[schemars(extend("examples" = [["manes:table/table"], [{ "interface": "my:shop/orders", "on-unknown": "repeat", "effects": { "buy": "write" } }]]))]
    pub capabilities: Vec<CapabilityGrant>,
    /// Further grants as in `capabilities`, for interfaces without whose provider the component starts too. A call of such an
    /// interface then ends the attempt.
    #[serde(default)]
    #[schemars(with = "Vec<String>", extend("examples" = [["spin:postgres/postgres"]]))]
    pub optional_capabilities: Vec<CapabilityGrant>,
    /// The [buckets of `wasi:keyvalue`](other-hosts.md#key-value-storage) that the component shares with all others that list them.
    #[serde(default)]
    #[schemars(extend("examples" = [["default"]]))]
    pub buckets: Vec<String>,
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
    /// Variables and settings in which the sandbox gets the [real value](secrets.md#code-that-needs-the-real-value) of a secret.
    #[serde(default)]
    #[schemars(extend("examples" = [{ "SIGNING_KEY": "secret:github" }]))]
    pub reveal: BTreeMap<String, SecretReference>,
    /// Names in `env` and `config` that look like credentials, but whose values are public or made up, and may be recorded.
    #[serde(default)]
    #[schemars(extend("examples" = [["MAPS_API_KEY"]]))]
    pub not_secret: Vec<String>,
    /// The most that the agent may use, as [budgets](rules.md#budgets).
    #[serde(default)]
    #[schemars(extend("examples" = [["$0.50 per flow", "3 calls of bank/pay per flow"]]))]
    pub budget: Vec<Budget>,
    /// Settings that `context.config` returns, by key. The component gets each value as text, and a list or a table as JSON. A graph
    /// of LangGraph gets them as its context and in `configurable`. A credential is refused, and `secret:NAME` grants a placeholder for it.
    #[serde(default, deserialize_with = "settings")]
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
    /// Maximum number of attempts for one event. Some kinds of failure allow fewer, and [conflicts in the memory](memory.md#when-changes-count) allow more.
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

const fn attempts_default() -> u64 {
    ATTEMPTS_RETRY
}

impl AgentSection {
    /// An agent without topics, grants or a program.
    pub(super) fn new(component: PathBuf) -> Self {
        Self {
            component,
            package: None,
            source: None,
            build: None,
            function: None,
            args: None,
            route: None,
            serve: false,
            stream: false,
            wasi: None,
            messaging: false,
            optional_capabilities: Vec::new(),
            buckets: Vec::new(),
            input: None,
            store: None,
            store_index: Vec::new(),
            keep: Vec::new(),
            env_file: None,
            include: Vec::new(),
            outside: None,
            native: None,
            model_names: BTreeMap::new(),
            memory_is_default: false,
            renewed: Renewed::default(),
            subscribe: Vec::new(),
            publish: Vec::new(),
            http: Vec::new(),
            directories: Vec::new(),
            env: Vec::new(),
            capabilities: Vec::new(),
            models: Vec::new(),
            tools: Vec::new(),
            restrict: Vec::new(),
            memory: Vec::new(),
            secrets: Vec::new(),
            reveal: BTreeMap::new(),
            not_secret: Vec::new(),
            budget: Vec::new(),
            config: Arc::default(),
            limits: Limits::default(),
            concurrency: None,
            attempts: ATTEMPTS_RETRY,
            hosts: None,
        }
    }

    /// An agent whose component is a part of the program. It answers events on the topic `name` on `name.done`.
    pub(super) fn of_program(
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
            subscribe: vec![name.parse().map_err(|error| invalid(&error))?],
            publish: vec![
                format!("{name}.done")
                    .parse()
                    .map_err(|error| invalid(&error))?,
            ],
            config: Arc::new(config.collect()),
            ..Self::new(component.into())
        })
    }
}
