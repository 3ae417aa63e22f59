//! A network that answers the requests of a case, and nothing else.

use super::case::{TestCase, canonical, text};
use super::fit::{Request, Rewording};
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use manes_format::value::Value;
use manes_system::{Network, NetworkFuture, Stream};
use parking_lot::{Mutex, MutexGuard};
use std::convert::Infallible;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The address of every host name. It is public, so that the host may connect to it. No data is
/// sent there.
const SOMEWHERE: IpAddr = IpAddr::V4(Ipv4Addr::new(1, 1, 1, 1));

/// An expected request, with its answer.
#[derive(Debug)]
struct ExpectedRequest {
    line: String,
    body: Option<String>,
    status: u16,
    headers: Vec<(String, String)>,
    answer: String,
    used: bool,
}

#[derive(Debug, Default)]
struct StubNetworkState {
    /// True if the last connection uses https. The host checks the security of a connection only
    /// for https.
    secured: Arc<AtomicBool>,
    expected: Vec<ExpectedRequest>,
    /// Requests without an `[[http]]`.
    unexpected: Vec<String>,
}

/// A network in which the stubs of a case are the only servers.
#[derive(Debug, Clone)]
pub(super) struct StubNetwork(Arc<Mutex<StubNetworkState>>);

impl StubNetwork {
    pub(super) fn new(case: &TestCase) -> anyhow::Result<Self> {
        let mut expected = Vec::new();
        for exchange in &case.http {
            let line = exchange.request.get_ref();
            let line = line
                .split_once(' ')
                .and_then(|(method, url)| line_of(method, &url.parse().ok()?, None));
            let line = line.ok_or_else(|| {
                case.error_at(
                    &exchange.request,
                    "write METHOD URL, as in \"GET https://api.example.com/v1/\"",
                )
            })?;
            let mut headers: Vec<(String, String)> = exchange.headers.clone().into_iter().collect();
            let is_json = exchange
                .answer
                .as_ref()
                .is_some_and(|answer| !answer.is_str());
            if is_json
                && !headers
                    .iter()
                    .any(|(name, _)| name.eq_ignore_ascii_case("content-type"))
            {
                headers.push(("content-type".to_owned(), "application/json".to_owned()));
            }
            let status = exchange.status;
            if http::StatusCode::from_u16(status).is_err() {
                return Err(
                    case.error_at(&exchange.request, format!("{status} is not an HTTP status"))
                );
            }
            let answer = exchange.answer.as_ref().map(text).unwrap_or_default();
            let body = exchange.body.as_ref().map(|body| canonical(&text(body)));
            expected.push(ExpectedRequest {
                line,
                body,
                status,
                headers,
                answer,
                used: false,
            });
        }
        Ok(Self(Arc::new(Mutex::new(StubNetworkState {
            expected,
            ..StubNetworkState::default()
        }))))
    }

    fn state(&self) -> MutexGuard<'_, StubNetworkState> {
        self.0.lock()
    }

    /// For each `[[http]]`, whether it was used.
    pub(super) fn used(&self) -> Vec<bool> {
        self.state()
            .expected
            .iter()
            .map(|exchange| exchange.used)
            .collect()
    }

    /// Expected requests that did not happen.
    pub(super) fn unmet(&self) -> Vec<String> {
        let state = self.state();
        state
            .expected
            .iter()
            .filter(|exchange| !exchange.used)
            .map(shown)
            .collect()
    }

    /// Requests without an `[[http]]`.
    pub(super) fn unexpected(&self) -> Vec<String> {
        self.state().unexpected.clone()
    }

    pub(super) fn add_unexpected(&self, request: String) {
        self.state().unexpected.push(request);
    }

    /// Answers a request of an evaluation, in which free text may differ. The value is a result of `http-calls`.
    pub(super) fn answer_alike(
        &self,
        request: &Request<'_>,
        rewording: &Rewording,
    ) -> Option<Value> {
        let line = line_of(request.method, &request.url.parse().ok()?, None)?;
        let request = Request {
            url: line.split_once(' ')?.1,
            ..*request
        };
        let mut state = self.state();
        let open = state.expected.iter_mut().filter(|stub| !stub.used);
        let near = open.filter_map(|stub| {
            let (method, url) = stub.line.split_once(' ')?;
            let body = stub.body.as_ref().map_or(request.body, String::as_bytes);
            Some((
                Request { method, url, body }.distance(&request, rewording)?,
                stub,
            ))
        });
        let (_, stub) = near.min_by_key(|(distance, _)| *distance)?;
        stub.used = true;
        let headers = stub
            .headers
            .iter()
            .cloned()
            .map(|(name, value)| Value::Tuple(vec![Value::String(name), Value::String(value)]));
        Some(Value::ok(Some(Value::Record(vec![
            ("status".to_owned(), Value::U16(stub.status)),
            ("headers".to_owned(), Value::List(headers.collect())),
            (
                "body".to_owned(),
                Value::Bytes(stub.answer.clone().into_bytes()),
            ),
        ]))))
    }

    /// Answers a request.
    async fn answer(
        self,
        request: hyper::Request<Incoming>,
        port: u16,
        tls: bool,
    ) -> http::Response<Full<Bytes>> {
        let (parts, body) = request.into_parts();
        let body = body
            .collect()
            .await
            .map(|body| body.to_bytes())
            .unwrap_or_default();
        let body = String::from_utf8_lossy(&body).into_owned();
        let host = parts
            .headers
            .get(http::header::HOST)
            .and_then(|host| host.to_str().ok())
            .unwrap_or_default();
        let line =
            line_of(parts.method.as_str(), &parts.uri, Some((host, port, tls))).unwrap_or_default();
        let mut state = self.state();
        let matches = |exchange: &&mut ExpectedRequest| {
            let body_matches = exchange
                .body
                .as_ref()
                .is_none_or(|expected| *expected == canonical(&body));
            !exchange.used && exchange.line == line && body_matches
        };
        let response = state.expected.iter_mut().find(matches).map(|exchange| {
            exchange.used = true;
            let mut builder = http::Response::builder().status(exchange.status);
            for (name, value) in &exchange.headers {
                builder = builder.header(name, value);
            }
            builder.body(Full::from(exchange.answer.clone()))
        });
        match response {
            Some(Ok(response)) => response,
            Some(Err(error)) => refusal(&format!("cannot send the answer: {error}")),
            None => {
                let text = if body.is_empty() {
                    line.clone()
                } else {
                    format!("{line} {}", canonical(&body))
                };
                state.unexpected.push(text);
                refusal(&format!("the case has no [[http]] for {line}"))
            }
        }
    }
}

