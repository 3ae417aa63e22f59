//! Creates a source of tools for each `[workspace.NAME]`.

use crate::call::Call;
use crate::error::WorkspaceError;
use crate::history;
use crate::seats::Seats;
use crate::site::Site;
use crate::tools::{self, READING, Request};
use crate::turns::Turns;
use manes_engine::provider::{BoxFuture, ProviderFactory};
use manes_engine::providers::tool_source::{
    Tool, ToolAnswer, ToolCall, ToolError, ToolSource, reading_tools, tool_server,
};
use manes_engine::scheduling::gate::Gate;
use manes_format::ids::UserId;
use manes_format::value::Value;
use manes_ledger::Ledger;
use manes_manifest::{BuiltinCapabilities, Manifest};
use manes_policy::classifier::CallFacts;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::watch;

/// The workspaces of one ledger.
pub struct Workspaces {
    ledger: Arc<dyn Ledger>,
    hidden: Vec<PathBuf>,
    is_sealed: bool,
    seats: Arc<Seats>,
    /// A section that has not changed keeps its site, and so its sandboxes.
    sites: Mutex<BTreeMap<String, Arc<Site>>>,
}

impl Workspaces {
    /// `hidden` are the folders of the ledger and the keys. In a host that `is_sealed`, no command reaches the addresses in `connect`.
    #[must_use]
    pub fn new(ledger: Arc<dyn Ledger>, hidden: Vec<PathBuf>, is_sealed: bool) -> Self {
        Self {
            seats: Arc::new(Seats::new(Arc::new(Turns::new(ledger.clone())))),
            ledger,
            hidden,
            is_sealed,
            sites: Mutex::default(),
        }
    }

    fn server(&self, manifest: &Manifest, name: &str) -> Result<Arc<dyn ProviderFactory>, String> {
        let mut sites = self.sites.lock();
        let is_same = |site: &&Arc<Site>| {
            manifest.workspace.get(name) == Some(&site.section)
                && site.readable == manifest.readable_in_workspace(name)
        };
        let site = match sites.get(name).filter(is_same) {
            Some(site) => site.clone(),
            None => Arc::new(Site::new(manifest, name, &self.hidden, self.is_sealed)?),
        };
        sites.insert(name.to_owned(), site.clone());
        let ledger = self.ledger.clone();
        let source = Source {
            ledger: ledger.clone(),
            seats: self.seats.clone(),
            site: site.clone(),
        };
        let (section, most) = (format!("workspace.{name}"), site.section.concurrency);
        let usher = self.seats.turns.usher(name, most);
        let inside = Gate::with_usher(&section, most, Duration::ZERO, Some(usher));
        let of_ledger = Gate::new(&section, most, Duration::ZERO);
        let gate = move |args: &[Value]| match args.first() {
            Some(Value::String(tool)) if tool.rsplit('/').next() == Some("diff") => {
                Some(of_ledger.clone())
            }
            _ => Some(inside.clone()),
        };
        let server = tool_server(name, source)
            .map_err(|why| why.to_string())?
            .with_version(&serde_json::json!(site.section).to_string())
            .with_effects(reading_tools(READING))
            .iterative()
            .with_gate_of(gate)
            .repeating_if(move |flow, intent| {
                history::can_repeat(&ledger, flow, intent).unwrap_or(false)
            });
        Ok(Arc::new(server))
    }
}

impl fmt::Debug for Workspaces {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Workspaces").finish_non_exhaustive()
    }
}

impl BuiltinCapabilities for Workspaces {
    fn create<'a>(
        &'a self,
        manifest: &'a Manifest,
        _imports: &'a BTreeSet<String>,
    ) -> BoxFuture<'a, Result<Vec<Arc<dyn ProviderFactory>>, String>> {
        let server = |name: &String| {
            self.server(manifest, name)
                .map_err(|why| format!("[workspace.{name}]: {why}"))
        };
        Box::pin(async move { manifest.workspace.keys().map(server).collect() })
    }

    fn forget(&self, user: UserId) -> BoxFuture<'_, ()> {
        Box::pin(self.seats.end(user))
    }
}

struct Source {
    ledger: Arc<dyn Ledger>,
    seats: Arc<Seats>,
    site: Arc<Site>,
}

impl fmt::Debug for Source {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.site.name)
    }
}

impl Source {
    async fn answer(&self, call: ToolCall<'_>) -> Result<ToolAnswer, ToolError> {
        let (journal, name) = (&call.guest.journal, &self.site.name);
        let request = Request::new(
            call.tool,
            call.arguments,
            &self.site.section,
            &journal.subject().kept.pictures,
        )
        .map_err(ToolError::Invalid)?;
        // The index knows only durable records, and a read has not waited for any.
        journal
            .durable()
            .await
            .map_err(|why| ToolError::Unavailable(why.to_string()))?;
        let (caller, _waiting) = watch::channel(());
        let facts = CallFacts::Tool {
            name: format!("{name}/{}", call.tool),
            arguments: serde_json::from_str(call.arguments).unwrap_or_default(),
        };
        let own = Call {
            checked: call
                .guest
                .grants
                .declared
                .checks_file(&facts)
                .then_some(facts),
            ledger: self.ledger.clone(),
            seats: self.seats.clone(),
            site: self.site.clone(),
            guest: call.guest.clone(),
            number: call.number,
            key: call.key.to_owned(),
            is_repeated: call.is_repeated,
            caller,
        };
        match tokio::task::spawn_blocking(move || Handle::current().block_on(own.answer(request)))
            .await
        {
            Ok(Ok(answer)) => Ok(answer.into()),
            Ok(Err(WorkspaceError::Ledger(why))) => Err(ToolError::Unanswered(why.to_string())),
            Ok(Err(why)) => {
                tracing::warn!("[workspace.{name}]: {why}");
                let text = format!("the workspace {name} cannot be used: {why}");
                Err(match why {
                    WorkspaceError::Unfit(_) => ToolError::Broken(text),
                    _ => ToolError::Unavailable(text),
                })
            }
            Err(why) => Err(ToolError::Unanswered(why.to_string())),
        }
    }
}

impl ToolSource for Source {
    type State = ();

    fn list(&self) -> Vec<Tool> {
        tools::list(&self.site.section)
    }

    async fn call(&self, call: ToolCall<'_>, (): &()) -> ToolAnswer {
        self.answer(call)
            .await
            .unwrap_or_else(|error| Err(error).into())
    }
}
