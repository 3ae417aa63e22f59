//! Embeddings for guests. They have no fallbacks, because the vectors of two models cannot be compared.

use super::cost::TOKEN_BYTES_MIN;
use super::{Model, ModelSource};
use crate::embedder::{Retries, UNFIT};
use crate::received::TOKEN_BYTES;
use crate::relay::EmbeddingRequest;
use crate::types::{ChatError, Usage};
use manes_engine::gate::GatePass;
use manes_engine::spending::{CallCost, CostRange};
use serde_json::{Value as Json, json};
use std::time::Duration;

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
