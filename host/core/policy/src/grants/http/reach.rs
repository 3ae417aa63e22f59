//! The requests that a restriction covers, and comparisons between the addresses of two rules.

use super::{HostPattern, HttpGrant, is_under};
use crate::classifier::{CallFacts, ENCODED_SLASH, STAND_IN, nested_fields};
use crate::grants::conditional::{numbered, request_arguments};
use crate::percent;
use serde_json::{Value as Json, json};

/// The names of this machine. A restriction on one of them covers all.
pub(in crate::grants) const LOOPBACK: [&str; 3] = ["localhost", "127.0.0.1", "[::1]"];

impl HttpGrant {
    /// Whether a server may take a request for one to this address. A grant has to err on the narrow side, and a restriction on the wide one.
    pub(in crate::grants) fn resembles(&self, facts: &CallFacts) -> bool {
        let CallFacts::Http {
            method,
            host,
            port,
            path,
            ..
        } = facts
        else {
            return false;
        };
        self.method
            .as_ref()
            .is_none_or(|own| own == method || (own == "GET" && method == "HEAD"))
            && self.hosts.matches(host)
            && self.port.is_none_or(|own| own == *port)
            && may_be_under(path, &self.path)
    }

    /// Whether this grant covers every request of another one.
    pub(in crate::grants) fn includes(&self, other: &Self) -> bool {
        (self.method.is_none() || self.method == other.method)
            && (self.allowed_scheme()).is_none_or(|own| other.allowed_scheme() == Some(own))
            && self.hosts.includes(&other.hosts)
            && (self.port == other.port
                || self.port.or(other.usual_port()) == other.port.or(other.usual_port()))
            && is_under(&other.path, &self.path)
    }

    /// The requests of a grant that this restriction covers.
    pub(in crate::grants) fn part_of(&self, grant: &Self) -> Option<Self> {
        let mut part = grant.clone();
        match (&self.method, &grant.method) {
            (Some(one), Some(other)) if one != other => return None,
            (method, None) => part.method.clone_from(method),
            _ => {}
        }
        match (self.port, grant.port.or(grant.usual_port())) {
            (None, _) => {}
            (Some(port @ (80 | 443)), None) => {
                part.scheme = Some(if port == 80 { "http" } else { "https" }.to_owned())
            }
            (one, other) if one != other => return None,
            _ => {}
        }
        let is_local = |own: &Self| LOOPBACK.iter().any(|name| own.hosts.matches(name));
        if !(self.hosts.includes(&grant.hosts) || (is_local(self) && is_local(grant))) {
            part.hosts = grant
                .hosts
                .includes(&self.hosts)
                .then(|| self.hosts.clone())?;
        }
        if !may_be_under(&grant.path, &self.path) {
            part.path = may_be_under(&self.path, &grant.path).then(|| self.path.clone())?;
        }
        Some(part)
    }

    /// Whether a restriction covers an address of this grant, with any method.
    pub(in crate::grants) fn is_near(&self, restriction: &Self) -> bool {
        let any = Self {
            method: None,
            ..self.clone()
        };
        restriction.part_of(&any).is_some()
    }

    /// Whether a `POST` under a grant can name the method of this restriction in its place.
    pub(in crate::grants) fn may_be_named_by(&self, grant: &Self) -> bool {
        matches!(self.method.as_deref(), Some("PUT" | "PATCH" | "DELETE"))
            && grant.method.as_deref() == Some("POST")
            && grant.is_near(self)
    }

    pub(in crate::grants) fn has_path_of(&self, other: &Self) -> bool {
        self.path == other.path
    }

    /// Whether a server may take requests under this grant for each of the others.
    pub(in crate::grants) fn reaches_all_of(&self, others: &Self) -> bool {
        let port = |one: &Self| one.port.or(one.usual_port()).unwrap_or(443);
        (self.method.is_none() || self.method == others.method)
            && (self.hosts.includes(&others.hosts) || (self.is_loopback() && others.is_loopback()))
            && port(self) == port(others)
            && may_be_under(&others.path, &self.path)
    }

    /// The address in a form that all spellings of a restriction share. Stored hashes depend on it.
    pub(in crate::grants) fn place(&self) -> String {
        let path = segments(&self.path)
            .map(|segment| format!("/{segment}"))
            .collect();
        let port = self.port.filter(|port| ![80, 443].contains(port));
        Self {
            method: None,
            scheme: None,
            port,
            path,
            ..self.clone()
        }
        .to_string()
    }

