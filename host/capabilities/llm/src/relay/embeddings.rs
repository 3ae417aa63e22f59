//! Requests for embeddings in the formats of OpenAI and Gemini, and their answers.

use super::{Losses, at, items, take, with};
use crate::dialect::Format;
use crate::formats::{WireRequest, list, text};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value as Json, json};

/// A request for embeddings.
#[derive(Debug)]
pub(crate) struct EmbeddingRequest {
    /// The name of a section of the manifest.
    pub(crate) model: String,
    /// Texts, or lists of OpenAI's tokens.
    pub(crate) inputs: Vec<Json>,
    pub(crate) losses: Losses,
    /// The length of the vectors, or null.
    dimensions: Json,
    is_gemini: bool,
    body: Json,
}

impl EmbeddingRequest {
    /// Reads a request of OpenAI.
    ///
    /// # Errors
    /// No server could answer the request.
    pub(super) fn of_openai(model: String, body: Json) -> Result<Self, String> {
        let (mut rest, mut losses) = (body.clone(), Losses::default());
        let [input, dimensions, encoding, user, _] = [
            "/input",
            "/dimensions",
            "/encoding_format",
            "/user",
            "/model",
        ]
        .map(|path| take(&mut rest, path));
        if !encoding.is_null() && encoding != "float" && encoding != "base64" {
            return Err("`encoding_format` must be \"float\" or \"base64\"".to_owned());
        }
        losses.left_out.extend((!user.is_null()).then_some("user"));
        losses.refuse_fields(&rest);
        let is_tokens = |input: &Json| {
            input
                .as_array()
                .is_some_and(|tokens| !tokens.is_empty() && tokens.iter().all(Json::is_u64))
        };
        let inputs = if is_tokens(&input) {
            vec![input]
        } else {
            items(&input).to_vec()
        };
        if inputs.is_empty()
            || !inputs
                .iter()
                .all(|input| input.is_string() || is_tokens(input))
        {
            return Err(
                "`input` must be a text, a list of tokens, or a list of at least one of them"
                    .to_owned(),
            );
        }
        Ok(Self {
            model,
            inputs,
            losses,
            dimensions,
            is_gemini: false,
            body,
        })
    }

    /// Reads a request of Gemini, which is a batch or has one content.
    ///
    /// # Errors
    /// No server could answer the request.
    pub(super) fn of_gemini(model: String, body: Json) -> Result<Self, String> {
        let (mut inputs, mut losses) = (Vec::new(), Losses::default());
        let requests = gemini_requests(&body);
        let first = requests.first().ok_or("`requests` is empty")?;
        let dimensions = at(first, "/outputDimensionality").clone();
        for request in requests {
            let rest = &mut request.clone();
            let [content, length, _] =
                ["/content", "/outputDimensionality", "/model"].map(|path| take(rest, path));
            if length != dimensions {
                losses
                    .refused
                    .insert("several values of outputDimensionality".to_owned());
            }
            let is_given = |name: &&str| !take(rest, &format!("/{name}")).is_null();
            losses
                .left_out
                .extend(["taskType", "title"].into_iter().filter(is_given));
            losses.refuse_fields(rest);
            let parts = items(at(&content, "/parts"));
            for part in parts {
                losses.refuse_fields(&with(part, json!({ "text": null })));
            }
            inputs.push(
                Vec::from_iter(parts.iter().map(|part| text(part, "/text")))
                    .join("\n\n")
                    .into(),
            );
        }
        Ok(Self {
            model,
            inputs,
            losses,
            dimensions,
            is_gemini: true,
            body,
        })
    }

    /// The tokens of the inputs, if a text has one for each `bytes`.
    pub(crate) fn tokens(&self, bytes: u64) -> u64 {
        let tokens = |input: &Json| {
            list(input, "").len() as u64 + (text(input, "").len() as u64).div_ceil(bytes)
        };
        self.inputs.iter().map(tokens).sum()
    }

    /// True if a server with this format gets the guest's own fields.
    pub(crate) fn is_passed_on(&self, format: Format) -> bool {
        match format {
            Format::Gemini => self.is_gemini,
            Format::Chat | Format::Responses => !self.is_gemini,
            _ => false,
        }
    }

    /// The request for `model`, on a server that has OpenAI's embeddings at `path`.
    ///
    /// # Errors
    /// That server cannot take the request.
    pub(crate) fn wire(
        &self,
        format: Format,
        model: &str,
        path: &str,
    ) -> Result<WireRequest, String> {
        // Another model would read the numbers as other words.
        let knows_tokens = self.is_passed_on(format)
            && ["text-embedding-3", "text-embedding-ada"]
                .iter()
                .any(|name| model.contains(name));
        if !knows_tokens && self.inputs.iter().any(Json::is_array) {
            return Err("the input has tokens of OpenAI, which this model does not share; send texts, or name one of OpenAI's models".to_owned());
        }
        if !self.is_passed_on(format) {
            self.losses
                .check(&[], if self.is_gemini { "gemini" } else { "openai" })?;
            let body =
                json!({ "model": model, "input": self.inputs, "dimensions": self.dimensions });
            return Ok(WireRequest::without_stream(path, body));
        }
        if !self.is_gemini {
            let body = with(
                &self.body,
                json!({ "model": model, "input": self.inputs, "encoding_format": null }),
            );
            return Ok(WireRequest::without_stream(path, body));
        }
        let model = format!("models/{model}");
        let requests: Json = gemini_requests(&self.body)
            .iter()
            .map(|request| with(request, json!({ "model": model })))
            .collect();
        Ok(WireRequest {
            credential: ("x-goog-api-key", ""),
            ..WireRequest::without_stream(
                format!("{model}:batchEmbedContents"),
                json!({ "requests": requests }),
            )
        })
    }

    /// Checks the vectors of a translation. Some servers ignore the length that a request asks for.
    ///
    /// # Errors
    /// They have another length.
    pub(crate) fn check(&self, vectors: &[Vec<f64>]) -> Result<(), String> {
        let wanted = &self.dimensions;
        match vectors
            .iter()
            .find(|vector| !wanted.is_null() && *wanted != vector.len())
        {
            Some(vector) => Err(format!(
                "the request asks for {wanted} dimensions, and the model has answered with {}; change the request, or name another model",
                vector.len()
            )),
            None => Ok(()),
        }
    }

    /// The body of the response.
    pub(crate) fn body(&self, vectors: &[Vec<f64>], model: &str, tokens: u64) -> String {
        let mut values = vectors.iter().map(|vector| json!({ "values": vector }));
        let document = match (self.is_gemini, self.body.get("requests")) {
            (true, Some(_)) => json!({ "embeddings": values.collect::<Json>() }),
            (true, None) => json!({ "embedding": values.next() }),
            (false, _) => {
                let item = |(index, vector): (usize, &Vec<f64>)| json!({ "object": "embedding", "index": index, "embedding": self.encoded(vector) });
                let data: Json = vectors.iter().enumerate().map(item).collect();
                json!({ "object": "list", "model": model, "data": data, "usage": { "prompt_tokens": tokens, "total_tokens": tokens } })
            }
        };
        document.to_string()
    }

    fn encoded(&self, vector: &[f64]) -> Json {
        if *at(&self.body, "/encoding_format") != "base64" {
            return vector.into();
        }
        let bytes = vector
            .iter()
            .flat_map(|number| (*number as f32).to_le_bytes());
        STANDARD.encode(Vec::from_iter(bytes)).into()
    }
}

fn gemini_requests(body: &Json) -> &[Json] {
    items(body.get("requests").unwrap_or(body))
}
