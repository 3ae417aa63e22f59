//! The keys for the interfaces that components of other hosts import. Each becomes a setting or a grant, so that a deployment record
//! contains its whole meaning.

use crate::{AgentSection, BLOBSTORE_COMPONENT, CapabilitySection, Invalid, Manifest, add_result};
use manes_engine::content::http::{STREAM_SETTING, WASI_SETTING};
use manes_engine::content::messaging;
use manes_engine::deploy::{BUCKETS_SETTING, OPTIONAL_SETTING};
use manes_engine::provider::ComponentConfig;
use manes_policy::grants::CapabilityGrant;
use serde_json::json;
use std::mem::take;
use std::sync::Arc;

impl Manifest {
    pub(super) fn add_imports(&mut self) -> Result<(), Invalid> {
        for (name, agent) in &mut self.agent {
            let at = |invalid: Invalid| invalid.within("agent", name);
            let lists = (
                take(&mut agent.optional_capabilities),
                take(&mut agent.buckets),
            );
            add_lists(lists, &mut agent.capabilities, &mut agent.config).map_err(at)?;
            if take(&mut agent.stream) {
                agent
                    .add_of_server("stream", STREAM_SETTING, "true")
                    .map_err(at)?;
            }
            match agent.wasi.take().as_deref() {
                None | Some("0.2") => {}
                Some("0.3") => agent
                    .add_of_server("wasi", WASI_SETTING, "0.3")
                    .map_err(at)?,
                Some(_) => return Err(at(Invalid::key("wasi", r#"write "0.2" or "0.3""#))),
            }
            if take(&mut agent.messaging) {
                agent.add_messaging(name).map_err(at)?;
                add_result(&mut self.results, name);
            }
        }
        for (name, one) in &mut self.capability {
            let at = |invalid: Invalid| invalid.within("capability", name);
            let lists = (take(&mut one.optional_capabilities), take(&mut one.buckets));
            add_lists(lists, &mut one.capabilities, &mut one.config).map_err(at)?;
            one.add_built_in().map_err(at)?;
        }
        Ok(())
    }
}

fn add_lists(
    (optional, buckets): (Vec<CapabilityGrant>, Vec<String>),
    grants: &mut Vec<CapabilityGrant>,
    config: &mut ComponentConfig,
) -> Result<(), Invalid> {
    let is_required = |name: &&str| grants.iter().any(|grant| grant.interface() == *name);
    let names = optional.iter().map(CapabilityGrant::interface);
    let names = Vec::from_iter(names.filter(|name| !is_required(name)).map(str::to_owned));
    grants.extend(optional);
    let is_store = |grant: &CapabilityGrant| grant.interface().starts_with("wasi:keyvalue/store");
    if !buckets.is_empty() && !grants.iter().any(is_store) {
        let why =
            "the component cannot open a bucket; add \"wasi:keyvalue/store\" to `capabilities`";
        return Err(Invalid::key("buckets", why));
    }
    for (key, list) in [(OPTIONAL_SETTING, names), (BUCKETS_SETTING, buckets)] {
        if !list.is_empty() {
            Arc::make_mut(config).insert(key.to_owned(), json!(list).to_string());
        }
    }
    Ok(())
}

impl AgentSection {
    pub(super) fn has_messaging(&self) -> bool {
        self.config.contains_key(messaging::SETTING)
    }

    fn add_of_server(
        &mut self,
        key: &'static str,
        setting: &str,
        value: &str,
    ) -> Result<(), Invalid> {
        if !self.serve {
            return Err(Invalid::key(
                key,
                format!(
                    "`{key}` is for a wasi:http server; add `serve = true`, or remove this line"
                ),
            ));
        }
        Arc::make_mut(&mut self.config).insert(setting.to_owned(), value.to_owned());
        Ok(())
    }

    fn add_messaging(&mut self, name: &str) -> Result<(), Invalid> {
        if (self.capabilities.iter()).any(|grant| grant.matches(messaging::CONSUMER)) {
            let why = "with `messaging`, the host provides wasmcloud:messaging itself; remove that interface from the capabilities, and limit the messages in `publish`";
            return Err(Invalid::key("messaging", why));
        }
        Arc::make_mut(&mut self.config).insert(messaging::SETTING.to_owned(), "true".to_owned());
        // The check of names reports an invalid one.
        let reply = messaging::reply_topic(name);
        let Ok(topic) = reply.parse() else {
            return Ok(());
        };
        if let Some(own) = self.subscribe.iter().find(|own| own.matches(&topic)) {
            let why = format!(
                "the agent answers on {reply}, so {own} would give it its own answers; rename the agent, or subscribe to less"
            );
            return Err(Invalid::key("subscribe", why));
        }
        // A further grant would cancel the conditions of a written one.
        if !self.publish.iter().any(|own| own.matches(&topic)) {
            self.grant_topic(&reply);
        }
        Ok(())
    }
}

impl CapabilitySection {
    fn add_built_in(&mut self) -> Result<(), Invalid> {
        let Some(name) = self.uses.take() else {
            return Ok(());
        };
        let has_code =
            !self.component.as_os_str().is_empty() || self.source.is_some() || self.build.is_some();
        let why = if name != "blobstore" {
            format!("Manes includes no capability {name}; write uses = \"blobstore\"")
        } else if has_code {
            "`uses` names the code of this capability; remove `component`, `source` and `build`"
                .to_owned()
        } else if self.directories.len() != 1 {
            r#"the blobstore needs exactly one folder, as in directories = [{ host = "blobs", guest = "/blobs", access = "read-write" }]"#.to_owned()
        } else {
            self.component = BLOBSTORE_COMPONENT.into();
            return Ok(());
        };
        Err(Invalid::key("uses", why))
    }
}
