//! The arguments of each command.

use clap::{Args, Subcommand};
use manes_format::ids::PublicKey;
use std::net::SocketAddr;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(crate) struct NewArgs {
    /// A new folder; its name becomes the name of the agent or capability
    #[arg(value_name = "NAME")]
    pub(crate) folder: Option<PathBuf>,
    /// The language: rust, python, js, ts, go, c, cpp or zig
    #[arg(long, value_name = "LANGUAGE", default_value = "rust")]
    pub(crate) lang: String,
    /// Create a capability: a component that implements an interface for agents
    #[arg(long)]
    pub(crate) capability: bool,
    /// Create a toolbox: a component with tools that models can choose
    #[arg(long, conflicts_with = "capability")]
    pub(crate) toolbox: bool,
    /// Create a team of agents without code: review, fan-out, vote, auction,
    /// approval, proof or debate
    #[arg(long, value_name = "PATTERN", conflicts_with_all = ["capability", "toolbox", "lang"])]
    pub(crate) pattern: Option<String>,
    /// Write the manifest for an existing project in Python, JavaScript or TypeScript into the
    /// current folder. PATH is a folder, a langgraph.json or a source file, and NAME names the agent
    #[arg(long, value_name = "PATH", conflicts_with_all = ["capability", "toolbox", "lang", "pattern", "list"])]
    pub(crate) from: Option<PathBuf>,
    /// The function, graph or agent in PATH that gets the events, as a name or an expression [default: the likeliest one]
    #[arg(long, value_name = "NAME", requires = "from")]
    pub(crate) function: Option<String>,
    /// Run the program in the project's own Python or Node, which is confined less strictly than the sandbox
    #[arg(long, requires = "from")]
    pub(crate) native: bool,
    /// Also write a function of a few lines that gets each message with its history, for you to edit
    #[arg(long, requires = "from")]
    pub(crate) adapter: bool,
    /// List the languages, and the tools that are installed for them
    #[arg(long, conflicts_with_all = ["folder", "capability", "toolbox", "pattern"])]
    pub(crate) list: bool,
}

#[derive(Debug, Args)]
pub(crate) struct SetupArgs {
    /// The language: rust, python, js, ts, go, c, cpp or zig
    #[arg(value_name = "LANGUAGE")]
    pub(crate) lang: String,
}

#[derive(Debug, Args)]
pub(crate) struct PushArgs {
    /// An agent or capability of the manifest
    pub(crate) name: String,
    /// REGISTRY/NAME:TAG
    pub(crate) address: String,
}

#[derive(Debug, Args)]
pub(crate) struct PullArgs {
    /// REGISTRY/NAME:TAG [default: all components of the manifest that begin with `oci://`]
    pub(crate) address: Option<String>,
    /// Use the component that the tag means now, also if manes.lock has an older one
    #[arg(long)]
    pub(crate) update: bool,
}

#[derive(Debug, Args)]
pub(crate) struct BuildArgs {
    /// Agents and capabilities to build [default: all that have a `source` or a `build` command]
    pub(crate) names: Vec<String>,
}

