//! `manes.toml`: declares the agents and capabilities, and the permissions of each.
//!
//! Unknown keys are errors. Relative paths start at the manifest's own folder, so a manifest means
//! the same in every working directory.

mod agent;
mod builtin;
mod capability;
mod chat;
mod check;
mod code;
mod component;
mod confinement;
mod credentials;
mod documents;
pub mod dotenv;
mod front_door;
mod given;
mod grants;
mod imports;
mod invalid;
mod legacy;
mod lock;
mod memory;
mod model;
mod model_problems;
mod nats;
mod needs;
mod openapi;
mod order;
mod outside;
mod partition;
mod place;
pub mod processes;
mod program;
mod project;
mod reach;
mod read;
mod recorded;
mod remembering;
mod retention;
mod role;
mod rules;
mod schema;
pub mod secrecy;
mod services;
mod sign_in;
mod skills;
mod storable;
pub mod text;
pub mod text_file;
mod times;
mod toolboxes;
mod unjudged;
mod void_limits;
mod witness;
mod workflow;
mod workspace;

pub use agent::{AgentSection, CONCURRENCY_DEFAULT};
pub use builtin::{BuiltinCapabilities, EmbeddingModels};
pub use capability::CapabilitySection;
pub use chat::{Answerers, ChatSection};
pub use check::values::check_name;
pub use code::CodeSection;
pub use component::{
    BLOBSTORE_COMPONENT, BUILD_FOLDER, ComponentFiles, ROLE_COMPONENT, WORKFLOW_COMPONENT,
    built_component,
};
pub use confinement::ProgramDirectory;
pub use credentials::command::end_secret_commands;
pub use credentials::section::{SecretReference, SecretSection, SecretValue, VariableValue};
pub use credentials::user_secrets::{UserCredentials, UserValues};
pub use documents::DocumentsSection;
pub use front_door::{NotifySection, SignatureScheme, WebhookSection};
pub use given::{GivenComponent, GivenComponents};
pub use lock::{ComponentLock, LockedComponent, REGISTRY_SCHEME};
pub use manes_policy::did_you_mean;
pub use memory::MemorySection;
pub use model::{CloudAuth, LOCAL_CONCURRENCY, ModelPrice, ModelSection};
pub use model_problems::OLLAMA_PORT;
pub use nats::{NatsFormat, NatsInput, NatsOutput, NatsSection, NatsStart, PassedHeader};
pub use needs::is_plain_http;
pub use openapi::{ApiFiles, OpenApiSection};
pub use outside::{OutsideSection, outside_name};
pub use partition::{Partition, home_of};
pub use program::MODELS_SETTING;
pub use program::native::{NativeSection, native_name};
pub use program::setting::only_loading;
pub use program::setting::{Kept, PROGRAM_SETTING};
pub use project::{Project, SCRIPT, TOOLS_FILE};
pub use read::ManifestError;
pub use retention::ThreadRetention;
pub use role::{RoleExample, RoleMemory, RoleSection};
pub use rules::RuleProblem;
pub use schema::SCHEMA;
pub use services::{ExposeSection, MCP_CONCURRENCY_DEFAULT, McpAsk, McpSection, ScheduleSection};
pub use sign_in::SignInSection;
pub use skills::{SKILLS_TOOL, may_run_in, skills_server};
pub use toolboxes::MCP_FUNCTION;
pub use witness::WitnessSection;
pub use workflow::{WORKFLOW_SETTING, WorkflowSection, workflow_in};
pub use workspace::{WorkspaceLimits, WorkspaceScope, WorkspaceSection, workspace_name};

