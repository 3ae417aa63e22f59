//! Credentials in requests.
//!
//! An agent writes the reference `secret:NAME` into a header, the query or a field of the body. The host puts the credential there when the request
//! leaves, and hides it in responses. So the agent and the records never have the credential.

mod basic;
mod body;
mod query;

pub(crate) use body::WholeBody;

use super::per_user::ActingUser;
use super::renewable::Renewable;
use super::user_secret::{NoCredential, UserSecret, UserToken};
use crate::credentials::spellings;
use bytes::{Bytes, BytesMut};
use futures_util::stream;
use http::header::{ACCEPT_ENCODING, RANGE};
use http::{HeaderName, HeaderValue};
use http_body::Frame;
use http_body_util::{BodyExt as _, StreamBody};
use manes_policy::classifier::{CallFacts, request_facts};
use manes_policy::grants::{Grants, HttpGrant};
use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use wasmtime_wasi_http::WasiBody;

/// The beginning of a reference.
const REFERENCE: &str = "secret:";
/// Replaces each byte of a credential in a response.
const HIDDEN: u8 = b'*';

/// Where the value of a credential comes from.
#[derive(Debug, Clone)]
pub enum SendableValue {
    Shared(Arc<Renewable<String>>),
    PerUser(Arc<UserSecret>),
}

/// The credentials of one user for one request, by name.
pub(crate) type UserTokens = BTreeMap<String, UserToken>;

/// A credential that agents can send and not read.
#[derive(Clone)]
pub struct SendableSecret {
    pub value: SendableValue,
    /// The only header that can have it. In another header, a server could store it for later readers.
    pub header: Option<HeaderName>,
    /// The only parameter of the query that can contain it.
    pub query: Option<String>,
    /// The only field of a form or a JSON body that can contain it.
    pub field: Option<String>,
    /// The requests that can have it.
    pub to: Vec<HttpGrant>,
}

impl fmt::Debug for SendableSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SendableSecret")
            .field("header", &self.header)
            .field("to", &self.to)
            .finish_non_exhaustive()
    }
}

/// The credentials of a host, by name. All clones share them.
#[derive(Debug, Clone, Default)]
pub struct SendableSecrets(Arc<RwLock<BTreeMap<String, SendableSecret>>>);

impl SendableSecrets {
    /// Replaces all credentials. Returns the earlier ones.
    pub fn replace(
        &self,
        secrets: BTreeMap<String, SendableSecret>,
    ) -> BTreeMap<String, SendableSecret> {
        let mut own = self.0.write();
        std::mem::replace(&mut *own, secrets)
    }

    /// Reads these credentials again for later requests, because a server has refused them.
    pub(crate) async fn renew(&self, refused: &[Bytes], user: Option<&ActingUser>) {
        let all: Vec<_> = self
            .0
            .read()
            .values()
            .map(|secret| secret.value.clone())
            .collect();
        let is_refused = |value: &str| refused.iter().any(|sent| sent == value.as_bytes());
        for secret in all {
            match (secret, user) {
                (SendableValue::Shared(secret), _) => {
                    let value = secret.get();
                    if is_refused(&value) {
                        secret.renew(&value).await;
                    }
                }
                (SendableValue::PerUser(secret), Some(user)) => {
                    secret.expire(user, is_refused).await
                }
                (SendableValue::PerUser(_), None) => {}
            }
        }
    }

