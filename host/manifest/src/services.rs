//! The sections of a manifest for services outside: `[mcp.NAME]`, `[expose.NAME]`,
//! `[secret.NAME]` and `[schedule.NAME]`.

use super::{CONCURRENCY_MAX, SECONDS_MAX};
use croner::Cron;
use http::HeaderName;
use http::header::AUTHORIZATION;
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
use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::str::FromStr;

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
    /// Variables of the program, as text or as `secret:NAME`. It gets no other variables, except `PATH`.
    #[serde(default)]
    #[schemars(extend("examples" = [{ "TOKEN": "secret:jira" }]))]
    pub env: BTreeMap<String, VariableValue>,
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
    /// Lets the server [ask people](mcp-questions.md): `true` for the user of the flow, or the name of a `[people.NAME]`.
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
    /// Runs the server [in the sandbox](sandboxed-servers.md): its file in TypeScript or JavaScript, or `npm:` and an installed package.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("examples" = ["npm:@modelcontextprotocol/server-memory"]))]
    pub source: Option<PathBuf>,
    /// The arguments of a server with `source`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub args: Vec<String>,
    /// The requests that a server with `source` may send, written as for an agent.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub http: Vec<HttpGrant>,
    /// Credentials that a server with `source` may send in requests, besides those in `env`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub secrets: Vec<String>,
    /// Limits of a server with `source`, while it serves one attempt.
    #[serde(
        default,
        deserialize_with = "super::capability_limits",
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

/// `secret:NAME`.
#[derive(Debug, Clone, PartialEq, Eq, JsonSchema)]
pub struct SecretReference(#[schemars(pattern("^secret:.+$"))] pub String);

/// The beginning of a [`SecretReference`].
const SECRET: &str = "secret:";

impl FromStr for SecretReference {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let name = text.strip_prefix(SECRET).filter(|name| !name.is_empty());
        let wrong = || {
            "a credential is not written into the manifest; write \"secret:NAME\" here, and add a \
             section [secret.NAME] with `env`, `file` or `command`"
        };
        Ok(Self(name.ok_or_else(wrong)?.to_owned()))
    }
}

impl<'de> Deserialize<'de> for SecretReference {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

impl Serialize for SecretReference {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&format_args!("{SECRET}{}", self.0))
    }
}

/// The value of a variable: text, or a secret.
#[derive(Debug, Clone, PartialEq, Eq, JsonSchema)]
#[schemars(with = "String")]
pub enum VariableValue {
    /// Text that the manifest contains.
    Text(String),
    /// A secret.
    Secret(SecretReference),
}

impl VariableValue {
    /// True if the value is a credential.
    #[must_use]
    pub const fn is_secret(&self) -> bool {
        matches!(self, Self::Secret(_))
    }
}

impl super::Manifest {
    /// Reads a value. Adds it to `secrets` if it is a credential.
    ///
    /// # Errors
    /// The secret cannot be read.
    pub fn variable(
        &self,
        value: &VariableValue,
        secrets: &mut Vec<SecretValue>,
    ) -> Result<SecretValue, String> {
        match value {
            VariableValue::Text(text) => Ok(SecretValue::new(text.clone())),
            VariableValue::Secret(reference) => {
                let secret = self.secret(reference)?;
                secrets.push(secret.clone());
                Ok(secret)
            }
        }
    }
}

impl<'de> Deserialize<'de> for VariableValue {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        Ok(match text.parse() {
            Ok(secret) => Self::Secret(secret),
            Err(_) => Self::Text(text),
        })
    }
}

