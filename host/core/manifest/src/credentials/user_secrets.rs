//! Secrets with `per_user`: where a manifest may use them, and how they become a part of deployments.

mod server;
mod source;

pub use server::{UserCredentials, UserValues};

use crate::{Invalid, Manifest, SecretReference, SecretSection, VariableValue};
use manes_engine::deploy::DeploymentBody;
use manes_format::ids::Digest;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The setting with the version of the users' secrets that a component may send.
pub(crate) const SETTING: &str = "manes.user_secrets";

/// Identifies the sections of the users' secrets among `names`. `None` if there are none.
fn version<'a>(
    sections: &BTreeMap<String, SecretSection>,
    names: impl IntoIterator<Item = &'a String>,
) -> Option<String> {
    let named = names
        .into_iter()
        .filter_map(|name| sections.get_key_value(name));
    let own: BTreeMap<_, _> = named.filter(|(_, section)| section.per_user).collect();
    (!own.is_empty()).then(|| Digest::of(serde_json::json!(own).to_string().as_bytes()).to_string())
}

fn references<'a>(values: impl IntoIterator<Item = &'a VariableValue>) -> Vec<&'a SecretReference> {
    let reference = |value: &'a VariableValue| match value {
        VariableValue::Secret(reference) => Some(reference),
        VariableValue::Text(_) => None,
    };
    values.into_iter().filter_map(reference).collect()
}

impl SecretSection {
    fn check_per_user(&self) -> Result<(), Invalid> {
        let has_url = self.url.is_some();
        let mut words = self.command.iter().chain(&self.url);
        if self.key.is_some() && !has_url {
            Err(Invalid::key(
                "key",
                "the `key` of a secret is for its `url`",
            ))
        } else if !self.per_user {
            match has_url {
                true => Err(Invalid::key(
                    "url",
                    "a secret with `url` needs per_user = true",
                )),
                false => Ok(()),
            }
        } else if self.env.is_some() || self.file.is_some() || has_url != self.command.is_empty() {
            Err(Invalid::key(
                "per_user",
                "a secret with `per_user` needs either `command` or `url`, and no other source",
            ))
        } else if words.any(|word| word.contains("{user}")) {
            Err(Invalid::key(
                "per_user",
                "{user} is not replaced here; a command gets the name in the variable MANES_USER, and an address in the parameter `user`",
            ))
        } else {
            self.url.iter().try_for_each(|url| {
                source::address(url)
                    .map(drop)
                    .map_err(|why| Invalid::key("url", why))
            })
        }
    }
}

impl Manifest {
    fn is_per_user(&self, SecretReference(name): &SecretReference) -> bool {
        self.secret.get(name).is_some_and(|secret| secret.per_user)
    }

    /// The names of the secrets in the requests to an MCP server or a web API.
    pub(crate) fn secrets_of_server(&self, name: &str) -> Vec<&String> {
        let mcp = self
            .mcp
            .get(name)
            .map(|server| (&server.key, &server.headers));
        let api = self.openapi.get(name).map(|api| (&api.key, &api.headers));
        let all = mcp
            .or(api)
            .into_iter()
            .flat_map(|(key, headers)| key.iter().chain(references(headers.values())));
        all.map(|reference| &reference.0).collect()
    }

    /// Makes a change of such a secret a new deployment, so that no worker goes on with a credential that all users share.
    pub(crate) fn add_user_secrets(&mut self) {
        let agents = self
            .agent
            .values_mut()
            .map(|agent| (&agent.secrets, &mut agent.config));
        let capabilities = self
            .capability
            .values_mut()
            .map(|capability| (&capability.secrets, &mut capability.config));
        for (names, config) in agents.chain(capabilities) {
            if let Some(version) = version(&self.secret, names) {
                Arc::make_mut(config).insert(SETTING.to_owned(), version);
            }
        }
    }

    /// True if this manifest fetches the users' secrets of a deployment like the manifest from which it was made.
    #[must_use]
    pub fn has_user_secrets_of(&self, deployment: &DeploymentBody) -> bool {
        version(&self.secret, &deployment.grants.secrets).as_ref() == deployment.config.get(SETTING)
    }

    pub(crate) fn check_user_secrets(&self) -> Result<(), Invalid> {
        let shared = |path: [&str; 3], used: Vec<&SecretReference>| {
            let Some(SecretReference(name)) = used.into_iter().find(|used| self.is_per_user(used))
            else {
                return Ok(());
            };
            Err(Invalid::at(
                &path,
                format!(
                    "the secret {name} is fetched for each user, but this place serves all users. Such a secret can be in `secrets`, \
                 in [openapi.NAME], and in an [mcp.NAME] with `url` or `source`"
                ),
            ))
        };
        for (name, secret) in &self.secret {
            secret
                .check_per_user()
                .map_err(|invalid| invalid.within("secret", name))?;
            shared(["secret", name, "key"], Vec::from_iter(&secret.key))?;
        }
        for (name, model) in &self.model {
            shared(["model", name, "key"], Vec::from_iter(&model.key))?;
            shared(
                ["model", name, "headers"],
                references(model.headers.values()),
            )?;
            shared(["model", name, "proxy"], references(&model.proxy))?;
        }
        for (name, server) in &self.mcp {
            shared(["mcp", name, "env"], references(server.env.values()))?;
            if server.url.is_none() {
                shared(["mcp", name, "key"], Vec::from_iter(&server.key))?;
                shared(
                    ["mcp", name, "headers"],
                    references(server.headers.values()),
                )?;
            }
        }
        for (name, agent) in &self.agent {
            let variables = agent
                .outside
                .iter()
                .flat_map(|outside| outside.env.values());
            shared(["agent", name, "outside"], references(variables))?;
            let variables = agent.native.iter().flat_map(|native| native.env.values());
            shared(["agent", name, "native"], references(variables))?;
        }
        for (name, webhook) in &self.webhook {
            shared(["webhook", name, "key"], vec![&webhook.key])?;
        }
        for (name, notify) in &self.notify {
            shared(["notify", name, "url"], references([&notify.url]))?;
            shared(["notify", name, "key"], Vec::from_iter(&notify.key))?;
        }
        Ok(())
    }
}
