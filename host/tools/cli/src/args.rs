//! The command line. The help text of each command ends with a working example.

mod commands;
mod front_door;
mod operator;
mod workspace;

pub(crate) use commands::*;
pub(crate) use front_door::*;
pub(crate) use operator::*;
pub(crate) use workspace::*;

use clap::{Args, Parser, Subcommand};
use std::path::PathBuf;

/// Runs AI agents as sandboxed WebAssembly components, records every call and replays any run
#[derive(Debug, Parser)]
#[command(
    version,
    after_help = "Exit codes:\n  \
        0  done\n  \
        1  failed\n  \
        2  wrong usage\n  \
        3  flow failed, event unrouted, or call denied\n  \
        4  replay diverged\n  \
        5  not verified\n  \
        6  not finished in time\n  \
        7  bodies are missing\n  \
        8  the folder holds a different ledger than before"
)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) global: Global,
    #[command(subcommand)]
    pub(crate) command: CliCommand,
}

/// Options that every command takes.
#[derive(Debug, Clone, Args)]
pub(crate) struct Global {
    /// The ledger's folder, or nats://HOST/NAME for a ledger that several hosts share [default:
    /// `ledger` in the manifest, else .manes/ledger beside it]
    #[arg(
        long,
        global = true,
        value_name = "DIR|URL",
        env = "MANES_LEDGER",
        hide_env_values = true
    )]
    pub(crate) ledger: Option<PathBuf>,
    /// One partition of a divided service, from 0 [default: 0 for `up`, else the whole service]
    #[arg(long, global = true, value_name = "NUMBER")]
    pub(crate) partition: Option<u32>,
    /// The manifest file; by default the nearest one, in this folder or above it
    #[arg(long, global = true, value_name = "FILE", default_value = "manes.toml")]
    pub(crate) manifest: PathBuf,
    /// Print JSON in a stable format
    #[arg(long, global = true)]
    pub(crate) json: bool,
    /// Log more to standard error: -v for info, -vv for debug
    #[arg(short, long, global = true, action = clap::ArgAction::Count)]
    pub(crate) verbose: u8,
    /// Lets a command read a copy of a shared ledger that is known to be incomplete.
    #[arg(skip)]
    pub(crate) accepts_loss: bool,
}

