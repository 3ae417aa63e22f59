//! The requests that the tools of web APIs send, for the restrictions on requests.
//!
//! A deployment records the routes of the operations that a restriction may cover, so a decision needs no description of the API.

use super::http::HttpGrant;
use super::outline::Catalog;
use super::restriction::Restriction;
use super::set::Grants;
use crate::classifier::{CallFacts, nested_fields, overriding_methods, request_facts, url_parts};
use crate::web_api::{Address, BodyKind, Route, Style, add_pairs, encoded_except};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// What a path may contain besides the characters that never need an encoding.
const PATH_BYTES: &[u8] = b"%/:@!$&'()*+,;=";

/// A web API whose tools an agent may call.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebApi {
    /// The address before the paths, with the query of every request.
    url: String,
    /// The methods that every request names.
    overrides: BTreeSet<String>,
    /// By the name of the operation.
    routes: BTreeMap<String, Route>,
}

/// The calls of a tool that a restriction covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Covered {
    Some,
    All,
}

impl WebApi {
    /// An API whose operations are not known yet.
    #[must_use]
    pub const fn new(url: String, overrides: BTreeSet<String>) -> Self {
        Self {
            url,
            overrides,
            routes: BTreeMap::new(),
        }
    }

    /// The scheme, the authority, the whole path of an operation, and the query of every request.
    fn parts(&self, path: &str) -> Option<(&str, &str, String, &str)> {
        let (scheme, authority, rest) = url_parts(&self.url)?;
        let (base, query) = rest.split_once('?').unwrap_or((rest, ""));
        let path = [base.trim_end_matches('/'), path.trim_start_matches('/')].join("/");
        let path = encoded_except(path.as_bytes(), PATH_BYTES);
        Some((scheme, authority, path, query))
    }

    /// The requests with this method below a path.
    pub(super) fn below(&self, method: &str, path: &str) -> Option<HttpGrant> {
        let (scheme, authority, path, _) = self.parts(path)?;
        let grant = |path: &str| format!("{method} {scheme}://{authority}{path}").parse();
        grant(&path).or_else(|_| grant("/")).ok()
    }

    /// True if a restriction is about an address of this API.
    #[must_use]
    pub fn is_near(&self, line: &Restriction) -> bool {
        let both = line.request().zip(self.below("*", ""));
        both.is_some_and(|(restricted, all)| restricted.part_of(&all).is_some())
    }

    fn covered(&self, route: &Route, line: &Restriction) -> Option<Covered> {
        let restricted = line.request()?;
        let is_open = route
            .path
            .split('?')
            .next()
            .is_some_and(|path| path.contains('{'));
        let method = route.method.as_str();
        let by = |method: &str| {
            let sent = self.below(method, route.fixed_path())?;
            let part = restricted.part_of(&sent)?;
            match part == sent {
                true => Some(Covered::All),
                false => (is_open || part.has_path_of(&sent)).then_some(Covered::Some),
            }
        };
        let named = self.overrides.iter().map(String::as_str);
        let further = [(route.may_override, "*"), (method == "HEAD", "GET")];
        let further = further.map(|(counts, method)| counts.then_some(method));
        let all = named.chain([method]).chain(further.into_iter().flatten());
        all.filter_map(by).max()
    }

    /// `None` for arguments with which the client sends nothing.
    fn request(&self, route: &Route, arguments: &Json) -> Option<CallFacts> {
        let mut address = Address::new(&route.path);
        for parameter in &route.parameters {
            let value = arguments.get(&parameter.argument).unwrap_or(&Json::Null);
            address.add(parameter, value).ok()?;
        }
        let (scheme, authority, path, fixed) = self.parts(&address.path)?;
        address
            .query
            .extend(fixed.split_terminator('&').map(str::to_owned));
        let mut form = String::new();
        let fields = match route.body.zip(arguments.get("body")) {
            None => Some(Json::Null),
            Some((BodyKind::Json, value)) => Some(value.clone()),
            Some((BodyKind::Text, _)) => None,
            Some((BodyKind::Form | BodyKind::Multipart, value)) => {
                let mut pairs = Vec::new();
                let mut is_clear = value.is_object();
                for (name, value) in value.as_object().into_iter().flatten() {
                    is_clear &= add_pairs(&mut pairs, name, value, Style::Deep).is_ok();
                }
                form = pairs.join("&");
                is_clear.then(|| nested_fields(form.as_bytes()).into())
            }
        };
        let mut facts = request_facts(&route.method, Some(scheme), Some(authority), Some(&path));
        let mut named = self.overrides.clone();
        if let CallFacts::Http { path, body, .. } = &mut facts {
            if !address.query.is_empty() {
                *path = format!("{path}?{}", address.query.join("&"));
            }
            *body = fields.map(Box::new);
            named.extend(overriding_methods(&[], path, form.as_bytes()));
        }
        Some(facts.overridden_by(named))
    }
}

