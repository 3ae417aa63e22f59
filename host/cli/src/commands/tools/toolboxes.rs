//! The tools of the components in a manifest.

use super::ToolView;
use crate::context;
use crate::exit::usage;
use crate::progress::Progress;
use manes_engine::content::snippet;
use manes_engine::provider::{Capabilities, GrantedFolder, ProviderFactory};
use manes_engine::providers::introspection::{self, Introspection};
use manes_engine::providers::{ComponentCapability, FunctionToolbox, TOOLBOX, host_providers};
use manes_engine::sandbox::component::CompiledComponent;
use manes_format::value::Value;
use manes_ledger::EmbeddedLedger;
use manes_policy::grants::{DirectoryAccess, EffectClaims, Grants};
use manes_runtime::manifest::{CapabilitySection, Manifest};
use manes_system::System;
use std::sync::Arc;

/// The tools of each toolbox, or the reason why it does not list them.
pub(super) async fn list(
    manifest: &Manifest,
) -> anyhow::Result<Vec<Result<Vec<ToolView>, String>>> {
    let mut lists = Vec::new();
    if manifest.capability.is_empty() {
        return Ok(lists);
    }
    let _compiling = Progress::begin("compiling");
    let wasm = context::small_wasm()?;
    let providers = Arc::new(host_providers(&wasm));
    for (name, section) in &manifest.capability {
        let path = manifest.resolve(&section.component);
        let bytes = std::fs::read(&path)
            .map_err(|error| usage(format!("failed to read {}: {error}", path.display())))?;
        let component = CompiledComponent::new(&wasm, &bytes)?;
        let capability = Arc::new(reading(manifest, name, section, component));
        let server = if capability.kind() == snippet::SERVER {
            snippet::SERVER
        } else {
            name
        };
        let toolbox: Arc<dyn ProviderFactory> = match capability.interfaces().contains_key(TOOLBOX)
        {
            true => capability,
            false => Arc::new(FunctionToolbox::new(capability)?),
        };
        let asker = Introspection {
            name,
            system: &System::real(),
            providers: &providers,
        };
        let records = Arc::new(EmbeddedLedger::in_memory(System::real())?);
        let listed = introspection::granted_tools(&*toolbox, &asker, records).await;
        let listed = listed.map_err(|why| format!("cannot list the tools of {name}: {why}"));
        lists.push(listed.map(|tools| tools.iter().map(|tool| view(server, tool)).collect()));
    }
    Ok(lists)
}

/// A toolbox with its settings, its variables, and its folders if all of them exist. No ledger keeps its calls, so it can only read.
fn reading(
    manifest: &Manifest,
    name: &str,
    section: &CapabilitySection,
    component: Arc<CompiledComponent>,
) -> ComponentCapability {
    let directories: Vec<_> = manifest
        .directories_of(name)
        .iter()
        .map(|grant| grant.with_access(DirectoryAccess::Read))
        .collect();
    let folders = directories
        .iter()
        .map(|grant| GrantedFolder::open(grant.clone(), &manifest.folder));
    ComponentCapability {
        name: name.to_owned(),
        deployment: component.digest,
        component,
        claims: EffectClaims::default(),
        folders: Arc::new(folders.collect::<Result<_, _>>().unwrap_or_default()),
        grants: Arc::new(Grants {
            directories,
            ..Grants::default()
        }),
        limits: section.limits.clone(),
        config: section.config.clone(),
        env: section
            .env
            .iter()
            .filter_map(|name| Some((name.clone(), std::env::var(name).ok()?)))
            .collect(),
        capabilities: Capabilities::new(),
    }
}

fn view(server: &str, tool: &Value) -> ToolView {
    let text = |name: &str| tool.field(name).and_then(Value::as_str).unwrap_or_default();
    ToolView::new(
        server,
        text("name"),
        text("description"),
        serde_json::from_str(text("parameters")).unwrap_or_default(),
    )
}