use check::values::{
    CONCURRENCY_MAX, RESERVED_NAMES, SECONDS_MAX, check_concurrency, check_seconds,
};
use invalid::Invalid;
use manes_engine::deploy::SECTION_SETTING;
use manes_policy::budget::Budget;
use manes_policy::grants::{Approvers, Edition, FlowRules, Restriction};
use manes_policy::topic::Pattern;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::{BTreeMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The agents and capabilities of a project, and the permissions of each. Everything that is not granted is denied.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[schemars(title = "manes.toml")]
pub struct Manifest {
    /// The ledger's folder, or `nats://HOST:PORT/NAME` for a ledger that several hosts share. `--ledger` and
    /// `MANES_LEDGER` override it. The default is `.manes/ledger` in the manifest's folder.
    #[schemars(length(min = 1), extend("examples" = ["/var/lib/manes/hello"]))]
    pub ledger: Option<PathBuf>,
    /// The number of [partitions](reference/partitions.md) among which a service on NATS divides its users. It is fixed when the service is
    /// created, and the default is 1. On a ledger in a folder, and in tests, the project runs undivided.
    #[schemars(range(min = 1, max = partition::PARTITIONS_MAX), extend("examples" = [4]))]
    pub partitions: Option<u32>,
    /// Whether the ledger [stores once](retention.md#the-size-of-conversations) what a conversation repeats. The default is `true`.
    /// A host reads this key when it starts.
    pub packed: Option<bool>,
    /// How long a flow keeps its content after it has ended. `manes up` then [erases](retention.md) it for good. Without
    /// this key, the content stays.
    #[serde(deserialize_with = "times::retain")]
    #[schemars(with = "Option<String>", extend("examples" = ["30d"]))]
    pub retain: Option<std::time::Duration>,
    /// How long a thread stays after its last turn. `manes up` then [erases](retention.md#threads) its memory and the content of
    /// its flows for good. With `"never"`, threads stay. That is the default, but `retain` needs this key if agents keep threads.
    #[serde(deserialize_with = "times::retain_threads")]
    #[schemars(with = "Option<String>", extend("examples" = ["90d"]))]
    pub retain_threads: Option<ThreadRetention>,
    /// How long an event [waits out an outage](recovery.md#outages) of a model or a service before it becomes a dead letter. With
    /// `"off"`, it gets only the `attempts` of its agent, which take about two minutes. The key does not apply to an agent with `attempts = 1`.
    #[serde(
        deserialize_with = "times::retry_for",
        default = "times::seconds::<3600>"
    )]
    #[schemars(with = "Option<String>", extend("default" = "1h", "examples" = ["off"]))]
    pub retry_for: Option<std::time::Duration>,
    /// After this time, an answer that is not streamed gets status 200 and white space, so that
    /// [a proxy keeps waiting](recovery.md#slow-answers) for it. A later failure breaks the connection. With `"off"`, the host stays silent.
    #[serde(
        deserialize_with = "times::keep_alive",
        default = "times::seconds::<30>"
    )]
    #[schemars(with = "Option<String>", extend("default" = "30s", "examples" = ["off"]))]
    pub keep_alive: Option<std::time::Duration>,
    /// Has no effect, and can only be `true`. Manes always refuses a [rule that cannot do what it says](rules.md#mistakes-that-manes-reports).
    #[schemars(extend("examples" = [true]))]
    pub strict_rules: Option<bool>,
    /// Topics whose events are results. `manes run` prints them. They need no subscribers.
    #[schemars(extend("examples" = [["hello.greeted"]]))]
    pub results: Vec<Pattern>,
    /// Topics on which [CloudEvents from NATS](nats.md#cloudevents) lose their envelope, so that agents get only the
    /// data.
    #[schemars(extend("examples" = [["shop.>"]]))]
    pub cloudevents: Vec<Pattern>,
    /// The most that all agents together may use, as [budgets](rules.md#budgets).
    #[schemars(extend("examples" = [["$20 per day"]]))]
    pub budget: Vec<Budget>,
    /// [Restrictions](rules.md#restrictions) on the calls of all agents, roles and workflows.
    #[schemars(extend("examples" = [["shop/refund ask if amount > 50"]]))]
    pub restrict: Vec<Restriction>,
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
    /// Credentials by name. Other sections refer to them as `secret:NAME`. Agents see them only with `reveal`.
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
    /// [Your own subjects and streams](subjects.md) on NATS, as sources and targets of events.
    pub nats: NatsSection,
    /// [Notifications](approvals.md#notifications) about new questions, by the name of the group in `[people.NAME]`.
    #[schemars(transform = schema::named)]
    pub notify: BTreeMap<String, NotifySection>,
    /// Identity providers by name. The front door accepts their JWTs as chat tokens: see [signing in](reference/sign-in.md).
    #[schemars(transform = schema::named)]
    pub sign_in: BTreeMap<String, SignInSection>,
    /// [Witnesses](witnesses.md) by name: servers of other parties that cosign the checkpoints of the ledger.
    #[schemars(transform = schema::named)]
    pub witness: BTreeMap<String, WitnessSection>,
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
    /// True if its agents and capabilities come from the deployment records of a ledger.
    #[serde(skip)]
    pub is_recorded: bool,
    /// The meaning of its rules. It is an earlier one only while a host of the last release could take over.
    #[serde(skip)]
    pub edition: Edition,
    /// The agents and capabilities whose granted folder this machine lacks after a takeover, each with that folder.
    #[serde(skip)]
    pub lacked_folders: BTreeMap<String, String>,
    /// The components that are in memory instead of a file.
    #[serde(skip)]
    pub given: GivenComponents,
    /// The partition whose shares this manifest has. Only [`Manifest::for_partition`] sets it.
    #[serde(skip)]
    pub partition: Option<Partition>,
    /// The manifest before it was divided.
    #[serde(skip)]
    whole: Option<Arc<Self>>,
    #[serde(skip)]
    needs_of_users: remembering::KnownNeeds,
    /// The original text.
    #[serde(skip)]
    text: String,
}

