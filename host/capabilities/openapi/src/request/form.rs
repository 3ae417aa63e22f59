//! Writes the fields of a form, URL-encoded or in parts.

use crate::charset;
use crate::operation::{Body, Place, Style};
use crate::spec::text;
use manes_format::ids::Digest;
use manes_policy::web_api::{add_pairs, encoded_except};
use percent_encoding::percent_decode_str;
use serde_json::{Map, Value as Json};

fn decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

pub(crate) fn url_encoded(body: &Body, fields: &Map<String, Json>) -> Result<Vec<u8>, String> {
    let mut pairs = Vec::new();
    for (field, value) in fields {
        let encoding = body.encoding.get(field).unwrap_or(&Json::Null);
        add_pairs(&mut pairs, field, value, Style::of(encoding, Place::Query)?)?;
    }
    // The pairs are in UTF-8, and the form may declare another character set.
    let (separators, mut form) = (['&', '=', ','], String::new());
    for piece in pairs.join("&").split_inclusive(separators) {
        let (word, separator) = piece.split_at(piece.trim_end_matches(separators).len());
        form += &encoded_except(&charset::encode(&decoded(word), &body.media_type)?, b"");
        form += separator;
    }
    Ok(form.into())
}

/// The media type with its boundary, and the content.
pub(crate) fn multipart(
    body: &Body,
    fields: &Map<String, Json>,
) -> Result<(String, Vec<u8>), String> {
    let mut parts = Vec::new();
    for (field, value) in fields {
        let encoding = body.encoding.get(field).unwrap_or(&Json::Null);
        let declared = text(encoding, "contentType").split(',').next();
        let declared =
            declared.filter(|kind| !kind.is_empty() && !kind.contains(['*', '\r', '\n']));
        let style = match declared {
            Some(kind) if kind.contains("json") && !value.is_string() => Style::Json,
            _ => Style::of(encoding, Place::Query)?,
        };
        let is_json = style == Style::Exploded && value.get(0).unwrap_or(value).is_object();
        let media_type = declared.or(is_json.then_some("application/json"));
        let mut pairs = Vec::new();
        add_pairs(&mut pairs, field, value, style)?;
        for (name, content) in pairs.iter().filter_map(|pair| pair.split_once('=')) {
            parts.push(part(&decoded(name), media_type, &decoded(content), body)?);
        }
    }
    // No text can contain its own digest, and a repeated request stays the same.
    let digest = Digest::of(&parts.concat());
    let boundary: String = digest.0.iter().map(|byte| format!("{byte:02x}")).collect();
    let mut content = Vec::new();
    for part in parts {
        content.extend([b"--", boundary.as_bytes(), b"\r\n", &part, b"\r\n"].concat());
    }
    content.extend(format!("--{boundary}--\r\n").bytes());
    Ok((format!("multipart/form-data; boundary={boundary}"), content))
}

fn part(
    name: &str,
    media_type: Option<&str>,
    content: &str,
    body: &Body,
) -> Result<Vec<u8>, String> {
    // Servers disagree about escapes, so such a name could pass for another one.
    if name.contains(|letter: char| letter.is_control() || "\"\\;%".contains(letter)) {
        return Err(format!("a form cannot have a field with the name {name:?}"));
    }
    let header = media_type
        .map(|kind| format!("Content-Type: {kind}\r\n"))
        .unwrap_or_default();
    let head = format!("Content-Disposition: form-data; name=\"{name}\"\r\n{header}\r\n");
    Ok([
        head.into(),
        charset::encode(content, media_type.unwrap_or(&body.media_type))?,
    ]
    .concat())
}
