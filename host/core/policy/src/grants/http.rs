//! Grants of outgoing HTTP requests: `"GET example.com/v1"`.
//!
//! ```text
//! METHOD [scheme://]host[:port]/path
//! ```
//!
//! * The method is in upper case, or `*` for every method.
//! * A grant without a scheme covers only https. For a loopback address, it covers http too.
//! * A host is a name, an IPv4 address, an IPv6 address in brackets, or `*.name`. The last form
//!   covers names with one or more labels before `name`. It never covers `name` itself or an
//!   address.
//! * A path is a prefix that ends at the boundary of a segment: `/v1` covers `/v1`, `/v1/x` and
//!   `/v1?q`, but not `/v10`. `/v1/` covers `/v1/` and all paths below it, but not `/v1`.
//!
//! Conditions on the URL can follow, as in `"GET *.example.com/ if url from event"`. Their arguments are `url`,
//! `host`, `path` and the fields of `query`.
//!
//! The table form `{ request = "POST example.com/v1", on-unknown = "repeat" }` also sets the
//! handling of a request with an unknown outcome. Without this setting, the method decides.

mod reach;

pub(super) use reach::{LOOPBACK, readings};

use super::capability::OnUnknown;
use super::conditional::ConditionalGrant;
use super::conditions::{ConditionError, Conditions};
use super::evidence::Spelling;
use super::legacy::Edition;
use crate::classifier::{
    CallFacts, ENCODED_SLASH, UrlHost, host_of, method_of, origin, path_of, port_of,
};
use serde::de::value::MapAccessDeserializer;
use serde::de::{Error as _, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;
use thiserror::Error;

/// Why a text is not a grant of outgoing HTTP requests.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum HttpGrantError {
    /// The space between the method and the rest is missing.
    #[error("write METHOD host/path, as in GET example.com/")]
    Form,
    /// No request can have this method.
    #[error(
        "the method {method:?} can match nothing: {why}; use upper case, as in GET, or * for any"
    )]
    Method {
        /// The method in the grant.
        method: String,
        /// The reason.
        why: &'static str,
    },
    /// No request can have this scheme.
    #[error("the scheme {scheme:?} can match nothing: only http:// and https:// are sent")]
    Scheme {
        /// The scheme in the grant.
        scheme: String,
    },
    /// The path is missing.
    #[error("the grant has no path: end it in / for the whole host, as in GET example.com/")]
    NoPath,
    /// No request can have this host.
    #[error("the host {host:?} can match nothing: {why}")]
    Host {
        /// The host in the grant.
        host: String,
        /// The reason.
        why: &'static str,
    },
    /// No request can have this port.
    #[error("the port {port:?} can match nothing: {why}")]
    Port {
        /// The port in the grant.
        port: String,
        /// The reason.
        why: &'static str,
    },
    /// No request can have this path.
    #[error("the path {path:?} can match nothing: {why}")]
    Path {
        /// The path in the grant.
        path: String,
        /// The reason.
        why: &'static str,
    },
    /// The conditions are invalid.
    #[error(transparent)]
    Condition(#[from] ConditionError),
}

/// The hosts that a grant covers.
#[derive(Debug, Clone, PartialEq, Eq)]
enum HostPattern {
    One(UrlHost),
    /// All names that end with a dot and this name.
    Below(String),
}

/// The permission to send requests with one method to one host below one path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpGrant {
    /// `None` for every method.
    method: Option<String>,
    /// `None` if the text has none.
    scheme: Option<String>,
    hosts: HostPattern,
    /// `None` for the default port of the scheme.
    port: Option<u16>,
    /// A normalised prefix.
    path: String,
    conditions: Conditions,
    /// `None` if the method decides.
    on_unknown: Option<OnUnknown>,
    pub(super) edition: Edition,
}

/// True for the arguments of a request that lie in its path.
pub(super) fn is_in_path(argument: &[String]) -> bool {
    argument
        .first()
        .is_some_and(|name| name == "path" || name == "segment")
}

impl HttpGrant {
    /// The scheme that it allows. `None` for both.
    fn allowed_scheme(&self) -> Option<&str> {
        let needs_tls = self.edition == Edition::Current && !self.is_loopback();
        self.scheme.as_deref().or(needs_tls.then_some("https"))
    }