    /// Fetches the user's credentials for the server of a request. Those that the request lacks are needed to hide them in the
    /// response. `None` if there is nothing to fetch.
    pub(crate) fn fetch<B>(
        &self,
        request: &http::Request<B>,
        grants: &Grants,
        user: Option<ActingUser>,
    ) -> Option<impl Future<Output = Result<UserTokens, NoCredential>> + Send + use<B>> {
        let secrets = self.0.read();
        let wanted = |name: &String| {
            let SendableSecret {
                value: SendableValue::PerUser(secret),
                header,
                query,
                field,
                to,
            } = secrets.get(name)?
            else {
                return None;
            };
            let (facts, reference) = (facts(request), format!("{REFERENCE}{name}"));
            let refers = |value: &HeaderValue| in_header(value, &reference, "").is_some();
            let is_sent = to.iter().any(|to| to.matches(&facts))
                && (header
                    .iter()
                    .flat_map(|header| request.headers().get_all(header))
                    .any(refers)
                    || query.as_ref().is_some_and(|name| {
                        query::with_value(request.uri(), name, &reference, "").is_some()
                    })
                    || field.as_ref().is_some_and(|field| {
                        body::with_value(request, field, &reference, "").is_some()
                    }));
            to.iter()
                .any(|to| to.names_host(&facts))
                .then(|| (name.clone(), secret.clone(), is_sent))
        };
        let wanted: Vec<_> = grants.secrets.iter().filter_map(wanted).collect();
        (!wanted.is_empty()).then_some(async move {
            let mut tokens = UserTokens::new();
            for (name, secret, is_sent) in wanted {
                match secret.get(user.as_ref()).await {
                    Ok(token) => drop(tokens.insert(name, token)),
                    Err(lack) if is_sent => return Err(lack),
                    Err(_) => {}
                }
            }
            Ok(tokens)
        })
    }

    /// Replaces the references in a request. A reference that stays would reach the server as a text.
    ///
    /// Returns the granted credentials that the server may know, from this request or from another one. Responses of other
    /// servers stay unchanged: an agent could guess a credential and see what is hidden.
    ///
    /// # Errors
    /// The guest may not send one of them with this request.
    pub(crate) fn reveal<B>(
        &self,
        request: &mut http::Request<B>,
        grants: &Grants,
        tokens: &UserTokens,
    ) -> Result<Vec<Bytes>, String> {
        let secrets = self.0.read();
        let granted = secrets
            .iter()
            .filter(|(name, _)| grants.secrets.contains(name));
        let facts = facts(request);
        let (mut values, mut sent) = (Vec::new(), Vec::new());
        for (name, secret) in granted {
            let (credential, used) = secret.values(name, tokens);
            let is_for_server = secret.to.iter().any(|to| to.names_host(&facts));
            if is_for_server {
                // A server may repeat the request, as in a link to the next page.
                let forms = |used: String| match secret.query.is_some() || secret.field.is_some() {
                    true => Vec::from_iter(spellings(&used)),
                    false => vec![used],
                };
                values.extend(used.into_iter().flat_map(forms).map(Bytes::from));
            }
            let checked = match credential {
                _ if !secret.to.iter().any(|to| to.matches(&facts)) => Err(format!(
                    "{facts} may not have the secret {name}; allow it with `to` in [secret.{name}]"
                )),
                None => Err(format!("[secret.{name}] has just been changed")),
                Some(credential) => Ok(credential),
            };
            let in_query = secret.put_into_query(request, name, &checked)?;
            let in_headers = secret.put_into_headers(request, name, &checked, &mut values)?;
            // Some clients send a key in two places, and the service reads one of them.
            if secret.put_into_body(request, name, &checked)? || in_headers {
                sent.push(name);
            } else if is_for_server && !in_query {
                body::check_absent(request, name)?;
            }
        }
        check_headers(request, &secrets, grants)?;
        secrets
            .iter()
            .filter(|(name, secret)| {
                let is_for_its_server = secret.to.iter().any(|to| to.names_host(&facts));
                let is_meant_as_key = is_for_its_server || query::is_value(request.uri(), name);
                secret.query.is_some() || (grants.secrets.contains(name) && is_meant_as_key)
            })
            .filter(|(name, _)| !sent.contains(name))
            .try_for_each(|(name, _)| query::check_absent(request.uri(), name))?;
        if !values.is_empty() {
            // The credential could not be found in a compressed response or in a part of one.
            let headers = request.headers_mut();
            headers.remove(RANGE);
            headers.insert(ACCEPT_ENCODING, HeaderValue::from_static("identity"));
        }
        Ok(values)
    }