/// An event to submit.
#[derive(Debug, Args)]
pub(crate) struct EventArgs {
    /// Topic of the event
    pub(crate) topic: String,
    /// Data of the event: text, @FILE, or - for standard input [default: {}]
    pub(crate) data: Option<String>,
    /// Id of the event; events with the same id are handled once
    #[arg(long)]
    pub(crate) id: Option<String>,
    /// Content type of the data
    #[arg(long, default_value = "application/json")]
    pub(crate) content_type: String,
    /// The only agent that handles the event [default: all subscribers of the topic]
    #[arg(long, value_name = "AGENT")]
    pub(crate) to: Option<String>,
    /// The user for whom the flow runs. Each user has their own memory, threads and budgets
    #[arg(long, value_name = "NAME")]
    pub(crate) user: Option<String>,
    /// The thread of the event, such as the id of a conversation. An agent handles the events of a thread one at a time, in order
    #[arg(long, value_name = "NAME")]
    pub(crate) thread: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct RunArgs {
    #[command(flatten)]
    pub(crate) event: EventArgs,
    /// Seconds to wait for the flow to end
    #[arg(long, default_value_t = 120, value_name = "SECONDS")]
    pub(crate) timeout: u64,
}

#[derive(Debug, Args)]
pub(crate) struct EmitArgs {
    #[command(flatten)]
    pub(crate) event: EventArgs,
}

#[derive(Debug, Args)]
pub(crate) struct UpArgs {
    /// Rebuild and swap components when sources, components or the manifest change
    #[arg(long)]
    pub(crate) watch: bool,
    /// Wait until the server of a shared ledger can be reached
    #[arg(long)]
    pub(crate) wait: bool,
    /// Also answer NATS requests whose reply subjects are below this prefix, besides those below _INBOX
    #[arg(long, value_name = "PREFIX")]
    pub(crate) nats_reply_prefix: Vec<manes_cluster::ReplyPrefix>,
    /// Serve the dashboard on this port, and keep browsers signed in after a restart [default: any
    /// free port]
    #[arg(long, value_name = "PORT", conflicts_with = "no_dashboard")]
    pub(crate) dashboard: Option<u16>,
    /// Serve no dashboard
    #[arg(long)]
    pub(crate) no_dashboard: bool,
    /// Serve metrics for Prometheus at http://ADDRESS/metrics, such as 127.0.0.1:9464
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) metrics: Option<SocketAddr>,
    /// Send traces to this OpenTelemetry collector, such as http://localhost:4318
    #[arg(
        long,
        value_name = "URL",
        env = "OTEL_EXPORTER_OTLP_ENDPOINT",
        hide_env_values = true
    )]
    pub(crate) traces: Option<String>,
    #[command(flatten)]
    pub(crate) door: super::ListenArgs,
}

#[derive(Debug, Args)]
pub(crate) struct ReferenceArgs {
    /// The folder of the documentation pages
    pub(crate) folder: PathBuf,
    /// Write nothing; fail if a page is out of date
    #[arg(long)]
    pub(crate) check: bool,
}

#[derive(Debug, Args)]
pub(crate) struct WitArgs {
    #[command(subcommand)]
    pub(crate) command: WitCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum WitCommand {
    /// Write the interfaces that a component exports into wit/
    Add(WitAddArgs),
    /// Write the interfaces of Manes and WASI, for a component that is built without an SDK
    Write(WitWriteArgs),
}

#[derive(Debug, Args)]
pub(crate) struct WitWriteArgs {
    /// The folder for the files [default: wit/ beside the manifest]
    #[arg(value_name = "FOLDER")]
    pub(crate) folder: Option<PathBuf>,
    /// Replace files in FOLDER/deps that differ from those of this version
    #[arg(long)]
    pub(crate) force: bool,
}

#[derive(Debug, Args)]
pub(crate) struct WitAddArgs {
    /// The component of a capability, or a .wit file with its package
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
    /// The agent or capability that will call it, if the manifest has several projects
    #[arg(long = "for", value_name = "NAME")]
    pub(crate) caller: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct TestArgs {
    /// Case files, or folders of case files [default: cases/ beside the manifest]
    #[arg(value_name = "CASE")]
    pub(crate) cases: Vec<PathBuf>,
    /// Write the actual events and failures into the cases that fail
    #[arg(long)]
    pub(crate) update: bool,
    /// Create a case from a recorded flow
    #[arg(long, value_name = "FLOW", conflicts_with_all = ["cases", "update"])]
    pub(crate) from: Option<String>,
    /// Let the new case survive a reworded prompt, and keep it from expecting an answer that was rated as bad
    #[arg(long, requires = "from")]
    pub(crate) lasting: bool,
    /// The file of the new case [default: cases/TOPIC-FLOW.toml]
    #[arg(long, value_name = "FILE", requires = "from")]
    pub(crate) to: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct EvalArgs {
    /// Case files, or folders of case files [default: cases/ beside the manifest]
    #[arg(value_name = "CASE")]
    pub(crate) cases: Vec<PathBuf>,
    /// Compare with a manifest that has these other values
    #[arg(long, value_name = "TOML")]
    pub(crate) set: Vec<String>,
    /// Compare with another manifest
    #[arg(long, value_name = "FILE")]
    pub(crate) against: Option<PathBuf>,
    /// The topic of the agent that scores the results
    #[arg(long, value_name = "TOPIC")]
    pub(crate) judge: Option<String>,
    /// Number of runs of each case
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=100))]
    pub(crate) repeat: u32,
    /// Time limit of a run in seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 600)]
    pub(crate) timeout: u64,
    #[command(flatten)]
    pub(crate) comparison: ComparisonArgs,
}