fn shown(exchange: &ExpectedRequest) -> String {
    match &exchange.body {
        Some(body) => format!("{} {body}", exchange.line),
        None => exchange.line.clone(),
    }
}

fn refusal(text: &str) -> http::Response<Full<Bytes>> {
    let mut response = http::Response::new(Full::from(text.to_owned()));
    *response.status_mut() = http::StatusCode::NOT_IMPLEMENTED;
    response
}

/// `METHOD scheme://host[:port]/path?query`. The URL comes from a case, or from a request with the
/// `received` host, port and use of TLS.
fn line_of(method: &str, uri: &http::Uri, received: Option<(&str, u16, bool)>) -> Option<String> {
    let path = uri
        .path_and_query()
        .map_or("/", http::uri::PathAndQuery::as_str);
    let path = if path.is_empty() { "/" } else { path };
    let (host, port, tls) = match received {
        Some((host, port, tls)) => {
            let authority: http::uri::Authority = host.parse().ok()?;
            (authority.host().to_owned(), port, tls)
        }
        None => {
            let tls = uri.scheme_str()? == "https";
            (
                uri.host()?.to_owned(),
                uri.port_u16().unwrap_or(if tls { 443 } else { 80 }),
                tls,
            )
        }
    };
    let (scheme, default_port) = if tls { ("https", 443) } else { ("http", 80) };
    let port = if port == default_port {
        String::new()
    } else {
        format!(":{port}")
    };
    Some(format!(
        "{method} {scheme}://{}{port}{path}",
        host.to_ascii_lowercase()
    ))
}

impl Network for StubNetwork {
    fn resolve<'a>(&'a self, host: &'a str, port: u16) -> NetworkFuture<'a, Vec<SocketAddr>> {
        let address = match host.parse() {
            Ok(address) => address,
            Err(_) if host == "localhost" => IpAddr::V4(Ipv4Addr::LOCALHOST),
            Err(_) => SOMEWHERE,
        };
        Box::pin(std::future::ready(Ok(vec![SocketAddr::new(address, port)])))
    }

    fn is_secured(&self) -> bool {
        // The host asks this once for each https connection, before it sends anything.
        self.state().secured.store(true, Ordering::Relaxed);
        true
    }

    fn connect(&self, address: SocketAddr) -> NetworkFuture<'_, Box<dyn Stream>> {
        let (here, there) = tokio::io::duplex(64 << 10);
        let wire = self.clone();
        let secured = Arc::new(AtomicBool::new(false));
        self.state().secured = secured.clone();
        tokio::spawn(async move {
            let service = service_fn(move |request| {
                let answer =
                    wire.clone()
                        .answer(request, address.port(), secured.load(Ordering::Relaxed));
                async move { Ok::<_, Infallible>(answer.await) }
            });
            // An error means that the client disconnected, which is fine in a test.
            let _ = hyper::server::conn::http1::Builder::new()
                .serve_connection(TokioIo::new(there), service)
                .await;
        });
        Box::pin(std::future::ready(io::Result::Ok(
            Box::new(here) as Box<dyn Stream>
        )))
    }
}
