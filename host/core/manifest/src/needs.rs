//! The sections that one agent needs, for a host that runs it for the leader.

use super::Manifest;
use http::Uri;
use manes_engine::providers::may_use_server;
use manes_policy::grants::Grants;
use reqwest::Url;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The address of a model `ollama/…` without a `url`.
const OLLAMA: &str = "http://localhost:11434";

fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

/// True for an address whose requests reach another machine without TLS.
#[must_use]
pub fn is_plain_http(address: &str) -> bool {
    let is_local = |url: &Url| {
        url.host_str()
            .is_some_and(|host| is_loopback(host.trim_matches(['[', ']'])))
    };
    match Url::parse(address) {
        Ok(url) => url.scheme() == "http" && !is_local(&url),
        Err(_) => address.to_lowercase().starts_with("http://"),
    }
}

impl Manifest {
    /// The models that an agent with these grants can reach, with their fallbacks.
    #[must_use]
    pub fn models_for(&self, grants: &Grants) -> BTreeSet<&str> {
        let mut pending: Vec<&String> = self
            .model
            .keys()
            .filter(|name| grants.models.iter().any(|rule| rule.matches(name)))
            .collect();
        let mut found = BTreeSet::new();
        while let Some(name) = pending.pop() {
            if found.insert(name.as_str()) {
                pending.extend(
                    self.model
                        .get(name)
                        .iter()
                        .flat_map(|model| &model.fallback),
                );
            }
        }
        found
    }

    /// The models and servers of such an agent that each host seeks on its own machine, each as its section, host and port.
    #[must_use]
    pub fn loopback_servers(&self, grants: &Grants) -> Vec<(String, String, u16)> {
        let models = self.models_for(grants).into_iter().filter_map(|name| {
            let model = self.model.get(name)?;
            Some((
                "model",
                name,
                model
                    .url
                    .as_deref()
                    .or(model.uses.starts_with("ollama/").then_some(OLLAMA))?,
            ))
        });
        let mcp = self
            .mcp
            .iter()
            .filter_map(|(name, server)| Some(("mcp", name.as_str(), server.url.as_deref()?)));
        let apis = self
            .openapi
            .iter()
            .map(|(name, api)| ("openapi", name.as_str(), api.url.as_str()));
        let servers = mcp
            .chain(apis)
            .filter(|(_, name, _)| may_use_server(&grants.tools, name));
        let secrets = servers
            .clone()
            .flat_map(|(_, name, _)| self.secrets_of_server(name));
        let applications = secrets.chain(&grants.secrets).filter_map(|name| {
            Some((
                "secret",
                name.as_str(),
                self.secret.get(name)?.url.as_deref()?,
            ))
        });
        let local = |(kind, name, url): (&str, &str, &str)| {
            let url: Uri = url.parse().ok()?;
            let host = url.host()?.trim_matches(['[', ']']);
            let port = url
                .port_u16()
                .unwrap_or(if url.scheme_str() == Some("https") {
                    443
                } else {
                    80
                });
            is_loopback(host).then(|| (format!("{kind}.{name}"), host.to_owned(), port))
        };
        models
            .chain(servers)
            .chain(applications)
            .filter_map(local)
            .collect()
    }
}