    /// This grant for plain HTTP, if it allows only HTTPS without saying so.
    #[must_use]
    pub fn with_plain_scheme(&self) -> Option<Self> {
        (self.scheme.is_none() && !self.is_loopback()).then(|| Self {
            scheme: Some("http".to_owned()),
            ..self.clone()
        })
    }

    /// The port, unless it is the default of the scheme.
    #[must_use]
    pub const fn port(&self) -> Option<u16> {
        self.port
    }

    /// The operator's setting for a request with an unknown outcome; `None` without a setting.
    #[must_use]
    pub const fn on_unknown(&self) -> Option<OnUnknown> {
        self.on_unknown
    }

    /// The same grant with another setting for unknown outcomes.
    #[must_use]
    pub(super) fn with_on_unknown(self, on_unknown: Option<OnUnknown>) -> Self {
        Self { on_unknown, ..self }
    }

    /// Whether this grant covers programs on the machine that sends the request.
    #[must_use]
    pub fn is_loopback(&self) -> bool {
        match &self.hosts {
            HostPattern::One(UrlHost::V4(address)) => address.is_loopback(),
            HostPattern::One(UrlHost::V6(address)) => {
                IpAddr::V6(*address).to_canonical().is_loopback()
            }
            HostPattern::One(UrlHost::Name(name)) => name == "localhost",
            HostPattern::Below(_) => false,
        }
    }

    /// Whether this grant names the host of a request.
    #[must_use]
    pub fn names_host(&self, facts: &CallFacts) -> bool {
        matches!(facts, CallFacts::Http { host, .. } if self.hosts.matches(host))
    }

    /// Whether this grant covers a request with these facts, if its conditions hold.
    #[must_use]
    pub fn matches(&self, facts: &CallFacts) -> bool {
        let CallFacts::Http {
            method,
            scheme,
            host,
            port,
            path,
            ..
        } = facts
        else {
            return false;
        };
        let default_port = if scheme == "http" { 80 } else { 443 };
        self.method.as_ref().is_none_or(|m| m == method)
            && self.allowed_scheme().is_none_or(|own| own == scheme)
            && self.hosts.matches(host)
            && self.port.unwrap_or(default_port) == *port
            && is_under(path.split('?').next().unwrap_or_default(), &self.path)
    }
}

impl ConditionalGrant for HttpGrant {
    const SPELLING: Spelling = Spelling::Exact;

    fn conditions(&self) -> &Conditions {
        &self.conditions
    }

    fn with_conditions(self, conditions: Conditions) -> Self {
        Self { conditions, ..self }
    }
}

impl HostPattern {
    fn matches(&self, host: &str) -> bool {
        match self {
            Self::One(one) => one.to_string() == host,
            Self::Below(name) => {
                let below = host
                    .strip_suffix(name.as_str())
                    .and_then(|rest| rest.strip_suffix('.'));
                below.is_some_and(|rest| !rest.is_empty())
                    && matches!(host_of(host), Ok(UrlHost::Name(_)))
            }
        }
    }
}

/// An encoded slash needs a prefix that covers the whole server, or that contains this slash.
fn is_under(path: &str, prefix: &str) -> bool {
    match path.strip_prefix(prefix) {
        Some(rest) if prefix != "/" && rest.contains(ENCODED_SLASH) => false,
        Some(rest) => rest.is_empty() || prefix.ends_with('/') || rest.starts_with('/'),
        None => false,
    }
}

impl FromStr for HttpGrant {
    type Err = HttpGrantError;

    fn from_str(text: &str) -> Result<Self, HttpGrantError> {
        let (text, mut conditions) = Conditions::split(text)?;
        conditions.widen(is_in_path);
        let (method, url) = text.split_once(' ').ok_or(HttpGrantError::Form)?;
        let (scheme, target) = match url.split_once("://") {
            Some((scheme, target)) if !scheme.contains('/') => (Some(scheme), target),
            Some(_) | None => (None, url),
        };
        if let Some(scheme) = scheme.filter(|s| !matches!(*s, "http" | "https")) {
            return Err(HttpGrantError::Scheme {
                scheme: scheme.to_owned(),
            });
        }
        let slash = target.find('/').ok_or(HttpGrantError::NoPath)?;
        let (authority, path) = target.split_at(slash);
        let (hosts, port) = hosts_and_port(authority)?;
        let method = method_or_any(method)?;
        let path = prefix(path)?;
        Ok(Self {
            method,
            scheme: scheme.map(str::to_owned),
            hosts,
            port,
            path,
            conditions,
            on_unknown: None,
            edition: Edition::Current,
        })
    }
}

