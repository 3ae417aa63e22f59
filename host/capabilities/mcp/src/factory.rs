//! Creates a capability for each `[mcp.NAME]` of a manifest.

use crate::accepted::{AcceptedTools, ServerTools, ToolChange, changes};
use crate::capability::McpTools;
use crate::login::Login;
use crate::users::Connections;
use manes_engine::provider::{BoxFuture, ProviderFactory};
use manes_engine::providers::tool_source::{reading_tools, tool_server};
use manes_format::ids::{Digest, hash};
use manes_manifest::BuiltinCapabilities;
use manes_manifest::Manifest;
use manes_policy::grants::Grants;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

/// The current tools of a server, and how they differ from the accepted ones.
type ToolsAndChanges = (Arc<ServerTools>, BTreeMap<String, ToolChange>);

/// Keeps the connections to MCP servers, as long as their sections in the manifest stay the same.
#[derive(Debug, Default)]
pub struct McpFactory {
    open: Mutex<BTreeMap<String, Arc<Connections>>>,
    home: Option<PathBuf>,
}

impl McpFactory {
    /// A factory that keeps logins in the host's own folder.
    #[must_use]
    pub fn with_home(home: PathBuf) -> Self {
        Self {
            open: Mutex::default(),
            home: Some(home),
        }
    }

    /// Logs in at a server with OAuth. `ask` gets the address that a person has to open. It may return the address at which a
    /// browser on another machine has ended.
    ///
    /// # Errors
    /// The server has no such login, or it has failed.
    pub async fn log_in(
        &self,
        manifest: &Manifest,
        name: &str,
        ask: impl AsyncFnOnce(&str) -> String,
    ) -> Result<(), String> {
        let section = manifest.mcp.get(name).ok_or("the section is missing")?;
        let login = self
            .home
            .as_ref()
            .and_then(|home| Login::of(home, name, section));
        let login = login.ok_or(
            "a login is for a server at a `url` whose section has no credential of its own; plain HTTP to another machine needs plain_http = true",
        )?;
        login
            .begin(section, ask)
            .await
            .map_err(|error| format!("cannot log in at {name}: {error}"))
    }

    async fn server(
        &self,
        manifest: &Manifest,
        name: &str,
    ) -> Result<Arc<dyn ProviderFactory>, String> {
        let section = manifest.mcp.get(name).ok_or("the section is missing")?;
        let new = Connections::new(manifest, name, section, self.home.as_deref())?;
        let accepted = AcceptedTools::of(manifest)?;
        let known = {
            let open = self.open.lock();
            open.get(name).cloned()
        };
        let known = known.filter(|known| known.is_like(&new));
        let connections = known.unwrap_or_else(|| Arc::new(new));
        let accepted = match accepted.0.get(name) {
            Some(accepted) => Arc::new(accepted.clone()),
            None => {
                // The first list is accepted, because the operator has just added the server.
                let tools = connections.tools(None).await?;
                AcceptedTools::accept(&manifest.folder, name, (*tools).clone())?;
                tracing::info!("accepted {} tools of the MCP server {name}", tools.len());
                tools
            }
        };
        let mut identity = manes_format::json::text(&(section, &*accepted)).into_bytes();
        identity.extend(connections.credentials.version().bytes());
        let mut approvers = manifest.people.clone();
        approvers.retain(|group, _| section.asked_group() == Some(group));
        if !approvers.is_empty() {
            identity.extend(manes_format::json::text(&approvers).bytes());
        }
        let tools = McpTools {
            approvers,
            connections: connections.clone(),
            accepted,
        };
        let capability = tool_server(name, tools)
            .map_err(|error| error.to_string())?
            .with_digest(Digest(hash("mcp", &[name.as_bytes(), &identity])))
            .with_effects(reading_tools(&section.reads).with_idempotent(section.repeats.clone()))
            .with_gate(connections.shared.gate.clone());
        let mut open = self.open.lock();
        open.insert(name.to_owned(), connections);
        Ok(Arc::new(capability))
    }

    /// Compares the tools of a server with the accepted ones.
    /// A server whose credentials differ for each user gets those of `user`.
    ///
    /// # Errors
    /// The server cannot be reached, or the accepted tools cannot be read.
    pub fn compare<'a>(
        &'a self,
        manifest: &'a Manifest,
        name: &'a str,
        user: Option<&'a str>,
    ) -> BoxFuture<'a, Result<ToolsAndChanges, String>> {
        Box::pin(async move {
            let section = manifest.mcp.get(name).ok_or("the section is missing")?;
            let connections = Connections::new(manifest, name, section, self.home.as_deref())?;
            let current = connections.tools(user).await;
            connections.close().await;
            let current = current?;
            let accepted = AcceptedTools::read(&manifest.folder)?;
            // The first use accepts all tools.
            let changes = accepted
                .0
                .get(name)
                .map(|accepted| changes(accepted, &current));
            let changes = changes.unwrap_or_default();
            Ok((current, changes))
        })
    }

    /// Ends all servers that this process has started.
    pub fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let open = std::mem::take(&mut *self.open.lock());
            let closing = open.values().map(|server| server.close());
            futures_util::future::join_all(closing).await;
        })
    }
}

impl BuiltinCapabilities for McpFactory {
    fn create_one<'a>(
        &'a self,
        manifest: &'a Manifest,
        name: &'a str,
        _grants: &'a Grants,
    ) -> BoxFuture<'a, Result<Option<Arc<dyn ProviderFactory>>, String>> {
        Box::pin(async move {
            if !manifest.mcp.contains_key(name) {
                return Ok(None);
            }
            let server: Arc<dyn ProviderFactory> = self
                .server(manifest, name)
                .await
                .map_err(|why| format!("[mcp.{name}]: {why}"))?;
            Ok(Some(server))
        })
    }

    fn create<'a>(
        &'a self,
        manifest: &'a Manifest,
        _imports: &'a BTreeSet<String>,
    ) -> BoxFuture<'a, Result<Vec<Arc<dyn ProviderFactory>>, String>> {
        // Running attempts may still use a removed server. It ends with the last of them.
        let mut open = self.open.lock();
        open.retain(|name, _| manifest.mcp.contains_key(name));
        drop(open);
        Box::pin(async move {
            if manifest.agent.values().all(|agent| agent.tools.is_empty()) {
                return Ok(Vec::new());
            }
            let mut servers: Vec<Arc<dyn ProviderFactory>> = Vec::new();
            for name in manifest.mcp.keys() {
                let server = self.server(manifest, name).await;
                servers.push(server.map_err(|why| format!("[mcp.{name}]: {why}"))?);
            }
            Ok(servers)
        })
    }
}
