//! What a client gets of a component's response. The component shares its origin with the dashboard and the API, and must not
//! speak for them.

use super::request::{Address, TokenFollowsRedirects};
use crate::error::RouteError;
use axum::body::Body;
use axum::response::Response;
use http::request::Parts;
use http::{Method, header};
use manes_api::ErrorCode;
use manes_engine::content::http::{self as content, CONNECTION_HEADERS, Octets};
use reqwest::Url;

/// Without `allow-same-origin`, a page gets an origin of its own, so it reaches neither the storage nor the windows of the dashboard.
/// A browser enforces all policies of a response, so the component can add to this one, but cannot loosen it.
const SANDBOX: &str = "sandbox allow-scripts allow-forms allow-popups allow-modals allow-downloads";
/// The headers that act on the whole origin, or that instruct a proxy. A name that ends in `-` is a prefix.
const WITHHELD: [&str; 11] = [
    "alt-svc",
    "clear-site-data",
    "strict-transport-security",
    "service-worker-allowed",
    "report-to",
    "nel",
    "use-as-dictionary",
    "x-accel-",
    "x-sendfile",
    "manes-flow",
    "trailer",
];

/// Marks a response that must not simply end early, because its client would take it for whole.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BreaksOff;

fn failed(why: &dyn std::fmt::Display) -> RouteError {
    RouteError::new(
        ErrorCode::Failed,
        format!("the response of the component cannot be sent: {why}"),
    )
}

/// The response for a client. Its body comes from `pieces`, if they are given.
pub(super) fn for_client(
    response: content::Response,
    pieces: Option<Body>,
    address: &Address,
    request: &Parts,
) -> Result<Response, RouteError> {
    let mut answer = Response::builder()
        .status(response.status)
        .header(header::CONTENT_SECURITY_POLICY, SANDBOX);
    if pieces.is_some() {
        // Otherwise nginx would collect the pieces.
        answer = answer
            .header("x-accel-buffering", "no")
            .extension(BreaksOff);
    }
    // A response has trailers only if its body is complete, so they can come before it.
    for (name, Octets(mut value)) in response.headers.into_iter().chain(response.trailers) {
        let is_withheld = |withheld: &&str| {
            name == *withheld || (withheld.ends_with('-') && name.starts_with(withheld))
        };
        match name.as_str() {
            _ if WITHHELD.iter().chain(&CONNECTION_HEADERS).any(is_withheld) => continue,
            "content-length" if request.method != Method::HEAD => continue,
            "location" => {
                value = location(&String::from_utf8_lossy(&value), address, request)?.into_bytes()
            }
            // The last path of a cookie counts.
            "set-cookie" => value.extend(format!("; Path={}", address.prefix).bytes()),
            _ => {}
        }
        answer = answer.header(name, value);
    }
    let body = pieces.unwrap_or_else(|| response.body.unwrap_or_default().0.into());
    answer.body(body).map_err(|error| failed(&error))
}

/// A redirect within the site stays below the component's prefix. Otherwise a client would take its token to a route that the
/// component has chosen.
fn location(
    target: &str,
    Address {
        prefix,
        scheme,
        authority,
        path,
        ..
    }: &Address,
    request: &Parts,
) -> Result<String, RouteError> {
    let own =
        Url::parse(&format!("{scheme}://{authority}{path}")).map_err(|error| failed(&error))?;
    let target = own
        .join(target)
        .map_err(|error| failed(&format!("its location is invalid: {error}")))?;
    if (target.host(), target.port()) != (own.host(), own.port()) {
        return match request.extensions.get::<TokenFollowsRedirects>() {
            Some(_) => Err(failed(
                &"it leads to another site, where a client would send its X-Api-Key; use the header Authorization",
            )),
            None => Ok(target.into()),
        };
    }
    let site = if target.scheme() == *scheme {
        String::new()
    } else {
        format!("{}://{authority}", target.scheme())
    };
    // A component may have read the prefix from its request.
    let below = target
        .path()
        .strip_prefix(prefix)
        .filter(|rest| rest.is_empty() || rest.starts_with('/'));
    let part = |mark: char, text: Option<&str>| {
        text.map(|text| format!("{mark}{text}")).unwrap_or_default()
    };
    Ok(format!(
        "{site}{prefix}{}{}{}",
        below.unwrap_or(target.path()),
        part('?', target.query()),
        part('#', target.fragment())
    ))
}
