//! Finds a limit on a tool or a function that the agent can avoid, because another grant reaches the same code.

use super::{Line, Problem, ProblemKind, names};
use crate::function::unversioned;
use crate::grants::apis::WebApi;
use crate::grants::http::HttpGrant;
use crate::grants::outline::Catalog;
use crate::grants::restriction::{RESTRICT, Restriction};
use crate::grants::set::Grants;
use crate::grants::target::Target;
use crate::toml::quoted;
use crate::web_api::Route;

/// The keyword in the schema of a typed function that names its capability.
pub const PROVIDER: &str = "provider";

/// A restriction, or a grant with conditions.
struct Limit<'a> {
    key: &'static str,
    text: String,
    target: &'a Target,
}

impl Grants {
    /// The limits that a second grant avoids. `shared` has the restrictions for all agents, and `url_of` returns the address
    /// of a server of tools.
    #[must_use]
    pub fn second_routes(
        &self,
        shared: &[Restriction],
        catalog: &Catalog,
        url_of: impl Fn(&str) -> Option<String>,
    ) -> Vec<Problem> {
        if self.http.is_empty() && self.capabilities.is_empty() {
            return Vec::new();
        }
        let lines = self.lines();
        let further = shared.iter().filter(|line| !self.restrict.contains(line));
        let restrictions = self.restrictions().chain(further).map(|line| Limit {
            key: RESTRICT,
            text: line.to_string(),
            target: &line.target,
        });
        let conditional = lines
            .iter()
            .filter(|line| !line.is_plain())
            .map(|line| Limit {
                key: line.target.key(),
                text: line.text.clone(),
                target: &line.target,
            });
        let limits = Vec::from_iter(restrictions.chain(conditional));
        // The grant that allows these calls, unless the owner has written a limit for them too.
        let open = |calls: &Target| {
            let is_limited = limits.iter().any(|limit| limit.target.overlaps(calls));
            let allows = |line: &&Line| match calls {
                // A grant of every tool does not make tools of a capability's functions.
                Target::Tool(_) => !line.text.starts_with('*') && line.target.includes(calls),
                _ => calls.overlaps(&line.target),
            };
            lines.iter().find(allows).filter(|_| !is_limited)
        };
        let problem = |limit: &Limit<'_>| {
            let server = names::place(limit.target)?.0;
            let sent = url_of(server).map(|url| requests_of(limit.target, url, catalog));
            let granted = |sent: &HttpGrant| self.http.iter().any(|own| own.reaches_all_of(sent));
            let requests = sent
                .into_iter()
                .flatten()
                .filter(granted)
                .map(Target::Request);
            let (calls, grant) = (twins(limit.target, catalog).into_iter().chain(requests))
                .find_map(|calls| Some((calls.clone(), open(&calls)?)))?;
            Some(Problem {
                kind: ProblemKind::Misleading,
                key: limit.key,
                rule: limit.text.clone(),
                fault: format!(
                    "does not hold for `{}`, which reaches the same service",
                    grant.text
                ),
                correction: format!(
                    "narrow that grant, or restrict its calls too, as in {RESTRICT} = [{}]",
                    quoted(&format!("{calls} ask"))
                ),
            })
        };
        limits.iter().filter_map(problem).collect()
    }
}

impl Line {
    fn is_plain(&self) -> bool {
        self.conditions.is_empty() && self.once.is_none()
    }
}

/// The requests with which the host calls the tools of a target.
fn requests_of(target: &Target, url: String, catalog: &Catalog) -> Vec<HttpGrant> {
    let server = WebApi::new(url, Default::default());
    let schemas = names::schemas(target, catalog).into_iter().flatten();
    let sent = |schema| match Route::in_schema(schema) {
        Some(route) => server.below(&route.method, route.fixed_path()),
        // All tools of an MCP server have one address.
        None if !schema.is_null() => server.below("POST", ""),
        None => None,
    };
    schemas.filter_map(sent).collect()
}

/// A function of a capability can also be its tool. Returns the other form of each one that a target covers.
fn twins(target: &Target, catalog: &Catalog) -> Vec<Target> {
    let mut found = Vec::new();
    for (interface, functions) in catalog.iter().filter(|(id, _)| id.contains(':')) {
        let short = unversioned(interface)
            .rsplit('/')
            .next()
            .unwrap_or(interface);
        for (name, schema) in functions.iter() {
            let Some(server) = schema.get(PROVIDER).and_then(|name| name.as_str()) else {
                continue;
            };
            let tools = [name.clone(), format!("{short}_{name}")].into_iter();
            let is_offered = |tool: &String| {
                catalog
                    .get(server)
                    .is_some_and(|all| all.contains_key(tool))
            };
            for tool in tools.filter(is_offered) {
                let (tool, function) = (
                    Target::in_catalog(server, &tool),
                    Target::in_catalog(interface, name),
                );
                if target.overlaps(&tool) {
                    found.push(function);
                } else if target.overlaps(&function) {
                    found.push(tool);
                }
            }
        }
    }
    found
}
