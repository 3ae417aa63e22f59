//! The deployments that a worker creates for the leader.
//!
//! Code, grants and settings come from the records in this host's own copy of the ledger. Models, servers and credentials come from
//! the deployed project or else from its own manifest, and must have the versions that the leader has.

use super::recorded::RecordedDeployments;
use super::remote::RemoteCapability;
use crate::assembly::{self, Parts};
use crate::manifest::SecretReference;
use crate::manifest::processes::{Agent, Machine, Processes, Purpose};
use crate::manifest::secrecy::is_credential;
use crate::manifest::{BuiltinCapabilities, Manifest, NativeSection, OutsideSection, text_file};
use crate::workers::message::{PrepareMessage, ToolServer};
use futures_util::future::BoxFuture;
use manes_engine::content::{own, snippet};
use manes_engine::deploy::{
    AGENT, AgentHosts, Deployment, DeploymentBody, NOT_SECRET_SETTING, listed, revealed,
};
use manes_engine::provider::process::ProgramHost;
use manes_engine::provider::{Capabilities, HostProviders, ProviderFactory, SendableSecrets};
use manes_engine::providers::introspection::{self, Introspection};
use manes_engine::providers::{ComponentCapability, ToolCapability};
use manes_engine::sandbox::engine::WasmEngine;
use manes_format::ids::Digest;
use manes_policy::classifier::TOOLS;
use manes_policy::function::unversioned;
use manes_policy::grants::{Grants, HttpGrant};
use manes_system::System;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

/// The advice for an agent that uses something on the leader's machine.
const IF_EVERYWHERE: &str =
    "if all machines have the same, write `hosts = \"all\"` in the agent's section";

/// Why a worker does not run an agent.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum Refusal {
    /// The agent runs on whichever host leads.
    #[error("{0}")]
    Pinned(String),
    /// This machine lacks something, and would lack it as the leader too.
    #[error("{0}")]
    Lacking(String),
}

impl From<String> for Refusal {
    fn from(why: String) -> Self {
        Self::Lacking(why)
    }
}

/// Creates the deployments of a worker.
#[derive(Debug)]
pub(super) struct DeploymentFactory {
    pub(super) wasm: WasmEngine,
    pub(super) system: System,
    pub(super) providers: Arc<HostProviders>,
    pub(super) recorded: RecordedDeployments,
    pub(super) manifest_file: Option<PathBuf>,
    /// A manifest with thousands of agents must not be parsed for each of them.
    pub(super) last_manifest: Mutex<Option<Arc<Manifest>>>,
    pub(super) services: Vec<Arc<dyn BuiltinCapabilities>>,
    pub(super) processes: Option<Arc<dyn Processes>>,
}

impl DeploymentFactory {
    /// The manifest of the active version, or else this host's file as it is now.
    fn manifest(&self) -> Result<Arc<Manifest>, String> {
        let file = self
            .manifest_file
            .as_ref()
            .ok_or("this host has no manifest")?;
        let project = self.recorded.project()?;
        let mut last = self.last_manifest.lock();
        let is_current = |last: &Arc<Manifest>| {
            last.stored == project
                && last.folder == Manifest::at_place_of(file).folder
                && last.agent.values().all(|agent| agent.env_file.is_none())
                && (project.is_some()
                    || text_file::read(file).is_ok_and(|text| text == last.text()))
        };
        if let Some(last) = last.clone().filter(is_current) {
            return Ok(last);
        }
        // The whole error quotes the file, and other machines see this text.
        let read = match project {
            Some(project) => Manifest::at_place_of(file)
                .with_project(project)
                .and_then(Manifest::for_worker)
                .map_err(|_| "the deployed manifest is invalid on this machine".to_owned()),
            None => Manifest::read_with_addresses(file)
                .map_err(|_| format!("{} is missing or invalid", file.display())),
        };
        Ok(last.insert(Arc::new(read?)).clone())
    }

    /// The lines of the active version that cannot do what they say, as far as that shows without its servers.
    pub(super) fn void_lines(&self) -> Option<String> {
        // A version that this host cannot read is among its refusals.
        let manifest = self
            .recorded
            .project()
            .ok()?
            .and_then(|_| self.manifest().ok())?;
        manifest.check_rules(&Default::default()).err()
    }

