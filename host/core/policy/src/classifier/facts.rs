//! The classification of a call: its effect, and the facts about the resource that it touches.
//!
//! Facts have a normal form (lower-case host, canonical address, path without dot segments), so
//! that the policy compares strings and parses nothing. The text in facts may come from a guest.
//! The `Display` implementation of [`CallFacts`] escapes and shortens it.

use super::json::json_or_text;
use super::overrides::is_safe;
use manes_format::value::Value;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::fmt;

/// Longest excerpt of guest text in a message, in characters: enough to recognise a path, too short
/// to flood the output.
const EXCERPT_CHARS_MAX: usize = 200;

/// The effect of a call on the world outside the attempt. Effects are ordered: of two claims, the
/// greater one counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Effect {
    /// No effect outside the attempt: clock, random numbers, log, own memory.
    Local,
    /// Reads something outside the attempt without changing it.
    Read,
    /// Changes something outside the attempt. The host first needs a durable intent.
    Write,
}

impl Effect {
    /// The number in records.
    #[must_use]
    pub const fn as_u64(self) -> u64 {
        match self {
            Self::Local => 0,
            Self::Read => 1,
            Self::Write => 2,
        }
    }

    /// The effect with this number in records.
    #[must_use]
    pub const fn from_u64(number: u64) -> Option<Self> {
        match number {
            0 => Some(Self::Local),
            1 => Some(Self::Read),
            2 => Some(Self::Write),
            _ => None,
        }
    }
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Local => "local",
            Self::Read => "read",
            Self::Write => "write",
        })
    }
}

/// The right that a call on a file needs. It is not the effect of the call: opening a file for
/// writing needs the right to write, but changes nothing unless it creates or truncates the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FileAccess {
    /// Reading content or metadata.
    Read,
    /// Changing content, metadata or names, or getting a handle that can change them.
    Write,
}

impl fmt::Display for FileAccess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Read => "read",
            Self::Write => "write",
        })
    }
}

/// How much of a request the host has at a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sending {
    /// The call contains the headers and the body.
    Whole,
    /// Earlier calls of `wasi:http` have given the headers and the whole body.
    Streamed,
    /// The host lacks the end of the body, or the headers.
    Unfinished {
        /// True if the missing part may name another method.
        may_override: bool,
        /// The least size of a body that is too long to be collected.
        too_long: Option<usize>,
    },
    /// The request has left, and the call reads its response.
    Response,
}

/// The resource that a call touches, in the terms of grants.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CallFacts {
    /// The base world, which is granted to every agent.
    Base,
    /// An outgoing request, or the response to it.
    Http {
        /// In upper case.
        method: String,
        /// `http` or `https`.
        scheme: String,
        /// Lower-case name, IPv4 address, or IPv6 address in brackets.
        host: String,
        /// The port of the request, or the default port of the scheme.
        port: u16,
        /// Normalised path, with the unchanged query.
        path: String,
        /// The fields of the body, for restrictions. `None` if the body is not known, or has no single clear reading.
        body: Option<Box<Json>>,
        /// The other methods that it names in a header, its query or its form. Many servers perform such a method instead.
        overrides: BTreeSet<String>,
        /// How much of it is known.
        sending: Sending,
    },
    /// A file or directory.
    File {
        /// Name of the preopened directory inside the guest.
        directory: String,
        /// Normalised path in this directory, as the guest names it; empty for the directory
        /// itself. A symbolic link may lead to another place in the same directory.
        path: String,
        /// The right that the call needs.
        access: FileAccess,
    },
    /// The list of preopened directories.
    Preopens,
    /// A timer.
    Timer,
    /// A socket or a name lookup. Agents cannot use sockets.
    Socket {
        /// Interface and function, for example `tcp-create-socket.create-tcp-socket`.
        operation: String,
    },
    /// An interface that a capability component provides.
    Capability {
        /// The interface with its compatible version.
        interface: String,
        /// The name of the function, as [`crate::function::plain_name`] writes it.
        function: String,
        /// The arguments by their names. Null if no grant has conditions on them.
        arguments: Json,
    },
    /// A language model.
    Model {
        /// Its name in the manifest.
        name: String,
        /// The settings of the request, without its messages.
        arguments: Json,
    },
    /// A tool.
    Tool {
        /// `SERVER/TOOL`.
        name: String,
        /// The arguments. Null if they are not valid JSON.
        arguments: Json,
    },
    /// The memory of agents.
    Memory {
        /// The key, or a prefix with `*` for all keys below it.
        key: String,
        /// The right that the call needs.
        access: FileAccess,
        /// The new value of the key.
        value: Option<String>,
    },
    /// An event that the agent emits.
    Event {
        /// The topic.
        topic: String,
        /// The data as JSON, or as a text.
        data: Json,
        /// True if the event is emitted later, in a flow of its own.
        is_scheduled: bool,
    },
    /// Several resources at once. All of them must be granted.
    Many(Vec<Self>),
    /// Input without a single clear reading. No grant matches it.
    Refused {
        /// The reason, without text from the guest.
        why: &'static str,
    },
}

