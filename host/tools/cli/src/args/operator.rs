//! The arguments of the commands with which an operator decides about events, flows and agents.

use clap::Args;

#[derive(Debug, Args)]
pub(crate) struct DeadArgs {
    /// Id of the activation; the first digits are enough
    pub(crate) id: Option<String>,
}

#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("letters").required(true).multiple(true))]
pub(crate) struct RetryArgs {
    /// Ids of the activations, as `manes dead` prints them; the first digits are enough
    #[arg(group = "letters", value_name = "ID")]
    pub(crate) ids: Vec<String>,
    /// All dead letters
    #[arg(long, group = "letters", conflicts_with = "ids")]
    pub(crate) all: bool,
    /// The dead letters of this agent
    #[arg(long, group = "letters", value_name = "NAME")]
    pub(crate) agent: Option<String>,
    /// The dead letters of this user
    #[arg(long, group = "letters", value_name = "NAME")]
    pub(crate) user: Option<String>,
    /// Those that failed within this time, as in 2h, or since this date or time in UTC
    #[arg(long, group = "letters", value_name = "TIME")]
    pub(crate) since: Option<String>,
    /// Those whose status or reason contains this text, as in 503
    #[arg(long, group = "letters", value_name = "TEXT")]
    pub(crate) reason: Option<String>,
    /// Seconds to wait for the flows to end
    #[arg(long, default_value_t = 120, value_name = "SECONDS")]
    pub(crate) timeout: u64,
}

#[derive(Debug, Args)]
pub(crate) struct RequeueArgs {
    /// Id of the activation, as `manes dead` prints it; the first digits are enough
    pub(crate) id: String,
    /// Also repeat a write that may have taken effect already
    #[arg(long)]
    pub(crate) yes: bool,
    /// Seconds to wait for the flow to end
    #[arg(long, default_value_t = 120, value_name = "SECONDS")]
    pub(crate) timeout: u64,
}

#[derive(Debug, Args)]
pub(crate) struct ForkArgs {
    /// Id of a flow or an activation; the first digits are enough
    pub(crate) id: String,
    /// Number of the call from which the agent continues, as `manes flow ID --calls` prints it
    #[arg(long, value_name = "NUMBER")]
    pub(crate) call: u64,
    /// The answer that the agent gets from this call; without it, the call is repeated
    #[arg(long, value_name = "JSON")]
    pub(crate) answer: Option<String>,
    /// Run only this agent, and do not continue the workflow that has asked it
    #[arg(long)]
    pub(crate) alone: bool,
    /// Do not ask before writes are repeated
    #[arg(long)]
    pub(crate) yes: bool,
    /// Seconds to wait for the flow to end
    #[arg(long, default_value_t = 120, value_name = "SECONDS")]
    pub(crate) timeout: u64,
}

#[derive(Debug, Args)]
pub(crate) struct AnswerArgs {
    /// Id of the question, as `manes answer` prints it; the first digits are enough
    pub(crate) id: Option<String>,
    /// The decision: `yes` or `no` for an approval or the question of an MCP server, otherwise `repeat`, `done` or `give-up`
    #[arg(value_enum, requires = "id")]
    pub(crate) answer: Option<AnswerChoice>,
    /// With `yes`: change these arguments of the call, as in '{"amount":900}'
    #[arg(long, value_name = "JSON", requires = "answer")]
    pub(crate) change: Option<String>,
    /// With `yes`: the values for the form of an MCP server, as in '{"seats":2}'
    #[arg(
        long,
        value_name = "JSON",
        requires = "answer",
        conflicts_with = "change"
    )]
    pub(crate) values: Option<String>,
    /// With `yes` or `no`: the reason. The agent gets the reason of a refusal
    #[arg(long, value_name = "TEXT", requires = "answer")]
    pub(crate) reason: Option<String>,
    /// Seconds to wait for the flow to end
    #[arg(long, default_value_t = 120, value_name = "SECONDS")]
    pub(crate) timeout: u64,
}

/// The answer to an activation that waits for one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum AnswerChoice {
    /// Allow the call
    Yes,
    /// Refuse the call; the agent gets an error
    No,
    /// Go on, even if a write then happens twice, or in another form
    Repeat,
    /// The tool's write has taken effect; go on without repeating it
    Done,
    /// Do not repeat it; the event becomes a dead letter
    GiveUp,
}

#[derive(Debug, Args)]
pub(crate) struct ScoreArgs {
    /// Id of the flow; the first digits are enough [default: list all scores]
    #[arg(requires = "score")]
    pub(crate) id: Option<String>,
    /// From 0 (bad) to 1 (good)
    #[arg(value_parser = parse_score)]
    pub(crate) score: Option<f64>,
    /// The reason
    pub(crate) reason: Option<String>,
    /// Your name. A new score replaces your earlier one [default: the name of the user]
    #[arg(long, value_name = "NAME", requires = "score")]
    pub(crate) by: Option<String>,
}

/// Checks a score on the command line.
fn parse_score(text: &str) -> Result<f64, String> {
    let score: f64 = text.parse().map_err(|_| "give a number".to_owned())?;
    match (0.0..=1.0).contains(&score) {
        true => Ok(score),
        false => Err("give a number from 0 (bad) to 1 (good)".to_owned()),
    }
}

#[derive(Debug, Args)]
pub(crate) struct BaselineArgs {
    /// Name of the agent [default: all agents that have a baseline]
    pub(crate) agent: Option<String>,
    /// Make the last attempts of the agent its baseline, instead of an earlier one
    #[arg(long, requires = "agent")]
    pub(crate) set: bool,
}

#[derive(Debug, Args)]
pub(crate) struct CancelArgs {
    /// Id of the flow; the first digits are enough
    pub(crate) id: String,
    /// Leave the steps of its workflows in place, and list them
    #[arg(long)]
    pub(crate) no_undo: bool,
    /// Is refused with a message that names the cure
    #[arg(long, hide = true)]
    pub(crate) undo: bool,
}

/// Arguments of `pause` and `resume`.
#[derive(Debug, Args)]
pub(crate) struct AgentArgs {
    /// Name of the agent
    pub(crate) agent: String,
}

#[derive(Debug, Args)]
pub(crate) struct DismissArgs {
    /// Id of the activation, as `manes dead` prints it; the first digits are enough
    pub(crate) id: String,
}

#[derive(Debug, Args)]
pub(crate) struct ForgetArgs {
    /// Name of the user, exactly as in their events
    pub(crate) user: String,
    /// Do not ask
    #[arg(long)]
    pub(crate) yes: bool,
    /// Only print what would be erased
    #[arg(long)]
    pub(crate) dry_run: bool,
}

#[derive(Debug, Args)]
pub(crate) struct RollbackArgs {
    /// The number of another version, as `manes deploy` and `manes flow` print it
    #[arg(value_name = "VERSION")]
    pub(crate) to: Option<u64>,
}
