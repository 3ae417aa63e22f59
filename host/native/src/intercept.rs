//! Stands in for every web server. A request that no hook of the binding has seen, such as one of a subprocess, goes to the driver
//! from here.

use crate::authority::Authority;
use crate::news::{HTTP, News, Reply, Reporter};
use bytes::Bytes;
use http::header::{CONTENT_LENGTH, HOST, UPGRADE};
use http::{Method, Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use manes_engine::content::native::JsonBytes;
use serde::Deserialize;
use serde_json::json;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio_rustls::LazyConfigAcceptor;

type Failure = Box<dyn std::error::Error + Send + Sync>;

const TLS_HANDSHAKE: u8 = 22;
/// These headers concern one connection. The host also could not search a compressed answer for secrets.
const OF_THE_HOST: &str = "accept-encoding connection content-length expect host http2-settings keep-alive proxy-authorization \
    proxy-connection te transfer-encoding upgrade";

#[derive(Deserialize)]
struct Answer {
    result: Result<Served, Refusal>,
}

#[derive(Deserialize)]
struct Served {
    status: u16,
    headers: Vec<(String, String)>,
    body: JsonBytes,
}

#[derive(Deserialize)]
enum Refusal {
    Denied(String),
    Invalid(String),
    Unavailable(String),
}

#[derive(Clone)]
pub(crate) struct Interceptor {
    pub(crate) authority: Arc<Authority>,
    pub(crate) reporter: Reporter,
    pub(crate) body_bytes_max: usize,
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
    ) -> Result<Response<Full<Bytes>>, Failure> {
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
        let headers = Vec::from_iter(
            headers.map(|(name, value)| (name.as_str(), String::from_utf8_lossy(value.as_bytes()))),
        );
        let body = Limited::new(body, self.body_bytes_max).collect().await;
        let body =
            body.map_err(|_| "its body is cut off, or larger than `call_kib` in `limits`")?;
        let body = JsonBytes::from(Vec::from(body.to_bytes()));
        let args = json!([{ "method": head.method.as_str(), "url": url, "headers": headers, "body": body }]);

        let (reply, answer) = oneshot::channel();
        self.reporter
            .request(HTTP, args, Reply::Intercepted(reply))
            .await;
        let (status, why) = match serde_json::from_str::<Answer>(&answer.await?)?.result {
            Ok(served) => return served.response(&head.method),
            Err(Refusal::Denied(why)) => (StatusCode::FORBIDDEN, why),
            Err(Refusal::Invalid(why)) => (StatusCode::BAD_REQUEST, why),
            Err(Refusal::Unavailable(why)) => (StatusCode::BAD_GATEWAY, why),
        };
        Ok(Response::builder()
            .status(status)
            .body(format!("Manes: {why}\n").into())?)
    }
}

impl Served {
    fn response(self, method: &Method) -> Result<Response<Full<Bytes>>, Failure> {
        // The body is shorter or longer than announced if the host has removed a secret from it.
        let headers = self
            .headers
            .into_iter()
            .filter(|(name, _)| method == Method::HEAD || CONTENT_LENGTH != **name);
        let response = headers.fold(
            Response::builder().status(self.status),
            |response, (name, value)| response.header(name, value),
        );
        Ok(response.body(self.body.decode().unwrap_or_default().into())?)
    }
}
