//! People as tools: `people/finance` asks the group `[people.finance]`.
//!
//! The policy demands the approval of the group for each call of such a tool. So the tool itself only returns its
//! arguments, which the people may have changed.

use crate::manifest::{Manifest, NativeCapabilities};
use manes_engine::provider::{
    BoxFuture, NativeCapability, NativeInterfaces, Provider, ProviderCall, ProviderFactory,
    ProviderFailure,
};
use manes_engine::providers::toolbox;
use manes_format::value::Value;
use manes_policy::classifier::Effect;
use manes_policy::grants::EffectClaims;
use serde_json::{Value as Json, json};
use std::future::ready;
use std::sync::Arc;

/// The name of the server.
const NAME: &str = "people";

/// The groups of a manifest as tools.
#[derive(Debug)]
pub(crate) struct PeopleService;

impl NativeCapabilities for PeopleService {
    fn create<'a>(
        &'a self,
        manifest: &'a Manifest,
    ) -> BoxFuture<'a, Result<Vec<Arc<dyn ProviderFactory>>, String>> {
        let create = || {
            let groups: Vec<String> = manifest.people.keys().cloned().collect();
            if groups.is_empty() {
                return Ok(Vec::new());
            }
            let claims = groups
                .iter()
                .map(|group| (format!("toolbox.{group}"), Effect::Read));
            let claims: Vec<(String, Effect)> = claims.collect();
            let interfaces = toolbox().map_err(|error| error.to_string())?;
            let interfaces = NativeInterfaces::from(interfaces);
            let effects = claims.iter().map(|(name, effect)| (name.as_str(), *effect));
            let version = groups.join(" ");
            let instance = PeopleInstance {
                interfaces: interfaces.clone(),
                groups: groups.into(),
            };
            let people = NativeCapability::new(NAME, interfaces, move |_, _| instance.clone())
                .only_on_leader()
                .with_version(&version)
                .with_effects(EffectClaims::new(effects));
            Ok(vec![Arc::new(people) as Arc<dyn ProviderFactory>])
        };
        Box::pin(ready(create()))
    }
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
    fn call<'a>(
        &'a mut self,
        call: ProviderCall<'a>,
    ) -> BoxFuture<'a, Result<Option<Value>, ProviderFailure>> {
        Box::pin(ready(self.answer(&call)))
    }
}
