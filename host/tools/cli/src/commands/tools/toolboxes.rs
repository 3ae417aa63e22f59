//! The tools of the components in a manifest.

use super::ToolView;
use crate::context;
use crate::exit::usage;
use crate::progress::Progress;
use manes_engine::content::snippet;
use manes_engine::providers::host_providers;
use manes_engine::providers::introspection::Introspection;
use manes_engine::sandbox::component::CompiledComponent;
use manes_format::value::Value;
use manes_policy::grants::Catalog;
use manes_runtime::catalog;
use manes_runtime::manifest::Manifest;
use manes_system::System;
use std::sync::Arc;

/// The tools of each wanted toolbox, or the reason why it does not list them. `interfaces` gets their typed functions.
pub(super) async fn list(
    manifest: &Manifest,
    is_wanted: impl Fn(&str) -> bool,
    interfaces: &mut Catalog,
) -> anyhow::Result<Vec<Result<Vec<ToolView>, String>>> {
    let mut lists = Vec::new();
    let wanted = Vec::from_iter(
        manifest
            .capability
            .iter()
            .filter(|(name, _)| is_wanted(name)),
    );
    if wanted.is_empty() {
        return Ok(lists);
    }
    let _compiling = Progress::begin("compiling");
    let wasm = context::small_wasm()?;
    let providers = Arc::new(host_providers(&wasm));
    for (name, section) in wanted {
        let path = manifest.resolve(&section.component);
        let bytes = manes_system::named_file::read_regular(&path)
            .map_err(|error| usage(format!("failed to read {}: {error}", path.display())))?;
        let component = CompiledComponent::new(&wasm, &bytes)?;
        catalog::add_interfaces(interfaces, name, &component.exports);
        let server = if section.kind() == snippet::SERVER {
            snippet::SERVER
        } else {
            name
        };
        let asker = Introspection {
            name,
            system: &System::real(),
            providers: &providers,
        };
        let listed = catalog::list_tools(manifest, section, component, &asker).await;
        let listed = listed.map_err(|why| format!("cannot list the tools of {name}: {why}"));
        lists.push(listed.map(|tools| tools.iter().map(|tool| view(server, tool)).collect()));
    }
    Ok(lists)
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