impl Serialize for VariableValue {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Text(text) => text.serialize(serializer),
            Self::Secret(secret) => secret.serialize(serializer),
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

/// `[secret.NAME]`: where the host finds a credential. One of the fields is set.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("oneOf" = [{ "required": ["env"] }, { "required": ["file"] }, { "required": ["command"] }, { "required": ["url", "per_user"] }]))]
pub struct SecretSection {
    /// A variable of the host that has the credential.
    #[serde(default)]
    #[schemars(extend("examples" = ["ANTHROPIC_API_KEY"]))]
    pub env: Option<String>,
    /// A file that contains the credential.
    #[serde(default)]
    #[schemars(extend("examples" = ["/run/secrets/anthropic"]))]
    pub file: Option<PathBuf>,
    /// A program that prints the credential, with its arguments.
    #[serde(default)]
    #[schemars(extend("examples" = [["pass", "anthropic"]]))]
    pub command: Vec<String>,
    /// True if [each user has their own credential](acting-as-user.md), which comes from `command` or `url`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub per_user: bool,
    /// An address of your application that answers with the credential of a user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("examples" = ["https://app.example.com/tokens/calendar"]))]
    pub url: Option<String>,
    /// The bearer token of the host for `url`, as `secret:NAME`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<SecretReference>,
    /// Addresses to which agents can send the credential: see [secrets in requests](sandbox.md#secrets-in-requests).
    #[serde(default)]
    #[schemars(inner(pattern("^https?://[^ ]+/[^ ]*$")))]
    #[schemars(extend("examples" = [["https://api.github.com/"]]))]
    pub to: Vec<String>,
    /// The only header of such a request that can have the credential.
    #[schemars(extend("default" = AUTHORIZATION.as_str()), extend("examples" = ["x-api-key"]))]
    pub header: Option<String>,
    /// The only parameter of the query that can contain the credential. No header can then, unless `header` names one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("examples" = ["api_key"]))]
    pub query: Option<String>,
}

/// A credential. Its debug text does not contain it.
#[derive(Clone, PartialEq, Eq)]
pub struct SecretValue(String);

impl SecretValue {
    /// Wraps a credential.
    #[must_use]
    pub const fn new(value: String) -> Self {
        Self(value)
    }

    /// The credential. It must not get into a record, a log line or an error.
    #[must_use]
    pub fn reveal(&self) -> &str {
        &self.0
    }

    /// The secret part of `Bearer TOKEN` or `USER:PASSWORD`, which a server may repeat alone. A short one would be found everywhere.
    #[must_use]
    pub fn token(&self) -> Option<Self> {
        self.0
            .rsplit([' ', ':'])
            .find(|part| part.len() >= 8)
            .map(|part| Self(part.to_owned()))
    }

    /// Removes the credential from a text.
    #[must_use]
    pub fn removed_from(&self, text: &str) -> String {
        if self.0.is_empty() {
            text.to_owned()
        } else {
            text.replace(&self.0, "[secret]")
        }
    }
}

impl fmt::Debug for SecretValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretValue(…)")
    }
}

impl SecretSection {
    /// The requests that may contain the credential.
    ///
    /// # Errors
    /// An address is invalid.
    pub(super) fn places(&self) -> Result<Vec<HttpGrant>, String> {
        let place = |to: &String| {
            if !to.contains("://") || to.contains(char::is_whitespace) {
                return Err(format!(
                    "{to:?} is not an address; write it as in https://api.github.com/"
                ));
            }
            let grant = format!("* {to}").parse();
            grant.map_err(|error| format!("{to}: {error}"))
        };
        self.to.iter().map(place).collect()
    }

    /// The only header that can have the credential.
    ///
    /// # Errors
    /// The name is invalid.
    pub(super) fn header(&self) -> Result<Option<HeaderName>, String> {
        match &self.header {
            None => Ok(self.query.is_none().then_some(AUTHORIZATION)),
            Some(name) => name
                .parse()
                .map(Some)
                .map_err(|_| format!("{name:?} is not the name of a header")),
        }
    }

    /// Checks that exactly one source is set.
    pub(super) fn check(&self) -> Result<(), &'static str> {
        let sources = [
            self.env.is_some(),
            self.file.is_some(),
            !self.command.is_empty(),
            self.url.is_some(),
        ];
        match sources.into_iter().filter(|is_set| *is_set).count() {
            1 => Ok(()),
            _ => Err("a secret needs exactly one of `env`, `file` and `command`"),
        }
    }

    /// Reads the credential. `folder` is the manifest's folder.
    pub(super) fn read(&self, folder: &Path) -> Result<SecretValue, String> {
        if self.per_user {
            return Err("it is fetched for each user, and there is no user here".to_owned());
        }
        let value = if let Some(name) = &self.env {
            crate::dotenv::credential(folder, name)?
        } else if let Some(file) = &self.file {
            let path = folder.join(file);
            crate::text_file::read(&path)
                .map_err(|error| format!("failed to read {}: {error}", path.display()))?
        } else if let Some((program, arguments)) = self.command.split_first() {
            let output = Command::new(program)
                .args(arguments)
                .current_dir(folder)
                .output()
                .map_err(|error| format!("failed to run {program}: {error}"))?;
            if !output.status.success() {
                return Err(format!("{program} failed with {}", output.status));
            }
            String::from_utf8(output.stdout)
                .map_err(|_| format!("{program} printed text that is not UTF-8"))?
        } else {
            String::new()
        };
        match value.trim() {
            "" => Err("it is empty".to_owned()),
            value => Ok(SecretValue(value.to_owned())),
        }
    }
}
