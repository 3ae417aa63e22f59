//! The subjects on which a host answers requests.
//!
//! The client chooses the subject of its answer, and the host publishes it with rights that the client lacks.

use std::str::FromStr;

/// The inboxes of NATS clients, unless they configure others.
const INBOXES: &str = "_INBOX";
/// The inboxes of hosts and commands, in which they expect the answers of the server.
pub(crate) const OWN_INBOXES: &str = "_INBOX.manes-host";
/// The server disconnects a client that uses a very long subject.
const SUBJECT_BYTES_MAX: usize = 512;

/// The first parts of further subjects on which a host answers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplyPrefix(String);

impl FromStr for ReplyPrefix {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let prefix = text.strip_suffix('.').unwrap_or(text);
        if !is_literal(prefix) {
            return Err(
                "write the first parts of a subject without wildcards, such as _INBOX_shop",
            );
        }
        if is_reserved(&format!("{prefix}.")) {
            return Err(
                "these subjects belong to Manes or to the NATS server; choose others, such as _INBOX_shop",
            );
        }
        Ok(Self(prefix.to_owned()))
    }
}

/// True if a host may publish an answer on this subject.
pub(crate) fn is_allowed(subject: &str, prefixes: &[ReplyPrefix]) -> bool {
    let mut prefixes = prefixes.iter().map(|prefix| &*prefix.0).chain([INBOXES]);
    is_literal(subject) && !is_reserved(subject) && prefixes.any(|prefix| is_below(subject, prefix))
}

fn is_below(subject: &str, prefix: &str) -> bool {
    subject
        .strip_prefix(prefix)
        .is_some_and(|rest| rest.starts_with('.'))
}

fn is_reserved(subject: &str) -> bool {
    subject.starts_with('$') || is_below(subject, "manes") || is_below(subject, OWN_INBOXES)
}

fn is_literal(subject: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_graphic() && !matches!(byte, b'*' | b'>');
    subject.len() <= SUBJECT_BYTES_MAX
        && subject.bytes().all(is_plain)
        && !subject.split('.').any(str::is_empty)
}
