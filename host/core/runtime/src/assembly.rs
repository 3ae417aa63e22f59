//! Builds what runs from the body of a deployment and from what this machine adds. The leader and its workers both do it here, so
//! an agent is the same on every host.

use crate::manifest::processes::{Agent, Machine, Processes, Purpose};
use manes_engine::content::{native, own};
use manes_engine::deploy::{Deployment, DeploymentBody};
use manes_engine::interface::WitError;
use manes_engine::provider::process::ProgramHost;
use manes_engine::provider::{Capabilities, GrantedFolders, HostProviders, ProviderFactory};
use manes_engine::providers::{ComponentCapability, ToolCapability, component_servers};
use manes_engine::sandbox::component::CompiledComponent;
use manes_format::ids::Digest;
use manes_policy::grants::EffectClaims;
use std::any::Any;
use std::sync::Arc;

const NO_PROCESSES: &str = "this host runs no code outside of the sandbox";

/// What a deployment needs from its host.
pub(crate) struct Parts {
    pub(crate) component: Arc<CompiledComponent>,
    pub(crate) capabilities: Capabilities,
    /// The granted variables, with their values.
    pub(crate) env: Vec<(String, String)>,
    pub(crate) folders: Arc<GrantedFolders>,
}

impl Parts {
    /// The agent of the record with this body and leaf hash.
    pub(crate) fn agent(
        self,
        body: DeploymentBody,
        leaf: Digest,
        providers: Arc<HostProviders>,
    ) -> Deployment {
        Deployment {
            env: self.env,
            folders: self.folders,
            capabilities: self.capabilities,
            ..Deployment::recorded(body, leaf, self.component, providers)
        }
    }

    /// The capability of the record with this body and leaf hash.
    pub(crate) fn capability(
        self,
        body: DeploymentBody,
        leaf: Digest,
        claims: EffectClaims,
    ) -> Arc<ComponentCapability> {
        let capability = ComponentCapability {
            name: body.name,
            component: self.component,
            claims,
            env: self.env,
            grants: Arc::new(body.grants),
            folders: self.folders,
            limits: body.limits,
            config: body.config.into(),
            capabilities: self.capabilities,
            deployment: leaf,
        };
        Arc::new(capability.with_tool_claims(body.repeats))
    }
}

/// The provider of all tools of these capabilities. The functions of a component are tools only if it `is_named`.
pub(crate) fn tools(
    components: impl IntoIterator<Item = Arc<ComponentCapability>>,
    builtin: &[Arc<dyn ProviderFactory>],
    is_named: impl Fn(&str) -> bool,
) -> Result<ToolCapability, WitError> {
    let mut servers = component_servers(components, is_named)?;
    servers.extend_from_slice(builtin);
    ToolCapability::new(servers)
}

/// Adds the tools of an agent's own program to its capabilities, if its section names any.
pub(crate) fn add_own_tools(
    processes: Option<&dyn Processes>,
    capabilities: &mut Capabilities,
    agent: Agent<'_>,
    machine: Option<Machine<'_>>,
) -> Result<(), String> {
    if !agent.config.contains_key(own::SETTING) {
        let is_prepared = agent.component.own_tools().is_some();
        return if is_prepared {
            Err("its program was built with `own/` rules; run `manes build`".to_owned())
        } else {
            Ok(())
        };
    }
    let server: Arc<dyn ProviderFactory> =
        Arc::new(processes.ok_or(NO_PROCESSES)?.own_tools(agent, machine)?);
    for provider in capabilities.values_mut() {
        if let Some(tools) = (&**provider as &dyn Any).downcast_ref::<ToolCapability>() {
            *provider = Arc::new(
                tools
                    .with_server(server.clone())
                    .map_err(|error| error.to_string())?,
            );
        }
    }
    Ok(())
}

/// What runs the agent's native program, if it has one. The component and the manifest must agree about the mode.
pub(crate) fn native_host(
    processes: Option<&dyn Processes>,
    agent: Agent<'_>,
    machine: Option<Machine<'_>>,
    purpose: Purpose,
) -> Result<Option<Arc<dyn ProgramHost>>, String> {
    match (
        agent.component.native(),
        machine.filter(|_| agent.config.contains_key(native::SETTING)),
    ) {
        (None, None) => Ok(None),
        (Some(built), Some(machine)) => processes
            .ok_or(NO_PROCESSES)?
            .native_program(agent, built, machine, purpose)
            .map(Some),
        (Some(_), None) => Err(format!(
            "its program was built to run outside of the sandbox, which only {} allows; run `manes build`",
            native::section(agent.name)
        )),
        (None, Some(_)) => {
            Err("its program was built for the sandbox; run `manes build`".to_owned())
        }
    }
}