fn method_or_any(method: &str) -> Result<Option<String>, HttpGrantError> {
    if method == "*" {
        return Ok(None);
    }
    method_of(method)
        .map(Some)
        .map_err(|why| HttpGrantError::Method {
            method: method.to_owned(),
            why,
        })
}

fn hosts_and_port(authority: &str) -> Result<(HostPattern, Option<u16>), HttpGrantError> {
    let end = authority
        .rfind(']')
        .map_or_else(|| authority.find(':'), |end| Some(end + 1));
    let (host, port) = authority.split_at(end.unwrap_or(authority.len()));
    let port = match port.strip_prefix(':') {
        Some(digits) => Some(port_of(digits).map_err(|why| HttpGrantError::Port {
            port: digits.to_owned(),
            why,
        })?),
        None if port.is_empty() => None,
        None => {
            let why = "only : and a port may follow the ] of an address";
            return Err(HttpGrantError::Host {
                host: authority.to_owned(),
                why,
            });
        }
    };
    Ok((hosts(host)?, port))
}

fn hosts(text: &str) -> Result<HostPattern, HttpGrantError> {
    let wrong = |why| HttpGrantError::Host {
        host: text.to_owned(),
        why,
    };
    let Some(name) = text.strip_prefix("*.") else {
        if text.contains('*') {
            return Err(wrong(
                "name the host, or write *.name for all hosts below a name",
            ));
        }
        let host = host_of(text).map_err(wrong)?;
        if is_unreachable(&host) {
            return Err(wrong("nothing can be reached at this address"));
        }
        return Ok(HostPattern::One(host));
    };
    match host_of(name).map_err(wrong)? {
        UrlHost::Name(name) => Ok(HostPattern::Below(name)),
        UrlHost::V4(_) | UrlHost::V6(_) => Err(wrong("an address cannot have names below it")),
    }
}

/// Whether the host is an address that no connection can reach, or that stands for another address.
fn is_unreachable(host: &UrlHost) -> bool {
    let address: IpAddr = match host {
        UrlHost::Name(_) => return false,
        UrlHost::V4(address) => (*address).into(),
        UrlHost::V6(address) => (*address).into(),
    };
    super::egress::is_never_dialled(address)
}

fn prefix(path: &str) -> Result<String, HttpGrantError> {
    let wrong = |why| HttpGrantError::Path {
        path: path.to_owned(),
        why,
    };
    if path.contains('?') {
        return Err(wrong("a grant covers every query; leave the query out"));
    }
    if path.contains('*') {
        return Err(wrong("a path is always a prefix; leave the * out"));
    }
    path_of(path).map_err(wrong)
}

impl fmt::Display for HttpGrant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ", self.method.as_deref().unwrap_or("*"))?;
        if let Some(scheme) = &self.scheme {
            write!(f, "{scheme}://")?;
        }
        match &self.hosts {
            HostPattern::One(host) => write!(f, "{host}")?,
            HostPattern::Below(name) => write!(f, "*.{name}")?,
        }
        if let Some(port) = self.port {
            write!(f, ":{port}")?;
        }
        write!(f, "{}{}", self.path, self.conditions)
    }
}

impl Serialize for HttpGrant {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.on_unknown {
            None => serializer.collect_str(self),
            on_unknown => HttpGrantTable {
                request: self.to_string(),
                on_unknown,
            }
            .serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for HttpGrant {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(HttpGrantVisitor)
    }
}

/// The table form of a grant.
#[derive(Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(super) struct HttpGrantTable {
    #[cfg_attr(feature = "schema", schemars(pattern(super::schema::REQUEST)))]
    request: String,
    /// Handling of a write with an unknown outcome: it is retried, it fails, or it waits for `manes answer`. By
    /// default, it fails, and only a request that reads is retried.
    on_unknown: Option<OnUnknown>,
}

/// Reads a string or a table. Unlike an untagged enum, it reports the part that is wrong.
struct HttpGrantVisitor;

