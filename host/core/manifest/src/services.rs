//! The sections of a manifest for services outside: `[mcp.NAME]`, `[expose.NAME]` and `[schedule.NAME]`.

use super::{CONCURRENCY_MAX, SECONDS_MAX, SecretReference, VariableValue};
use croner::Cron;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use manes_engine::limits::{LimitKey, Limits};
use manes_policy::grants::{HttpGrant, PublishGrant};
use manes_policy::topic::Topic;
use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// Default time limit of a call, in seconds.
const TIMEOUT_S_DEFAULT: u64 = 120;
/// Default number of calls that an MCP server gets at the same time.
pub const MCP_CONCURRENCY_DEFAULT: u32 = 16;

pub(super) const fn timeout_s_default() -> u64 {
    TIMEOUT_S_DEFAULT
}

/// `[mcp.NAME]`: a server of the Model Context Protocol.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("oneOf" = [{ "required": ["command"] }, { "required": ["url"] }, { "required": ["source"] }]))]
pub struct McpSection {
    /// The program of the server and its arguments. The host starts it in the manifest's folder. Without `directories`
    /// or `network`, it has all your rights.
    #[serde(default)]
    #[schemars(extend("examples" = [["uvx", "mcp-server-time"]]))]
    pub command: Vec<String>,
    /// Address of a server that is already running.
    #[serde(default)]
    #[schemars(extend("examples" = ["https://example.com/mcp"]))]
    pub url: Option<String>,
    /// The credential for `url`, as `secret:NAME`.
    #[serde(default)]
    pub key: Option<SecretReference>,
    /// True if credentials may go to `url` over [plain HTTP](secrets.md#wrong-places) to another machine.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub plain_http: bool,
    /// Variables of the program, as text or as `secret:NAME`. It gets no other variables, except `PATH`.
    #[serde(default)]
    #[schemars(extend("examples" = [{ "TOKEN": "secret:jira" }]))]
    pub env: BTreeMap<String, VariableValue>,
    /// Names in `env` that look like credentials, but whose values are public or made up, and may be recorded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("examples" = [["MAPS_API_KEY"]]))]
    pub not_secret: Vec<String>,
    /// Tools that change nothing, as a list of names with `*`. All other tools count as writes.
    #[serde(default)]
    #[schemars(extend("examples" = [["get_*", "search"]]))]
    pub reads: Vec<String>,
    /// Tools that perform a call with the same key only once, as a list of names with `*`. The host repeats their calls
    /// after a crash.
    #[serde(default)]
    #[schemars(extend("examples" = [["pay"]]))]
    pub repeats: Vec<String>,
    /// Time limit of a call in seconds. It does not count for the deadline of the agent.
    #[serde(default = "timeout_s_default")]
    #[schemars(range(min = 1, max = SECONDS_MAX))]
    pub timeout_s: u64,
    /// Maximum number of calls at the same time. Further calls wait in a fair queue.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = CONCURRENCY_MAX), extend("default" = MCP_CONCURRENCY_DEFAULT))]
    pub concurrency: Option<u32>,
    /// Lets the server [ask people](reference/mcp-questions.md): `true` for the user of the flow, or the name of a `[people.NAME]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("examples" = [true, "finance"]))]
    pub ask: Option<McpAsk>,
    /// Tools that change nothing until all their questions are answered, as a list of names with `*`. The host calls them again if
    /// the server no longer waits for an answer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("examples" = [["book"]]))]
    pub asks_first: Vec<String>,
    /// True to use at most version 2025-11-25 of the protocol, which some servers need to ask people.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub legacy: bool,
    /// [Confines](tools.md#confined-programs) the program: it can use only these folders, and what it needs to start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("examples" = [[{ "host": "notes", "access": "read" }]]))]
    pub directories: Option<Vec<super::ProgramDirectory>>,
    /// The folder in which the program starts, and at which the paths in `command` begin.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("examples" = ["servers/notes"]))]
    pub cwd: Option<PathBuf>,
    /// True if a confined program may use the network. With either value, the program is confined.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network: Option<bool>,
    /// The only addresses to which the program may open TCP connections. With this key, the program is confined.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("examples" = [["db.internal:5432"]]))]
    pub connect: Option<Vec<String>>,
    /// Further headers of each request to `url`. A value can be `secret:NAME`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("examples" = [{ "X-Api-Key": "secret:jira" }]))]
    pub headers: BTreeMap<String, VariableValue>,
    /// The public OAuth client for `manes tools --login`. Without it, Manes registers itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_id: Option<String>,
    /// The OAuth scopes for that login. Without them, the server chooses.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scopes: Vec<String>,
    /// Runs the server [in the sandbox](reference/sandboxed-servers.md): its file in TypeScript or JavaScript, or `npm:` and an installed package.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("examples" = ["npm:@modelcontextprotocol/server-memory"]))]
    pub source: Option<PathBuf>,
    /// The arguments of a server with `source`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub args: Vec<String>,
    /// Files and folders that are stored with a server with `source` although Git does not track them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub include: Vec<PathBuf>,
    /// The requests that a server with `source` may send, written as for an agent.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub http: Vec<HttpGrant>,
    /// Credentials that a server with `source` may send in requests, besides those in `env`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub secrets: Vec<String>,
    /// Limits of a server with `source`, while it serves one attempt.
    #[serde(
        default,
        deserialize_with = "super::capability::capability_limits",
        serialize_with = "changed_limits",
        skip_serializing_if = "are_default"
    )]
    #[schemars(transform = super::schema::limits(LimitKey::applies_to_capability))]
    pub limits: Limits,
}