    /// True if a streamed request has to wait for its [`WholeBody`], because a credential may belong into it.
    pub(crate) fn need_body<B>(&self, request: &http::Request<B>, grants: &Grants) -> bool {
        let secrets = self.0.read();
        let is_for_body = |secret: &SendableSecret| {
            secret.field.is_some() && secret.to.iter().any(|to| to.names_host(&facts(request)))
        };
        let mut granted = grants.secrets.iter().filter_map(|name| secrets.get(name));
        granted.any(is_for_body) && body::is_awaited(request)
    }
}

/// A credential, or the reason why a request may not have it.
type Checked = Result<String, String>;

/// Each `put` function replaces the reference to the secret `name` in one place, and returns whether it has found one.
impl SendableSecret {
    /// The credential, and the values that a server may still know.
    fn values(&self, name: &str, tokens: &UserTokens) -> (Option<String>, Vec<String>) {
        match &self.value {
            SendableValue::Shared(shared) => (
                Some(String::clone(&shared.get())),
                shared
                    .used()
                    .iter()
                    .map(|used| String::clone(used))
                    .collect(),
            ),
            SendableValue::PerUser(_) => tokens
                .get(name)
                .cloned()
                .map(|token| (Some(token.value), token.used))
                .unwrap_or_default(),
        }
    }

    fn put_into_query<B>(
        &self,
        request: &mut http::Request<B>,
        name: &str,
        credential: &Checked,
    ) -> Result<bool, String> {
        let uri = replaced(name, credential, |reference, value| {
            query::with_value(request.uri(), self.query.as_ref()?, reference, value)
        })?;
        Ok(uri.map(|uri| *request.uri_mut() = uri).is_some())
    }

    fn put_into_body<B>(
        &self,
        request: &mut http::Request<B>,
        name: &str,
        credential: &Checked,
    ) -> Result<bool, String> {
        let body = replaced(name, credential, |reference, value| {
            body::with_value(&*request, self.field.as_ref()?, reference, value)
        })?;
        let put = |body: String| request.extensions_mut().insert(WholeBody(body.into()));
        Ok(body.map(put).is_some())
    }

    /// Adds an encoded login to `hidden`.
    fn put_into_headers<B>(
        &self,
        request: &mut http::Request<B>,
        name: &str,
        credential: &Checked,
        hidden: &mut Vec<Bytes>,
    ) -> Result<bool, String> {
        let mut is_found = false;
        let headers = request.headers_mut().iter_mut();
        for (_, value) in headers.filter(|(own, _)| Some(*own) == self.header.as_ref()) {
            let revealed = replaced(name, credential, |reference, real| {
                in_header(value, reference, real)
            })?;
            let Some(revealed) = revealed else { continue };
            let mut header = HeaderValue::from_str(&revealed)
                .map_err(|_| format!("no header can have the secret {name}"))?;
            header.set_sensitive(true);
            *value = header;
            let login = basic::encoded(&revealed).map(|login| login.trim_end_matches('='));
            hidden.extend(
                login
                    .filter(|login| !login.is_empty())
                    .map(|login| Bytes::from(login.to_owned())),
            );
            is_found = true;
        }
        Ok(is_found)
    }
}

/// What `replace` makes of the reference to the secret `name` and of its value. `None` if it finds no reference.
///
/// # Errors
/// It finds one, and the request may not have the credential.
fn replaced<T>(
    name: &str,
    credential: &Checked,
    replace: impl FnOnce(&str, &str) -> Option<T>,
) -> Result<Option<T>, String> {
    let value = credential.as_deref().unwrap_or_default();
    match (replace(&format!("{REFERENCE}{name}"), value), credential) {
        (Some(_), Err(why)) => Err(why.clone()),
        (revealed, _) => Ok(revealed),
    }
}

/// The text of a header with `credential` in the place of `reference`, if it has one.
fn in_header(value: &HeaderValue, reference: &str, credential: &str) -> Option<String> {
    let text = value.to_str().unwrap_or_default();
    with_value(text, reference, credential)
        .or_else(|| basic::with_value(text, reference, credential))
}