    /// Creates the deployment of an agent, or returns why this host cannot run it.
    pub(super) async fn create(
        &self,
        agent: &DeploymentBody,
        message: &PrepareMessage,
    ) -> Result<Deployment, Refusal> {
        if agent.role != AGENT {
            return Err("it is not an agent".to_owned().into());
        }
        let mut plan = Plan {
            factory: self,
            agent,
            message,
            manifest: None,
            secrets: BTreeSet::new(),
            pinned: None,
        };
        let mut parts = plan.parts(agent).await?;
        let native = plan.add_processes(&mut parts)?;
        let providers = Arc::new(HostProviders {
            secrets: plan.read_secrets()?,
            ..HostProviders::clone(&self.providers)
        });
        match plan.pinned {
            Some(why) => Err(Refusal::Pinned(why)),
            None => Ok(Deployment {
                native,
                ..parts.agent(agent.clone(), message.deployment, providers)
            }),
        }
    }
}

/// A deployment while it is created.
struct Plan<'a> {
    factory: &'a DeploymentFactory,
    agent: &'a DeploymentBody,
    message: &'a PrepareMessage,
    manifest: Option<Arc<Manifest>>,
    /// The credentials that the agent and its capabilities may send.
    secrets: BTreeSet<String>,
    /// The reason why the agent stays on the leader. The plan still goes on, to find what this host would lack after a takeover.
    pinned: Option<String>,
}

