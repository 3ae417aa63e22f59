//! The request `add-checkpoint` of C2SP's `tlog-witness`.

use crate::manifest::WitnessSection;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use manes_api::error_text as text;
use manes_format::checkpoint::NOTE_BYTES_MAX;
use manes_format::ids::Digest;
use reqwest::StatusCode;
use std::time::Duration;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);

/// What a witness says about a checkpoint.
pub(super) enum Answer {
    /// The checkpoint with the witness's valid cosignature.
    Cosigned(String),
    /// The last tree that it has cosigned has this size, and not the one that the proof starts from.
    Knows(u64),
    /// The checkpoint does not extend its last tree.
    Refused,
}

/// Sends a checkpoint, with the proof that it extends the tree of `old` blocks.
pub(super) async fn add_checkpoint(
    witness: &WitnessSection,
    old: u64,
    path: &[Digest],
    note: &str,
) -> Result<Answer, String> {
    let proof = path.iter().map(|hash| STANDARD.encode(hash.0) + "\n");
    let request = format!("old {old}\n{}\n{note}", String::from_iter(proof));
    let (status, body) = post(&witness.url, request)
        .await
        .map_err(|error| text(&error))?;
    match status {
        StatusCode::OK => {
            let whole = format!("{note}{body}");
            match witness
                .key
                .cosignature_in(&whole)
                .map_err(|error| error.to_string())?
            {
                Some(signed) => Ok(Answer::Cosigned(format!("{note}{}\n", signed.line))),
                None => Err(
                    "its answer contains no cosignature by the `key` in the manifest".to_owned(),
                ),
            }
        }
        StatusCode::CONFLICT => match body.trim_end().parse() {
            // Older witnesses say this about another tree of the same size.
            Ok(size) if size == old => Ok(Answer::Refused),
            Ok(size) => Ok(Answer::Knows(size)),
            Err(_) => Err(format!("it answers with {status}, but names no size")),
        },
        StatusCode::UNPROCESSABLE_ENTITY => Ok(Answer::Refused),
        StatusCode::FORBIDDEN => Err(format!(
            "it answers with {status}, so it lacks this ledger or this host's key; give its operator what `manes witness` prints"
        )),
        StatusCode::NOT_FOUND => Err(format!(
            "it answers with {status}; check `url`, and give its operator what `manes witness` prints"
        )),
        _ => Err(format!("it answers with {status}")),
    }
}

async fn post(prefix: &str, request: String) -> reqwest::Result<(StatusCode, String)> {
    let client = manes_tls::http_client().timeout(REQUEST_TIMEOUT).build()?;
    let request = client
        .post(format!("{prefix}/add-checkpoint"))
        .body(request);
    let mut response = request.send().await?;
    let mut body = Vec::new();
    while body.len() <= NOTE_BYTES_MAX
        && let Some(piece) = response.chunk().await?
    {
        body.extend(piece);
    }
    Ok((
        response.status(),
        String::from_utf8_lossy(&body).into_owned(),
    ))
}