/// Fails if a header still refers to a secret.
fn check_headers<B>(
    request: &http::Request<B>,
    secrets: &BTreeMap<String, SendableSecret>,
    grants: &Grants,
) -> Result<(), String> {
    // A replaced header is sensitive, and may have a credential that looks like a reference.
    let headers = request.headers().iter();
    for (header, value) in headers.filter(|(_, value)| !value.is_sensitive()) {
        let text = value.to_str().unwrap_or_default();
        // A real login can have the user `secret`, so only a known name counts in it.
        let in_login = || {
            let mut names = secrets.keys().map(String::as_str);
            basic::encoded(text)?;
            names.find(|name| basic::with_value(text, &format!("{REFERENCE}{name}"), "").is_some())
        };
        let Some(name) = referenced(text).or_else(in_login) else {
            continue;
        };
        return Err(match secrets.get(name) {
            Some(secret) if grants.secrets.iter().any(|granted| granted == name) => {
                let place = match (&secret.header, &secret.query) {
                    (Some(own), _) => format!("the header {own}"),
                    (None, Some(_)) => "the query".to_owned(),
                    (None, None) => "the body".to_owned(),
                };
                format!(
                    "the secret {name} can be only in {place}, not in {header}; change `header` in [secret.{name}]"
                )
            }
            _ => format!(
                "the header {header} has a reference to the secret {name}, which is not granted; allow it with: \
                 secrets = [\"{name}\"]"
            ),
        });
    }
    Ok(())
}

fn facts<B>(request: &http::Request<B>) -> CallFacts {
    let uri = request.uri();
    let authority = uri.authority().map(http::uri::Authority::as_str);
    let path = uri.path_and_query().map(http::uri::PathAndQuery::as_str);
    request_facts(request.method().as_str(), uri.scheme_str(), authority, path)
}

/// The name in the first reference of a text.
fn referenced(text: &str) -> Option<&str> {
    let is_part = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
    let (before, after) = text.split_once(REFERENCE)?;
    let end = after.find(|c| !is_part(c)).unwrap_or(after.len());
    let name = after.get(..end)?;
    (!name.is_empty() && !before.ends_with(is_part)).then_some(name)
}

/// Replaces a reference in a text. `None` if the text does not have it as a whole word.
fn with_value(text: &str, reference: &str, value: &str) -> Option<String> {
    let is_part = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
    let place = text.match_indices(reference).find(|(start, _)| {
        let (before, rest) = text.split_at(*start);
        let after = rest.get(reference.len()..).unwrap_or_default();
        !before.ends_with(is_part) && !after.starts_with(is_part)
    });
    let (start, _) = place?;
    let (before, rest) = text.split_at(start);
    let after = rest.get(reference.len()..).unwrap_or_default();
    Some(format!("{before}{value}{after}"))
}

/// Hides the credentials in a response.
pub(crate) fn hide(
    mut response: http::Response<WasiBody>,
    secrets: Vec<Bytes>,
) -> http::Response<WasiBody> {
    if secrets.is_empty() {
        return response;
    }
    for value in response.headers_mut().values_mut() {
        let mut hider = Hider::new(secrets.clone());
        hider.held.extend_from_slice(value.as_bytes());
        let hidden = hider.take_all();
        if hidden != value.as_bytes() {
            *value =
                HeaderValue::from_bytes(&hidden).unwrap_or_else(|_| HeaderValue::from_static("*"));
        }
    }
    response.map(|body| {
        let parts = stream::unfold(Some((body, Hider::new(secrets))), next_part);
        StreamBody::new(parts).boxed_unsync()
    })
}

type BodyPart = Result<Frame<Bytes>, wasmtime_wasi_http::Error>;

/// Reads the next part of a body, without credentials. Trailers are left out.
async fn next_part(
    state: Option<(WasiBody, Hider)>,
) -> Option<(BodyPart, Option<(WasiBody, Hider)>)> {
    let (mut body, mut hider) = state?;
    loop {
        match body.frame().await {
            Some(Ok(frame)) => {
                let Ok(data) = frame.into_data() else {
                    continue;
                };
                hider.held.extend_from_slice(&data);
                let ready = hider.take_ready();
                if !ready.is_empty() {
                    return Some((Ok(Frame::data(ready)), Some((body, hider))));
                }
            }
            Some(Err(error)) => return Some((Err(error), None)),
            None => {
                let rest = hider.take_all();
                return (!rest.is_empty()).then(|| (Ok(Frame::data(rest)), None));
            }
        }
    }
}

