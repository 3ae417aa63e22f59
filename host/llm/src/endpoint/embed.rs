//! One request for embeddings, in the format of OpenAI. Ollama and Gemini have it at paths of their own.

use super::{ANSWER_BYTES_MAX, Endpoint, too_large};
use crate::dialect::Format;
use crate::error::EndpointError;
use crate::formats::{WireRequest, count};
use serde::Deserialize;
use serde_json::{Value as Json, json};

#[derive(Deserialize)]
struct Answer {
    data: Vec<Item>,
    #[serde(default)]
    usage: Json,
}

#[derive(Deserialize)]
struct Item {
    #[serde(default)]
    index: usize,
    embedding: Vec<f32>,
}

impl Endpoint {
    /// `None` if the provider has no embeddings in this format.
    pub(crate) fn embeddings_path(&self) -> Option<&'static str> {
        match self.service.format() {
            Format::Chat | Format::Responses => Some("embeddings"),
            Format::Ollama => Some("v1/embeddings"),
            Format::Gemini => Some("openai/embeddings"),
            Format::Anthropic | Format::Other => None,
        }
    }

    /// A vector for each text, and the number of tokens, which is 0 if the server does not count them.
    pub(crate) async fn embed(
        &self,
        path: &str,
        texts: &[String],
    ) -> Result<(Vec<Vec<f32>>, u64), EndpointError> {
        let body = self
            .fetch(path, json!({ "model": self.service.model, "input": texts }))
            .await;
        let body = body.map_err(|error| EndpointError {
            reason: self.cleaned(&error.reason),
            ..error
        })?;
        let is_vector = |item: &Item| {
            item.embedding
                .iter()
                .map(|x| x * x)
                .sum::<f32>()
                .is_normal()
        };
        let is_whole =
            |answer: &Answer| answer.data.len() == texts.len() && answer.data.iter().all(is_vector);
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

    async fn fetch(&self, path: &str, body: Json) -> Result<Vec<u8>, EndpointError> {
        // The answer is no stream, so there are no frames to read.
        let mut response = self
            .connection
            .post(WireRequest::new(path, body, |_, _| Ok(())))
            .await?;
        let mut body = Vec::new();
        while let Some(bytes) = self.connection.within_stall(response.chunk()).await? {
            body.extend_from_slice(&bytes);
            if body.len() > ANSWER_BYTES_MAX {
                return Err(too_large());
            }
        }
        Ok(body)
    }
}
