//! `[nats]`: the user's own subjects and streams, as sources and targets of events.

use crate::{Invalid, Manifest, SecretReference, VariableValue, check_name};
use manes_policy::topic::{Pattern, Topic};
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;

/// The most events that a host sends in one round trip.
const BATCH_MAX: u32 = 256;
/// The headers of W3C's Trace Context, which always pass.
const TRACING: [&str; 2] = ["traceparent", "tracestate"];
/// The attributes that mean something to the host or to CloudEvents, apart from those that begin with `manes`.
const RESERVED: [&str; 13] = [
    "toagent",
    "replyto",
    "id",
    "source",
    "type",
    "time",
    "flow",
    "data",
    "database64",
    "specversion",
    "datacontenttype",
    "contenttype",
    "natsmsgid",
];

/// Connects agents to [your own subjects and streams](subjects.md).
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct NatsSection {
    /// The server of the sections below, as text or as `secret:NAME`. Commas separate the servers of a cluster. The default is the
    /// variable `NATS_URL`, or else the server of a shared ledger.
    #[schemars(extend("examples" = ["nats://127.0.0.1:4222"]))]
    pub url: Option<VariableValue>,
    /// The most events that a shared ledger [sends in one round trip](reference/nats.md#order-and-failures) on `manes.NAME.out`. The
    /// default is 1.
    #[schemars(range(min = 1, max = BATCH_MAX), extend("examples" = [256]))]
    pub out_batch: Option<u32>,
    /// Subjects and streams whose messages become events, by name.
    #[serde(rename = "in")]
    #[schemars(transform = crate::schema::named)]
    pub inputs: BTreeMap<String, NatsInput>,
    /// Topics whose events are published on NATS, by name.
    #[serde(rename = "out")]
    #[schemars(transform = crate::schema::named)]
    pub outputs: BTreeMap<String, NatsOutput>,
}

/// `[nats.in.NAME]`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NatsInput {
    /// An existing stream. Each of its messages becomes exactly one event. Without it, the host subscribes to `subject`, and misses
    /// what is published while it is away.
    #[serde(default)]
    #[schemars(extend("examples" = ["ORDERS"]))]
    pub stream: Option<String>,
    /// The subject, which may contain `*` and `>`. With a `stream`, it selects some of its messages.
    #[serde(default)]
    #[schemars(with = "Option<String>", extend("examples" = ["orders.placed.*"]))]
    pub subject: Option<Pattern>,
    /// The topic of the events. The default is the subject of each message.
    #[serde(default)]
    #[schemars(with = "Option<String>", extend("examples" = ["order.placed"]))]
    pub topic: Option<Topic>,
    /// Where the host begins when it first reads the `stream`: at its oldest message, or at the next new one. It is required if the stream already has messages.
    #[serde(default)]
    #[schemars(with = "String", extend("enum" = ["all", "new"]))]
    pub start: Option<NatsStart>,
    /// Headers that become attributes of the event, besides `traceparent` and `tracestate`. `X-Tenant` becomes `xtenant`.
    #[serde(default)]
    #[schemars(with = "Vec<String>", extend("examples" = [["X-Tenant"]]))]
    pub headers: Vec<PassedHeader>,
    /// The header that names the [user](users.md) of each message. Without it, no message can name a user.
    #[serde(default)]
    #[schemars(with = "Option<String>", extend("examples" = ["X-Customer"]))]
    pub user: Option<PassedHeader>,
    /// True if the text of a message counts for [`from event`](rules.md#conditions). Leave it out if strangers may have written that text.
    #[serde(default)]
    pub trusted: bool,
}

/// The first message of a stream that becomes an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum NatsStart {
    All,
    New,
}

