//! The agents of a project as they are now, in the place of the recorded ones.

use super::ReplayError;
use crate::manifest::Manifest;
use manes_engine::deploy::{self, DeploymentBody};
use manes_engine::sandbox::component::CompiledComponent;
use manes_engine::sandbox::engine::WasmEngine;
use manes_policy::cursor::RecordedCall;
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::path::PathBuf;
use std::sync::Arc;

#[derive(Debug)]
pub(super) struct Project {
    manifest: Manifest,
    compiled: HashMap<PathBuf, Arc<CompiledComponent>>,
}

impl Project {
    pub(super) fn new(manifest: Manifest) -> Self {
        Self {
            manifest,
            compiled: HashMap::new(),
        }
    }

    /// Gives the recorded deployment of a capability the settings and limits of its section.
    pub(super) fn adopt_capability(&self, body: &mut DeploymentBody) {
        if let Some(section) = self.manifest.capability_of(&body.name) {
            body.limits = section.limits;
            body.config = Arc::unwrap_or_clone(section.config);
        }
    }

    /// Gives a recorded deployment the settings, limits and topics of its section, and returns the section's component. The other grants
    /// stay, because the record answers the calls.
    pub(super) fn adopt(
        &mut self,
        wasm: &WasmEngine,
        body: &mut DeploymentBody,
    ) -> Result<Arc<CompiledComponent>, ReplayError> {
        let missing =
            || ReplayError::Current(format!("the manifest defines no agent {}", body.name));
        let section = self.manifest.agent_of(&body.name).ok_or_else(missing)?;
        let component = match self.compiled.entry(section.component.clone()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let unread = |error| {
                    ReplayError::Current(format!(
                        "cannot read {}: {error}",
                        section.component.display()
                    ))
                };
                new.insert(deploy::load_agent(
                    wasm,
                    &manes_system::named_file::read_regular(&section.component).map_err(unread)?,
                )?)
            }
        };
        body.limits = section.limits_for(component.bytes);
        body.config = Arc::unwrap_or_clone(section.config);
        body.grants.publish = section.publish;
        Ok(component.clone())
    }
}

/// True if the call looks up a setting, such as the prompt of a role. The project answers these calls, and not the record.
pub(super) fn reads_setting(call: &RecordedCall) -> bool {
    match call.function.unversioned() {
        "manes:agent/context" => call.function.name == "config",
        interface => {
            interface.starts_with("wasi:config/")
                && call.effect == manes_policy::classifier::Effect::Local
        }
    }
}
