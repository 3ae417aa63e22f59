//! Notices that llama.cpp has dropped the tools. It does so without an error if the model's chat template cannot show them, and the
//! model then invents what it should have looked up.
//!
//! Nothing is remembered, because the server can start again with another model at any time.

use super::Endpoint;
use super::connection::Connection;
use crate::error::EndpointError;
use reqwest::Response;
use reqwest::header::SERVER;
use serde_json::{Value as Json, json};
use std::time::Duration;

/// Time for a question about the template.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The part of the answer to it that is read.
const BODY_BYTES_MAX: usize = 1 << 20;
/// The name of a tool that no template contains by itself.
const SAMPLE: &str = "manes_sample_tool";

const DROPPED: &str = "the server drops the tools, because the model's chat template does not support tools; \
                       choose a model that can call tools, or start llama-server with --chat-template-file";

/// The model of a request that offers tools.
pub(super) fn model_with_tools(body: &Json) -> Option<String> {
    body.pointer("/tools/0")?;
    let may_call = body
        .get("tool_choice")
        .is_none_or(|choice| choice != "none");
    may_call.then_some(body.get("model")?.as_str()?.to_owned())
}

/// True for the last event of llama.cpp. It reveals the server behind a proxy that hides its name.
pub(super) fn has_timings(event: &Json) -> bool {
    event
        .get("timings")
        .is_some_and(|timings| timings.get("prompt_n").is_some())
}

pub(super) fn is_of_llama_cpp(response: &Response) -> bool {
    response
        .headers()
        .get(SERVER)
        .is_some_and(|name| name == "llama.cpp")
}

impl Endpoint {
    /// True if the server confirms that its model does not get tools.
    pub(crate) async fn drops_tools(&self) -> bool {
        self.connection
            .check_template(&self.service.model)
            .await
            .is_err()
    }
}

impl Connection {
    /// Fails if the server confirms that its model does not get tools.
    pub(super) async fn check_template(&self, model: &str) -> Result<(), EndpointError> {
        let Some(props) = self.ask_server("props", None).await else {
            return Ok(());
        };
        let claim = props
            .pointer("/chat_template_caps/supports_tools")
            .and_then(Json::as_bool);
        if claim == Some(true) {
            return Ok(());
        }
        // The claim is only about the template, and not each server makes it. A whole prompt is the better proof.
        let tool = json!({ "name": SAMPLE, "description": "A tool", "parameters": { "type": "object", "properties": {} } });
        let sample = json!({
            "model": model,
            "messages": [{ "role": "system", "content": "Help." }, { "role": "user", "content": "Hello" }],
            "tools": [{ "type": "function", "function": tool }],
        });
        let applied = self.ask_server("apply-template", Some(&sample)).await;
        let shown =
            applied.and_then(|applied| Some(applied.get("prompt")?.as_str()?.contains(SAMPLE)));
        match shown.or(claim) {
            Some(false) => Err(EndpointError::misconfigured(DROPPED)),
            _ => Ok(()),
        }
    }

    /// Asks one of llama.cpp's own routes, which lie beside `/v1`.
    async fn ask_server(&self, route: &str, body: Option<&Json>) -> Option<Json> {
        let (mut address, path) = (self.base.clone(), self.base.path().trim_end_matches('/'));
        address.set_path(&format!(
            "{}/{route}",
            path.strip_suffix("/v1").unwrap_or(path)
        ));
        let mut request = match body {
            Some(body) => self.http.post(address).json(body),
            None => self.http.get(address),
        };
        let credentials = self.credentials.get();
        if let Some(key) = &credentials.key {
            request = request.bearer_auth(key.reveal());
        }
        let request = request
            .headers(credentials.headers.clone())
            .timeout(TIMEOUT);
        let mut response = request.send().await.ok()?.error_for_status().ok()?;
        let mut text = Vec::new();
        while text.len() < BODY_BYTES_MAX
            && let Some(bytes) = response.chunk().await.ok()?
        {
            text.extend_from_slice(&bytes);
        }
        serde_json::from_slice(&text).ok()
    }
}
