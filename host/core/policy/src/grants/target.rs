//! The calls that a rule is about, whatever their arguments are.

use super::http::HttpGrant;
use crate::function::unversioned;
use crate::topic::Pattern;
use crate::wildcard::{matches_text, overlap};
use std::fmt;

/// The first part of a rule. Its names may contain wildcards.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Target {
    Tool(String),
    Request(HttpGrant),
    Function { interface: String, name: String },
    Model(String),
    Memory(String),
    Topic(Pattern),
}

impl Target {
    /// A tool of a server, or a function of an interface.
    pub(super) fn in_catalog(server: &str, name: &str) -> Self {
        match server.contains(':') {
            true => Self::Function {
                interface: server.to_owned(),
                name: name.to_owned(),
            },
            false => Self::Tool(format!("{server}/{name}")),
        }
    }

    /// The list of the manifest that grants such calls.
    pub(super) const fn key(&self) -> &'static str {
        match self {
            Self::Tool(_) => "tools",
            Self::Request(_) => "http",
            Self::Function { .. } => "capabilities",
            Self::Model(_) => "models",
            Self::Memory(_) => "memory",
            Self::Topic(_) => "publish",
        }
    }

    /// Whether a grant with this target covers every call of the other target.
    pub(super) fn includes(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Tool(own), Self::Tool(other)) | (Self::Memory(own), Self::Memory(other)) => {
                matches_text(own, other)
            }
            // `*` covers no extra of a model.
            (Self::Model(own), Self::Model(other)) => {
                matches_text(own, other) && own.contains('/') == other.contains('/')
            }
            (Self::Request(own), Self::Request(other)) => own.includes(other),
            (Self::Topic(own), Self::Topic(other)) => own.covers(other),
            (
                Self::Function { interface, name },
                Self::Function {
                    interface: other,
                    name: other_name,
                },
            ) => {
                (interface == other || interface == unversioned(other))
                    && matches_text(name, other_name)
            }
            _ => false,
        }
    }

    /// The calls of a grant that a restriction with this target covers. If two wildcards cross, the result stands for more calls.
    pub(super) fn part_of(&self, granted: &Self) -> Option<Self> {
        let narrower = |own: &String, other: &String| {
            overlap(own, other).then(|| if matches_text(own, other) { other } else { own }.clone())
        };
        match (self, granted) {
            (Self::Tool(own), Self::Tool(other)) => narrower(own, other).map(Self::Tool),
            (Self::Request(own), Self::Request(other)) => own.part_of(other).map(Self::Request),
            (
                Self::Function {
                    interface: own,
                    name,
                },
                Self::Function {
                    interface,
                    name: other,
                },
            ) if unversioned(own) == unversioned(interface) => Some(Self::Function {
                interface: interface.clone(),
                name: narrower(name, other)?,
            }),
            _ => None,
        }
    }

    /// Whether both targets may name the same call.
    pub(super) fn overlaps(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Model(own), Self::Model(other)) | (Self::Memory(own), Self::Memory(other)) => {
                overlap(own, other)
            }
            (Self::Topic(own), Self::Topic(other)) => own.overlaps(other),
            _ => self.part_of(other).is_some(),
        }
    }

    /// Whether a restriction with this target covers every call of the other target.
    pub(super) fn restricts_all(&self, other: &Self) -> bool {
        self.part_of(other).as_ref() == Some(other)
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tool(name) => f.write_str(name),
            Self::Request(request) => request.fmt(f),
            Self::Function { interface, name } if name == "*" => f.write_str(interface),
            Self::Function { interface, name } => write!(f, "{interface}#{name}"),
            Self::Model(name) => write!(f, "model {name}"),
            Self::Memory(key) => write!(f, "memory {key}"),
            Self::Topic(topic) => write!(f, "publish {topic}"),
        }
    }
}
