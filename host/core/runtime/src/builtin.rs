//! The list of all built-in capabilities, in [`all`].
//!
//! Beside them, the engine answers WASI and `manes:agent` for every component, and one provider offers the tools of all sources.

mod keyvalue;
mod memory;
mod peers;
mod proofs;
pub(crate) mod schedules;
pub(crate) mod tasks;

use crate::activation::HostContext;
use crate::behavior::Behaviors;
use crate::manifest::processes::Processes;
use crate::manifest::{BuiltinCapabilities, EmbeddingModels, Manifest};
use crate::people::PeopleFactory;
use crate::proving::TaskReplayer;
use crate::router::RouterCommand;
use manes_engine::interface::WitError;
use manes_engine::provider::{BoxFuture, BuiltinCapability, ProviderFactory};
use manes_policy::classifier::{PEERS, PROOFS, SCHEDULES, TASKS};
use proofs::Prover;
use std::collections::BTreeSet;
use std::fmt;
use std::future::ready;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::mpsc::WeakSender;

pub(crate) use keyvalue::has_interface as has_keyvalue;

/// The capabilities that crates outside of the core supply. A host offers only those that it is given.
#[derive(Debug, Default, Clone)]
pub struct Supplied {
    pub models: Option<Arc<dyn BuiltinCapabilities>>,
    pub mcp: Option<Arc<dyn BuiltinCapabilities>>,
    pub web_apis: Option<Arc<dyn BuiltinCapabilities>>,
    pub documents: Option<Arc<dyn BuiltinCapabilities>>,
    pub skills: Option<Arc<dyn BuiltinCapabilities>>,
    /// Creates the model of `[memory]`. Without it, the memory searches only by words.
    pub embedders: Option<Arc<dyn EmbeddingModels>>,
    /// Runs workspaces, the own tools of programs, and native programs. The last two belong to one agent, so `assembly` adds them.
    pub processes: Option<Arc<dyn Processes>>,
    /// The component of workflows. It replaces the one in a project of 0.6 or earlier, which skips an approval in doubt.
    pub workflows: Option<&'static [u8]>,
}

impl Supplied {
    /// Those that need no ledger, so that a worker can create them too.
    pub fn services(&mut self) -> impl Iterator<Item = &mut Arc<dyn BuiltinCapabilities>> {
        [
            &mut self.models,
            &mut self.mcp,
            &mut self.web_apis,
            &mut self.documents,
            &mut self.skills,
        ]
        .into_iter()
        .flatten()
    }
}

/// What the capabilities need from their host.
pub(crate) struct Surroundings<'a> {
    pub(crate) context: &'a HostContext,
    pub(crate) router: WeakSender<RouterCommand>,
    pub(crate) behaviors: Arc<Behaviors>,
    pub(crate) replayer: Arc<TaskReplayer>,
    /// The folders of the ledger and the keys.
    pub(crate) hidden: Vec<PathBuf>,
    /// True in a test, where nothing reaches the outside.
    pub(crate) is_sealed: bool,
}

/// All built-in capabilities of a host.
pub(crate) fn all(
    mut supplied: Supplied,
    host: Surroundings<'_>,
) -> Vec<Arc<dyn BuiltinCapabilities>> {
    let Surroundings {
        context,
        router,
        behaviors,
        replayer,
        hidden,
        is_sealed,
    } = host;
    let prover = Prover {
        router: router.clone(),
        ledger: context.ledger.clone(),
        replayer,
    };
    let (entries, plans) = (context.memory.clone(), context.memory.clone());
    let ledger = context.ledger.clone();
    let writer = crate::activation::memory_writer::MemoryWriter::of(context);
    let mut all = Vec::from_iter(supplied.services().map(|service| service.clone()));
    let of_core: [Arc<dyn BuiltinCapabilities>; 7] = [
        Arc::new(memory::MemoryFactory {
            memory: entries,
            embedders: supplied.embedders,
        }),
        Arc::new(PeopleFactory),
        if_imported(keyvalue::STORE, move || {
            keyvalue::capability(writer.clone())
        }),
        if_imported(SCHEDULES, move || schedules::capability(plans.clone())),
        if_imported(TASKS, move || tasks::capability(ledger.clone())),
        if_imported(PEERS, move || {
            peers::capability(router.clone(), behaviors.clone())
        }),
        if_imported(PROOFS, move || proofs::capability(prover.clone())),
    ];
    all.extend(of_core);
    all.extend(
        supplied
            .processes
            .map(|processes| processes.workspaces(context.ledger.clone(), hidden, is_sealed)),
    );
    all
}

/// A capability, unless the contract of Manes cannot be read.
type Created = Result<BuiltinCapability, WitError>;

/// Creates a capability for a manifest and the imports of its agents, if they need it.
trait Create: Fn(&Manifest, &BTreeSet<String>) -> Option<Created> + Send + Sync + 'static {}

impl<F: Fn(&Manifest, &BTreeSet<String>) -> Option<Created> + Send + Sync + 'static> Create for F {}

fn entry(create: impl Create) -> Arc<dyn BuiltinCapabilities> {
    Arc::new(Entry(create))
}

fn if_imported(
    interface: &'static str,
    create: impl Fn() -> Created + Send + Sync + 'static,
) -> Arc<dyn BuiltinCapabilities> {
    entry(move |_, imports| imports.contains(interface).then(&create))
}

struct Entry<F>(F);

impl<F> fmt::Debug for Entry<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Entry").finish_non_exhaustive()
    }
}

impl<F: Create> BuiltinCapabilities for Entry<F> {
    fn create<'a>(
        &'a self,
        manifest: &'a Manifest,
        imports: &'a BTreeSet<String>,
    ) -> BoxFuture<'a, Result<Vec<Arc<dyn ProviderFactory>>, String>> {
        Box::pin(ready(match self.0(manifest, imports) {
            None => Ok(Vec::new()),
            Some(Ok(capability)) => Ok(vec![Arc::new(capability) as Arc<dyn ProviderFactory>]),
            Some(Err(error)) => Err(error.to_string()),
        }))
    }
}
