//! Secrets in the variables and settings of a sandbox: placeholders, and the real values of `reveal`.

use crate::secrecy::{leaves, reference};
use crate::{Invalid, Manifest, SecretReference, SecretSection};
use manes_engine::credentials::VALUE_BYTES_MIN;
use manes_engine::deploy::{NOT_SECRET_SETTING, REVEALED_SETTING, VARIABLE_SETTINGS, revealed};
use manes_engine::provider::ComponentConfig;
use serde_json::json;
use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;

/// The names of the secrets to which the written settings refer, each with the name of its setting.
pub(crate) fn references(config: &BTreeMap<String, String>) -> Vec<(String, String)> {
    let written = config.iter();
    let written =
        written.filter(|(key, value)| !key.starts_with("manes.") && value.contains("secret:"));
    let all = written.flat_map(|(key, value)| leaves(key, value));
    all.filter_map(|(key, text)| Some((key, reference(&text)?.to_owned())))
        .collect()
}

/// The keys that agents and capabilities have in common.
struct Keys<'a> {
    env: &'a mut Vec<String>,
    config: &'a mut ComponentConfig,
    secrets: &'a mut Vec<String>,
    reveal: &'a mut BTreeMap<String, SecretReference>,
    not_secret: &'a mut Vec<String>,
    /// True if it finds the placeholder of each secret in its variable, also without `env`.
    is_program: bool,
}

impl Keys<'_> {
    fn set(&mut self, key: String, value: String) {
        Arc::make_mut(self.config).insert(key, value);
    }

    fn add_placeholders(&mut self, sections: &BTreeMap<String, SecretSection>) {
        for (_, name) in references(self.config) {
            let can_be_sent = sections.get(&name).is_some_and(|own| !own.to.is_empty());
            if can_be_sent && !self.secrets.contains(&name) {
                self.secrets.push(name);
            }
        }
        // The code reads its usual variable, and sends what it finds there.
        for name in self.secrets.clone() {
            let variable = sections.get(&name).and_then(|own| own.env.as_ref());
            if let Some(variable) = variable
                && (self.is_program || self.env.contains(variable))
            {
                self.env.retain(|granted| granted != variable);
                self.set(
                    format!("{VARIABLE_SETTINGS}{variable}"),
                    format!("secret:{name}"),
                );
            }
        }
    }

    /// Makes settings of `reveal` and `not_secret`, so that a deployment record has them. A revealed name is a granted variable too.
    fn add_exceptions(
        &mut self,
        sections: &BTreeMap<String, SecretSection>,
    ) -> Result<(), Invalid> {
        let mut names = BTreeMap::new();
        for (name, SecretReference(secret)) in take(self.reveal) {
            let wrong = |why: String| Err(Invalid::key("reveal", why));
            if name.is_empty() || name.contains(['=', '*', ' ', '\0']) || name.starts_with("manes.")
            {
                return wrong(format!("{name:?} is not the name of a variable"));
            } else if self.config.contains_key(&name) {
                return wrong(format!("{name} is in `config` too; remove it there"));
            } else if sections.get(&secret).is_none_or(|own| own.per_user) {
                return wrong(format!(
                    "{name} needs a section [secret.{secret}] with `env`, `file` or `command`, and without `per_user`"
                ));
            }
            if !self.env.contains(&name) {
                self.env.push(name.clone());
            }
            names.insert(name, secret);
        }
        if !names.is_empty() {
            self.set(REVEALED_SETTING.to_owned(), json!(names).to_string());
        }
        let public = take(self.not_secret);
        if !public.is_empty() {
            self.set(NOT_SECRET_SETTING.to_owned(), json!(public).to_string());
        }
        Ok(())
    }

    fn add(mut self, sections: &BTreeMap<String, SecretSection>) -> Result<(), Invalid> {
        self.add_placeholders(sections);
        self.add_exceptions(sections)
    }
}

impl Manifest {
    pub(crate) fn add_secrets_of_agents(&mut self) -> Result<(), Invalid> {
        for (name, agent) in &mut self.agent {
            let has_command = agent
                .native
                .as_ref()
                .is_some_and(|own| !own.command.is_empty());
            let keys = Keys {
                is_program: agent.function.is_some() || has_command,
                env: &mut agent.env,
                config: &mut agent.config,
                secrets: &mut agent.secrets,
                reveal: &mut agent.reveal,
                not_secret: &mut agent.not_secret,
            };
            keys.add(&self.secret)
                .map_err(|invalid| invalid.within("agent", name))?;
        }
        Ok(())
    }

    pub(crate) fn add_secrets_of_capabilities(&mut self) -> Result<(), Invalid> {
        for (name, capability) in &mut self.capability {
            let keys = Keys {
                is_program: false,
                env: &mut capability.env,
                config: &mut capability.config,
                secrets: &mut capability.secrets,
                reveal: &mut capability.reveal,
                not_secret: &mut capability.not_secret,
            };
            keys.add(&self.secret)
                .map_err(|invalid| invalid.within("capability", name))?;
        }
        Ok(())
    }

    /// The granted variables that have a value on this machine, for a component with these settings.
    ///
    /// # Errors
    /// A secret of its `reveal` cannot be read.
    pub fn granted_variables(
        &self,
        config: &BTreeMap<String, String>,
        names: &[String],
    ) -> Result<Vec<(String, String)>, String> {
        let (secrets, mut found) = (revealed(config), Vec::new());
        for name in names {
            let value = match secrets.get(name) {
                Some(secret) => Some(self.revealed(secret)?),
                None => std::env::var(name).ok(),
            };
            found.extend(value.map(|value| (name.clone(), value)));
        }
        Ok(found)
    }

    /// The records hide a revealed secret by its value, and a short one would match ordinary text.
    fn revealed(&self, name: &str) -> Result<String, String> {
        let value = self.secret(&SecretReference(name.to_owned()))?;
        match value.reveal() {
            short if short.len() < VALUE_BYTES_MIN => Err(format!(
                "the ledger could not hide the secret {name} of `reveal`, because it is so short; give it at least {VALUE_BYTES_MIN} characters"
            )),
            value => Ok(value.to_owned()),
        }
    }
}
