//! Reads the credentials that a manifest names. No other part of this crate runs a command or sends a request.

pub(crate) mod command;
pub(crate) mod section;
pub(crate) mod settings;
pub(crate) mod user_secrets;

use crate::{Manifest, SecretReference, SecretSection, SecretValue, VariableValue};
use http::{HeaderMap, HeaderName, HeaderValue};
use manes_engine::credentials::note_secret;
use manes_engine::provider::renewable::{Reading, Renewable};
use manes_engine::provider::{SendableSecret, SendableValue};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

const NO_SECTION: &str = "the manifest has no section";

impl Manifest {
    /// Reads a value that depends on credentials, and lets it follow their rotation. The manifest that `read` gets contains only the
    /// folder and the secrets.
    ///
    /// # Errors
    /// The first reading has failed.
    pub fn renewable<T: PartialEq + Send + Sync + 'static>(
        &self,
        read: impl Fn(&Self) -> Result<T, String> + Send + Sync + 'static,
    ) -> Result<Renewable<T>, String> {
        let mut all = Self {
            secret: self.secret.clone(),
            folder: self.folder.clone(),
            ..Self::default()
        };
        let first = read(&all)?;
        // A pipe gives its content only once, and would block a second reading.
        let is_pipe = |file| {
            self.resolve(file)
                .metadata()
                .is_ok_and(|found| !found.is_file())
        };
        let piped = self
            .secret
            .iter()
            .filter(|(_, secret)| secret.file.as_deref().is_some_and(is_pipe));
        for (name, _) in piped {
            all.secret.remove(name);
        }
        let mut files = all.clone();
        files.secret.retain(|_, secret| secret.command.is_empty());
        // The first reading has found every section, so only those of pipes can be missing.
        let warn = |why: &String| match why.contains(NO_SECTION) {
            true => tracing::warn!("a credential from a pipe cannot be read again"),
            false => tracing::warn!("{why}"),
        };
        Ok(Renewable::new(first, move |reading| match reading {
            Reading::Files => read(&files).ok(),
            Reading::All => read(&all).inspect_err(warn).ok(),
        }))
    }

    /// Reads the credentials that components can send in requests. In a test, no request leaves, so the name of each
    /// credential is its value.
    ///
    /// # Errors
    /// The source of a credential cannot be read.
    pub fn sendable_secrets(
        &self,
        is_test: bool,
    ) -> Result<BTreeMap<String, SendableSecret>, String> {
        let agents = self.agent.values().flat_map(|agent| &agent.secrets);
        let capabilities = self.capability.values();
        let granted = agents.chain(capabilities.flat_map(|capability| &capability.secrets));
        self.read_sendable(
            &granted
                .filter(|name| self.secret.contains_key(*name))
                .cloned()
                .collect(),
            is_test,
        )
    }

    /// Like [`Manifest::sendable_secrets`], for the credentials with these names.
    ///
    /// # Errors
    /// A credential has no section, or its source cannot be read.
    pub fn read_sendable(
        &self,
        names: &BTreeSet<String>,
        is_test: bool,
    ) -> Result<BTreeMap<String, SendableSecret>, String> {
        let mut secrets = BTreeMap::new();
        for name in names {
            let section = self
                .secret
                .get(name)
                .ok_or_else(|| format!("{NO_SECTION} [secret.{name}]"))?;
            let value = if is_test {
                SendableValue::Shared(Arc::new(Renewable::fixed(name.clone())))
            } else if section.per_user {
                SendableValue::PerUser(Arc::new(self.user_secret(name, section)?))
            } else {
                SendableValue::Shared(Arc::new(
                    self.renewable_secret(SecretReference(name.clone()))?,
                ))
            };
            let secret = SendableSecret {
                value,
                header: section.header()?,
                query: section.query.clone(),
                field: section.field.clone(),
                to: section.places()?,
            };
            secrets.insert(name.clone(), secret);
        }
        Ok(secrets)
    }

    pub(crate) fn renewable_secret(
        &self,
        reference: SecretReference,
    ) -> Result<Renewable<String>, String> {
        self.renewable(move |manifest| Ok(manifest.secret(&reference)?.reveal().to_owned()))
    }

    /// Reads a credential.
    ///
    /// # Errors
    /// The manifest does not define it, or its source cannot be read.
    pub fn secret(&self, reference: &SecretReference) -> Result<SecretValue, String> {
        let name = &reference.0;
        let section = self.secret.get(name).ok_or_else(|| {
            format!("{NO_SECTION} [secret.{name}]; add it with `env`, `file` or `command`")
        })?;
        let value = section.read(&self.folder);
        let value = value.map_err(|why| format!("cannot read the secret {name}: {why}"))?;
        note_secret(name, value.reveal());
        Ok(value)
    }

    /// Reads a value. Adds it to `secrets` if it is a credential.
    ///
    /// # Errors
    /// The secret cannot be read.
    pub fn variable(
        &self,
        value: &VariableValue,
        secrets: &mut Vec<SecretValue>,
    ) -> Result<SecretValue, String> {
        match value {
            VariableValue::Text(text) => Ok(SecretValue::new(text.clone())),
            VariableValue::Secret(reference) => {
                let secret = self.secret(reference)?;
                secrets.push(secret.clone());
                Ok(secret)
            }
        }
    }

    /// Reads the `headers` of a section, and adds the credentials among them to `secrets`.
    ///
    /// # Errors
    /// A header is invalid, or its credential cannot be read.
    pub fn headers(
        &self,
        headers: &BTreeMap<String, VariableValue>,
        secrets: &mut Vec<SecretValue>,
    ) -> Result<HeaderMap, String> {
        let mut found = Vec::new();
        let header = |(name, value): (&String, _)| {
            let invalid = || format!("headers: {name:?} is not a valid header");
            let mut value = HeaderValue::from_str(self.variable(value, &mut found)?.reveal())
                .map_err(|_| invalid())?;
            value.set_sensitive(true);
            Ok((HeaderName::try_from(name).map_err(|_| invalid())?, value))
        };
        let headers = headers.iter().map(header).collect();
        secrets.extend(
            found
                .iter()
                .cloned()
                .chain(found.iter().filter_map(SecretValue::token)),
        );
        headers
    }
}

impl SecretSection {
    /// Reads the credential. `folder` is the manifest's folder.
    fn read(&self, folder: &Path) -> Result<SecretValue, String> {
        if self.per_user {
            return Err("it is fetched for each user, and there is no user here".to_owned());
        }
        let value = if let Some(name) = &self.env {
            crate::dotenv::credential(folder, name)?
        } else if let Some(file) = &self.file {
            let path = folder.join(file);
            crate::text_file::read(&path)
                .map_err(|error| format!("failed to read {}: {error}", path.display()))?
        } else if let Some((program, arguments)) = self.command.split_first() {
            let output = command::run(program, arguments, folder)
                .map_err(|error| format!("failed to run {program}: {error}"))?;
            if !output.status.success() {
                return Err(format!("{program} failed with {}", output.status));
            }
            String::from_utf8(output.stdout)
                .map_err(|_| format!("{program} printed text that is not UTF-8"))?
        } else {
            String::new()
        };
        match value.trim() {
            "" => Err("it is empty".to_owned()),
            value => Ok(SecretValue::new(value.to_owned())),
        }
    }
}