/// The commands.
#[derive(Debug, Subcommand)]
pub(crate) enum CliCommand {
    /// Create a project with an example agent, or with a capability
    #[command(
        after_help = "Example: manes new hello && cd hello && manes run hello.greet \
            '{\"name\":\"Ada\"}'\n         \
            manes new hello --lang python\n         \
            manes new words --capability"
    )]
    New(NewArgs),
    /// Install the tools that build components in a language
    #[command(
        after_help = "The tools are downloaded with the package manager of the language, into the \
            home folder of Manes. Their hashes are checked.\n\
            Example: manes setup python"
    )]
    Setup(SetupArgs),
    /// Build the components of the manifest
    #[command(
        after_help = "`run`, `up` and `test` first build the components whose sources changed.\n\
            Example: manes build"
    )]
    Build(BuildArgs),
    /// Publish a component in an OCI registry
    #[command(
        after_help = "The credentials are those of `docker login`. The package also contains the grants from the \
            manifest, as a suggestion for others.\n\
            Example: manes push words ghcr.io/you/words:1"
    )]
    Push(PushArgs),
    /// Download components from OCI registries
    #[command(
        after_help = "The digest of each component is written to manes.lock. Other commands never use a \
            registry.\n\
            Example: manes pull ghcr.io/you/words:1"
    )]
    Pull(PullArgs),
    /// Check this machine for missing tools and other problems, and show how to fix them
    #[command(after_help = "Example: manes doctor")]
    Doctor,
    /// Submit an event, wait for the end of its flow, and print the results
    #[command(
        after_help = "Data that begins with `{` must be valid JSON, unless --content-type names another type.\n\
            Example: manes run csv.question '{\"question\": \"mean price by city?\", \
            \"file\": \"sales.csv\"}'"
    )]
    Run(RunArgs),
    /// Submit an event without waiting
    #[command(
        after_help = "If no host is running, the next host handles the event. Data that begins with `{` \
            must be valid JSON, unless --content-type names another type.\n\
            Example: manes emit csv.question @question.json"
    )]
    Emit(EmitArgs),
    /// Run a host in the foreground until interrupted
    #[command(after_help = "Example: manes up --manifest examples/csv-analysis/manes.toml")]
    Up(UpArgs),
    /// Create, list and revoke the tokens of applications and people
    #[command(
        after_help = "Tokens open the address of `manes up --listen`. The ledger keeps only their hashes.\n\
            Example: manes token create shop --topics support\n         \
            manes token list\n         \
            manes token revoke shop"
    )]
    Token {
        #[command(subcommand)]
        command: Option<TokenCommand>,
    },
    /// Print a link to the dashboard of the running host, or show an exported flow
    #[command(
        after_help = "`manes up` prints such a link too. Each link works once.\n\
            Example: manes dashboard"
    )]
    Dashboard {
        /// A file that `manes export` wrote. This command then serves its pages until Ctrl-C, and needs no project
        file: Option<PathBuf>,
    },
    /// Show the imports and exports of a component, and the manifest lines that it needs
    #[command(after_help = "Example: manes inspect target/wasm32-wasip2/release/hello.wasm")]
    Inspect(InspectArgs),
    /// Load an agent or a capability from the manifest into the running host
    #[command(
        after_help = "The host reads the manifest again, so you can load sections that were \
            added since it started.\n\
            Example: manes load table"
    )]
    Load(LoadArgs),
    /// Build the project, and make it the version that all hosts run
    #[command(
        after_help = "The ledger stores the code, prompts, models and tools of each version. From then on, every \
            host runs the active version instead of its own files, also after a restart.\n\
            Example: manes deploy"
    )]
    Deploy,
    /// Return to the version before the last deployment
    #[command(after_help = "Your files stay as they are.\nExample: manes rollback")]
    Rollback(RollbackArgs),
    /// Apply the whole manifest to the running host, as it is now
    #[command(
        after_help = "A host reads its manifest when it starts. Use this command after you have \
            changed the file.\n\
            The running host reads its own file. If several hosts share the ledger, this is the \
            file on the machine that leads.\n\
            Example: manes apply"
    )]
    Apply,
    /// Replace an agent or capability; running attempts finish on the old component
    #[command(after_help = "Example: manes swap table target/wasm32-wasip2/release/table.wasm")]
    Swap(SwapArgs),
    /// Remove an agent or a capability from the running host
    #[command(after_help = "Example: manes unload table")]
    Unload(UnloadArgs),
    /// Show a flow: events, activations, calls, durations and denials
    #[command(after_help = "Example: manes flow 4bf9 --calls")]
    Flow(FlowArgs),
    /// List flows
    #[command(
        after_help = "Example: manes flows --last 20\n         manes flows --user ada --status failed --since 7d"
    )]
    Flows(FlowsArgs),
    /// Print the patch of a flow's workspace, or export its files
    #[command(after_help = "Both commands read only the ledger.\n\
            Example: manes workspace diff 4bf9\n         \
            manes workspace export 4bf9 result")]
    Workspace {
        #[command(subcommand)]
        command: WorkspaceCommand,
    },
    /// List records
    #[command(after_help = "Example: manes log --flow 4bf9 --kind outcome")]
    Log(LogArgs),
    /// Print the newest records, then new ones as they are written
    #[command(
        after_help = "Calls are shown only with --kind or --flow.\nExample: manes tail --topic 'csv.>'"
    )]
    Tail(TailArgs),
    /// List agents and capabilities with their state and their open work
    #[command(after_help = "Example: manes agents")]
    Agents,
    /// List the hosts of a shared ledger
    #[command(after_help = "Example: manes hosts --ledger nats://nats.example:4222/orders")]
    Hosts,
    /// List dead letters (events whose attempts all failed), or show one
    #[command(after_help = "Example: manes dead\n         manes dead 7c1e")]
    Dead(DeadArgs),
    /// Run a dead letter again from the start, and wait for the end of its flow
    #[command(
        after_help = "The event is handled as if it were new: its writes are repeated with new \
            idempotency keys. The exit code is about this activation, even if another one of the flow has failed.\n\
            Example: manes requeue 7c1e"
    )]
    Requeue(RequeueArgs),
    /// Continue dead letters from their records, without repeating a write
    #[command(
        after_help = "The answer goes to the original flow. A write with an unknown outcome becomes a question for `manes answer`. A \
            turn is skipped if its thread has moved on. The exit code is 3 if a letter fails again or if one that you named is skipped, \
            and 6 if one is not finished.\n\
            Example: manes retry --since 2h --agent support"
    )]
    Retry(RetryArgs),
    /// Give up a dead letter, so that it is no longer listed and its content can be erased
    #[command(after_help = "Example: manes dismiss 9d02c4")]
    Dismiss(DismissArgs),
    /// List calls that need an approval and writes that need a decision, show one, or answer
    #[command(
        after_help = "A call needs an approval if a rule for it says `ask`. A write with an unknown \
            outcome needs a decision if its grant has on-unknown = \"ask\". So does a retry that \
            departs from the attempt that has already written something.\n\
            Example: manes answer\n         \
            manes answer 7c1e yes\n         \
            manes answer 7c1e no --reason 'wrong month'"
    )]
    Answer(AnswerArgs),
    /// Run an attempt again from one of its calls, with another answer
    #[command(
        after_help = "The calls before it are answered from their records. After it, the agent continues \
            in a new flow.\n\
            Example: manes fork 4bf9 --call 6 --answer '{\"err\":{\"failed\":\"account closed\"}}'"
    )]
    Fork(ForkArgs),
    /// List what agents remember, search it, or change it
    #[command(
        after_help = "Keys begin with agents/NAME/, shared/, flow/ID/, users/USER/ or threads/USER/THREAD/.\n\
            Example: manes memory\n         \
            manes memory list agents/desk/\n         \
            manes memory search 'green tea'\n         \
            manes memory remove agents/desk/customers/ada"
    )]
    Memory {
        #[command(subcommand)]
        command: Option<MemoryCommand>,
    },
    /// Score a flow, or list all scores
    #[command(after_help = "Scores are signed records. `manes flow` shows them.\n\
            Example: manes score 4bf9 0.2 'wrong year'\n         \
            manes score")]
    Score(ScoreArgs),
    /// Compare the last attempts of agents with their baselines, or set a baseline
    #[command(
        after_help = "The last 50 attempts are compared with the baseline: how they ended, the topics of their \
            events, their calls, and the form of their answers. A deviation above 1 is unusual. `--set` makes \
            the last attempts the baseline: at least 50, and at most 200. `manes memory remove baselines/AGENT` \
            removes it.\n\
            Example: manes baseline clerk --set\n         \
            manes baseline"
    )]
    Baseline(BaselineArgs),
    /// Stop a flow, and undo the steps of its open workflows
    #[command(after_help = "Example: manes cancel 4bf9")]
    Cancel(CancelArgs),
    /// Pause an agent: running attempts finish, new events queue
    #[command(after_help = "Example: manes pause executor")]
    Pause(AgentArgs),
    /// Resume a paused agent
    #[command(after_help = "Example: manes resume executor")]
    Resume(AgentArgs),
    /// Verify the ledger: every byte, signature and link
    #[command(after_help = "Example: manes verify --checkpoint yesterday.checkpoint")]
    Verify(VerifyArgs),
    /// Print the last signed checkpoint, to verify the ledger against it later
    #[command(after_help = "Example: manes checkpoint > today.checkpoint")]
    Checkpoint,
    /// Print what the operator of a witness needs to know about this ledger
    #[command(after_help = "Send the output again after each change of the keys.\n\
            Example: manes witness")]
    Witness,
    /// Copy the ledger, even while a host is running, and verify the copy
    #[command(after_help = "Example: manes backup /mnt/backup/2026-11-21")]
    Backup(BackupArgs),
    /// Copy the ledger to a NATS server, so that several hosts can share it
    #[command(
        after_help = "All proofs stay valid. Afterwards this machine refuses to write the old folder.\n\
            If --ledger has the same address, the command restores the server from this machine's copy.\n\
            Example: manes copy nats://nats.example:4222/orders"
    )]
    Copy(CopyArgs),
    /// Erase the arguments, results and event data of old flows; the ledger still verifies
    #[command(
        after_help = "Unfinished flows and dead letters keep their content. An erased flow \
            cannot be replayed.\n\
            Example: manes compact --older-than 30d --dry-run"
    )]
    Compact(CompactArgs),
    /// Erase everything about one user; the ledger still verifies
    #[command(
        after_help = "The open flows of the user are cancelled. Backups, exports, traces, logs, and entries that agents have \
            copied to shared keys keep their content.\n\
            Example: manes forget ada --dry-run"
    )]
    Forget(ForgetArgs),
    /// List the keys that may sign this ledger, rotate the key of this host, or revoke a key
    #[command(after_help = "Example: manes key\n         manes key rotate")]
    Key(KeyArgs),
    /// Accept a ledger that is older than this machine has seen it, and record that
    #[command(
        after_help = "A host refuses such a ledger, because it may have been rolled back. Use \
            this command after you restored a backup.\n\
            The records after the backup are lost, and checkpoints taken after it no longer \
            verify.\n\
            The command also accepts a different ledger in a folder where this machine wrote \
            another one.\n\
            If the ledger does not accept the host key of this machine, the root key enrols one.\n\
            Example: manes restore --accept-head"
    )]
    Restore(RestoreArgs),
    /// Print a proof of one record that can be verified without the ledger
    #[command(
        after_help = "Example: manes receipt 12 > receipt.json && manes-verify receipt receipt.json"
    )]
    Receipt(ReceiptArgs),
    /// Print a flow with all proofs and components, as one file that needs no ledger
    #[command(
        after_help = "`manes verify`, `manes-verify` and `manes replay` accept the file on every \
            machine.\n\
            Example: manes export 4bf9 > flow.manes && manes verify flow.manes"
    )]
    Export(ExportArgs),
    /// Execute recorded attempts again from their records alone, and compare
    #[command(after_help = "Example: manes replay 4bf9\n         \
            manes replay flow.manes --until 3\n         \
            manes replay 4bf9 --current -v\n         \
            manes replay 4bf9 --agent proposer --component new.wasm")]
    Replay(ReplayArgs),
    /// Write the WIT interfaces of Manes or of other components into this project
    #[command(
        after_help = "`add` writes the interfaces that FILE exports into wit/ beside the manifest, \
            and shows how an agent calls them.\n\
            Example: manes wit add ../words/target/wasm32-wasip2/release/words.wasm\n         \
            manes wit write"
    )]
    Wit(WitArgs),
    /// Run test cases: input events, scripted results of calls, expected events
    #[command(
        after_help = "Cases are files in cases/ beside the manifest. Each case runs in a real \
            host with its ledger in memory.\n\
            Its clock stands still while there is work to do. Components that are older than \
            their sources are built first,\n\
            by the `build` commands of the manifest, with your rights.\n\
            Example: manes test\n         \
            manes test --from 4bf9"
    )]
    Test(TestArgs),
    /// Try a change on recorded turns, or score test cases with real models
    #[command(
        after_help = "With a filter such as --since, the current files run on recorded turns, and no write is made. \
            The exit code is 4 if turns act differently, fail or are judged worse, and 6 if runs stop early.\n\
            Otherwise the cases run. A score is the share of the expected events that came, from 0 to 1. With --judge, an agent \
            decides.\n\
            No case changes anything outside: writes need a [[call]] with their answer.\n\
            Example: manes eval --since 7d --sample 200 --budget '$5'\n         \
            manes eval\n         \
            manes eval --set 'role.writer.prompt = \"Write one sentence.\"'"
    )]
    Eval(Box<EvalArgs>),
    /// Print the JSON schema of manes.toml, for editors
    #[command(after_help = "Example: manes schema > manes.schema.json")]
    Schema,
    /// List the tools of all servers in the manifest, and accept changes of MCP servers
    #[command(after_help = "Example: manes tools\n         \
            manes tools --accept jira")]
    Tools(ToolsArgs),
    /// Print the passages of a document as models get them, with its warnings
    #[command(after_help = "Example: manes passages README.md")]
    Passages(PassagesArgs),
    /// Draw the workflows of the manifest
    #[command(after_help = "Example: manes workflow refund")]
    Workflow(WorkflowArgs),
    /// Offer agents as tools to an MCP client at standard input and output
    #[command(
        after_help = "Each section [expose.NAME] of the manifest is a tool. A call starts a flow.\n\
            Example: manes mcp"
    )]
    Mcp,
    /// Show what agents may do, explain the decision about a call, or suggest minimal grants
    #[command(after_help = "Example: manes grants suggest 4bf9\n         \
            manes grants explain proposer GET https://example.com/")]
    Grants(GrantsArgs),
    /// Write the documentation pages that are generated from the code
    #[command(hide = true)]
    Reference(ReferenceArgs),
    /// Print a completion script for a shell
    #[command(after_help = "Example: manes completion bash > /etc/bash_completion.d/manes")]
    Completion(CompletionArgs),
}