#[derive(Debug, Default, PartialEq, Args)]
#[command(next_help_heading = "Recorded turns, instead of cases")]
pub(crate) struct ComparisonArgs {
    #[command(flatten)]
    pub(crate) flows: FlowsArgs,
    /// Only N of these turns, chosen by their ids, so that each run takes the same ones
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) sample: Option<u32>,
    /// The most that all requests to models may cost together, as in '$5'
    #[arg(long, value_name = "DOLLARS", value_parser = dollars)]
    pub(crate) budget: Option<u64>,
    /// Really make the reads that the record does not contain
    #[arg(long)]
    pub(crate) reads: bool,
    /// Also run the old version again, to show how much differs by chance
    #[arg(long)]
    pub(crate) again: bool,
    /// An argument of writes that may differ, such as a random id
    #[arg(long, value_name = "FIELD")]
    pub(crate) free: Vec<String>,
    /// An argument of writes that must be equal, although it looks like free text
    #[arg(long, value_name = "FIELD")]
    pub(crate) exact: Vec<String>,
    /// The number of turns that may act differently, fail or stop early without failing the command [default: 0]
    #[arg(long, value_name = "N")]
    pub(crate) tolerate: Option<usize>,
}

/// An amount needs its sign, because a shell turns an unquoted `$15` into `5`.
fn dollars(text: &str) -> Result<u64, &'static str> {
    text.strip_prefix('$')
        .and_then(manes_policy::budget::millionths)
        .ok_or("write the amount with its sign and in single quotes, as in '$5' or '$0.50'")
}

#[derive(Debug, Args)]
pub(crate) struct InspectArgs {
    /// The component file
    pub(crate) file: PathBuf,
    /// Show the functions of each interface with their types
    #[arg(long)]
    pub(crate) functions: bool,
}

