//! Implements `manes:http/client` with `wasi:http`.
//!
//! `manes build` links this component into each component that imports the interface. So the requests
//! need the grants of that component, and its records contain them.

#[allow(missing_docs, clippy::all, reason = "generated code")]
mod bindings {
    wit_bindgen::generate!({ path: "../../../wit/http", world: "http-client" });
}

use bindings::exports::manes::http::client::{Error, Guest, Request, Response};
use wasip2::http::outgoing_handler;
use wasip2::http::types::{
    ErrorCode, Fields, IncomingBody, IncomingResponse, Method, OutgoingBody, OutgoingRequest,
    Scheme,
};
use wasip2::io::streams::StreamError;

/// Bytes of an answer that one call reads at most.
const READ_BYTES: u64 = 1 << 20;

struct HttpClient;

impl Guest for HttpClient {
    fn send(request: Request) -> Result<Response, Error> {
        let outgoing = outgoing(&request)?;
        let body = outgoing
            .body()
            .map_err(|()| invalid("the request has no body"))?;
        let answer = outgoing_handler::handle(outgoing, None).map_err(|error| failed(&error))?;
        let mut unsent = request.body.as_slice();
        let written = write(&body, &mut unsent);
        let finished = OutgoingBody::finish(body, None);
        match written {
            Ok(()) => finished.map_err(|error| failed(&error))?,
            // The connection takes no more: it has the whole body, an early answer, or an error. The answer tells which.
            Err(StreamError::Closed) => {}
            Err(error) => return Err(unavailable(&format!("the body was not sent: {error}"))),
        }
        answer.subscribe().block();
        let response = answer
            .get()
            .and_then(Result::ok)
            .ok_or_else(|| unavailable("the server sent no answer"))?;
        let response = response.map_err(|error| failed(&error))?;
        if !unsent.is_empty() && response.status() < 300 {
            return Err(unavailable(
                "the server answered before it had the whole body",
            ));
        }
        read(&response)
    }
}

/// The request without its body.
fn outgoing(request: &Request) -> Result<OutgoingRequest, Error> {
    let Request {
        method,
        url,
        headers,
        body,
    } = request;
    let (scheme, authority, path) = parts(url)?;
    let mut fields: Vec<(String, Vec<u8>)> = headers
        .iter()
        .map(|(name, value)| (name.clone(), value.clone().into_bytes()))
        .collect();
    let has_length = headers
        .iter()
        .any(|(name, _)| name.eq_ignore_ascii_case("content-length"));
    // Without this header, the body is sent in chunks, which some servers refuse.
    if !body.is_empty() && !has_length {
        fields.push((
            "content-length".to_owned(),
            body.len().to_string().into_bytes(),
        ));
    }
    let fields = Fields::from_list(&fields)
        .map_err(|error| invalid(&format!("the headers are invalid: {error}")))?;
    let outgoing = OutgoingRequest::new(fields);
    outgoing
        .set_method(&parsed_method(method))
        .map_err(|()| invalid(&format!("the method {method:?} is invalid")))?;
    let set = outgoing
        .set_scheme(Some(&scheme))
        .and_then(|()| outgoing.set_authority(Some(authority)))
        .and_then(|()| outgoing.set_path_with_query(Some(&path)));
    set.map_err(|()| invalid(&format!("the address {url:?} is invalid")))?;
    Ok(outgoing)
}

/// Scheme, authority, and path with query of an address.
fn parts(url: &str) -> Result<(Scheme, &str, String), Error> {
    let (scheme, rest) = match url.split_once("://") {
        Some((name, rest)) if name.eq_ignore_ascii_case("https") => (Scheme::Https, rest),
        Some((name, rest)) if name.eq_ignore_ascii_case("http") => (Scheme::Http, rest),
        _ => {
            return Err(invalid(&format!(
                "the address {url:?} is invalid: it must begin with https:// or http://"
            )));
        }
    };
    // Servers do not get the part after `#`.
    let rest = rest.split('#').next().unwrap_or_default();
    let end = rest.find(['/', '?']).unwrap_or(rest.len());
    let (authority, path) = rest.split_at_checked(end).unwrap_or((rest, ""));
    let slash = if path.starts_with('/') { "" } else { "/" };
    Ok((scheme, authority, format!("{slash}{path}")))
}

