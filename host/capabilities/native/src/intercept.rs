//! Stands in for every web server. A request that no hook of the binding has seen, such as one of a subprocess, goes to the driver
//! from here.

use crate::authority::Authority;
use crate::models::{Destination, ModelExchange, error_response};
use crate::news::{News, Reporter};
use crate::outgoing::{Body, Failure, Outgoing};
use crate::route::Route;
use http::header::{HOST, UPGRADE};
use http::{Method, Request, Response};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use manes_engine::content::header;
use manes_llm::Judge;
use manes_policy::classifier::{request_facts, url_parts};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::LazyConfigAcceptor;

const TLS_HANDSHAKE: u8 = 22;
/// What a binding puts into the variables for the keys of providers.
const PLACEHOLDER: &str = "held-by-the-host";
/// These headers concern one connection. The host also could not search a compressed answer for secrets.
const OF_THE_HOST: &str = "accept-encoding connection content-length expect host http2-settings keep-alive proxy-authorization \
    proxy-connection te transfer-encoding upgrade";

#[derive(Clone)]
pub(crate) struct Interceptor {
    pub(crate) authority: Arc<Authority>,
    pub(crate) reporter: Reporter,
    pub(crate) body_bytes_max: usize,
    pub(crate) has_warned_of_budget: Arc<AtomicBool>,
}

impl Interceptor {
    /// Serves one connection. Its client may hide a failure, so the log gets a warning.
    pub(crate) async fn serve(self, stream: TcpStream) {
        let Ok(to) = stream.local_addr() else { return };
        let mut host = to.ip().to_string();
        if let Err(why) = self.unwrap_tls(stream, &mut host).await {
            let (port, section) = (to.port(), &self.reporter.section);
            let text = format!(
                "the host cannot record a connection to {host}:{port} ({why}); for gRPC, a WebSocket or another protocol, add the server to `connect` in {section}"
            );
            self.reporter.warn(text).await;
        }
        self.reporter.send(News::Cancel(None)).await;
    }

    async fn unwrap_tls(&self, stream: TcpStream, host: &mut String) -> Result<(), Failure> {
        let mut first = [0];
        if stream.peek(&mut first).await.is_err() || first != [TLS_HANDSHAKE] {
            return self.serve_http("http", stream).await;
        }
        let hello = LazyConfigAcceptor::new(Default::default(), stream).await?;
        if let Some(name) = hello.client_hello().server_name() {
            name.clone_into(host);
        }
        let server = self.authority.server(host)?;
        self.serve_http("https", hello.into_stream(server).await?)
            .await
    }

    async fn serve_http(
        &self,
        scheme: &str,
        stream: impl AsyncRead + AsyncWrite + Unpin,
    ) -> Result<(), Failure> {
        let service = hyper::service::service_fn(|request| self.respond(scheme, request));
        let mut server = hyper::server::conn::http1::Builder::new();
        // Today's date would differ when the program catches up.
        match server
            .auto_date_header(false)
            .serve_connection(TokioIo::new(stream), service)
            .await
        {
            Err(error) if error.is_parse() || error.is_user() => {
                Err(std::error::Error::source(&error)
                    .unwrap_or(&error)
                    .to_string()
                    .into())
            }
            _closed => Ok(()),
        }
    }

    async fn respond(
        &self,
        scheme: &str,
        request: Request<Incoming>,
    ) -> Result<Response<Body>, Failure> {
        let (head, body) = request.into_parts();
        let host = head.headers.get(HOST).ok_or("it names no host")?.to_str()?;
        if head.headers.get(UPGRADE).is_some_and(|to| to != "h2c") {
            return Err(format!("it asks {host} for another protocol").into());
        }
        let url = format!(
            "{scheme}://{host}{}",
            head.uri.path_and_query().map_or("/", |path| path.as_str())
        );
        let headers = head
            .headers
            .iter()
            .filter(|(name, _)| OF_THE_HOST.split(' ').all(|own| *name != own));
        let headers =
            headers.map(|(name, value)| (name.to_string(), header::text(value.as_bytes())));
        let outgoing = Outgoing {
            headers: headers.collect(),
            method: head.method,
            url,
        };
        let body = Limited::new(body, self.body_bytes_max).collect().await;
        let body =
            body.map_err(|_| "its body is cut off, or larger than `call_kib` in `limits`")?;
        self.pass_on(outgoing, Vec::from(body.to_bytes())).await
    }

    async fn pass_on(&self, outgoing: Outgoing, body: Vec<u8>) -> Result<Response<Body>, Failure> {
        let (reporter, rules) = (self.reporter.clone(), &self.reporter.rules);
        let text = &*String::from_utf8_lossy(&body);
        let route = Route::find(&outgoing.url, &body).filter(|_| outgoing.method == Method::POST);
        if let Some(route) = route {
            let model = route.model(&rules.models).cloned();
            let is_granted = self.is_granted(&outgoing);
            if let Some(name) = model
                .clone()
                .filter(|_| !is_granted && !rules.grants.models.is_empty())
            {
                let betas = outgoing
                    .headers
                    .iter()
                    .filter(|(name, _)| name == "anthropic-beta");
                let betas = Vec::from_iter(betas.map(|(_, value)| value.as_str())).join(",");
                return ModelExchange::new(reporter, route, Destination::Model { name, betas })
                    .respond()
                    .await;
            }
            if is_granted && rules.grants.budgets.limit_model(&model.unwrap_or_default()) {
                self.warn_of_budget(&outgoing.url).await;
            }
            if route.can_be_judged() && rules.notice(text) {
                return ModelExchange::new(reporter, route, Destination::Server(outgoing))
                    .respond()
                    .await;
            }
        }
        if !rules.unguarded.is_empty()
            && let Some(why) = Judge::objection(&outgoing.url, text, &rules.unguarded)
                .or_else(|| outgoing.objection_to_compression())
        {
            rules.notice(text);
            reporter.warn(why.clone()).await;
            return error_response("Denied", &why);
        }
        outgoing
            .send(&reporter, body)
            .await?
            .response(&outgoing.method)
    }

    /// True if an `http` grant covers a request, and its server can do without the host's key.
    fn is_granted(
        &self,
        Outgoing {
            method,
            url,
            headers,
        }: &Outgoing,
    ) -> bool {
        url_parts(url).is_some_and(|(scheme, authority, path)| {
            let facts = request_facts(method.as_str(), Some(scheme), Some(authority), Some(path));
            let lacks_key =
                scheme == "https" && headers.iter().any(|(_, value)| value.contains(PLACEHOLDER));
            !lacks_key
                && self
                    .reporter
                    .rules
                    .grants
                    .http
                    .iter()
                    .any(|grant| grant.matches(&facts))
        })
    }

    async fn warn_of_budget(&self, url: &str) {
        if !self.has_warned_of_budget.swap(true, Ordering::Relaxed) {
            let url = url.split('?').next().unwrap_or(url);
            let text = format!(
                "no budget counts the requests of a subprocess to the model at {url}, because an `http` grant covers them; \
                 remove that grant, and grant the model in `models` instead"
            );
            self.reporter.warn(text).await;
        }
    }
}
