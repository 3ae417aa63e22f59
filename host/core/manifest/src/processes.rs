//! The interface between a host and the code that it runs outside of the sandbox.

use crate::{BuiltinCapabilities, Manifest};
use manes_engine::content::native::BuiltProgram;
use manes_engine::provider::process::ProgramHost;
use manes_engine::provider::{BoxFuture, BuiltinCapability};
use manes_engine::sandbox::component::CompiledComponent;
use manes_ledger::Ledger;
use manes_policy::grants::Grants;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Runs a program's own tools, native programs and the commands of workspaces. Each error is a text for the user.
pub trait Processes: Send + Sync + Debug {
    /// The server of an agent's own tools. Without a machine, as in a test, it starts no process.
    fn own_tools(
        &self,
        agent: Agent<'_>,
        machine: Option<Machine<'_>>,
    ) -> Result<BuiltinCapability, String>;

    /// What runs the native program that was `built` for an agent.
    fn native_program(
        &self,
        agent: Agent<'_>,
        built: &BuiltProgram,
        machine: Machine<'_>,
        purpose: Purpose,
    ) -> Result<Arc<dyn ProgramHost>, String>;

    /// The workspaces of one ledger. Their commands do not see the `hidden` folders, and reach no address if the host `is_sealed`.
    fn workspaces(
        &self,
        ledger: Arc<dyn Ledger>,
        hidden: Vec<PathBuf>,
        is_sealed: bool,
    ) -> Arc<dyn BuiltinCapabilities>;

    /// Checks that this machine could run the commands of a workspace.
    fn try_workspace<'a>(
        &'a self,
        manifest: &'a Manifest,
        name: &'a str,
    ) -> BoxFuture<'a, Result<(), String>>;
}

/// The parts of a deployment that decide about its processes.
#[derive(Debug, Clone, Copy)]
pub struct Agent<'a> {
    pub name: &'a str,
    pub component: &'a CompiledComponent,
    pub grants: &'a Grants,
    pub config: &'a BTreeMap<String, String>,
}

/// The machine on which outside code runs.
#[derive(Debug, Clone, Copy)]
pub struct Machine<'a> {
    pub manifest: &'a Manifest,
    /// The folder with the keys of the host.
    pub home: Option<&'a Path>,
}

/// Why a host runs programs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    Live,
    /// A test on a virtual clock. Unless it `is_live`, the program cannot reach the outside.
    Test {
        is_live: bool,
    },
    /// A recorded turn runs again, and cannot reach the outside.
    Past,
}

impl Purpose {
    /// True if a program must not reach the outside.
    #[must_use]
    pub const fn is_sealed(self) -> bool {
        !matches!(self, Self::Live | Self::Test { is_live: true })
    }
}
