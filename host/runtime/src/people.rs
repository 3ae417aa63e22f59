//! People as tools: `people/finance` asks the group `[people.finance]`.
//!
//! The policy demands the approval of the group for each call of such a tool. So the tool itself only returns its
//! arguments, which the people may have changed.

use crate::manifest::{Manifest, NativeCapabilities};
use manes_engine::interface::WitError;
use manes_engine::provider::{
    BoxFuture, NativeCapability, NativeInterfaces, Provider, ProviderAnswer, ProviderCall,
    ProviderFactory, ProviderFailure,
};
use manes_engine::providers::toolbox;
use manes_format::value::Value;
use manes_policy::classifier::Effect;
use manes_policy::grants::EffectClaims;
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::future::ready;
use std::sync::Arc;

/// The name of the server.
const NAME: &str = "people";

/// The groups of a manifest as tools.
#[derive(Debug)]
pub(crate) struct PeopleFactory;

impl NativeCapabilities for PeopleFactory {
    fn create<'a>(
        &'a self,
        manifest: &'a Manifest,
        _imports: &'a BTreeSet<String>,
    ) -> BoxFuture<'a, Result<Vec<Arc<dyn ProviderFactory>>, String>> {
        let created = (!manifest.people.is_empty())
            .then(|| Ok(Arc::new(capability(manifest).map_err(|error| error.to_string())?) as _));
        Box::pin(ready(created.into_iter().collect()))
    }
}

fn capability(manifest: &Manifest) -> Result<NativeCapability, WitError> {
    let groups: Vec<String> = manifest.people.keys().cloned().collect();
    let claims = groups
        .iter()
        .map(|group| (format!("toolbox.{group}"), Effect::Read));
    let claims: Vec<(String, Effect)> = claims.collect();
    let interfaces = NativeInterfaces::from(toolbox()?);
    let effects = claims.iter().map(|(name, effect)| (name.as_str(), *effect));
    let version = groups.join(" ");
    let instance = PeopleInstance {
        interfaces: interfaces.clone(),
        groups: groups.into(),
    };
    Ok(
        NativeCapability::new(NAME, interfaces, move |_, _| instance.clone())
            .with_version(&version)
            .with_effects(EffectClaims::new(effects)),
    )
}

#[derive(Debug, Clone)]
struct PeopleInstance {
    interfaces: NativeInterfaces,
    groups: Arc<[String]>,
}

impl PeopleInstance {
    fn answer(&self, call: &ProviderCall<'_>) -> Result<Option<Value>, ProviderFailure> {
        let trap = |why: &str| ProviderFailure::Trap(why.to_owned());
        let json = match call.args.as_slice() {
            [] => self.groups.iter().map(tool).collect(),
            [_, Value::String(arguments), _] => {
                json!({ "ok": { "text": format!("approved: {arguments}"), "data": arguments } })
            }
            _ => return Err(trap("the arguments have other types")),
        };
        self.interfaces.answer(call.function, &json)
    }
}

fn tool(group: &String) -> Json {
    let description = format!(
        "Asks the people of {group} for their approval, and waits for their answer. They see the arguments."
    );
    let parameters = json!({ "type": "object" }).to_string();
    json!({ "name": group, "description": description, "parameters": parameters })
}

impl Provider for PeopleInstance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        ProviderAnswer::free(ready(self.answer(&call)))
    }
}
