//! What components offer, so that the names in rules can be checked.

use crate::manifest::{CapabilitySection, Manifest};
use manes_engine::interface::{Interface, InterfaceFunction};
use manes_engine::provider::{Capabilities, GrantedFolder, ProviderFactory};
use manes_engine::providers::introspection::{self, Introspection};
use manes_engine::providers::{ComponentCapability, FunctionToolbox, TOOLBOX};
use manes_engine::sandbox::component::CompiledComponent;
use manes_format::value::{Shape, Value};
use manes_ledger::EmbeddedLedger;
use manes_policy::function::{plain_name, unversioned};
use manes_policy::grants::{Catalog, DirectoryAccess, EffectClaims, Functions, Grants, PROVIDER};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Lets a capability list its tools as it would for an agent.
///
/// # Errors
/// The component fails, or does not answer in time.
pub async fn list_tools(
    manifest: &Manifest,
    section: &CapabilitySection,
    component: Arc<CompiledComponent>,
    asker: &Introspection<'_>,
) -> Result<Vec<Value>, String> {
    let capability = Arc::new(reading(manifest, asker.name, section, component));
    let toolbox: Arc<dyn ProviderFactory> = match capability.interfaces().contains_key(TOOLBOX) {
        true => capability,
        false => Arc::new(FunctionToolbox::new(capability).map_err(|error| error.to_string())?),
    };
    let records =
        EmbeddedLedger::in_memory(asker.system.clone()).map_err(|error| error.to_string())?;
    introspection::granted_tools(&*toolbox, asker, Arc::new(records)).await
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
        env: manifest
            .granted_variables(&section.config, &section.env)
            .unwrap_or_default(),
        capabilities: Capabilities::new(),
    }
}

/// The schemas in a list of tools.
pub(crate) fn schemas(tools: &[Value]) -> Functions {
    let schema = |tool: &Value| {
        let text = |name: &str| tool.field(name)?.as_str();
        Some((
            text("name")?.to_owned(),
            serde_json::from_str(text("parameters")?).unwrap_or_default(),
        ))
    };
    tools.iter().filter_map(schema).collect()
}

/// Adds the functions of the typed interfaces that the capability `provider` exports.
pub fn add_interfaces(
    catalog: &mut Catalog,
    provider: &str,
    interfaces: &BTreeMap<String, Interface>,
) {
    let entry = |function: &InterfaceFunction| {
        let mut schema = fields(&function.signature.params);
        if let Some(keywords) = schema.as_object_mut() {
            keywords.insert(PROVIDER.to_owned(), provider.into());
        }
        (plain_name(&function.id.name).to_owned(), schema)
    };
    for (id, interface) in interfaces.iter().filter(|(id, _)| id.contains(':')) {
        let functions = interface
            .functions
            .values()
            .filter(|function| !function.id.name.starts_with("[resource-drop]"));
        Arc::make_mut(catalog.entry(unversioned(id).to_owned()).or_default())
            .extend(functions.map(entry));
    }
}

fn fields(fields: &[(String, Shape)]) -> Json {
    let properties: Json = fields
        .iter()
        .map(|(name, shape)| (name.clone(), outline(shape)))
        .collect();
    json!({ "properties": properties, "additionalProperties": false })
}

/// As much of a schema as a condition can name. Unlike the schema of a tool, it exists for every type.
fn outline(shape: &Shape) -> Json {
    match shape {
        Shape::Record(inner) => fields(inner),
        Shape::List(inner) => json!({ "items": outline(inner) }),
        Shape::Option(inner) => outline(inner),
        Shape::Enum(names) => json!({ "enum": names }),
        Shape::Bool => json!({ "type": "boolean" }),
        Shape::String => json!({ "type": "string" }),
        _ => json!({}),
    }
}