impl<'de> Visitor<'de> for HttpGrantVisitor {
    type Value = HttpGrant;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a request as in \"GET example.com/\", or a table with request and on-unknown")
    }

    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<HttpGrant, E> {
        text.parse()
            .map_err(|error| E::custom(format_args!("{text:?}: {error}")))
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<HttpGrant, A::Error> {
        let HttpGrantTable {
            request,
            on_unknown,
        } = HttpGrantTable::deserialize(MapAccessDeserializer::new(map))?;
        let grant: HttpGrant = request
            .parse()
            .map_err(|error| A::Error::custom(format_args!("{request:?}: {error}")))?;
        Ok(HttpGrant {
            on_unknown,
            ..grant
        })
    }
}

/// The narrowest grant for a request. It covers the path of the request and all paths below it.
pub(super) fn suggestion(method: &str, scheme: &str, host: &str, port: u16, path: &str) -> String {
    let path = path.split('?').next().unwrap_or_default();
    // A grant cannot contain `*` in its path, so the suggestion covers the folder above, or else the whole server.
    let path = match path.split_once('*') {
        Some((plain, _)) => plain
            .rfind('/')
            .map(|slash| &plain[..=slash])
            .filter(|above| is_under(path, above))
            .unwrap_or("/"),
        None => path,
    };
    let origin = origin_with_scheme(scheme, host, port);
    format!("{method} {origin}{path}")
}