/// The people who answer the questions of an MCP server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "write true, or the name of a [people.NAME]")]
#[schemars(inline)]
pub enum McpAsk {
    /// True for the user of the flow.
    User(bool),
    /// The name of a group.
    Group(String),
}

impl McpSection {
    /// True if the server may ask people.
    #[must_use]
    pub const fn may_ask(&self) -> bool {
        !matches!(self.ask, None | Some(McpAsk::User(false)))
    }

    /// The group that answers instead of the user.
    #[must_use]
    pub fn asked_group(&self) -> Option<&str> {
        match &self.ask {
            Some(McpAsk::Group(group)) => Some(group),
            _ => None,
        }
    }
}

fn are_default(limits: &Limits) -> bool {
    *limits == Limits::default()
}

fn changed_limits<S: serde::Serializer>(limits: &Limits, serializer: S) -> Result<S::Ok, S::Error> {
    limits.changed().serialize(serializer)
}

/// `[expose.NAME]`: a tool for MCP clients. A call starts a flow.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExposeSection {
    /// Topic of the event that a call submits.
    #[schemars(with = "String", extend("examples" = ["desk.asked"]))]
    pub topic: Topic,
    /// The purpose of the tool, for the model of the client.
    #[schemars(extend("examples" = ["Reads the files of the company and pays bills"]))]
    pub description: String,
    /// JSON schema of the arguments, which become the data of the event. Without it, the tool takes a text.
    #[serde(default)]
    #[schemars(extend("examples" = [{ "type": "object", "properties": { "name": { "type": "string" } } }]))]
    pub parameters: Option<serde_json::Map<String, serde_json::Value>>,
    /// Time limit of the flow in seconds.
    #[serde(default = "timeout_s_default")]
    #[schemars(range(min = 1, max = SECONDS_MAX))]
    pub timeout_s: u64,
}

/// The argument of a tool without `parameters`. Its text becomes the data of the event.
const TEXT: &str = "text";

impl ExposeSection {
    /// A tool that sends a text to this topic.
    #[must_use]
    pub fn of_topic(topic: Topic) -> Self {
        let description = format!("Sends a text to the agent for {topic}, and returns its answer");
        Self {
            topic,
            description,
            parameters: None,
            timeout_s: TIMEOUT_S_DEFAULT,
        }
    }