/// Hides credentials in data that arrives in parts.
#[derive(Debug)]
struct Hider {
    secrets: Vec<Bytes>,
    /// The data that was not passed on yet, unchanged.
    held: BytesMut,
    /// The number of bytes in `held` that are the end of a credential.
    covered: usize,
}

impl Hider {
    fn new(secrets: Vec<Bytes>) -> Self {
        Self {
            secrets,
            held: BytesMut::new(),
            covered: 0,
        }
    }

    /// Returns the data, except the last bytes, which could be a part of a credential. Their number depends only on the
    /// data's line breaks. Otherwise an agent could find out a credential letter by letter, if the server repeats its guesses.
    fn take_ready(&mut self) -> Bytes {
        let longest = self.secrets.iter().map(Bytes::len).max();
        let last = longest.unwrap_or_default().saturating_sub(1);
        // A streamed event ends with a line break, and must not wait for the next one.
        let is_line = self.secrets.iter().all(|secret| !secret.contains(&b'\n'));
        let lines = self.held.iter().rposition(|byte| is_line && *byte == b'\n');
        let lines = lines.map_or(0, |place| place + 1);
        self.take(self.held.len().saturating_sub(last).max(lines))
    }

    /// Returns all data.
    fn take_all(&mut self) -> Bytes {
        self.take(self.held.len())
    }

