//! The deployments that a worker creates for the leader.
//!
//! Invariant: code, grants and settings come from the records in this host's own copy of the ledger,
//! which the host has verified. The leader only names a record. So a program that answers in the place of
//! the leader can neither run other code nor give an agent more rights. Agents whose calls people approve run only
//! on the leader.

use super::message::PrepareMessage;
use futures_util::future::BoxFuture;
use manes_engine::component::CompiledComponent;
use manes_engine::deploy::{AGENT, AgentHosts, Deployment, DeploymentBody, REMOVED};
use manes_engine::engine::WasmEngine;
use manes_engine::introspection::{self, Introspection};
use manes_engine::provider::{Capabilities, HostProviders, ProviderFactory};
use manes_engine::providers::ComponentCapability;
use manes_format::ids::Digest;
use manes_format::record::RecordKind;
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError, RecordQuery};
use manes_policy::grants::{Grants, HttpGrant};
use manes_system::System;
use std::any::Any;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// Time limit for a record that the leader names to arrive in this host's copy.
const ARRIVAL_MAX: Duration = Duration::from_secs(10);

/// Checks that an agent can run on any host, and returns the components that it needs.
///
/// # Errors
/// Why it can run only on the leader.
pub(super) fn portable_components(deployment: &Deployment) -> Result<Vec<Digest>, &'static str> {
    if deployment.active_grants.is_some() {
        return Err("it was replaced");
    }
    check_place(&deployment.grants, deployment.hosts)?;
    let mut found = vec![deployment.component.digest];
    add_components(&deployment.capabilities, deployment.hosts, &mut found)?;
    Ok(found)
}

fn add_components(
    capabilities: &Capabilities,
    hosts: Option<AgentHosts>,
    found: &mut Vec<Digest>,
) -> Result<(), &'static str> {
    for provider in capabilities.values() {
        if provider.is_only_on_leader() {
            return Err("it uses a capability of the leader");
        }
        let provider: &dyn Any = &**provider;
        // A native capability is part of the program.
        if let Some(capability) = provider.downcast_ref::<ComponentCapability>() {
            check_place(&capability.grants, hosts)?;
            found.push(capability.component.digest);
            add_components(&capability.capabilities, hosts, found)?;
        }
    }
    Ok(())
}

/// Checks that these grants mean the same on every host.
fn check_place(grants: &Grants, hosts: Option<AgentHosts>) -> Result<(), &'static str> {
    match hosts {
        Some(AgentHosts::Leader) => Err("its section in the manifest has `hosts = \"leader\"`"),
        _ if !grants.directories.is_empty() => Err("it has granted folders"),
        _ if !grants.secrets.is_empty() => Err("its secrets are on the leader's machine"),
        _ if !grants.memory.is_empty() => Err("the leader commits its changes of the memory"),
        _ if !grants.budgets.is_empty() => Err("the leader counts its budgets"),
        // Otherwise a program in the place of the leader could invent an approval.
        _ if grants.need_approvals() => Err("the leader has the answers of people"),
        None if grants.http.iter().any(HttpGrant::is_loopback) => {
            Err("it may send requests to programs on the leader's machine")
        }
        None | Some(AgentHosts::All) => Ok(()),
    }
}

/// The active agents and capabilities, according to this host's copy of the ledger.
#[derive(Debug, Default)]
struct RecordedDeployments {
    /// Index of the next record to read.
    next: u64,
    /// The latest record of each agent and capability.
    by_name: HashMap<String, Digest>,
    by_leaf: HashMap<Digest, Arc<DeploymentBody>>,
}

impl RecordedDeployments {
    fn add(&mut self, record: &Entry) {
        self.next = record.index + 1;
        let Some(name) = &record.envelope.agent else {
            return;
        };
        if let Some(old) = self.by_name.remove(name) {
            self.by_leaf.remove(&old);
        }
        if record.envelope.status == Some(REMOVED) {
            return;
        }
        if let Some(body) = DeploymentBody::of(record) {
            self.by_name.insert(name.clone(), record.leaf);
            self.by_leaf.insert(record.leaf, Arc::new(body));
        }
    }
}