impl Plan<'_> {
    fn manifest(&mut self) -> Result<&Manifest, String> {
        let manifest = match &mut self.manifest {
            Some(manifest) => manifest,
            none => none.insert(self.factory.manifest()?),
        };
        Ok(&**manifest)
    }

    /// Adds the program's own tools, and returns what runs it if it is native.
    fn add_processes(&mut self, parts: &mut Parts) -> Result<Option<Arc<dyn ProgramHost>>, String> {
        let DeploymentBody {
            name,
            grants,
            config,
            hosts,
            ..
        } = self.agent;
        let processes = self.factory.processes.as_deref();
        let sections = |config: &_| {
            (
                OutsideSection::in_settings(config),
                NativeSection::in_settings(config),
            )
        };
        let (outside, native) = sections(config);
        let is_local = |address: &String| {
            ["localhost:", "127.", "[::1]"]
                .iter()
                .any(|start| address.starts_with(start))
        };
        let of_outside = outside
            .iter()
            .map(|own| ("outside code", &own.directories, &own.connect));
        let of_native = native
            .iter()
            .map(|own| ("native program", &own.directories, &own.connect));
        for (code, directories, connect) in of_outside.chain(of_native) {
            if *hosts != Some(AgentHosts::All)
                && (!directories.is_empty() || connect.iter().any(is_local))
            {
                self.pinned.get_or_insert_with(|| format!("its {code} uses a folder or a server on the leader's machine; {IF_EVERYWHERE}"));
            }
            if self
                .manifest()?
                .agent
                .get(name)
                .map(|own| sections(&own.config))
                != Some(sections(config))
            {
                return Err(format!(
                    "this host's files describe its {code} differently from the leader's"
                ));
            }
        }
        let manifest = (outside.is_some() || native.is_some())
            .then(|| self.manifest())
            .transpose()?;
        let machine = manifest.map(|manifest| Machine {
            manifest,
            home: None,
        });
        let agent = Agent {
            name,
            component: &parts.component,
            grants,
            config,
        };
        assembly::add_own_tools(processes, &mut parts.capabilities, agent, machine)?;
        assembly::native_host(processes, agent, machine, Purpose::Live)
    }

    fn read_secrets(&mut self) -> Result<SendableSecrets, String> {
        let (names, secrets) = (
            std::mem::take(&mut self.secrets),
            SendableSecrets::default(),
        );
        if !names.is_empty() {
            secrets.replace(self.manifest()?.read_sendable(&names, false)?);
        }
        Ok(secrets)
    }

    /// The granted variables, with their values on this host.
    fn variables(&mut self, body: &DeploymentBody) -> Result<Vec<(String, String)>, String> {
        let (real, public) = (
            revealed(&body.config),
            listed(&body.config, NOT_SECRET_SETTING),
        );
        let mut found = Vec::new();
        for name in &body.grants.env {
            let lack = |what: &str| {
                format!(
                    "the variable {name}, which {} is granted, {what}",
                    body.name
                )
            };
            let value = match real.get(name) {
                Some(secret) => {
                    let reference = SecretReference(secret.clone());
                    self.manifest()?.secret(&reference)?.reveal().to_owned()
                }
                None => std::env::var(name).map_err(|_| lack("is not set"))?,
            };
            if !real.contains_key(name) && !public.contains(name) && is_credential(name, &value) {
                return Err(lack("holds a credential here; make it a [secret.NAME]"));
            }
            found.push((name.clone(), value));
        }
        Ok(found)
    }

    /// The code and the capabilities of the agent, or of one of its capabilities.
    fn parts<'a>(&'a mut self, body: &'a DeploymentBody) -> BoxFuture<'a, Result<Parts, Refusal>> {
        Box::pin(async move {
            self.secrets.extend(body.grants.secrets.iter().cloned());
            if !body.grants.secrets.is_empty() && !self.manifest()?.has_user_secrets_of(body) {
                return Err(Refusal::Lacking(format!(
                    "this host's files describe the secrets of {} differently from the leader's",
                    body.name
                )));
            }
            if let Err(why) = check_place(&body.grants, self.agent.hosts) {
                self.pinned
                    .get_or_insert_with(|| format!("{} {why}", body.name));
            }
            let component = self
                .factory
                .recorded
                .component(body, &self.factory.wasm)
                .await?;
            let mut capabilities = Capabilities::new();
            for (interface, &version) in &body.providers {
                let provider: Arc<dyn ProviderFactory> = match self.message.builtins.get(&version) {
                    _ if body.provider_components.contains_key(interface) => {
                        self.capability(version).await?
                    }
                    _ if unversioned(interface) == TOOLS => {
                        self.tools(if body.role == AGENT {
                            &self.message.servers
                        } else {
                            &[]
                        })
                        .await?
                    }
                    Some(builtin) if builtin.is_on_leader => Arc::new(RemoteCapability {
                        described: builtin.clone(),
                        version,
                        caller: component.clone(),
                    }),
                    Some(builtin) => self.service(&builtin.name, version).await?,
                    None => {
                        return Err(Refusal::Lacking(format!(
                            "the leader has not named the provider of {interface}"
                        )));
                    }
                };
                capabilities.insert(interface.clone(), provider);
            }
            let env = match self.pinned.is_some() {
                // A leader runs an agent also without some of its variables.
                true => Vec::new(),
                false => self.variables(body)?,
            };
            Ok(Parts {
                component,
                capabilities,
                env,
                folders: Arc::default(),
            })
        })
    }

    async fn capability(&mut self, leaf: Digest) -> Result<Arc<ComponentCapability>, Refusal> {
        let DeploymentFactory {
            recorded,
            system,
            providers,
            ..
        } = self.factory;
        let body = recorded.body(leaf).await?;
        let parts = self.parts(&body).await?;
        let asker = Introspection {
            name: &body.name,
            system,
            providers,
        };
        let claims = Box::pin(introspection::claims(&parts.component, &asker)).await?;
        Ok(parts.capability((*body).clone(), leaf, claims))
    }

    async fn tools(&mut self, wanted: &[ToolServer]) -> Result<Arc<ToolCapability>, Refusal> {
        let interpreters = snippet::LANGUAGES.iter().filter_map(|language| {
            self.factory
                .recorded
                .leaf(&format!("{}-{language}", snippet::SERVER))
        });
        let mut interpreters: Vec<Digest> = interpreters.collect();
        let (mut leaves, mut servers, mut components) = (Vec::new(), Vec::new(), Vec::new());
        for ToolServer {
            name,
            version,
            is_component,
        } in wanted
        {
            match is_component {
                true => leaves.push(*version),
                false if name == own::SERVER && self.agent.config.contains_key(own::SETTING) => {}
                false if name == snippet::SERVER && !interpreters.is_empty() => {
                    leaves.append(&mut interpreters)
                }
                false => match self.service(name, *version).await {
                    Err(Refusal::Pinned(why)) => drop(self.pinned.get_or_insert(why)),
                    server => servers.push(server?),
                },
            }
        }
        for leaf in leaves {
            components.push(self.capability(leaf).await?);
        }
        assembly::tools(components, &servers, |_| true)
            .map(Arc::new)
            .map_err(|error| error.to_string().into())
    }

    /// A built-in provider of this host.
    async fn service(
        &mut self,
        name: &str,
        version: Digest,
    ) -> Result<Arc<dyn ProviderFactory>, Refusal> {
        let (factory, agent) = (self.factory, self.agent);
        let is_same = |provider: &Arc<dyn ProviderFactory>| provider.identity().version == version;
        if let Some(built_in) = factory
            .providers
            .capabilities
            .iter()
            .find(|provider| is_same(provider))
        {
            return Ok(built_in.clone());
        }
        let manifest = self.manifest()?;
        if let Some(processes) = &factory.processes
            && manifest.workspace.contains_key(name)
        {
            // As the leader, this host would run its commands.
            processes
                .try_workspace(manifest, name)
                .await
                .map_err(|why| format!("[workspace.{name}]: {why}"))?;
            return Err(Refusal::Pinned(format!(
                "the workspace {name} is on the leader's machine"
            )));
        }
        let is_local = manifest.documents.contains_key(name)
            || manifest.role_of_skills(name).is_some()
            || manifest
                .mcp
                .get(name)
                .is_some_and(|server| server.url.is_none());
        if is_local && agent.hosts != Some(AgentHosts::All) {
            // This host could not take over without the skills.
            if manifest.role_of_skills(name).is_some() {
                for service in &factory.services {
                    service.create_one(manifest, name, &agent.grants).await?;
                }
            }
            // As the leader, this host would start the program.
            for value in manifest
                .mcp
                .get(name)
                .iter()
                .flat_map(|server| server.env.values())
            {
                manifest.variable(value, &mut Vec::new())?;
            }
            return Err(Refusal::Pinned(format!(
                "{name} is a folder or a program on the leader's machine; {IF_EVERYWHERE}"
            )));
        }
        for (section, host, port) in manifest.loopback_servers(&agent.grants) {
            if !is_listening(&factory.system, &host, port).await {
                return Err(Refusal::Lacking(format!(
                    "[{section}] is at {host}:{port}, where nothing answers on this machine"
                )));
            }
        }
        for service in &factory.services {
            if let Some(provider) = service
                .create_one(manifest, name, &agent.grants)
                .await?
                .filter(is_same)
            {
                return Ok(provider);
            }
        }
        let what = if manifest.has_server(name) {
            name
        } else {
            "the models, servers or people"
        };
        Err(Refusal::Lacking(format!(
            "this host's files describe {what} differently from the leader's"
        )))
    }
}

