//! Reads one stored message from the leader of its stream.
//!
//! The client library fails at a message whose headers it cannot read, and any program with access to a stream can store one.

use crate::connect::failed;
use crate::server::{LogMessage, ServerError};
use async_nats::jetstream::response::Response;
use async_nats::jetstream::stream::RawMessage;
use async_nats::jetstream::{Context, ErrorCode};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Debug)]
pub(crate) struct StoredMessage {
    pub(crate) message: LogMessage,
    /// The time of the server when it stored the message, in nanoseconds since 1970.
    pub(crate) time_ns: i128,
    headers: String,
}

#[derive(Deserialize)]
struct Answer {
    message: RawMessage,
}

/// The request for the first message on `subject` at this sequence number or later.
pub(crate) fn next(subject: &str, from: u64) -> Value {
    json!({ "next_by_subj": subject, "seq": from })
}

pub(crate) fn last(subject: &str) -> Value {
    json!({ "last_by_subj": subject })
}

/// `None` if the message does not exist. With `may_lack_stream`, the same holds for the stream.
pub(crate) async fn get(
    context: &Context,
    stream: &str,
    request: Value,
    may_lack_stream: bool,
) -> Result<Option<StoredMessage>, ServerError> {
    let answer = context
        .request(format!("STREAM.MSG.GET.{stream}"), &request)
        .await;
    match answer.map_err(failed)? {
        Response::Ok(Answer { message }) => {
            let decode = |text: &str| STANDARD.decode(text).map_err(failed);
            let headers = decode(message.headers.as_deref().unwrap_or_default())?;
            Ok(Some(StoredMessage {
                message: LogMessage {
                    sequence: message.sequence,
                    payload: decode(&message.payload)?.into(),
                },
                time_ns: message.time.unix_timestamp_nanos(),
                headers: String::from_utf8_lossy(&headers).into_owned(),
            }))
        }
        Response::Err { error } => match error.error_code() {
            ErrorCode::NO_MESSAGE_FOUND => Ok(None),
            ErrorCode::STREAM_NOT_FOUND if may_lack_stream => Ok(None),
            _ => Err(failed(error)),
        },
    }
}

impl StoredMessage {
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        let mut lines = self.headers.lines();
        lines.find_map(|line| Some(line.strip_prefix(name)?.strip_prefix(':')?.trim()))
    }

    pub(crate) fn number(&self, header: &str) -> Option<u64> {
        self.header(header)?.parse().ok()
    }
}