/// Creates the deployments of a worker.
#[derive(Debug)]
pub(super) struct DeploymentFactory {
    wasm: WasmEngine,
    providers: Arc<HostProviders>,
    recorded: watch::Sender<RecordedDeployments>,
    /// Compiled components, by the digest of their bytes.
    components: Mutex<HashMap<Digest, Arc<CompiledComponent>>>,
}

impl DeploymentFactory {
    pub(super) fn new(wasm: WasmEngine, providers: Arc<HostProviders>) -> Self {
        Self {
            wasm,
            providers,
            recorded: watch::Sender::default(),
            components: Mutex::default(),
        }
    }

    pub(super) fn engine(&self) -> Digest {
        self.wasm.fingerprint()
    }

    /// The components that are already compiled.
    pub(super) fn components(&self) -> Vec<Digest> {
        let components = self.components.lock();
        let components = components.unwrap_or_else(PoisonError::into_inner);
        components.keys().copied().collect()
    }

    /// Reads the deployments that were added to this host's copy since the last call.
    pub(super) fn read(&self, copy: &impl Records) -> Result<(), LedgerError> {
        let next = self.recorded.borrow().next;
        let mut positions = copy.positions(&RecordQuery::Deployments)?;
        positions.retain(|position| *position >= next);
        let mut new = Vec::new();
        copy.each_at(&positions, |record| {
            if record.envelope.kind() == RecordKind::Deployment {
                new.push(record);
            }
        })?;
        if !new.is_empty() {
            self.recorded
                .send_modify(|recorded| new.iter().for_each(|record| recorded.add(record)));
        }
        Ok(())
    }

    /// Compiles the new components of a deployment, and creates it.
    ///
    /// # Errors
    /// This host lacks something, or refuses the deployment. The text says why.
    pub(super) async fn create(&self, message: PrepareMessage) -> Result<Deployment, String> {
        for bytes in message.components {
            let wasm = self.wasm.clone();
            let compiled =
                tokio::task::spawn_blocking(move || CompiledComponent::new(&wasm, &bytes));
            let compiled = compiled.await.map_err(|error| error.to_string())?;
            let component = compiled.map_err(|error| error.to_string())?;
            let components = self.components.lock();
            let mut components = components.unwrap_or_else(PoisonError::into_inner);
            components.insert(component.digest, component);
        }
        let leaf = message.deployment;
        let body = self.body(leaf).await?;
        if body.role != AGENT {
            return Err(format!("{} is not an agent", body.name));
        }
        check_place(&body.grants, body.hosts)?;
        let env = variables(&body)?;
        let component = self.component(&body)?;
        let capabilities = self.capabilities(&body, body.hosts).await?;
        Ok(Deployment {
            env,
            capabilities,
            ..Deployment::recorded((*body).clone(), leaf, component, self.providers.clone())
        })
    }

    /// The body of an active deployment.
    async fn body(&self, leaf: Digest) -> Result<Arc<DeploymentBody>, String> {
        let mut recorded = self.recorded.subscribe();
        let arrived = recorded.wait_for(|recorded| recorded.by_leaf.contains_key(&leaf));
        let arrived = timeout(ARRIVAL_MAX, arrived).await;
        let body = arrived
            .ok()
            .and_then(Result::ok)
            .and_then(|recorded| recorded.by_leaf.get(&leaf).cloned());
        body.ok_or_else(|| format!("the deployment {leaf} is not in its copy of the ledger"))
    }

    fn component(&self, body: &DeploymentBody) -> Result<Arc<CompiledComponent>, String> {
        let components = self.components.lock();
        let components = components.unwrap_or_else(PoisonError::into_inner);
        let found = components.get(&body.component).cloned();
        found.ok_or_else(|| format!("the component of {} is missing", body.name))
    }