async fn is_listening(system: &System, host: &str, port: u16) -> bool {
    for address in system.network.resolve(host, port).await.unwrap_or_default() {
        if system.network.connect(address).await.is_ok() {
            return true;
        }
    }
    false
}

/// Checks that these grants mean the same on every host.
fn check_place(grants: &Grants, hosts: Option<AgentHosts>) -> Result<(), String> {
    match hosts {
        Some(AgentHosts::Leader) => Err("has `hosts = \"leader\"`".to_owned()),
        _ if !grants.directories.is_empty() => {
            Err("has folders on the leader's machine".to_owned())
        }
        None if grants.http.iter().any(HttpGrant::is_loopback) => Err(format!(
            "may send requests to programs on the leader's machine; {IF_EVERYWHERE}"
        )),
        None | Some(AgentHosts::All) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agents_that_use_the_machine_of_the_leader_stay_there() {
        let with = |http: &str, directories: &str| {
            serde_json::from_str::<Grants>(&format!(
                r#"{{ "http": [{http}], "directories": [{directories}] }}"#
            ))
            .expect("grants")
        };
        let all = Some(AgentHosts::All);
        let elsewhere = with(r#""GET example.com/""#, "");
        assert_eq!(check_place(&elsewhere, None), Ok(()));
        assert!(check_place(&elsewhere, Some(AgentHosts::Leader)).is_err());
        for local in ["localhost:8080", "127.0.0.1", "127.0.0.2:1", "[::1]"] {
            let local = with(&format!(r#""POST http://{local}/""#), "");
            assert!(check_place(&local, None).is_err());
            assert_eq!(check_place(&local, all), Ok(()));
        }
        let files = with("", r#"{ "host": "/a", "guest": "/a", "access": "read" }"#);
        assert!(check_place(&files, None).is_err());
        assert!(check_place(&files, all).is_err());
    }
}
