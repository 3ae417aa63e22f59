//! Reads the messages of a server line by line, and repairs them before they are parsed.

use crate::elicitation::wrap_schema;
use bytes::Bytes;
use futures_util::stream::{self, BoxStream, StreamExt as _};
use manes_engine::content::json_text::{protected, repaired, without_nan};
use rmcp::model::ContentBlock;
use serde::Deserialize as _;
use serde_json::{Value as Json, json};
use std::io;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, BufReader};

/// The longest line of a server.
const LINE_BYTES_MAX: u64 = 64 << 20;

/// The lines, without broken characters. Long numbers in structured results are protected, so that they keep their digits.
pub(crate) fn lines(
    from: impl AsyncRead + Send + Unpin + 'static,
) -> BoxStream<'static, io::Result<Bytes>> {
    let lines = stream::try_unfold(BufReader::new(from), |mut from| async move {
        let mut line = Vec::new();
        match (&mut from)
            .take(LINE_BYTES_MAX)
            .read_until(b'\n', &mut line)
            .await? as u64
        {
            0 => return Ok(None),
            LINE_BYTES_MAX => return Err(io::Error::other("a message is larger than 64 MiB")),
            _ => {}
        }
        let line = readable(&repaired(&line));
        Ok(Some((Bytes::from(line), from)))
    });
    lines.boxed()
}

/// A line of a program or of an event stream, in a form that `rmcp` reads. It would drop a message that it cannot read.
fn readable(line: &str) -> String {
    let (field, json) = line.split_at(if line.starts_with("data:") {
        "data:".len()
    } else {
        0
    });
    let is_whole = json.contains("\"result\"") || json.contains("\"requestedSchema\"");
    let json = without_nan(json);
    let json = if json.contains("\"structuredContent\"") {
        protected(&json)
    } else {
        json.as_str().into()
    };
    match serde_json::from_str(&json).ok().filter(|_| is_whole) {
        Some(mut message) => {
            repair(&mut message);
            format!("{field}{message}\n")
        }
        None => format!("{field}{json}"),
    }
}

/// Protects the schemas of forms, gives each tool a schema, and turns each block of a result that the protocol does not have into a text.
pub(crate) fn repair(message: &mut Json) {
    wrap_schema(message);
    if let Some(Json::Object(requests)) = message.pointer_mut("/result/inputRequests") {
        requests.values_mut().for_each(wrap_schema);
    }
    for tool in items(message, "/result/tools").filter_map(Json::as_object_mut) {
        if !tool.get("inputSchema").is_some_and(Json::is_object) {
            tool.insert("inputSchema".to_owned(), json!({ "type": "object" }));
        }
    }
    for block in items(message, "/result/content") {
        if ContentBlock::deserialize(&*block).is_err() {
            let kind = block.get("type").unwrap_or(&Json::Null);
            let note = json!(format!(
                "{}{kind} is left out)",
                crate::result::UNKNOWN_PART
            ));
            let text = [Some(&*block), block.get("text")]
                .into_iter()
                .flatten()
                .find(|text| text.is_string());
            *block = json!({ "type": "text", "text": text.unwrap_or(&note) });
        }
    }
}

fn items<'a>(message: &'a mut Json, path: &str) -> impl Iterator<Item = &'a mut Json> + use<'a> {
    message
        .pointer_mut(path)
        .and_then(Json::as_array_mut)
        .into_iter()
        .flatten()
}
