//! Embeddings for guests, and the retries of all embeddings. They have no fallbacks, because the vectors of two models cannot be compared.

use super::cost::TOKEN_BYTES_MIN;
use super::{FIRST_WAIT, Model, ModelSource, TRIES_MAX};
use crate::breaker::Breaker;
use crate::error::EndpointError;
use crate::received::TOKEN_BYTES;
use crate::relay::EmbeddingRequest;
use crate::types::{ChatError, Usage};
use manes_engine::scheduling::gate::GatePass;
use manes_engine::shared::spending::{CallCost, CostRange};
use serde_json::{Value as Json, json};
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Why a section cannot be an embedding model.
pub(crate) const UNFIT: &str = "this provider makes no embeddings; use openai, gemini, ollama, or a server that is compatible with OpenAI";

/// The result of a call for embeddings.
pub(crate) struct Embedded {
    /// The body of the response.
    pub(crate) body: Result<String, ChatError>,
    pub(crate) notes: Json,
    pub(crate) cost: CallCost,
}

impl Model {
    /// What the embeddings can cost.
    pub(crate) fn cost_of_embeddings(&self, request: &EmbeddingRequest) -> CostRange {
        let most = self.cost(&Usage {
            input: request.tokens(TOKEN_BYTES_MIN),
            ..Usage::default()
        });
        CostRange {
            needed: most,
            most,
            ..CostRange::NOTHING
        }
    }

    /// Answers a request for embeddings.
    pub(crate) async fn embed(&self, request: &EmbeddingRequest, mut pass: GatePass) -> Embedded {
        let Self { label, name, .. } = self;
        let mut usage = Usage::default();
        let mut notes = json!({ "asked": label });
        let endpoint = match &self.source {
            ModelSource::Endpoint(endpoint) => {
                endpoint.embeddings_path().map(|path| (endpoint, path))
            }
            ModelSource::Script(_) | ModelSource::BuiltInScript => None,
        };
        let Some((endpoint, path)) = endpoint else {
            let body = Err(ChatError::Invalid(format!("[model.{name}]: {UNFIT}")));
            return Embedded {
                body,
                notes,
                cost: CallCost::NOTHING,
            };
        };
        let retries = Retries {
            breaker: &self.breaker,
            patience: Duration::from_secs(self.section.timeout_s()),
        };
        let send = || endpoint.embed_relayed(path, request);
        let vectors = retries
            .run(
                &mut pass,
                request.tokens(TOKEN_BYTES),
                &mut usage.input,
                send,
            )
            .await;
        let cost = self.cost(&usage);
        usage.cost = cost.money;
        let body = match vectors {
            Ok(vectors) => {
                notes = json!({ "asked": label, "model": label, "usage": usage });
                if let Some(notes) = notes
                    .as_object_mut()
                    .filter(|_| !request.is_passed_on(endpoint.format()))
                {
                    notes.insert(
                        "translated".to_owned(),
                        json!({ "left_out": request.losses.left_out }),
                    );
                }
                let model = label.split_once('/').map_or(&**label, |(_, model)| model);
                Ok(request.body(&vectors, model, usage.input))
            }
            Err(error) if error.may_pass => Err(ChatError::Unavailable(format!(
                "{label}: {}",
                error.with_advice()
            ))),
            Err(error) => Err(ChatError::Invalid(format!(
                "{label}: {}",
                error.with_advice()
            ))),
        };
        Embedded { body, notes, cost }
    }
}

/// Repeats a request for embeddings after errors that may pass.
pub(crate) struct Retries<'a> {
    pub(crate) breaker: &'a Breaker,
    /// The time for one request, and the longest wait before the next one.
    pub(crate) patience: Duration,
}

impl Retries<'_> {
    /// Adds what the requests have used to `tokens`. `estimate` stands for a request that the server does not count.
    pub(crate) async fn run<T, F: Future<Output = Result<(T, u64), EndpointError>>>(
        &self,
        pass: &mut GatePass,
        estimate: u64,
        tokens: &mut u64,
        send: impl Fn() -> F,
    ) -> Result<T, EndpointError> {
        let mut tries = 0;
        loop {
            self.breaker.check().map_err(EndpointError::unavailable)?;
            let before = *tokens;
            *tokens = before.saturating_add(estimate);
            let error = match timeout(self.patience, send()).await {
                Ok(Ok((vectors, counted))) => {
                    self.breaker.succeeded();
                    pass.answered();
                    *tokens = before.saturating_add(if counted == 0 { estimate } else { counted });
                    return Ok(vectors);
                }
                Ok(Err(error)) => error,
                Err(_) => EndpointError::interrupted("no answer within `timeout_s`"),
            };
            if !error.may_have_cost {
                *tokens = before;
            }
            if error.is_rate_limit() && pass.refused(error.retry_after).await {
                continue;
            }
            if error.may_pass {
                self.breaker.failed(&error.reason);
            }
            let wait = error.retry_after.unwrap_or(FIRST_WAIT * 2_u32.pow(tries));
            tries += 1;
            // The budgets have room for only one request that costs something.
            if !error.may_pass
                || error.may_have_cost
                || error.is_rate_limit()
                || tries == TRIES_MAX
                || wait > self.patience
            {
                return Err(error);
            }
            sleep(wait).await;
        }
    }
}
