//! Reads the credentials that a manifest names.

use crate::{Manifest, SecretReference, SecretValue};
use manes_engine::provider::renewable::{Reading, Renewable};
use manes_engine::provider::{SendableSecret, SendableValue};
use std::collections::{BTreeMap, BTreeSet};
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
        value.map_err(|why| format!("cannot read the secret {name}: {why}"))
    }
}