/// Makes the answers to events on `topic` results.
fn add_result(results: &mut Vec<Pattern>, topic: &str) {
    results.extend(format!("{topic}.done").parse::<Pattern>());
}

fn remove_repeated(results: &mut Vec<Pattern>) {
    let mut seen = HashSet::new();
    results.retain(|pattern| seen.insert(pattern.clone()));
}

impl Manifest {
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

    /// Replaces the section `name` with the section of another manifest. Its paths still refer to
    /// the same files.
    pub fn adopt(&mut self, other: &Self, name: &str) {
        self.needs_of_users = remembering::KnownNeeds::default();
        self.agent.remove(name);
        self.capability.remove(name);
        if let Some(earlier) = self.given.remove(name) {
            let is_gone =
                |topic: &Pattern| earlier.results.contains(topic) && !other.results.contains(topic);
            self.results.retain(|topic| !is_gone(topic));
        }
        self.adopt_given(&other.given, name);
        if let Some(mut section) = other.agent_of(name) {
            // The agent keeps those restrictions for all agents that only the other manifest contains.
            let mut lines = other.agent_grants(&section).restrict;
            lines.retain(|line| section.restrict.contains(line) || !self.restrict.contains(line));
            section.restrict = lines;
            self.agent.insert(name.to_owned(), section);
        }
        for topic in self
            .agent
            .get(name)
            .filter(|agent| agent.serve)
            .iter()
            .flat_map(|agent| &agent.subscribe)
        {
            add_result(&mut self.results, topic.as_str());
        }
        if self
            .agent
            .get(name)
            .is_some_and(AgentSection::has_messaging)
        {
            add_result(&mut self.results, name);
        }
        remove_repeated(&mut self.results);
        if let Some(mut section) = other.capability_of(name) {
            let (mut lines, shared) = (
                other.capability_grants(&section).restrict,
                self.capability_grants(&section).restrict,
            );
            lines.retain(|line| section.restrict.contains(line) || !shared.contains(line));
            section.restrict = lines;
            self.capability.insert(name.to_owned(), section);
        }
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

    /// The settings of the agent or capability with this name.
    #[must_use]
    pub fn settings_of(&self, name: &str) -> Option<&BTreeMap<String, String>> {
        let of_agent = self.agent.get(name).map(|agent| &*agent.config);
        of_agent.or_else(|| Some(&self.capability.get(name)?.config))
    }

    /// Makes a path of the manifest absolute.
    #[must_use]
    pub fn resolve(&self, path: &Path) -> PathBuf {
        self.folder.join(path)
    }
}