/// `[nats.out.NAME]`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NatsOutput {
    /// The topic of the events, which may contain `*` and `>`.
    #[schemars(with = "String", extend("examples" = ["order.checked"]))]
    pub topic: Pattern,
    /// The subject of the messages. The default is the topic of each event.
    #[serde(default)]
    #[schemars(with = "Option<String>", extend("examples" = ["reviews.done"]))]
    pub subject: Option<Topic>,
    /// The existing stream that stores the subject. The host then repeats a message until this stream has confirmed it.
    #[serde(default)]
    #[schemars(extend("examples" = ["REVIEWS"]))]
    pub stream: Option<String>,
    /// Whether a message contains only the data of its event, which is the default, or the whole CloudEvent as JSON.
    #[serde(default)]
    #[schemars(with = "String", extend("enum" = ["data", "cloudevent"]))]
    pub format: NatsFormat,
    /// Headers that get the attribute of the event, or else of the first event of its flow, besides `traceparent` and `tracestate`.
    #[serde(default)]
    #[schemars(with = "Vec<String>", extend("examples" = [["X-Tenant"]]))]
    pub headers: Vec<PassedHeader>,
}

/// The body of an outgoing message.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum NatsFormat {
    #[default]
    Data,
    Cloudevent,
}

/// The name of a header whose value passes between messages and events.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct PassedHeader(String);

impl TryFrom<String> for PassedHeader {
    type Error = String;

    fn try_from(name: String) -> Result<Self, String> {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        match name.starts_with(|c: char| c.is_ascii_alphanumeric()) && name.chars().all(is_plain) {
            true => Ok(Self(name)),
            false => Err(format!(
                "{name:?} is not the name of a header, such as X-Tenant"
            )),
        }
    }
}

impl PassedHeader {
    #[must_use]
    pub fn name(&self) -> &str {
        &self.0
    }

    /// The name of its extension attribute. CloudEvents allows only lower-case letters and digits there.
    #[must_use]
    pub fn attribute(&self) -> String {
        let kept = self.0.chars().filter(char::is_ascii_alphanumeric);
        kept.map(|c| c.to_ascii_lowercase()).collect()
    }

    /// The headers that pass for a section with this list.
    #[must_use]
    pub fn with_tracing(listed: &[Self]) -> Vec<Self> {
        let is_new = |name: &&str| listed.iter().all(|header| header.attribute() != *name);
        let tracing = TRACING.into_iter().filter(is_new);
        let tracing = tracing.map(|name| Self(name.to_owned()));
        listed.iter().cloned().chain(tracing).collect()
    }
}

impl NatsInput {
    /// The key of the memory with the position of the section `name` in its stream.
    #[must_use]
    pub fn position_key(name: &str) -> String {
        format!("sources/nats/{name}")
    }

    /// The key of the memory that exists from the removal of the section `name` until it reads a stream again.
    #[must_use]
    pub fn removed_key(name: &str) -> String {
        format!("sources/nats/{name}/removed")
    }
}

impl NatsOutput {
    /// The key of the memory with the first record whose event the section `name` has not published.
    #[must_use]
    pub fn position_key(name: &str) -> String {
        format!("nats/{name}")
    }

    /// The key of the memory with the records behind that position whose events need no repetition.
    #[must_use]
    pub fn settled_key(name: &str) -> String {
        format!("nats/{name}/settled")
    }

    /// The key of the memory that exists while the manifest lacks the section `name`.
    #[must_use]
    pub fn removed_key(name: &str) -> String {
        format!("nats/{name}/removed")
    }

    /// The key of the memory with the ending of the ids of the section `name`, unless that is its name.
    #[must_use]
    pub fn ending_key(name: &str) -> String {
        format!("nats/{name}/ending")
    }

    /// The value of a position. It names the topic too, because a position says nothing about the events of another one.
    #[must_use]
    pub fn position(&self, record: u64) -> String {
        format!("{record} {}", self.topic)
    }

    /// The record and the topic in such a value.
    #[must_use]
    pub fn read_position(value: &str) -> Option<(u64, Pattern)> {
        let (record, topic) = value.split_once(' ')?;
        Some((record.parse().ok()?, topic.parse().ok()?))
    }