    fn take(&mut self, count: usize) -> Bytes {
        let mut is_hidden = vec![false; self.held.len()];
        let mut cover = |from: usize, length: usize| {
            if let Some(part) = is_hidden.get_mut(from..from + length) {
                part.fill(true);
            }
        };
        cover(0, self.covered);
        for secret in &self.secrets {
            let parts = self.held.windows(secret.len()).enumerate();
            for (start, _) in parts.filter(|(_, part)| part == secret) {
                cover(start, secret.len());
            }
        }
        let rest = is_hidden.get(count..).unwrap_or_default();
        self.covered = rest.iter().take_while(|hidden| **hidden).count();
        let mut ready = self.held.split_to(count);
        for (byte, _) in ready
            .iter_mut()
            .zip(&is_hidden)
            .filter(|(_, hidden)| **hidden)
        {
            *byte = HIDDEN;
        }
        ready.freeze()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasmtime_wasi_http::Error;

    #[test]
    fn whole_lines_are_not_held_back() {
        for (secret, ready) in [("canary-4711", "*********** a\n"), ("canary-4711 a\nb", "")] {
            let mut hider = Hider::new(vec![secret.into()]);
            hider.held.extend_from_slice(b"canary-4711 a\n");
            assert_eq!(hider.take_ready(), ready);
        }
    }

    fn secrets() -> SendableSecrets {
        let secrets = SendableSecrets::default();
        let secret = SendableSecret {
            value: SendableValue::Shared(Arc::new(Renewable::fixed("canary-4711".to_owned()))),
            header: Some(http::header::AUTHORIZATION),
            query: None,
            field: None,
            to: vec!["* https://api.example.com/v1/".parse().expect("a place")],
        };
        secrets.replace([("api".to_owned(), secret)].into());
        secrets
    }

    #[test]
    fn a_secret_leaves_only_with_a_grant_and_only_to_its_places() {
        let granted = Grants {
            secrets: vec!["api".to_owned()],
            ..Grants::default()
        };
        let reveal = |url: &str, name: &str, header: &str, grants: &Grants| {
            let request = http::Request::get(url).header(name, header);
            let mut request = request.body(()).expect("a request");
            secrets().reveal(&mut request, grants, &UserTokens::new())?;
            Ok::<_, String>(request.headers()[name].to_str().expect("text").to_owned())
        };
        let url = "https://api.example.com/v1/user";
        let sent = |name: &str, header: &str, grants: &Grants| reveal(url, name, header, grants);
        let auth = "authorization";
        assert_eq!(
            sent(auth, "Bearer secret:api", &granted).unwrap(),
            "Bearer canary-4711"
        );
        for (name, header) in [(auth, "Bearer my-secret:api"), ("x-note", "a secret: none")] {
            assert_eq!(sent(name, header, &granted).unwrap(), header);
        }
        for (name, header, grants, why) in [
            (
                auth,
                "Bearer secret:api",
                &Grants::default(),
                "secrets = [\"api\"]",
            ),
            (auth, "Bearer secret:api2", &granted, "secrets = [\"api2\"]"),
            (
                "x-note",
                "secret:api",
                &granted,
                "only in the header authorization",
            ),
        ] {
            let error = sent(name, header, grants).unwrap_err();
            assert!(error.contains(why), "{error}");
        }
        for other in [
            "https://api.example.com/v2/",
            "http://api.example.com/v1/",
            "https://example.com/v1/",
            "https://api.example.com:444/v1/",
        ] {
            let error = reveal(other, auth, "secret:api", &granted).unwrap_err();
            assert!(
                error.contains("[secret.api]") && !error.contains("canary"),
                "{error}"
            );
        }
    }

    #[test]
    fn a_reference_in_the_address_is_refused_only_where_it_stands_for_the_key() {
        let granted = Grants {
            secrets: vec!["api".to_owned()],
            ..Grants::default()
        };
        let url = "https://api.example.com/v1/user?key=secret:api";
        let address = |url: &str, header: &str, grants: &Grants| {
            let request = http::Request::get(url).header("authorization", header);
            let mut request = request.body(()).expect("a request");
            secrets().reveal(&mut request, grants, &UserTokens::new())?;
            Ok::<_, String>(request.uri().to_string())
        };
        assert_eq!(address(url, "Bearer secret:api", &granted).unwrap(), url);
        assert_eq!(address(url, "", &Grants::default()).unwrap(), url);
        for text in [
            "https://search.example/?q=what+is+secret:api",
            "https://api.example.com/v1/secret:api-docs",
        ] {
            assert_eq!(address(text, "", &granted).unwrap(), text);
        }
        address("https://other.example/?key=secret:api", "", &granted).unwrap_err();
        let error = address(url, "", &granted).unwrap_err();
        assert!(error.contains("query = \"key\""), "{error}");
    }

    #[test]
    fn a_secret_is_hidden_in_all_responses_of_its_server() {
        let grants = Grants {
            secrets: vec!["api".to_owned()],
            ..Grants::default()
        };
        let hidden = |url: &str| {
            let mut request = http::Request::get(url).body(()).expect("a request");
            secrets()
                .reveal(&mut request, &grants, &UserTokens::new())
                .expect("a request")
                .len()
        };
        assert_eq!(hidden("https://api.example.com/log"), 1);
        assert_eq!(hidden("http://api.example.com:8080/"), 1);
        assert_eq!(hidden("https://example.com/"), 0);
    }

    #[tokio::test]
    async fn secrets_in_a_response_are_hidden_even_if_they_come_in_parts() {
        let text = b"canary-4711 or canary-47, 4711-x and 4711-";
        let secrets = ["canary-4711", "4711-x"].map(|text| Bytes::from_static(text.as_bytes()));
        for size in 1..=text.len() {
            let parts = text.chunks(size).map(Bytes::copy_from_slice);
            let parts: Vec<Result<_, Error>> = parts.map(|part| Ok(Frame::data(part))).collect();
            let body = StreamBody::new(stream::iter(parts)).boxed_unsync();
            let response = http::Response::builder().header("x-key", "canary-4711");
            let response = response.body(body).expect("a response");
            let hidden = hide(response, secrets.to_vec());
            assert_eq!(hidden.headers()["x-key"], "***********");
            let body = hidden.into_body().collect().await.expect("a body");
            let expected = b"*********** or canary-47, ****** and 4711-";
            assert_eq!(&body.to_bytes()[..], expected, "{size}");
        }
        // The text does not change when data is passed on.
        for text in [b"canary-47 and canary-4711", b"nothing that is a secret!"] {
            let mut hider = Hider::new(secrets.to_vec());
            hider.held.extend_from_slice(text);
            assert_eq!(hider.take_ready().len(), text.len() - 10);
        }
    }
}
