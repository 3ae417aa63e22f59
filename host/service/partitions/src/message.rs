//! What one leader asks of another, besides the requests of clients.

use crate::call::{parse, read};
use crate::seen::Seen;
use axum::response::Response;
use http::{HeaderValue, Version, header};
use manes_api::ApiError;
use manes_engine::shared::arbiter::{OnceClaim, OnceStep};
use manes_format::ids::{Digest, FlowId, LedgerId};
use serde::{Deserialize, Serialize};

/// Marks an answer whose body also contains its [`ApiError`].
const ERROR: &str = "manes-error";

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Message {
    /// How many flows and activations begin with these digits?
    Count(String),
    /// To partition 0: takes a step of a rule with `once`, if it still is this ledger.
    Once(Option<LedgerId>, FlowId, OnceStep, OnceClaim),
    /// To partition 0: what are the rules? The sender describes the tokens that it already knows.
    Rules {
        number: u32,
        ledger: LedgerId,
        tokens: Vec<Digest>,
        #[serde(default)]
        seen: Option<Seen>,
    },
    /// To partition 0: the bytes of a project or a component.
    Artifact(Digest),
    /// From partition 0: could this project run?
    Try(Digest),
    /// From partition 0: the rules have changed.
    CatchUp,
    /// From partition 0: the token with this name is about to be revoked.
    Block(String),
}

/// Lets the error of an answer cross a connection. The front door needs it to hide details from customers.
pub(crate) async fn pack(response: Response) -> Response {
    let (mut head, mut body) = response.into_parts();
    head.headers.remove(ERROR);
    if let Some(error) = head.extensions.remove::<ApiError>() {
        let shown = read(body).await.unwrap_or_default();
        body = serde_json::json!((error, String::from_utf8_lossy(&shown)))
            .to_string()
            .into();
        head.headers.remove(header::CONTENT_LENGTH);
        head.headers.insert(ERROR, HeaderValue::from_static("true"));
    }
    Response::from_parts(head, body)
}

/// The reverse of [`pack`].
pub(crate) async fn unpack(response: Response) -> Result<Response, ApiError> {
    let (mut head, mut body) = response.into_parts();
    head.version = Version::HTTP_11;
    if head.headers.remove(ERROR).is_some() {
        let (error, shown): (ApiError, String) = parse(&read(body).await?)?;
        body = shown.into();
        head.headers.remove(header::CONTENT_LENGTH);
        head.extensions.insert(error);
    }
    Ok(Response::from_parts(head, body))
}