impl Grants {
    fn grants_tool(&self, server: &str, tool: &str) -> bool {
        let name = format!("{server}/{tool}");
        self.tools.iter().any(|rule| rule.matches(&name))
    }

    /// The granted operations of an API. `None` if the catalog does not know it.
    fn routes_in<'a>(&self, catalog: &'a Catalog, server: &str) -> Option<Vec<(&'a str, Route)>> {
        let tools = catalog.get(server)?.iter();
        let granted = tools.filter(|(tool, _)| self.grants_tool(server, tool));
        let route =
            |(tool, schema): (&'a String, &Json)| Some((&**tool, Route::in_schema(schema)?));
        Some(granted.filter_map(route).collect())
    }

    /// Takes from `catalog` the routes of the granted operations that a restriction may cover.
    pub(super) fn add_routes(&mut self, catalog: &Catalog) {
        let mut apis = std::mem::take(&mut self.apis);
        for (server, api) in &mut apis {
            let mut routes = self.routes_in(catalog, server).unwrap_or_default();
            routes.retain(|(_, route)| {
                let mut lines = self.restrictions();
                lines.any(|line| api.covered(route, line).is_some())
            });
            let owned = routes
                .into_iter()
                .map(|(tool, route)| (tool.to_owned(), route));
            api.routes = owned.collect();
        }
        self.apis = apis;
    }

    fn route_of(&self, tool: &str) -> Option<(&WebApi, &Route)> {
        let (server, operation) = tool.split_once('/')?;
        let api = self.apis.get(server)?;
        Some((api, api.routes.get(operation)?))
    }

    /// The request that a call sends, if it is that of an operation which a restriction may cover.
    pub(super) fn request_of_tool(&self, facts: &CallFacts) -> Option<CallFacts> {
        let CallFacts::Tool { name, arguments } = facts else {
            return None;
        };
        let (api, route) = self.route_of(name)?;
        api.request(route, arguments)
    }

    /// The schemas of the operations whose requests a restriction covers.
    pub(super) fn covered_schemas<'a>(
        &self,
        line: &Restriction,
        catalog: &'a Catalog,
    ) -> Vec<&'a Json> {
        let mut found = Vec::new();
        for (server, api) in &self.apis {
            let is_covered = |schema: &&Json| {
                Route::in_schema(schema).is_some_and(|route| api.covered(&route, line).is_some())
            };
            let schemas = catalog
                .get(server)
                .into_iter()
                .flat_map(|tools| tools.values());
            found.extend(schemas.filter(is_covered));
        }
        found
    }

    /// True if a restriction covers every request of a tool.
    pub(super) fn covers_all_requests(&self, line: &Restriction, tool: &str) -> bool {
        self.route_of(tool)
            .is_some_and(|(api, route)| api.covered(route, line) == Some(Covered::All))
    }

    /// True if a restriction covers requests of a granted operation whose route is recorded.
    pub(super) fn reach_route(&self, line: &Restriction) -> bool {
        self.apis.iter().any(|(server, api)| {
            api.routes.iter().any(|(tool, route)| {
                self.grants_tool(server, tool) && api.covered(route, line).is_some()
            })
        })
    }

    /// True if a restriction covers requests of a granted operation, as far as the catalog tells.
    pub(super) fn reach_api(&self, line: &Restriction, catalog: &Catalog) -> bool {
        let mut near = self.apis.iter().filter(|(_, api)| api.is_near(line));
        near.any(|(server, api)| {
            self.routes_in(catalog, server).is_none_or(|routes| {
                let mut routes = routes.iter();
                routes.any(|(_, route)| api.covered(route, line).is_some())
            })
        })
    }

    /// The calls of a tool whose requests a restriction covers, as far as the catalog tells.
    pub(super) fn covered_requests(
        &self,
        line: &Restriction,
        tool: &str,
        catalog: &Catalog,
    ) -> Option<Covered> {
        let (server, operation) = tool.split_once('/')?;
        let api = self.apis.get(server).filter(|api| api.is_near(line))?;
        match catalog.get(server) {
            Some(tools) => api.covered(&Route::in_schema(tools.get(operation)?)?, line),
            None => Some(Covered::Some),
        }
    }
}
