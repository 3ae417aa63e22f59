//! Which partitions answer a route. A test fails for each route without a decision.

/// The partitions that a request reaches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reach<'a> {
    /// Any partition gives a valid answer.
    Here,
    /// Partition 0.
    First,
    /// Partition 0, which then tells the others.
    Rules(Change),
    /// The partition of the client's user, or else of the user at one of these places in the body.
    User(&'static [&'static str]),
    /// Like `User`, but an earlier response can stand for the user.
    Response,
    /// The partition of the user in the parameters, or else of the client's user.
    Transcript,
    /// The partition that contains this flow or activation.
    Id(&'a str),
    /// The partition that keeps the entry of the memory.
    Entry,
    /// The partition that the client names, because the request concerns a single ledger.
    Named,
    /// All partitions, unless the client names one.
    All(Merged),
    /// All partitions, or the request fails.
    Forget,
    /// None, because the change would make the partitions differ.
    Refused,
}

/// A change of the rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Change {
    Deploy,
    Rollback,
    NewToken,
    Revocation,
    Pause,
    /// It ends the tokens of a user.
    Forget,
}

/// An answer that is joined from those of all partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Merged {
    Flows,
    FlowStream,
    Threads,
    Letters,
    Usage,
    Memory,
    Deployments,
    Verification,
}

/// The places of the user in the requests of OpenAI's clients.
pub(crate) const OPENAI_USER: &[&str] = &["/user", "/safety_identifier"];

/// The flow in the id of a response, or of one of its messages.
pub(crate) fn flow_of_response(id: &str) -> &str {
    id.split('_').nth(1).unwrap_or_default()
}

impl<'a> Reach<'a> {
    /// `None` for a route that does not exist.
    pub(crate) fn of(method: &str, path: &'a str) -> Option<Self> {
        let parts: Vec<&str> = path.strip_prefix("/v1/")?.split('/').collect();
        let method = if method == "HEAD" { "GET" } else { method };
        Some(match (method, parts.as_slice()) {
            ("POST", ["events" | "runs"]) => Self::User(&["/user"]),
            ("POST", ["chat", "completions"]) => Self::User(OPENAI_USER),
            ("POST", ["ag-ui", _]) => Self::User(&["/forwardedProps/user"]),
            ("POST", ["responses"]) => Self::Response,
            (_, ["langgraph", "info" | "assistants", ..]) => Self::Here,
            (_, ["langgraph", "threads" | "runs", ..] | ["use-chat" | "http", ..] | ["mcp"]) => {
                Self::User(&[])
            }
            ("GET", ["transcript"]) => Self::Transcript,
            ("POST", ["memory"]) => Self::Entry,

            ("GET", ["flows"]) => Self::All(Merged::Flows),
            ("GET", ["flows", "stream"]) => Self::All(Merged::FlowStream),
            ("GET", ["threads"]) => Self::All(Merged::Threads),
            ("GET", ["decisions" | "dead-letters"]) => Self::All(Merged::Letters),
            ("GET", ["usage"]) => Self::All(Merged::Usage),
            ("GET", ["memory"]) => Self::All(Merged::Memory),
            ("GET", ["deployments"]) => Self::All(Merged::Deployments),
            ("POST", ["verify"]) => Self::All(Merged::Verification),
            ("POST", ["forget"]) => Self::Forget,

            (
                _,
                [
                    "flows" | "runs" | "decisions" | "dead-letters" | "forks",
                    id,
                    ..,
                ],
            ) => Self::Id(id),
            (_, ["responses", id, ..]) => Self::Id(flow_of_response(id)),

            ("POST", ["versions"]) => Self::Rules(Change::Deploy),
            ("POST", ["tokens"]) => Self::Rules(Change::NewToken),
            ("POST", ["deployments", _, "pause" | "resume"]) => Self::Rules(Change::Pause),
            ("POST", ["versions", "rollback"]) => Self::Rules(Change::Rollback),
            ("DELETE", ["tokens", _]) => Self::Rules(Change::Revocation),
            ("POST", ["webhooks", _] | ["artifacts"]) | ("GET", ["tokens"]) => Self::First,
            ("PUT" | "DELETE", ["deployments", _]) | ("POST", ["manifest", "apply"]) => {
                Self::Refused
            }

            (
                _,
                ["records" | "keys" | "baselines" | "comparisons", ..] | ["checkpoint" | "compact"],
            ) => Self::Named,
            ("GET", ["host" | "client" | "openapi.json"] | ["models" | "manifest", ..])
            | ("POST", ["dashboard", "links"]) => Self::Here,
            _ => return None,
        })
    }
}

/// True if it is decided which partitions answer this route.
#[must_use]
pub fn is_decided(method: &str, path: &str) -> bool {
    Reach::of(method, path).is_some()
}