    fn usual_port(&self) -> Option<u16> {
        self.scheme
            .as_ref()
            .map(|scheme| if scheme == "http" { 80 } else { 443 })
    }
}

impl HostPattern {
    fn includes(&self, other: &Self) -> bool {
        match (self, other) {
            (_, Self::One(host)) => self.matches(&host.to_string()),
            (Self::Below(own), Self::Below(name)) => own == name || self.matches(name),
            (Self::One(_), Self::Below(_)) => false,
        }
    }
}

/// Servers variously ignore the case of letters, empty segments, and parameters after `;`.
fn segments(path: &str) -> impl Iterator<Item = String> {
    let plain = |segment: &str| {
        let segment = percent::decoded(segment).unwrap_or_else(|| segment.to_owned());
        segment
            .split(';')
            .next()
            .unwrap_or_default()
            .trim()
            .to_lowercase()
    };
    path.split('?')
        .next()
        .unwrap_or_default()
        .split('/')
        .map(plain)
        .filter(|segment| !segment.is_empty())
}

/// The arguments of a request for restrictions: as it was sent, and with its path as a tolerant server reads it.
pub(in crate::grants) fn readings(facts: &CallFacts) -> Option<[Json; 2]> {
    let (CallFacts::Http { path, body, .. }, Json::Object(mut sent)) =
        (facts, request_arguments(facts))
    else {
        return None;
    };
    let (path, query) = path.split_once('?').unwrap_or((path, ""));
    let mut query = nested_fields(query.as_bytes());
    let mut body = match body.as_deref() {
        Some(Json::Null) => json!({}),
        body => body.cloned().unwrap_or_else(unclear),
    };
    // Some servers merge the query and the body, so a field of one is in doubt in the other.
    if let Json::Object(body) = &mut body {
        let [of_query, of_body] = [&query, body]
            .map(|fields| Vec::from_iter(fields.keys().map(|name| (name.clone(), unclear()))));
        body.extend(of_query);
        query.extend(of_body);
    }
    sent.extend([
        ("query".to_owned(), query.into()),
        ("body".to_owned(), body),
    ]);
    if path.replace(ENCODED_SLASH, "/").contains("//") {
        sent.insert("segment".to_owned(), unclear());
    }
    let plain = Vec::from_iter(segments(path)).join("/");
    let plain = plain.trim_end_matches(".json").trim_end_matches(".xml");
    let mut tolerant = sent.clone();
    tolerant.insert("path".to_owned(), format!("/{plain}").into());
    tolerant.insert(
        "segment".to_owned(),
        numbered(
            plain
                .split_terminator('/')
                .map(|segment| Some(segment.to_owned())),
        ),
    );
    sent.values_mut().for_each(doubt_stand_ins);
    Some([sent.into(), tolerant.into()])
}

/// No condition holds for this value, or for a field below it.
fn unclear() -> Json {
    json!([{}, ""])
}

/// The server gets another value in place of each stand-in.
fn doubt_stand_ins(value: &mut Json) {
    match value {
        Json::String(text) if text.starts_with(STAND_IN) => *value = unclear(),
        Json::Array(items) => items.iter_mut().for_each(doubt_stand_ins),
        Json::Object(fields) => fields.values_mut().for_each(doubt_stand_ins),
        _ => {}
    }
}

/// A server may read an encoded slash as a slash.
fn may_be_under(path: &str, prefix: &str) -> bool {
    let decoded = |path: &str| path.replace(ENCODED_SLASH, "/");
    has_segments_of(path, prefix) || has_segments_of(&decoded(path), &decoded(prefix))
}

/// A segment may also have an ending such as `.json`.
fn has_segments_of(path: &str, prefix: &str) -> bool {
    let mut sent = segments(path);
    segments(prefix).all(|wanted| {
        let segment = sent.next().unwrap_or_default();
        segment
            .strip_prefix(&wanted)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    })
}

#[cfg(test)]
mod tests {
    use crate::classifier::{STAND_IN, request_facts};
    use crate::grants::{Evidence, Restriction};

    #[test]
    fn a_restriction_applies_to_a_hidden_value() {
        let line: Restriction = "GET a.test/ never if query.code = launch".parse().unwrap();
        for (code, applies) in [("other", false), (STAND_IN, true)] {
            let path = format!("/?code={code}");
            let facts = request_facts("GET", None, Some("a.test"), Some(&path));
            let decision = line.decide(&facts, &Evidence::default());
            assert_eq!(decision.is_some(), applies, "{code}");
        }
    }
}
