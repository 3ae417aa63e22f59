//! The list of the built-in capabilities that are a part of the host. Crates beside the runtime, such as `llm`, add theirs
//! through `PreparedManifest::with_builtin`.

mod keyvalue;
mod memory;
mod peers;
mod proofs;
pub(crate) mod schedules;
pub(crate) mod tasks;

use crate::activation::HostContext;
use crate::behavior::Behaviors;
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
use std::sync::Arc;
use tokio::sync::mpsc::WeakSender;

pub(crate) use keyvalue::has_interface as has_keyvalue;

/// The capabilities of the host itself.
pub(crate) fn of_host(
    context: &HostContext,
    router: WeakSender<RouterCommand>,
    behaviors: Arc<Behaviors>,
    replayer: Arc<TaskReplayer>,
    embedders: Option<Arc<dyn EmbeddingModels>>,
) -> [Arc<dyn BuiltinCapabilities>; 7] {
    let prover = Prover {
        router: router.clone(),
        ledger: context.ledger.clone(),
        replayer,
    };
    let (entries, plans) = (context.memory.clone(), context.memory.clone());
    let ledger = context.ledger.clone();
    let writer = crate::activation::memory_writer::MemoryWriter::of(context);
    [
        Arc::new(memory::MemoryFactory {
            memory: entries,
            embedders,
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
    ]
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
