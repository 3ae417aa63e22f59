//! The dashboard: pages for a browser on this machine, on a TCP listener of their own.
//!
//! | module | responsibility |
//! |---|---|
//! | `session` | links that work once, and the tokens of browsers |
//! | `pages` | the files of the pages, which are a part of the program |
//!
//! A page uses the same API as the commands, but only to read, to replay, to chat, to answer questions and to handle dead letters. Other programs and web pages can
//! reach this listener too. So each request must name this address as its host, and the API needs a token.
//! There are no cookies, because a browser sends the cookies of one port to all ports.

mod pages;
mod session;

pub(crate) use pages::SignIn;

use crate::connection::call;
use crate::error::RouteError;
use crate::json::Json;
use crate::principal::{DASHBOARD, authenticated_as};
use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use axum::{Extension, Router};
use http::header::{
    AUTHORIZATION, CACHE_CONTROL, CONTENT_TYPE, HOST, HeaderMap, HeaderValue, ORIGIN,
};
use http::{HeaderName, Method};
use http_body_util::BodyExt as _;
use manes_api::{DashboardLink, ErrorCode};
use session::Sessions;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use tokio::net::TcpListener;

/// The route that exchanges the code of a link for a token.
const SESSION: &str = "/v1/session";
/// Browsers get no other content than the pages and the API, and run no script of a guest.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; font-src 'self'; \
                      connect-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; \
                      frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types lit-html";
const HEADERS: [(HeaderName, HeaderValue); 5] = [
    (
        http::header::CONTENT_SECURITY_POLICY,
        HeaderValue::from_static(POLICY),
    ),
    (
        http::header::X_CONTENT_TYPE_OPTIONS,
        HeaderValue::from_static("nosniff"),
    ),
    (
        http::header::REFERRER_POLICY,
        HeaderValue::from_static("no-referrer"),
    ),
    (
        HeaderName::from_static("cross-origin-opener-policy"),
        HeaderValue::from_static("same-origin"),
    ),
    (
        HeaderName::from_static("cross-origin-resource-policy"),
        HeaderValue::from_static("same-origin"),
    ),
];

/// The dashboard of a host.
#[derive(Debug, Clone)]
pub struct Dashboard {
    address: SocketAddr,
    sessions: Arc<Sessions>,
}

impl Dashboard {
    /// Listens on the loopback. Port 0 stands for any free port, which is safer on a machine with several users: a page
    /// of another program can keep rights for a fixed port. `file` keeps the sessions of browsers for the next start.
    ///
    /// # Errors
    /// The port is in use.
    pub async fn listen(port: u16, file: Option<PathBuf>) -> io::Result<(Self, TcpListener)> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await?;
        let dashboard = Self {
            address: listener.local_addr()?,
            sessions: Arc::new(Sessions::read(file)),
        };
        Ok((dashboard, listener))
    }

    /// A link that opens the dashboard once. A browser does not send the part after `#` to any server.
    #[must_use]
    pub fn link(&self) -> String {
        format!("http://{}/#{}", self.address, self.sessions.code())
    }

    /// Adds the request for a link to `api`.
    pub fn add_links(&self, api: Router) -> Router {
        api.layer(Extension(self.clone()))
    }

    /// The pages, with `api` behind them.
    pub fn routes(&self, api: Router) -> Router {
        let state = DashboardState {
            dashboard: self.clone(),
            api: api.layer(authenticated_as(DASHBOARD)),
        };
        Router::new().fallback(answer).with_state(state)
    }

    /// Refuses requests that a page of another address can cause.
    fn check_source(&self, method: &Method, headers: &HeaderMap) -> Result<(), RouteError> {
        let refused = |message: &str| Err(RouteError::new(ErrorCode::Refused, message));
        let is = |name, value: &str| {
            let header = headers
                .get(name)
                .and_then(|header: &HeaderValue| header.to_str().ok());
            header == Some(value)
        };
        let address = self.address.to_string();
        if !is(HOST, &address) {
            return refused("the dashboard has another address");
        }
        if *method == Method::GET {
            return Ok(());
        }
        if !is(ORIGIN, &format!("http://{address}")) || !is(CONTENT_TYPE, "application/json") {
            return refused("only the pages of the dashboard may send this request");
        }
        Ok(())
    }
}

/// A new link. The listener of the dashboard refuses this request.
pub(crate) async fn link(
    dashboard: Option<Extension<Dashboard>>,
) -> Result<Json<DashboardLink>, RouteError> {
    let missing = || {
        RouteError::new(
            ErrorCode::NotFound,
            "this host was started without a dashboard",
        )
    };
    let Extension(dashboard) = dashboard.ok_or_else(missing)?;
    Ok(Json(DashboardLink {
        link: dashboard.link(),
    }))
}

/// A file of the pages.
pub(crate) fn page(path: &str, sign_in: SignIn) -> Response {
    (HEADERS, pages::file(path, sign_in)).into_response()
}

/// Whether the pages need this POST request.
fn is_of_pages(path: &str) -> bool {
    let parts: Vec<&str> = path.split('/').collect();
    matches!(
        parts.as_slice(),
        ["", "v1", "flows", _, "replay" | "policy" | "case" | "score"]
            | ["", "v1", "runs"]
            | ["", "v1", "dead-letters", _, "retry" | "requeue" | "dismiss"]
            | ["", "v1", "decisions", _]
    )
}

#[derive(Clone)]
struct DashboardState {
    dashboard: Dashboard,
    api: Router,
}

