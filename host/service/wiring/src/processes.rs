//! Connects the host to the crates that run code outside of the sandbox.

use manes_engine::content::native::BuiltProgram;
use manes_engine::provider::process::ProgramHost;
use manes_engine::provider::{BoxFuture, BuiltinCapability};
use manes_ledger::Ledger;
use manes_native::{NativeHost, Setup};
use manes_runtime::manifest::processes::{Agent, Machine, Processes, Purpose};
use manes_runtime::manifest::{BuiltinCapabilities, Manifest};
use manes_workspace::Workspaces;
use std::path::PathBuf;
use std::sync::Arc;

/// Runs code in confined processes of this machine.
#[derive(Debug, Clone, Copy)]
pub struct ConfinedProcesses;

impl Processes for ConfinedProcesses {
    fn own_tools(
        &self,
        agent: Agent<'_>,
        machine: Option<Machine<'_>>,
    ) -> Result<BuiltinCapability, String> {
        manes_own::server(agent, machine)
    }

    fn native_program(
        &self,
        agent: Agent<'_>,
        built: &BuiltProgram,
        machine: Machine<'_>,
        purpose: Purpose,
    ) -> Result<Arc<dyn ProgramHost>, String> {
        let setup = Setup::new(machine.manifest, agent.name, machine.home, purpose)?;
        let setup = setup.with_tools(agent.component.own_tools().cloned());
        setup.check(built)?;
        Ok(Arc::new(NativeHost(Arc::new(setup))))
    }

    fn workspaces(
        &self,
        ledger: Arc<dyn Ledger>,
        hidden: Vec<PathBuf>,
        is_sealed: bool,
    ) -> Arc<dyn BuiltinCapabilities> {
        Arc::new(Workspaces::new(ledger, hidden, is_sealed))
    }

    fn try_workspace<'a>(
        &'a self,
        manifest: &'a Manifest,
        name: &'a str,
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move { manes_workspace::try_sandbox(manifest, name).await.map(drop) })
    }
}