impl CallFacts {
    /// The facts of an emitted event. Data that is not clear JSON counts as a text, which has no fields.
    #[must_use]
    pub fn event(topic: &str, data: &[u8]) -> Self {
        Self::Event {
            topic: topic.to_owned(),
            data: json_or_text(data),
            is_scheduled: false,
        }
    }

    /// The facts of both together. The base world adds nothing, because it is granted to every
    /// agent.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        match (self, other) {
            (Self::Base, facts) | (facts, Self::Base) => facts,
            (Self::Many(mut all), Self::Many(more)) => {
                all.extend(more);
                Self::Many(all)
            }
            (Self::Many(mut all), facts) => {
                all.push(facts);
                Self::Many(all)
            }
            (facts, Self::Many(mut all)) => {
                all.insert(0, facts);
                Self::Many(all)
            }
            (one, other) if one == other => one,
            (one, other) => Self::Many(vec![one, other]),
        }
    }

    /// These facts as a value. It replaces a handle where the arguments of two attempts are
    /// compared. Different facts have different values.
    #[must_use]
    pub fn to_value(&self) -> Value {
        let text = |s: &str| Value::String(s.to_owned());
        let (case, payload) = match self {
            Self::Base => ("base", vec![]),
            Self::Http {
                method,
                scheme,
                host,
                port,
                path,
                ..
            } => (
                "http",
                vec![
                    text(method),
                    text(scheme),
                    text(host),
                    Value::U16(*port),
                    text(path),
                ],
            ),
            Self::File {
                directory,
                path,
                access,
            } => (
                "file",
                vec![text(directory), text(path), text(&access.to_string())],
            ),
            Self::Preopens => ("preopens", vec![]),
            Self::Timer => ("timer", vec![]),
            Self::Socket { operation } => ("socket", vec![text(operation)]),
            Self::Capability { interface, .. } => ("capability", vec![text(interface)]),
            Self::Event { topic, .. } => ("event", vec![text(topic)]),
            Self::Model { name, arguments } => {
                ("model", vec![text(name), text(&arguments.to_string())])
            }
            Self::Tool { name, arguments } => {
                ("tool", vec![text(name), text(&arguments.to_string())])
            }
            Self::Memory { key, access, value } => {
                let value = value.as_deref().map(text);
                let key = [text(key), text(&access.to_string())];
                ("memory", key.into_iter().chain(value).collect())
            }
            Self::Many(all) => ("many", all.iter().map(Self::to_value).collect()),
            Self::Refused { why } => ("refused", vec![text(why)]),
        };
        Value::Variant(case.to_owned(), Some(Box::new(Value::List(payload))))
    }
}

impl CallFacts {
    /// True for a request that changes nothing, whichever of its methods the server performs.
    #[must_use]
    pub fn is_safe_request(&self) -> bool {
        let Self::Http {
            method,
            overrides,
            sending,
            ..
        } = self
        else {
            return false;
        };
        let is_unclear =
            matches!(sending, Sending::Unfinished { may_override, .. } if *may_override);
        !is_unclear && is_safe(method) && overrides.iter().all(|named| is_safe(named))
    }

    /// The name of the called model or tool. Budgets count these calls.
    #[must_use]
    pub fn target(&self) -> Option<&str> {
        match self {
            Self::Model { name, .. } | Self::Tool { name, .. } => Some(name),
            _ => None,
        }
    }
}

impl fmt::Display for CallFacts {
    /// Text for people: `GET example.com/v1`, `write /data/out.csv`. The query is left out, because
    /// it may contain a secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Base => f.write_str("the base world"),
            Self::Http {
                method,
                scheme,
                host,
                port,
                path,
                ..
            } => {
                let path = path.split('?').next().unwrap_or_default();
                write!(
                    f,
                    "{} {}{}",
                    excerpt(method),
                    origin(scheme, host, *port),
                    excerpt(path)
                )
            }
            Self::File {
                directory,
                path,
                access,
            } if path.is_empty() => write!(f, "{access} {}", excerpt(directory)),
            Self::File {
                directory,
                path,
                access,
            } => {
                write!(
                    f,
                    "{access} {}/{}",
                    excerpt(directory.trim_end_matches('/')),
                    excerpt(path)
                )
            }
            Self::Preopens => f.write_str("the list of directories"),
            Self::Timer => f.write_str("a timer"),
            Self::Socket { operation } => write!(f, "socket call {}", excerpt(operation)),
            Self::Capability {
                interface,
                function,
                ..
            } => match function.as_str() {
                "" => f.write_str(&excerpt(interface)),
                function => write!(f, "{}#{}", excerpt(interface), excerpt(function)),
            },
            Self::Event { topic, .. } => write!(f, "publishing on {}", excerpt(topic)),
            Self::Model { name, .. } => write!(f, "the model {}", excerpt(name)),
            Self::Tool { name, .. } => f.write_str(&excerpt(name)),
            Self::Memory { key, access, .. } => write!(f, "{access} memory {}", excerpt(key)),
            Self::Many(all) => {
                for (i, facts) in all.iter().enumerate() {
                    write!(f, "{}{facts}", if i == 0 { "" } else { " and " })?;
                }
                Ok(())
            }
            Self::Refused { why } => f.write_str(why),
        }
    }
}