#[derive(Debug, Args)]
pub(crate) struct WorkflowArgs {
    /// Name of the workflow; all if absent
    pub(crate) name: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct LoadArgs {
    /// Name of the agent or capability in the manifest
    pub(crate) name: String,
    /// Load this file instead of the component in the manifest
    #[arg(long, value_name = "FILE")]
    pub(crate) component: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct SwapArgs {
    /// Name of the agent or capability in the manifest
    pub(crate) name: String,
    /// The new component [default: the file in the manifest, as it is now]
    pub(crate) file: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct UnloadArgs {
    /// Name of the agent or capability
    pub(crate) name: String,
    /// Unload even if others need it; they wait until it is loaded again, but messages from NATS can lose their receiver
    #[arg(long)]
    pub(crate) force: bool,
}

#[derive(Debug, Args)]
pub(crate) struct FlowArgs {
    /// Id of the flow (the first digits are enough), or a file that `manes export` wrote
    pub(crate) id: String,
    /// Show every call and event, with one line for each HTTP request or run of random values
    #[arg(long)]
    pub(crate) calls: bool,
    /// Like --calls, but with one line for each call
    #[arg(long)]
    pub(crate) all_calls: bool,
}

#[derive(Debug, Args)]
pub(crate) struct ExportArgs {
    /// Id of the flow; the first digits are enough
    pub(crate) id: String,
}

#[derive(Debug, Default, PartialEq, Args)]
pub(crate) struct FlowsArgs {
    /// Only flows whose id, topic, messages, answers or results of tools contain this text
    #[arg(long)]
    pub(crate) text: Option<String>,
    /// Only flows that began on these topics, with NATS wildcards
    #[arg(long, value_name = "PATTERN")]
    pub(crate) topic: Option<String>,
    /// Only flows with such a score. The lowest one counts, and is bad below 0.5
    #[arg(long, value_parser = ["good", "bad", "any", "none"])]
    pub(crate) score: Option<String>,
    /// Only flows that began under this version of `manes deploy`
    #[arg(id = "project_version", long = "version", value_name = "N")]
    pub(crate) version: Option<u64>,
    /// Only the flows of this user
    #[arg(long, value_name = "NAME")]
    pub(crate) user: Option<String>,
    /// Only the flows in this thread. The thread of a user needs --user too
    #[arg(long, value_name = "NAME")]
    pub(crate) thread: Option<String>,
    /// Only flows with this status
    #[arg(long, value_parser = ["done", "failed", "open"])]
    pub(crate) status: Option<String>,
    /// Only flows that began within this time, as in 2h, or since this date or time in UTC, as in 2026-11-21
    #[arg(long, value_name = "TIME")]
    pub(crate) since: Option<String>,
    /// Only the newest N flows
    #[arg(long, value_name = "N")]
    pub(crate) last: Option<usize>,
}

#[derive(Debug, Args)]
pub(crate) struct LogArgs {
    /// Only records of this flow
    #[arg(long)]
    pub(crate) flow: Option<String>,
    /// Only records of this agent
    #[arg(long)]
    pub(crate) agent: Option<String>,
    /// Only events on these topics, with NATS wildcards
    #[arg(long, value_name = "PATTERN")]
    pub(crate) topic: Option<String>,
    /// Only records of this kind
    #[arg(long)]
    pub(crate) kind: Option<String>,
    /// Only records since this time: `10m`, `2h`, or 2026-11-21T10:00:00Z
    #[arg(long, value_name = "WHEN")]
    pub(crate) since: Option<String>,
    /// Only records before this time
    #[arg(long, value_name = "WHEN")]
    pub(crate) until: Option<String>,
    /// Only the newest N records
    #[arg(long, value_name = "N")]
    pub(crate) last: Option<usize>,
    /// Show the content of the records
    #[arg(long)]
    pub(crate) bodies: bool,
}

#[derive(Debug, Args)]
pub(crate) struct TailArgs {
    #[command(flatten)]
    pub(crate) log: LogArgs,
}

#[derive(Debug, Args)]
pub(crate) struct VerifyArgs {
    /// Verify this file, which `manes export` wrote, instead of the ledger
    pub(crate) file: Option<PathBuf>,
    /// A checkpoint that you kept: the ledger must extend it (can be repeated)
    #[arg(long, value_name = "FILE")]
    pub(crate) checkpoint: Vec<PathBuf>,
    /// The ledger must have this id
    #[arg(long, value_name = "HEX")]
    pub(crate) ledger_id: Option<String>,
    /// Stop when standard input closes. A host passes this to its daily verification
    #[arg(long, hide = true)]
    pub(crate) for_host: bool,
}

#[derive(Debug, Args)]
pub(crate) struct BackupArgs {
    /// A new or empty folder
    #[arg(value_name = "DIR")]
    pub(crate) folder: PathBuf,
    /// Save this machine's copy of a shared ledger even if it may lack the latest records
    #[arg(long)]
    pub(crate) allow_stale: bool,
}

#[derive(Debug, Args)]
pub(crate) struct CompactArgs {
    /// Minimum time since the end of a flow, as in 30d or 12h
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    pub(crate) older_than: std::time::Duration,
    /// Only print how much would be erased
    #[arg(long)]
    pub(crate) dry_run: bool,
}

#[derive(Debug, Args)]
pub(crate) struct KeyArgs {
    #[command(subcommand)]
    pub(crate) command: Option<KeyCommand>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum KeyCommand {
    /// List the keys
    List,
    /// Sign with a new key from now on, and revoke the old one
    Rotate(RotateArgs),
    /// Print your own public key, with which you sign answers; create the key if it is missing
    Person,
    /// Let another host write a shared ledger; run this where the ledger was created
    Add(AddKeyArgs),
    /// Revoke the key of another host
    Revoke(RevokeArgs),
}

#[derive(Debug, Args)]
pub(crate) struct CopyArgs {
    /// The server and the new name of the ledger
    #[arg(value_name = "nats://HOST/NAME")]
    pub(crate) address: String,
}

#[derive(Debug, Args)]
pub(crate) struct AddKeyArgs {
    /// The complete key, as the other host prints it
    pub(crate) key: PublicKey,
}

#[derive(Debug, Args)]
pub(crate) struct RotateArgs {
    /// Do not revoke the old key; use this if a copy of it is still in use
    #[arg(long)]
    pub(crate) keep_old: bool,
}

#[derive(Debug, Args)]
pub(crate) struct RevokeArgs {
    /// The key, as `manes key` prints it; the first digits are enough
    pub(crate) key: String,
}

#[derive(Debug, Args)]
pub(crate) struct RestoreArgs {
    /// Discard the newest state that this machine remembers
    #[arg(long, required = true)]
    pub(crate) accept_head: bool,
    /// Also accept a ledger that is as long as the remembered one but has different blocks, or one whose bodies are missing
    #[arg(long)]
    pub(crate) rewritten: bool,
}

#[derive(Debug, Args)]
pub(crate) struct ReceiptArgs {
    /// Number of the record, as `manes log` prints it
    pub(crate) record: u64,
    /// Leave out the content: prove that it was recorded without showing it
    #[arg(long)]
    pub(crate) without_body: bool,
}

#[derive(Debug, Args)]
pub(crate) struct ReplayArgs {
    /// Id of a flow or an activation (the first digits are enough), or a file that `manes export` wrote
    pub(crate) id: String,
    /// Only attempts of this agent
    #[arg(long)]
    pub(crate) agent: Option<String>,
    /// Run this component instead of the recorded one (what-if replay)
    #[arg(long, value_name = "FILE")]
    pub(crate) component: Option<PathBuf>,
    /// Build the agents of this project, and run them with their current settings instead of the recorded ones
    #[arg(long, conflicts_with_all = ["component", "policy"])]
    pub(crate) current: bool,
    /// Judge the recorded calls by the grants of this manifest, and show which it would deny
    #[arg(long, value_name = "FILE", conflicts_with = "component")]
    pub(crate) policy: Option<PathBuf>,
    /// Stop before this call of the agent, and show its arguments, its result and the agent's stack
    #[arg(long, value_name = "CALL", conflicts_with = "policy")]
    pub(crate) until: Option<u64>,
    /// Also run a native program against its record, with the libraries of this project
    #[arg(long, conflicts_with_all = ["policy", "until"])]
    pub(crate) program: bool,
    /// Run this capability on the calls that it has served, instead of the agents; --component and --current then replace it
    #[arg(long, value_name = "NAME", conflicts_with_all = ["policy", "until", "program"])]
    pub(crate) capability: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct PassagesArgs {
    /// The document; it need not be in a project
    pub(crate) file: PathBuf,
    /// Read it as an attachment of a chat, and not as a file in a folder of documents
    #[arg(long)]
    pub(crate) attached: bool,
}

#[derive(Debug, Args)]
pub(crate) struct ToolsArgs {
    /// Accept the current tools of this MCP server
    #[arg(long, value_name = "SERVER")]
    pub(crate) accept: Option<String>,
    /// Log in at this MCP server with OAuth
    #[arg(long, value_name = "SERVER", conflicts_with = "accept")]
    pub(crate) login: Option<String>,
    /// Ask MCP servers with this user's credentials
    #[arg(long, value_name = "NAME", conflicts_with = "login")]
    pub(crate) user: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct GrantsArgs {
    #[command(subcommand)]
    pub(crate) command: GrantsCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum GrantsCommand {
    /// Show for each tool, request and function what runs freely, what asks whom, and what is denied
    #[command(after_help = "Example: manes grants show proposer")]
    Show(ShowGrantsArgs),
    /// Print the minimal manifest under which a flow would have run as it did
    #[command(
        after_help = "Save it in the folder of the current manifest, because its paths are \
            relative. Other events may need more grants.\n\
            Comments at its end have the lines that would allow the denied calls.\n\
            Example: manes grants suggest 4bf9 > least.toml"
    )]
    Suggest(SuggestArgs),
    /// Show whether the manifest allows a call, and which rule decides
    #[command(
        after_help = "A call is one of: GET https://example.com/path, read /data, write /data, \
            write memory KEY,\n\
            model NAME, \
            publish some.topic, manes:table/table#query, SERVER/TOOL. Arguments and bodies are JSON, as in\n\
            bank/pay '{\"amount\": 5}'"
    )]
    Explain(ExplainArgs),
}

#[derive(Debug, Args)]
pub(crate) struct ShowGrantsArgs {
    /// Name of an agent or capability in the manifest [default: all]
    pub(crate) name: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct SuggestArgs {
    /// Id of a flow or an activation; the first digits are enough [default: the last flow]
    pub(crate) id: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct ExplainArgs {
    /// Name of the agent or capability in the manifest
    pub(crate) name: String,
    /// The call, as in `GET https://example.com/path`
    #[arg(required = true)]
    pub(crate) call: Vec<String>,
    /// Data of the event that started the flow, for rules with `from event`
    #[arg(long, value_name = "TEXT")]
    pub(crate) event: Option<String>,
    /// The user of the flow, for rules with `= user`
    #[arg(long, value_name = "NAME")]
    pub(crate) user: Option<String>,
    /// Topic of the event that started the flow, for rules in `[flow."TOPIC"]`
    #[arg(long, value_name = "TOPIC")]
    pub(crate) topic: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct CompletionArgs {
    pub(crate) shell: clap_complete::Shell,
}

#[derive(Debug, Subcommand)]
pub(crate) enum MemoryCommand {
    /// List the entries
    List(MemoryListArgs),
    /// Print the value of an entry
    Get {
        /// Key of the entry
        key: String,
    },
    /// List the entries that have at least one of the words, best first
    Search(MemorySearchArgs),
    /// Add an entry, or replace its value
    Set {
        /// Key of the entry
        key: String,
        /// The new value: a text, usually JSON
        value: String,
    },
    /// Remove an entry
    Remove {
        /// Key of the entry
        key: String,
    },
}

#[derive(Debug, Args, Default)]
pub(crate) struct MemoryListArgs {
    /// The beginning of the keys
    #[arg(default_value = "")]
    pub(crate) prefix: String,
}

#[derive(Debug, Args)]
pub(crate) struct MemorySearchArgs {
    /// Words in the values
    pub(crate) words: String,
    /// The beginning of the keys
    #[arg(long, default_value = "", value_name = "PREFIX")]
    pub(crate) below: String,
    /// The most entries
    #[arg(long, default_value_t = 20, value_name = "NUMBER")]
    pub(crate) limit: usize,
}