/// An origin without its port, if that is the usual one.
pub(super) fn origin_with_scheme(scheme: &str, host: &str, port: u16) -> String {
    match (scheme, port) {
        ("https", 443) => format!("https://{host}"),
        _ => origin(scheme, host, port),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::classifier::request_facts;
    use proptest::prelude::*;

    fn allows(grant: &str, method: &str, url: &str) -> bool {
        let (scheme, rest) = url.split_once("://").unwrap();
        let (authority, path) = rest.split_at(rest.find('/').unwrap());
        let facts = request_facts(method, Some(scheme), Some(authority), Some(path));
        grant.parse::<HttpGrant>().unwrap().matches(&facts)
    }

    #[test]
    fn a_grant_without_a_scheme_allows_plain_http_only_on_loopback() {
        for (url, expected) in [
            ("https://example.com/", true),
            ("http://example.com/", false),
            ("https://EXAMPLE.com:443/x?y", true),
            ("http://example.com:443/", false),
            ("https://example.com:80/", false),
            ("https://example.com:8443/", false),
            ("https://example.org/", false),
            ("https://www.example.com/", false),
            ("https://example.com.evil.com/", false),
        ] {
            assert_eq!(allows("GET example.com/", "GET", url), expected, "{url}");
        }
        for (host, expected) in [
            ("example.com", false),
            ("10.0.0.1", false),
            ("localhost", true),
            ("127.0.0.1", true),
            ("[::1]", true),
        ] {
            let (grant, url) = (format!("GET {host}:8080/"), format!("http://{host}:8080/"));
            assert_eq!(allows(&grant, "GET", &url), expected, "{host}");
        }
        assert!(allows(
            "GET example.com:8080/",
            "GET",
            "https://example.com:8080/"
        ));
        assert!(!allows(
            "GET example.com:8080/",
            "GET",
            "http://example.com/"
        ));
        assert!(allows(
            "GET http://127.0.0.1:8080/",
            "GET",
            "http://127.0.0.1:8080/a"
        ));
        assert!(!allows(
            "GET http://127.0.0.1:8080/",
            "GET",
            "https://127.0.0.1:8080/a"
        ));
        assert!(allows(
            "GET http://[::1]:8080/",
            "GET",
            "http://[0::1]:8080/a"
        ));
    }

    #[test]
    fn methods_are_exact() {
        assert!(!allows("GET example.com/", "POST", "https://example.com/"));
        assert!(!allows("GET example.com/", "HEAD", "https://example.com/"));
        assert!(allows("* example.com/", "DELETE", "https://example.com/"));
        assert!(!allows("* example.com/", "CONNECT", "https://example.com/"));
        assert!(!allows("* example.com/", "get", "https://example.com/"));
    }

    #[test]
    fn a_path_is_a_prefix_at_a_boundary() {
        for (path, bare, slash) in [
            ("/v1", true, false),
            ("/v1?q=/v2", true, false),
            ("/v1/", true, true),
            ("/v1/x/y", true, true),
            ("/%761/x", true, true),
            ("/v10", false, false),
            ("/v1x/", false, false),
            ("/V1", false, false),
            ("/v2?/v1/", false, false),
            ("/", false, false),
            ("/v1/../admin", false, false),
            ("/v1/%2e%2e/admin", false, false),
            ("/v1/..%2fadmin", false, false),
            ("/v1//../admin", false, false),
            ("/v1/..;/admin", false, false),
        ] {
            let url = format!("https://a.b{path}");
            assert_eq!(allows("GET a.b/v1", "GET", &url), bare, "{path}");
            assert_eq!(allows("GET a.b/v1/", "GET", &url), slash, "{path}");
        }
    }

    #[test]
    fn a_wildcard_is_names_below_a_name() {
        for (host, expected) in [
            ("a.example.com", true),
            ("a.b.example.com", true),
            ("example.com", false),
            ("aexample.com", false),
            (".example.com", false),
            ("a.example.com.", false),
            ("127.0.0.1", false),
            ("a.example.com@evil.com", false),
        ] {
            assert_eq!(
                allows("GET *.example.com/", "GET", &format!("https://{host}/")),
                expected,
                "{host}"
            );
        }
    }

    #[test]
    fn a_grant_that_can_match_nothing_is_an_error_that_helps() {
        for (text, part) in [
            ("example.com/", "METHOD host/path"),
            ("get example.com/", "upper case"),
            ("CONNECT example.com/", "CONNECT opens a tunnel"),
            (" example.com/", "upper case"),
            ("GET example.com", "end it in /"),
            ("GET /path", "names no host"),
            ("GET https:///path", "names no host"),
            ("GET example.com:/", "port \"\" can match nothing"),
            ("GET example.com:99999/", "1 to 65535"),
            ("GET ftp://example.com/", "only http:// and https://"),
            (
                "GET user@example.com/",
                "neither a plain name nor an address",
            ),
            ("GET example.com./", "ends in a dot"),
            ("GET bücher.example/", "xn--"),
            ("GET 127.1/", "not a plain IPv4 address"),
            ("GET 0.0.0.0/", "nothing can be reached"),
            ("GET [::ffff:127.0.0.1]/", "IPv4 address in IPv6 notation"),
            ("GET [::1]@80/", "only : and a port may follow"),
            ("GET [::1]evil.com/", "only : and a port may follow"),
            ("GET */", "*.name"),
            ("GET a.*.com/", "*.name"),
            ("GET *.127.0.0.1/", "cannot have names below it"),
            ("GET example.com/v1*", "leave the * out"),
            ("GET example.com/?q", "leave the query out"),
            ("GET example.com/a/../b", ".. segments"),
            ("GET  example.com/", "neither a plain name"),
            ("GET example.com/ ", "percent-encoded"),
        ] {
            let error = text.parse::<HttpGrant>().unwrap_err().to_string();
            assert!(error.contains(part), "{text:?}: {error}");
        }
    }

    #[test]
    fn a_grant_is_written_as_it_is_read() {
        for text in [
            "GET example.com/",
            "* http://[::1]:80/v1/",
            "POST https://*.a.b/x",
            "GET 10.0.0.1:1/",
        ] {
            let json = serde_json::to_string(text).unwrap();
            let grant: HttpGrant = serde_json::from_str(&json).unwrap();
            assert_eq!(serde_json::to_string(&grant).unwrap(), json);
        }
        let error = serde_json::from_str::<HttpGrant>("\"GET example.com\"")
            .unwrap_err()
            .to_string();
        assert!(
            error.starts_with("\"GET example.com\": the grant has no path"),
            "{error}"
        );
    }

    proptest! {
        #[test]
        fn a_suggestion_allows_exactly_what_was_denied(
            method in "(GET|POST|M-SEARCH)",
            scheme in "https?",
            authority in "([a-z]{1,5}\\.[a-z]{2,3}|10\\.0\\.0\\.[1-9]|\\[fd00::[1-9]\\])(:[1-9][0-9]{0,3})?",
            path in "(/([a-zA-Z%20:;@=-]{1,2}|\\*|%2F){0,3}){0,4}(\\?[a-z*]{0,4})?",
        ) {
            let facts = request_facts(&method, Some(&scheme), Some(&authority), Some(&path));
            if let CallFacts::Http { method, scheme, host, port, path, .. } = &facts {
                let grant: HttpGrant = suggestion(method, scheme, host, *port, path).parse().unwrap();
                prop_assert!(grant.matches(&facts), "{} {:?}", grant, facts);
                let elsewhere = request_facts(method, Some(scheme), Some("other.example"), Some(path));
                prop_assert!(!grant.matches(&elsewhere));
            }
        }
    }
}
