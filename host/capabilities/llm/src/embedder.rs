//! A model that turns texts into vectors: its queue, retries and cost.

use crate::breaker::Breaker;
use crate::endpoint::Endpoint;
use crate::model::{Retries, UNFIT};
use crate::received::TOKEN_BYTES;
use crate::setup::{at, credentials, price};
use manes_engine::provider::embedding::{EmbedError, Embedder};
use manes_engine::provider::{BoxFuture, GuestContext};
use manes_engine::scheduling::gate::Gate;
use manes_engine::shared::spending::CallCost;
use manes_format::ids::Digest;
use manes_manifest::{EmbeddingModels, Manifest, ModelPrice};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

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
        let price = price(section, &credentials.get());
        let endpoint = Endpoint::new(section, &manifest.folder, credentials)
            .await
            .map_err(|why| at(name, &why))?;
        let patience = Duration::from_secs(section.timeout_s());
        let most = section.fixed_concurrency();
        Ok(Self {
            name: name.to_owned(),
            identity: section.embedding_identity(),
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