async fn answer(State(state): State<DashboardState>, request: Request) -> Response {
    let mut response = state
        .answer(request)
        .await
        .unwrap_or_else(RouteError::into_response);
    response.headers_mut().extend(HEADERS);
    response
}

impl DashboardState {
    async fn answer(&self, request: Request) -> Result<Response, RouteError> {
        let (head, body) = request.into_parts();
        self.dashboard.check_source(&head.method, &head.headers)?;
        let path = head.uri.path();
        if !path.starts_with("/v1/") {
            return Ok(page(path, SignIn::Link));
        }
        let body = body.collect().await;
        let body =
            body.map_err(|error| RouteError::new(ErrorCode::Malformed, error.to_string()))?;
        let body = body.to_bytes();
        let sessions = &self.dashboard.sessions;
        if path == SESSION && head.method == Method::POST {
            let token = sessions.open(&body).ok_or_else(|| {
                let message =
                    "this link has expired or was used; `manes dashboard` prints a new one";
                RouteError::new(ErrorCode::Unauthenticated, message)
            })?;
            return Ok(Json(serde_json::json!({ "token": token })).into_response());
        }
        if path == SESSION && head.method == Method::GET {
            let nonce = head.uri.query().unwrap_or_default();
            let proofs = sessions.proofs(nonce, &self.dashboard.address.to_string());
            return Ok(Json(serde_json::json!({ "proofs": proofs })).into_response());
        }
        let token = head
            .headers
            .get(AUTHORIZATION)
            .and_then(|value| value.to_str().ok());
        let token = token.and_then(|value| value.strip_prefix("Bearer "));
        if !token.is_some_and(|token| sessions.knows(token)) {
            let message = "the page needs a link; `manes dashboard` prints one";
            return Err(RouteError::new(ErrorCode::Unauthenticated, message));
        }
        let is_allowed = match head.method {
            Method::GET => true,
            Method::POST => is_of_pages(path),
            _ => false,
        };
        if !is_allowed {
            let message = "the dashboard only reads, replays, chats, scores, answers questions and handles dead letters; use the command line";
            return Err(RouteError::new(ErrorCode::Refused, message));
        }
        let mut response = call(&self.api, http::Request::from_parts(head, body)).await;
        let no_store = HeaderValue::from_static("no-store");
        response.headers_mut().insert(CACHE_CONTROL, no_store);
        Ok(response)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::Body;
    use bytes::Bytes;
    use std::str::FromStr as _;

    /// A dashboard whose API answers each request with its method.
    async fn dashboard() -> (Dashboard, Router) {
        let (dashboard, _listener) = Dashboard::listen(0, None).await.unwrap();
        let api = Router::new().fallback(|method: Method| async move { method.to_string() });
        let routes = dashboard.routes(api);
        (dashboard, routes)
    }

    async fn send(
        routes: &Router,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> (u16, String) {
        let mut request = http::Request::builder().method(method).uri(path);
        for (name, value) in headers {
            request = request.header(HeaderName::from_str(name).unwrap(), *value);
        }
        let request = request.body(Bytes::from(body.to_owned())).unwrap();
        let answer = call(routes, request).await;
        assert!(
            answer
                .headers()
                .contains_key(http::header::CONTENT_SECURITY_POLICY)
        );
        let status = answer.status().as_u16();
        let body: Body = answer.into_body();
        let body = body.collect().await.unwrap().to_bytes();
        (status, String::from_utf8_lossy(&body).into_owned())
    }

    #[tokio::test]
    async fn the_api_needs_a_token_and_a_link_gives_one_token() {
        let (dashboard, routes) = dashboard().await;
        let host = dashboard.address.to_string();
        let origin = format!("http://{host}");
        let link = dashboard.link();
        let code = link.split('#').nth(1).unwrap();
        let page = [
            ("host", host.as_str()),
            ("origin", origin.as_str()),
            ("content-type", "application/json"),
        ];
        let code = format!("{{\"code\":\"{code}\"}}");
        let (status, body) = send(&routes, "POST", SESSION, &page, &code).await;
        assert_eq!(status, 200, "{body}");
        let token = body.split('"').nth(3).unwrap();
        assert_eq!(send(&routes, "POST", SESSION, &page, &code).await.0, 401);

        let bearer = format!("Bearer {token}");
        let with_token = |host| [("host", host), ("authorization", bearer.as_str())];
        let (status, body) = send(&routes, "GET", "/v1/flows", &with_token(&host), "").await;
        assert_eq!((status, body.as_str()), (200, "GET"));
        assert_eq!(
            send(&routes, "GET", "/v1/flows", &page[..1], "").await.0,
            401
        );
        // A name that an attacker points to this machine.
        let foreign = with_token("evil.example:80");
        assert_eq!(send(&routes, "GET", "/v1/flows", &foreign, "").await.0, 422);
        assert_eq!(
            send(&routes, "POST", "/v1/events", &with_token(&host), "")
                .await
                .0,
            422
        );
        let mut trusted = page.to_vec();
        trusted.push(("authorization", &bearer));
        assert_eq!(
            send(&routes, "POST", "/v1/events", &trusted, "{}").await.0,
            422
        );
        let write = send(&routes, "POST", "/v1/baselines/policy", &trusted, "{}");
        assert_eq!(write.await.0, 422);
        let (status, _) = send(&routes, "POST", "/v1/flows/ab/replay", &trusted, "{}").await;
        assert_eq!(status, 200);
    }
}