    /// The JSON schema of the tool's arguments.
    #[must_use]
    pub fn schema(&self) -> serde_json::Map<String, Json> {
        let text = serde_json::json!({ "type": "object", "properties": { TEXT: { "type": "string" } }, "required": [TEXT] });
        self.parameters
            .as_ref()
            .or(text.as_object())
            .cloned()
            .unwrap_or_default()
    }

    /// The data of the event for a call with these arguments.
    ///
    /// # Errors
    /// The text is missing.
    pub fn data(&self, arguments: &Json) -> Result<String, String> {
        match (&self.parameters, arguments.get(TEXT).and_then(Json::as_str)) {
            (None, Some(text)) => Ok(text.to_owned()),
            (None, None) => Err(format!("the argument {TEXT} is missing")),
            (Some(_), _) => Ok(arguments.to_string()),
        }
    }
}

/// `[schedule.NAME]`: an event at set times.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ScheduleSection {
    /// The times, as minute, hour, day, month and weekday. A sixth field in front has seconds.
    #[serde(deserialize_with = "cron")]
    #[schemars(with = "String", extend("examples" = ["30 8 * * 1-5"]))]
    pub at: Cron,
    /// The time zone.
    #[serde(default = "utc", deserialize_with = "time_zone")]
    #[schemars(with = "String", extend("default" = "UTC"), extend("examples" = ["Europe/Oslo"]))]
    pub zone: TimeZone,
    /// Topic of the event.
    #[schemars(with = "PublishGrant")]
    pub topic: Topic,
    /// Data of the event, as JSON.
    #[serde(default = "no_data")]
    #[schemars(extend("examples" = [{ "kind": "daily" }]))]
    pub data: Json,
    /// With `false`, an event waits until the earlier flows of this schedule have ended.
    #[serde(default = "overlaps")]
    pub overlap: bool,
}

const fn overlaps() -> bool {
    true
}

const fn utc() -> TimeZone {
    TimeZone::UTC
}

fn no_data() -> Json {
    Json::Object(serde_json::Map::new())
}

fn cron<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Cron, D::Error> {
    let text = String::deserialize(deserializer)?;
    text.parse().map_err(|error| {
        D::Error::custom(format!(
            "{text:?} is not a time: {error}; write minute, hour, day, month and weekday, as in \
             \"30 8 * * 1-5\""
        ))
    })
}

fn time_zone<'de, D: Deserializer<'de>>(deserializer: D) -> Result<TimeZone, D::Error> {
    let name = String::deserialize(deserializer)?;
    TimeZone::get(&name).map_err(|_| {
        D::Error::custom(format!(
            "the time zone {name:?} is unknown; write a name such as \"Europe/Oslo\""
        ))
    })
}

impl ScheduleSection {
    /// The first time after `since_ns`, in nanoseconds since 1970. `None` if there is no further time.
    #[must_use]
    pub fn next(&self, since_ns: u64) -> Option<u64> {
        let since = Timestamp::from_nanosecond(since_ns.into()).ok()?;
        let since = since.to_zoned_datetime(self.zone.clone());
        let next = self.at.find_next_occurrence(&since, false).ok()?;
        u64::try_from(next.timestamp().as_nanosecond()).ok()
    }

    /// The last time before `until_ns`, in nanoseconds since 1970. `None` if there is no earlier time.
    #[must_use]
    pub fn previous(&self, until_ns: u64) -> Option<u64> {
        let until = Timestamp::from_nanosecond(until_ns.into()).ok()?;
        let until = until.to_zoned_datetime(self.zone.clone());
        let previous = self.at.find_previous_occurrence(&until, false).ok()?;
        u64::try_from(previous.timestamp().as_nanosecond()).ok()
    }
}
