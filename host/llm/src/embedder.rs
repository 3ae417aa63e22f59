//! A model that turns texts into vectors: its queue, retries and cost.

use crate::breaker::Breaker;
use crate::endpoint::Endpoint;
use crate::error::EndpointError;
use crate::model::{FIRST_WAIT, TRIES_MAX};
use crate::received::TOKEN_BYTES;
use crate::setup::{LOCAL_CONCURRENCY, at, credentials, price};
use manes_engine::embedding::{EmbedError, Embedder};
use manes_engine::gate::{Gate, GatePass};
use manes_engine::provider::{BoxFuture, GuestContext};
use manes_engine::spending::CallCost;
use manes_format::ids::Digest;
use manes_manifest::{EmbeddingModels, Manifest, ModelPrice};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Why a section cannot be an embedding model.
pub(crate) const UNFIT: &str = "this provider makes no embeddings; use openai, gemini, ollama, or a server that is compatible with OpenAI";

/// Creates embedding models from `[model.NAME]`.
#[derive(Debug)]
pub struct EmbedderFactory;

impl EmbeddingModels for EmbedderFactory {
    fn create<'a>(
        &'a self,
        manifest: &'a Manifest,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Arc<dyn Embedder>, String>> {
        Box::pin(async move {
            Ok(Arc::new(EmbeddingModel::new(manifest, name).await?) as Arc<dyn Embedder>)
        })
    }
}

#[derive(Debug)]
struct EmbeddingModel {
    name: String,
    identity: Digest,
    endpoint: Endpoint,
    path: &'static str,
    price: Option<ModelPrice>,
    patience: Duration,
    gate: Gate,
    breaker: Breaker,
}

impl EmbeddingModel {
    async fn new(manifest: &Manifest, name: &str) -> Result<Self, String> {
        let section = manifest
            .model
            .get(name)
            .ok_or_else(|| at(name, "the section is missing"))?;
        let unfit = || at(name, UNFIT);
        if section.uses.starts_with("script") {
            return Err(unfit());
        }
        if !section.fallback.is_empty() {
            return Err(at(
                name,
                "remove `fallback`, because the embeddings of two models cannot be compared",
            ));
        }
        let credentials = credentials(manifest, section).map_err(|why| at(name, &why))?;
        let price = price(section, &credentials);
        let endpoint = Endpoint::new(section, credentials)
            .await
            .map_err(|why| at(name, &why))?;
        let patience = Duration::from_secs(section.timeout_s());
        let most = section.concurrency.or(section
            .uses
            .starts_with("ollama/")
            .then_some(LOCAL_CONCURRENCY));
        Ok(Self {
            name: name.to_owned(),
            identity: Digest::of(
                json!([section.uses, section.url, section.extra_body])
                    .to_string()
                    .as_bytes(),
            ),
            path: endpoint.embeddings_path().ok_or_else(unfit)?,
            gate: Gate::new(&format!("model.{name}"), most.unwrap_or(u32::MAX), patience),
            breaker: Breaker::default(),
            endpoint,
            price,
            patience,
        })
    }

    /// A request counts from its start, so `tokens` is also right if the caller stops waiting.
    async fn request(
        &self,
        texts: &[String],
        guest: &GuestContext,
        tokens: &mut u64,
    ) -> Result<Vec<Vec<f32>>, EmbedError> {
        let estimate = texts
            .iter()
            .map(|text| (text.len() as u64).div_ceil(TOKEN_BYTES))
            .sum();
        let attempt = guest.journal.subject();
        let mut pass = self
            .gate
            .enter(
                &attempt.agent,
                &attempt.shared.slot,
                &guest.host.quotas.descriptors,
            )
            .await;
        let retries = Retries {
            breaker: &self.breaker,
            patience: self.patience,
        };
        let send = || self.endpoint.embed(self.path, texts);
        retries
            .run(&mut pass, estimate, tokens, send)
            .await
            .map_err(|error| EmbedError {
                reason: error.with_advice(),
                is_refusal: !error.may_pass && matches!(error.status, Some(400 | 413 | 422)),
            })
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

impl Embedder for EmbeddingModel {
    fn name(&self) -> &str {
        &self.name
    }

    fn identity(&self) -> Digest {
        self.identity
    }

    fn cost(&self, tokens: u64) -> CallCost {
        CallCost {
            tokens,
            money: self
                .price
                .map(|price| (price.input * tokens as f64).ceil() as u64),
        }
    }

    fn embed<'a>(
        &'a self,
        texts: &'a [String],
        guest: &'a GuestContext,
        patience: Duration,
        tokens: &'a mut u64,
    ) -> BoxFuture<'a, Result<Vec<Vec<f32>>, EmbedError>> {
        Box::pin(async move {
            let answer = timeout(patience, self.request(texts, guest, tokens)).await;
            answer.unwrap_or_else(|_| {
                let reason = format!("no answer within {} seconds", patience.as_secs());
                self.breaker.failed(&reason);
                Err(EmbedError {
                    reason,
                    is_refusal: false,
                })
            })
        })
    }
}
