//! The request and the response of a `wasi:http` server, as the JSON of events.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The interface that a server exports.
pub const INCOMING_HANDLER: &str = "wasi:http/incoming-handler@0.2";
/// The interface that a server for WASI 0.3 exports.
pub const HANDLER_0_3: &str = "wasi:http/handler@0.3";
/// The setting with which a section allows such a server.
pub const WASI_SETTING: &str = "manes.wasi";
/// The setting of an agent that is called through one of these interfaces.
pub const SERVE_SETTING: &str = "manes.serve";
/// The setting of a server whose responses may leave in pieces.
pub const STREAM_SETTING: &str = "manes.stream";
/// The interface of the calls that record a streamed response. The host makes them for a server.
pub const RESPONSE: &str = "manes:agent/response@0.1";
/// Its function that takes the JSON of a [`Response`] without a body.
pub const HEAD: &str = "head";
/// Its function that takes the next bytes of the body.
pub const PIECE: &str = "piece";
/// The longest time between two pieces of a streamed response.
pub const QUIET_MAX: Duration = Duration::from_secs(300);
/// The largest body of a request. In base64 and with its head, it still fits into an event.
pub const REQUEST_BODY_BYTES_MAX: usize = 700 << 10;
/// The header in which a server learns the user of its flow. Only the host sets it.
pub const USER_HEADER: &str = "manes-user";
/// The header with the part of the client's path that a server does not see. The front door adds it to each request.
pub const PREFIX_HEADER: &str = "x-forwarded-prefix";
/// The headers that belong to one connection. A server can neither read nor set them.
pub const CONNECTION_HEADERS: [&str; 9] = [
    "connection",
    "keep-alive",
    "proxy-authenticate",
    "proxy-authorization",
    "proxy-connection",
    "transfer-encoding",
    "upgrade",
    "host",
    "http2-settings",
];

/// The data of the event that a server handles.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Request {
    pub method: String,
    /// The path with its query.
    pub path: String,
    pub scheme: String,
    pub authority: String,
    pub headers: Vec<(String, Octets)>,
    pub body: Octets,
    /// True if the sender takes the response in pieces.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stream: bool,
}

impl Request {
    /// True if it has come through the front door, and no other request can join it.
    #[must_use]
    pub fn needs_its_connection(&self) -> bool {
        let has = |wanted: &str| self.headers.iter().any(|(name, _)| name == wanted);
        has(PREFIX_HEADER) && !has("idempotency-key")
    }
}

impl Default for Request {
    fn default() -> Self {
        Self {
            method: "GET".to_owned(),
            path: "/".to_owned(),
            scheme: "http".to_owned(),
            authority: "localhost".to_owned(),
            headers: Vec::new(),
            body: Octets::default(),
            stream: false,
        }
    }
}

/// The data of the event that a server emits.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Response {
    pub status: u16,
    pub headers: Vec<(String, Octets)>,
    /// `None` if only the pieces contain it, because it is too large for an event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body: Option<Octets>,
    /// The size of such a body.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub length: Option<u64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub trailers: Vec<(String, Octets)>,
}

/// The size of headers. As in HTTP/2, each one counts 32 bytes more than its name and value.
#[must_use]
pub fn fields_bytes(fields: &[(String, Octets)]) -> usize {
    fields
        .iter()
        .map(|(name, value)| name.len() + value.0.len() + 32)
        .sum()
}

/// The topic of the response to a request on `topic`.
#[must_use]
pub fn response_topic(topic: &str) -> String {
    format!("{topic}.done")
}

/// Bytes, which JSON shows as a text or as `{"base64": TEXT}`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "Encoded", try_from = "Encoded")]
pub struct Octets(pub Vec<u8>);

#[derive(Serialize, Deserialize)]
#[serde(untagged, expecting = "expected a text or {\"base64\": TEXT}")]
enum Encoded {
    Text(String),
    Binary { base64: String },
}

impl From<Octets> for Encoded {
    fn from(Octets(bytes): Octets) -> Self {
        let escaped = |byte: &u8| match byte {
            b'"' | b'\\' | b'\n' | b'\r' | b'\t' => 2,
            ..0x20 => 6,
            _ => 1,
        };
        // Escapes must not make a large text longer than its base64.
        let fits = bytes.iter().map(escaped).sum::<usize>()
            <= bytes.len().max(REQUEST_BODY_BYTES_MAX) / 3 * 4;
        match String::from_utf8(bytes) {
            Ok(text) if fits => Self::Text(text),
            Ok(text) => Self::Binary {
                base64: STANDARD.encode(text),
            },
            Err(other) => Self::Binary {
                base64: STANDARD.encode(other.as_bytes()),
            },
        }
    }
}

impl TryFrom<Encoded> for Octets {
    type Error = base64::DecodeError;

    fn try_from(encoded: Encoded) -> Result<Self, Self::Error> {
        match encoded {
            Encoded::Text(text) => Ok(Self(text.into_bytes())),
            Encoded::Binary { base64 } => STANDARD.decode(base64).map(Self),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::{EVENT_BYTES_MAX, HTTP_FIELDS_BYTES_MAX};

    #[test]
    fn any_body_within_the_limit_fits_into_an_event() {
        for byte in [b'a', b'"', 0, 0xff] {
            let body = Octets(vec![byte; REQUEST_BODY_BYTES_MAX]);
            let json = serde_json::to_string(&body).unwrap();
            assert!(
                json.len() + 2 * HTTP_FIELDS_BYTES_MAX < EVENT_BYTES_MAX,
                "{byte}"
            );
            assert!(
                serde_json::from_str::<Octets>(&json).unwrap() == body,
                "{byte}"
            );
        }
    }
}