    /// The capabilities of an agent, or of another capability of this agent.
    fn capabilities<'a>(
        &'a self,
        body: &'a DeploymentBody,
        hosts: Option<AgentHosts>,
    ) -> BoxFuture<'a, Result<Capabilities, String>> {
        Box::pin(async move {
            check_place(&body.grants, hosts)
                .map_err(|reason| format!("{} runs only on the leader: {reason}", body.name))?;
            let mut capabilities = Capabilities::new();
            for (interface, version) in &body.providers {
                let provider = if body.provider_components.contains_key(interface) {
                    self.capability(*version, hosts).await?
                } else {
                    let mut native = self.providers.capabilities.iter();
                    let found = native.find(|native| {
                        native.identity().version == *version
                            && native.interfaces().contains_key(interface)
                    });
                    let missing = || format!("it does not have the same native {interface}");
                    found.cloned().ok_or_else(missing)?
                };
                capabilities.insert(interface.clone(), provider);
            }
            Ok(capabilities)
        })
    }

    async fn capability(
        &self,
        leaf: Digest,
        hosts: Option<AgentHosts>,
    ) -> Result<Arc<dyn ProviderFactory>, String> {
        let body = self.body(leaf).await?;
        let component = self.component(&body)?;
        let introspection = Introspection {
            name: &body.name,
            system: &System::real(),
            providers: &self.providers,
        };
        let claims = introspection::claims(&component, &introspection).await?;
        Ok(Arc::new(ComponentCapability {
            name: body.name.clone(),
            component,
            claims,
            env: variables(&body)?,
            capabilities: self.capabilities(&body, hosts).await?,
            grants: Arc::new(body.grants.clone()),
            folders: Arc::default(),
            limits: body.limits.clone(),
            config: body.config.clone().into(),
            deployment: leaf,
        }))
    }
}

/// The granted variables, with their values on this host.
fn variables(body: &DeploymentBody) -> Result<Vec<(String, String)>, String> {
    let value = |name: &String| {
        let value = std::env::var(name).map_err(|_| {
            format!(
                "the variable {name}, which {} is granted, is not set there",
                body.name
            )
        })?;
        Ok((name.clone(), value))
    };
    body.grants.env.iter().map(value).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ledger_builder::LedgerBuilder;
    use manes_engine::providers::host_providers;

    #[test]
    fn agents_that_use_the_machine_of_the_leader_stay_there() {
        let grants = |json: &str| serde_json::from_str::<Grants>(json).expect("grants");
        let empty = r#""publish": [], "env": [], "capabilities": []"#;
        let with = |http: &str, directories: &str| {
            grants(&format!(
                r#"{{ {empty}, "http": [{http}], "directories": [{directories}] }}"#
            ))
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
        for tool in ["bank/pay ask", "people/finance"] {
            let asking = grants(&format!(
                r#"{{ {empty}, "http": [], "directories": [], "tools": ["{tool}"] }}"#
            ));
            assert_eq!(
                check_place(&asking, all),
                Err("the leader has the answers of people")
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_worker_creates_only_the_active_deployments_of_its_copy() {
        let wasm = WasmEngine::new(None).expect("an engine");
        let providers = Arc::new(host_providers(&wasm));
        let factory = DeploymentFactory::new(wasm, providers);
        let mut ledger = LedgerBuilder::default();
        ledger.agent("a", "a.do");
        let leaf = ledger.entries.last().expect("a record").leaf;
        let refusal = || async {
            let message = PrepareMessage {
                deployment: leaf,
                components: Vec::new(),
            };
            factory.create(message).await.expect_err("a refusal")
        };
        let unknown = format!("the deployment {leaf} is not in its copy of the ledger");
        assert_eq!(refusal().await, unknown);
        factory.read(&ledger).expect("the deployments");
        assert_eq!(refusal().await, "the component of a is missing");
        ledger.deploy("agent", "a", REMOVED, &["a.do"], &[]);
        factory.read(&ledger).expect("the deployments");
        assert_eq!(refusal().await, unknown);
    }
}