    fn subjects(&self) -> Option<Pattern> {
        let own = self
            .subject
            .as_ref()
            .map(|subject| subject.as_str().parse());
        own.unwrap_or_else(|| Ok(self.topic.clone())).ok()
    }
}

/// A fault of a section: its key, and the reason.
type Fault = (&'static str, String);

fn check_shared(
    (key, subjects): (&'static str, Option<&Pattern>),
    stream: Option<&str>,
    headers: &[PassedHeader],
) -> Result<(), Fault> {
    let first = subjects.and_then(|subjects| subjects.as_str().split('.').next());
    if first.is_some_and(|first| {
        ["manes", "_INBOX", "*", ">"].contains(&first) || first.starts_with('$')
    }) {
        let why = "this can match subjects of Manes or of the NATS server; begin with a word of your own, as in orders.>";
        return Err((key, why.to_owned()));
    }
    let is_plain = |c: char| c.is_ascii_graphic() && !".*>/\\".contains(c);
    if let Some(name) = stream
        .filter(|name| name.is_empty() || !name.chars().all(is_plain) || name.starts_with("MANES_"))
    {
        let why = format!("{name:?} is not the name of one of your streams, such as ORDERS");
        return Err(("stream", why));
    }
    for (place, header) in headers.iter().enumerate() {
        let (name, attribute) = (header.name(), header.attribute());
        let mut earlier = headers.iter().take(place);
        if attribute.starts_with("manes")
            || RESERVED.contains(&attribute.as_str())
            || name.to_ascii_lowercase().starts_with("nats-")
        {
            let why =
                format!("the header {name} cannot pass, because Manes or NATS gives it a meaning");
            return Err(("headers", why));
        }
        if let Some(other) = earlier.find(|other| other.attribute() == attribute) {
            let why = format!(
                "both {} and {name} would be the attribute {attribute}",
                other.name()
            );
            return Err(("headers", why));
        }
    }
    Ok(())
}

impl Manifest {
    pub(super) fn check_nats(&self) -> Result<(), Invalid> {
        let nats = &self.nats;
        if nats
            .out_batch
            .is_some_and(|batch| !(1..=BATCH_MAX).contains(&batch))
        {
            let why = format!("out_batch must be from 1 to {BATCH_MAX}");
            return Err(Invalid::at(&["nats", "out_batch"], why));
        }
        match &nats.url {
            Some(VariableValue::Secret(SecretReference(name)))
                if !self.secret.contains_key(name) =>
            {
                let why = format!(
                    "the manifest has no section [secret.{name}]; add it with `env`, `file` or `command`"
                );
                return Err(Invalid::at(&["nats", "url"], why));
            }
            _ => {}
        }
        let inputs = (nats.inputs.iter()).map(|(name, one)| ("in", name, self.check_input(one)));
        let outputs =
            (nats.outputs.iter()).map(|(name, one)| ("out", name, self.check_output(one)));
        for (kind, name, checked) in inputs.chain(outputs) {
            check_name(name).map_err(|why| Invalid::at(&["nats", kind, name], why))?;
            checked.map_err(|(key, why)| Invalid::at(&["nats", kind, name, key], why))?;
        }
        Ok(())
    }

    fn is_subscribed(&self, topics: &Pattern) -> bool {
        let mut subscriptions = self.agent.values().flat_map(|agent| &agent.subscribe);
        subscriptions.any(|pattern| pattern.overlaps(topics))
    }

    /// An `in` section with messages that only the agent `name` gets, among those that are loaded.
    pub fn input_only_for(&self, name: &str, is_loaded: impl Fn(&str) -> bool) -> Option<&str> {
        let others = self
            .agent
            .iter()
            .filter(|(other, _)| *other != name && is_loaded(other));
        let others = others.flat_map(|(_, agent)| &agent.subscribe);
        let own = &self.agent.get(name)?.subscribe;
        let (section, _) = self.nats.inputs.iter().find(|(_, input)| {
            let topic = input
                .topic
                .as_ref()
                .and_then(|topic| topic.as_str().parse().ok());
            let topics = topic.as_ref().or(input.subject.as_ref());
            let gets = |pattern: &&Pattern| topics.is_none_or(|topics| pattern.overlaps(topics));
            let is_shared = |own: &Pattern| {
                (others.clone())
                    .any(|other| other.covers(own) || topics.is_some_and(|all| other.covers(all)))
            };
            !own.iter().filter(gets).all(is_shared)
        })?;
        Some(section)
    }

    fn check_input(&self, input: &NatsInput) -> Result<(), Fault> {
        let (stream, subject) = (input.stream.as_deref(), input.subject.as_ref());
        // A stream has only its own subjects.
        let subscribed = subject.filter(|_| stream.is_none());
        check_shared(("subject", subscribed), stream, &input.headers)?;
        let topic = input
            .topic
            .as_ref()
            .and_then(|topic| topic.as_str().parse().ok());
        let key = if topic.is_some() { "topic" } else { "subject" };
        if stream.is_none() && subject.is_none() {
            Err((key, "name a `stream`, a `subject` or both".to_owned()))
        } else if stream.is_none() && input.start.is_some() {
            Err((
                "start",
                "`start` needs a `stream`, because a plain subject keeps no messages".to_owned(),
            ))
        } else if self.partitions.is_some_and(|count| count > 1) {
            Err((key, "each partition would read these messages; let the stream of manes.NAME.in take them as a source instead".to_owned()))
        } else if let Some(topics) = topic
            .as_ref()
            .or(subject)
            .filter(|all| !self.is_subscribed(all))
        {
            Err((
                key,
                format!(
                    "no agent subscribes to {topics}; add it to `subscribe`, or name another `topic`"
                ),
            ))
        } else {
            Ok(())
        }
    }

    fn check_output(&self, output: &NatsOutput) -> Result<(), Fault> {
        let key = if output.subject.is_some() {
            "subject"
        } else {
            "topic"
        };
        let (subjects, topics) = (output.subjects(), &output.topic);
        check_shared(
            (key, subjects.as_ref()),
            output.stream.as_deref(),
            &output.headers,
        )?;
        let mut granted = self.agent.values().flat_map(|agent| &agent.publish);
        if !granted.any(|grant| grant.topic().overlaps(topics)) && !self.is_subscribed(topics) {
            return Err(("topic", format!("no agent may publish on {topics}")));
        }
        let reads_it = |input: &NatsInput| match (&input.subject, &subjects) {
            (Some(read), Some(written)) => read.overlaps(written),
            _ => input.stream.is_some() && input.stream == output.stream,
        };
        match self.nats.inputs.iter().find(|(_, input)| reads_it(input)) {
            Some((name, _)) => Err((
                key,
                format!(
                    "[nats.in.{name}] would read these messages, so the agents would get their own output; give it a `subject` that leaves them out"
                ),
            )),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::Manifest;
    use std::path::Path;

    #[test]
    fn an_input_needs_an_agent_unless_another_one_gets_all_its_messages() {
        for (own, other, is_needed) in [
            ("order.>", "order.eu", true),
            ("order.eu", "order.us", true),
            ("order.eu", "order.>", false),
            (">", "order.>", false),
            ("mail", "order.eu", false),
        ] {
            let text = format!(
                "[nats]\nurl = 'nats://127.0.0.1:1'\n[nats.in.orders]\nsubject = 'order.>'\n\
                 [agent.a]\ncomponent = 'a.wasm'\nsubscribe = ['{own}']\n\
                 [agent.b]\ncomponent = 'b.wasm'\nsubscribe = ['{other}']"
            );
            let manifest = Manifest::parse(&text, Path::new("/")).unwrap();
            let section = manifest.input_only_for("a", |_| true);
            assert_eq!(section, is_needed.then_some("orders"), "{text}");
            let alone = manifest.input_only_for("a", |_| false);
            assert_eq!(alone.is_some(), own != "mail", "{text}");
        }
    }
}
