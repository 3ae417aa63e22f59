//! `[webhook.NAME]`: deliveries of other services become events.

use crate::error::RouteError;
use crate::handlers::events::created;
use crate::json::{Json, trace_parent};
use crate::signature;
use crate::state::{HostState, WebhookKeys};
use axum::extract::{Path, Request, State};
use http::StatusCode;
use http::header::CONTENT_TYPE;
use http_body_util::BodyExt as _;
use manes_api::{ErrorCode, SubmitReply};
use manes_engine::content::event::{EventContent, EventData, TRUSTED, WEBHOOK};
use manes_engine::content::trace;
use manes_runtime::host::{HostError, Submission};
use manes_runtime::manifest::{Manifest, SignatureScheme, WebhookSection};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The beginning of the addresses of webhooks.
pub(crate) const PATH: &str = "/v1/webhooks/";
/// The extension attribute with the kind of a delivery of GitHub, which its body does not name.
const GITHUB_EVENT: &str = "githubevent";
/// The longest header that an event repeats. No signature covers the headers.
const HEADER_BYTES_MAX: usize = 128;
/// The time after which a key that could not be read is read again.
const KEY_PAUSE: Duration = Duration::from_secs(5);

/// Reads the key of a webhook. This can run a program.
pub(crate) fn read_key(
    manifest: &Manifest,
    name: &str,
    section: &WebhookSection,
) -> Result<Vec<u8>, String> {
    let key = manifest
        .secret(&section.key)
        .and_then(|secret| Ok(signature::key(section.signature, secret.reveal())?));
    key.map_err(|why| format!("[webhook.{name}]: {why}"))
}

async fn key(
    state: &HostState,
    manifest: &Arc<Manifest>,
    name: &str,
    section: &WebhookSection,
) -> Result<Vec<u8>, RouteError> {
    let mut known = state.webhook_keys.lock().await;
    if !known.manifest.ptr_eq(&Arc::downgrade(manifest)) {
        *known = WebhookKeys {
            manifest: Arc::downgrade(manifest),
            ..WebhookKeys::default()
        };
    }
    let is_due = |key: &Result<_, Instant>| key.as_ref().is_err_and(|at| *at <= Instant::now());
    if known.keys.get(name).is_none_or(is_due) {
        let (manifest, own, section) = (manifest.clone(), name.to_owned(), section.clone());
        let key = state
            .ledger
            .run(move |_| Ok(read_key(&manifest, &own, &section)))
            .await?;
        known.keys.insert(
            name.to_owned(),
            key.inspect_err(|why| tracing::error!("{why}"))
                .map_err(|_| Instant::now() + KEY_PAUSE),
        );
    }
    let key = known.keys.get(name).and_then(|key| key.clone().ok());
    key.ok_or_else(|| {
        RouteError::new(
            ErrorCode::Failed,
            "the host cannot read the secret of this webhook; its log says why",
        )
    })
}

pub(crate) async fn deliver(
    State(state): State<HostState>,
    Path(name): Path<String>,
    request: Request,
) -> Result<(StatusCode, Json<SubmitReply>), RouteError> {
    let (host, manifest) = (&state.host, state.host.manifest());
    let section = manifest
        .webhook
        .get(&name)
        .ok_or_else(|| RouteError::new(ErrorCode::NotFound, "this webhook does not exist"))?;
    let (head, body) = request.into_parts();
    let body = body
        .collect()
        .await
        .map_err(|error| RouteError::new(ErrorCode::Malformed, error.to_string()))?
        .to_bytes();
    let key = key(&state, &manifest, &name, section).await?;
    let id = signature::verify(
        section.signature,
        &key,
        &head.headers,
        &body,
        host.now_ns() / 1_000_000_000,
    );
    let id = id.map_err(|why| RouteError::new(ErrorCode::Unauthenticated, why))?;
    let submitter = format!("{WEBHOOK}{name}");
    // A repeated delivery can have other content, which is no conflict.
    if let Some(receipt) = host.submitted(&submitter, &id)? {
        return Ok(created(&receipt, None));
    }
    let header = |name: &str| {
        Some(
            head.headers
                .get(name)?
                .to_str()
                .ok()
                .filter(|text| text.len() <= HEADER_BYTES_MAX)?
                .to_owned(),
        )
    };
    let kind = header("x-github-event").filter(|_| section.signature == SignatureScheme::Github);
    let extensions = [
        (GITHUB_EVENT, kind),
        (trace::PARENT, trace_parent(&head.headers)),
        (TRUSTED, section.trusted.then(|| "true".to_owned())),
    ];
    let content = EventContent {
        content_type: header(CONTENT_TYPE.as_str())
            .unwrap_or_else(|| "application/json".to_owned()),
        data: String::from_utf8(body.into()).map_or_else(
            |other| EventData::Bytes(other.into_bytes()),
            EventData::Text,
        ),
        extensions: extensions
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), value?)))
            .collect(),
    };
    // Without a subscriber the event would be lost, and after an error the sender repeats it.
    if host.routes().await?.subscribers(&section.topic).is_empty() {
        return Err(RouteError::new(
            ErrorCode::Refused,
            format!("no agent subscribes to {}", section.topic),
        ));
    }
    let submission = Submission {
        submitter: submitter.clone(),
        id: id.clone(),
        topic: section.topic.to_string(),
        content,
    };
    let receipt = match host.submit(submission).await {
        Err(error @ HostError::Conflict { .. }) => host.submitted(&submitter, &id)?.ok_or(error)?,
        submitted => submitted?,
    };
    Ok(created(&receipt, None))
}