fn parsed_method(method: &str) -> Method {
    match method {
        "GET" => Method::Get,
        "HEAD" => Method::Head,
        "POST" => Method::Post,
        "PUT" => Method::Put,
        "DELETE" => Method::Delete,
        "CONNECT" => Method::Connect,
        "OPTIONS" => Method::Options,
        "TRACE" => Method::Trace,
        "PATCH" => Method::Patch,
        other => Method::Other(other.to_owned()),
    }
}

/// Writes `bytes`, and leaves in them what the connection has not taken.
fn write(body: &OutgoingBody, bytes: &mut &[u8]) -> Result<(), StreamError> {
    if bytes.is_empty() {
        return Ok(());
    }
    let stream = body.write().map_err(|()| StreamError::Closed)?;
    while !bytes.is_empty() {
        let allowed = usize::try_from(stream.check_write()?).unwrap_or(usize::MAX);
        if allowed == 0 {
            stream.subscribe().block();
            continue;
        }
        let (piece, rest) = bytes.split_at_checked(allowed).unwrap_or((bytes, &[]));
        stream.write(piece)?;
        *bytes = rest;
    }
    stream.blocking_flush()
}

fn read(response: &IncomingResponse) -> Result<Response, Error> {
    let headers = response.headers().entries();
    let headers = headers.into_iter().map(|(name, value)| {
        let value = String::from_utf8_lossy(&value).into_owned();
        (name.to_lowercase(), value)
    });
    let headers = headers.collect();
    let incomplete = |why: &str| unavailable(&format!("the answer is incomplete: {why}"));
    let incoming = response
        .consume()
        .map_err(|()| incomplete("it has no body"))?;
    let stream = incoming
        .stream()
        .map_err(|()| incomplete("it has no body"))?;
    let mut body = Vec::new();
    loop {
        match stream.blocking_read(READ_BYTES) {
            Ok(bytes) => body.extend(bytes),
            Err(StreamError::Closed) => break,
            Err(error) => return Err(incomplete(&error.to_string())),
        }
    }
    drop(stream);
    drop(IncomingBody::finish(incoming));
    Ok(Response {
        status: response.status(),
        headers,
        body,
    })
}

fn failed(error: &ErrorCode) -> Error {
    match error {
        ErrorCode::HttpRequestDenied => Error::Denied(
            "the component has no grant for this request; the record of the call has the reason"
                .to_owned(),
        ),
        // The host says in this way why it does not send a credential.
        ErrorCode::InternalError(Some(why)) if why.starts_with("denied: ") => {
            Error::Denied(why.trim_start_matches("denied: ").to_owned())
        }
        ErrorCode::HttpRequestUriInvalid | ErrorCode::HttpRequestMethodInvalid => {
            invalid(&format!("the request is invalid: {error}"))
        }
        error => unavailable(&format!("the server did not answer: {error}")),
    }
}

fn invalid(why: &str) -> Error {
    Error::Invalid(why.to_owned())
}

fn unavailable(why: &str) -> Error {
    Error::Unavailable(why.to_owned())
}

#[cfg(target_arch = "wasm32")]
bindings::export!(HttpClient with_types_in bindings);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_split() {
        let split = |url| parts(url).map(|(_, authority, path)| (authority.to_owned(), path));
        let expect = |url, authority: &str, path: &str| {
            assert_eq!(
                split(url).unwrap(),
                (authority.to_owned(), path.to_owned()),
                "{url}"
            );
        };
        expect("https://a.example", "a.example", "/");
        expect("HTTP://a.example:80/b?c=d#e", "a.example:80", "/b?c=d");
        expect("http://a.example?c=/d", "a.example", "/?c=/d");
        assert!(split("ftp://a.example").is_err());
        assert!(split("a.example/b").is_err());
    }
}
