//! An intercepted request on its way to a web server, and the response for its client.

use crate::news::{HTTP, Reporter};
use crate::route::may_be_model;
use bytes::Bytes;
use http::header::{CONTENT_ENCODING, CONTENT_LENGTH};
use http::{Method, Response, StatusCode};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Full};
use manes_engine::content::header;
use manes_engine::content::native::JsonBytes;
use serde::Deserialize;
use serde_json::json;

pub(crate) type Failure = Box<dyn std::error::Error + Send + Sync>;
pub(crate) type Body = UnsyncBoxBody<Bytes, Failure>;

#[derive(Deserialize)]
pub(crate) struct Answer {
    pub(crate) result: Result<Served, Refusal>,
}

#[derive(Deserialize)]
pub(crate) struct Served {
    pub(crate) status: u16,
    headers: Vec<(String, String)>,
    body: JsonBytes,
}

#[derive(Deserialize)]
pub(crate) enum Refusal {
    Denied(String),
    Invalid(String),
    Unavailable(String),
}

/// A request without its body.
pub(crate) struct Outgoing {
    pub(crate) method: Method,
    pub(crate) url: String,
    pub(crate) headers: Vec<(String, String)>,
}

pub(crate) fn whole(content: impl Into<Bytes>) -> Body {
    Full::new(content.into())
        .map_err(Failure::from)
        .boxed_unsync()
}

impl Outgoing {
    pub(crate) fn objection_to_compression(&self) -> Option<String> {
        let mut names = self.headers.iter().map(|(name, _)| name);
        (names.any(|name| CONTENT_ENCODING == **name) && may_be_model(&self.url)).then(|| {
            "a request to a model is compressed, so Manes cannot apply the `own/` rules to its tools; turn off the client's compression of requests".to_owned()
        })
    }

    pub(crate) async fn send(&self, reporter: &Reporter, body: Vec<u8>) -> Result<Answer, Failure> {
        let Self {
            method,
            url,
            headers,
        } = self;
        let args = json!([{ "method": method.as_str(), "url": url, "headers": headers, "body": JsonBytes::from(body) }]);
        let line = reporter.start(HTTP, args).await.recv().await;
        Ok(serde_json::from_str(&line.ok_or("the turn has ended")?)?)
    }
}

impl Answer {
    pub(crate) fn response(self, method: &Method) -> Result<Response<Body>, Failure> {
        let (status, why) = match self.result {
            Ok(served) => return served.response(method),
            Err(Refusal::Denied(why)) => (StatusCode::FORBIDDEN, why),
            Err(Refusal::Invalid(why)) => (StatusCode::BAD_REQUEST, why),
            Err(Refusal::Unavailable(why)) => (StatusCode::BAD_GATEWAY, why),
        };
        Ok(Response::builder()
            .status(status)
            .body(whole(format!("Manes: {why}\n")))?)
    }
}

impl Served {
    pub(crate) fn text(self) -> Result<String, Failure> {
        Ok(String::from_utf8(self.body.decode().unwrap_or_default())?)
    }

    fn response(self, method: &Method) -> Result<Response<Body>, Failure> {
        // The body is shorter or longer than announced if the host has removed a secret from it.
        let headers = self
            .headers
            .into_iter()
            .filter(|(name, _)| method == Method::HEAD || CONTENT_LENGTH != **name);
        let response = headers.fold(
            Response::builder().status(self.status),
            |response, (name, value)| response.header(name, header::bytes(&value)),
        );
        Ok(response.body(whole(self.body.decode().unwrap_or_default()))?)
    }
}