/// The shortest clear text of an origin: `example.com`, `http://example.com`,
/// `https://example.com:8443`.
pub(crate) fn origin(scheme: &str, host: &str, port: u16) -> String {
    match (scheme, port) {
        ("https", 443) => host.to_owned(),
        ("http", 80) => format!("http://{host}"),
        _ => format!("{scheme}://{host}:{port}"),
    }
}

/// Guest text that is safe to print and limited in length.
pub(crate) fn excerpt(text: &str) -> String {
    let mut out: String = text
        .chars()
        .take(EXCERPT_CHARS_MAX)
        .flat_map(char::escape_debug)
        .collect();
    if text.chars().nth(EXCERPT_CHARS_MAX).is_some() {
        out.push('…');
    }
    out
}

/// The classification of a call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Classification {
    /// The effect of the call.
    pub effect: Effect,
    /// The resource that the call touches.
    pub facts: CallFacts,
}

impl Classification {
    /// A call inside the base world, without an effect outside the attempt.
    #[must_use]
    pub const fn local() -> Self {
        Self {
            effect: Effect::Local,
            facts: CallFacts::Base,
        }
    }

    /// A call without a single clear reading: a write that no grant allows.
    #[must_use]
    pub const fn refused(why: &'static str) -> Self {
        Self {
            effect: Effect::Write,
            facts: CallFacts::Refused { why },
        }
    }

    /// Both together: the greater effect and all facts.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self {
            effect: self.effect.max(other.effect),
            facts: self.facts.and(other.facts),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(path: &str) -> CallFacts {
        CallFacts::File {
            directory: "/data".into(),
            path: path.into(),
            access: FileAccess::Read,
        }
    }

    #[test]
    fn effects_are_ordered_and_their_numbers_fixed() {
        assert!(Effect::Local < Effect::Read && Effect::Read < Effect::Write);
        for (number, effect) in [(0, Effect::Local), (1, Effect::Read), (2, Effect::Write)] {
            assert_eq!(
                (effect.as_u64(), Effect::from_u64(number)),
                (number, Some(effect))
            );
            assert_eq!(
                serde_json::to_string(&effect).unwrap(),
                format!("\"{effect}\"")
            );
        }
        assert_eq!(Effect::from_u64(3), None);
    }

    #[test]
    fn facts_add_up_without_losing_any() {
        assert_eq!(CallFacts::Base.and(file("a")), file("a"));
        assert_eq!(file("a").and(file("a")), file("a"));
        let all = file("a").and(file("b")).and(file("c"));
        assert_eq!(all, CallFacts::Many(vec![file("a"), file("b"), file("c")]));
        assert_eq!(
            file("x").and(all),
            CallFacts::Many(vec![file("x"), file("a"), file("b"), file("c")])
        );
    }

    #[test]
    fn a_message_hides_the_query_and_escapes_what_a_guest_wrote() {
        let http = |scheme: &str, port| CallFacts::Http {
            body: None,
            overrides: BTreeSet::new(),
            sending: Sending::Whole,
            method: "GET".into(),
            scheme: scheme.into(),
            host: "example.com".into(),
            port,
            path: "/a?key=secret".into(),
        };
        assert_eq!(http("https", 443).to_string(), "GET example.com/a");
        assert_eq!(http("http", 80).to_string(), "GET http://example.com/a");
        assert_eq!(
            http("https", 80).to_string(),
            "GET https://example.com:80/a"
        );
        assert_eq!(
            file("a\u{1b}[2J\n").to_string(),
            "read /data/a\\u{1b}[2J\\n"
        );
        assert!(file(&"x".repeat(10_000)).to_string().chars().count() < 250);
    }

    #[test]
    fn different_facts_have_different_values() {
        let all = [
            file("a"),
            file("b"),
            CallFacts::Base,
            CallFacts::Preopens,
            CallFacts::Timer,
            CallFacts::Capability {
                function: String::new(),
                interface: "a:b/c".into(),
                arguments: Json::Null,
            },
            CallFacts::Socket {
                operation: "a:b/c".into(),
            },
            CallFacts::Model {
                name: "a".into(),
                arguments: Json::Null,
            },
            CallFacts::Tool {
                name: "a".into(),
                arguments: Json::Null,
            },
            CallFacts::Tool {
                name: "a".into(),
                arguments: Json::Bool(true),
            },
            CallFacts::Many(vec![file("a"), file("b")]),
            CallFacts::Many(vec![file("b"), file("a")]),
            CallFacts::Refused { why: "a" },
        ];
        for (i, one) in all.iter().enumerate() {
            for (j, other) in all.iter().enumerate() {
                assert_eq!(
                    one.to_value().to_bytes() == other.to_value().to_bytes(),
                    i == j
                );
            }
        }
    }
}
