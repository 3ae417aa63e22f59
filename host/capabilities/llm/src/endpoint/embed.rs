//! One request for embeddings, in the format of OpenAI. Ollama and Gemini have it at paths of their own.

use super::Endpoint;
use crate::dialect::Format;
use crate::error::EndpointError;
use crate::formats::{WireRequest, count};
use crate::relay::EmbeddingRequest;
use serde::Deserialize;
use serde_json::{Value as Json, json};

/// The largest answer. A server writes a thousand long vectors in about 70 MiB.
const ANSWER_BYTES_MAX: usize = 128 << 20;

/// An answer. Gemini's own format differs only in the names.
#[derive(Deserialize)]
struct Answer {
    #[serde(alias = "embeddings")]
    data: Vec<Item>,
    #[serde(default)]
    usage: Json,
}

#[derive(Deserialize)]
struct Item {
    #[serde(default)]
    index: usize,
    #[serde(alias = "values")]
    embedding: Vec<f64>,
}

impl Endpoint {
    pub(crate) fn format(&self) -> Format {
        self.service.format
    }

    /// `None` if the provider has no embeddings in this format.
    pub(crate) fn embeddings_path(&self) -> Option<&'static str> {
        match self.service.format {
            Format::Chat | Format::Responses => Some("embeddings"),
            Format::Ollama => Some("v1/embeddings"),
            Format::Gemini if !self.service.is_vertex() => Some("openai/embeddings"),
            _ => None,
        }
    }

    /// A vector for each text, and the number of tokens, which is 0 if the server does not count them.
    pub(crate) async fn embed(
        &self,
        path: &str,
        texts: &[String],
    ) -> Result<(Vec<Vec<f32>>, u64), EndpointError> {
        let body = json!({ "model": self.service.model, "input": texts });
        let (vectors, tokens) = self
            .vectors(WireRequest::without_stream(path, body), texts.len())
            .await?;
        let narrowed = |vector: Vec<f64>| vector.into_iter().map(|x| x as f32).collect();
        Ok((vectors.into_iter().map(narrowed).collect(), tokens))
    }

    /// Like `embed`, for the request of a guest.
    pub(crate) async fn embed_relayed(
        &self,
        path: &str,
        request: &EmbeddingRequest,
    ) -> Result<(Vec<Vec<f64>>, u64), EndpointError> {
        let wire = request
            .wire(self.format(), &self.service.model, path)
            .map_err(EndpointError::refused)?;
        let (vectors, tokens) = self.vectors(wire, request.inputs.len()).await?;
        if !request.is_passed_on(self.format()) {
            request.check(&vectors).map_err(|why| EndpointError {
                may_have_cost: true,
                ..EndpointError::refused(why)
            })?;
        }
        Ok((vectors, tokens))
    }

    async fn vectors(
        &self,
        request: WireRequest,
        inputs: usize,
    ) -> Result<(Vec<Vec<f64>>, u64), EndpointError> {
        let used = self.connection.credentials.get();
        let body = match self.fetch(request.clone()).await {
            Err(error) if self.renewed(&error, &used).await.is_some() => self.fetch(request).await,
            body => body,
        };
        let body = body.map_err(|error| EndpointError {
            reason: self.cleaned(&error.reason, &used),
            ..error
        })?;
        let is_vector = |item: &Item| {
            item.embedding
                .iter()
                .map(|x| (x * x) as f32)
                .sum::<f32>()
                .is_normal()
        };
        let is_whole =
            |answer: &Answer| answer.data.len() == inputs && answer.data.iter().all(is_vector);
        let mut answer = serde_json::from_slice(&body)
            .ok()
            .filter(is_whole)
            .ok_or_else(|| EndpointError {
                may_have_cost: true,
                ..self
                    .connection
                    .wrong_address("other data than one embedding for each text")
            })?;
        answer.data.sort_by_key(|item| item.index);
        Ok((
            answer.data.into_iter().map(|item| item.embedding).collect(),
            count(&answer.usage, "/total_tokens").max(count(&answer.usage, "/prompt_tokens")),
        ))
    }

    async fn fetch(&self, request: WireRequest) -> Result<Vec<u8>, EndpointError> {
        let mut response = self.connection.post(request).await?;
        let mut body = Vec::new();
        while let Some(bytes) = self.connection.within_stall(response.chunk()).await? {
            body.extend_from_slice(&bytes);
            if body.len() > ANSWER_BYTES_MAX {
                return Err(EndpointError::interrupted(
                    "the answer is larger than 128 MiB",
                ));
            }
        }
        Ok(body)
    }
}
