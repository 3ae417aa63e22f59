//! The program or the URL of an MCP server, with its credentials and its confinement.

use crate::login::Login;
use manes_engine::provider::renewable::Renewable;
use manes_manifest::{Manifest, McpSection, SecretValue, UserValues};
use manes_process::{Confinement, Launch, Network};
use std::path::Path;

/// How to reach a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ServerAddress {
    pub(crate) name: String,
    pub(crate) section: McpSection,
    /// For a server at a URL, it contains only the credentials.
    pub(crate) launch: Launch,
    pub(crate) key: Option<SecretValue>,
    pub(crate) headers: http::HeaderMap,
    pub(crate) login: Option<Login>,
}

impl ServerAddress {
    /// Reads the credentials of a server. `home` has the logins. A program keeps the credentials with which it was started.
    pub(crate) fn new(
        manifest: &Manifest,
        name: &str,
        section: &McpSection,
        home: Option<&Path>,
    ) -> Result<Renewable<Self>, String> {
        if section.url.is_none() {
            return Self::read(manifest, name, section, home).map(Renewable::fixed);
        }
        let (name, section, home) = (name.to_owned(), section.clone(), home.map(Path::to_owned));
        manifest.renewable(move |manifest| Self::read(manifest, &name, &section, home.as_deref()))
    }

    fn read(
        manifest: &Manifest,
        name: &str,
        section: &McpSection,
        home: Option<&Path>,
    ) -> Result<Self, String> {
        let mut secrets = Vec::new();
        let mut variables = Vec::new();
        for (name, value) in &section.env {
            variables.push((name.clone(), manifest.variable(value, &mut secrets)?));
        }
        let key = section
            .key
            .as_ref()
            .map(|key| manifest.secret(key))
            .transpose()?;
        secrets.extend(key.clone());
        let folder = section.start_folder(&manifest.folder);
        let network = match section.network {
            Some(true) => Network::All,
            _ => Network::Only(section.connect.clone().unwrap_or_default()),
        };
        let confined = || {
            Confinement::new(
                manifest,
                name,
                (&section.command, &folder),
                &[],
                network,
                home,
            )
        };
        Ok(Self {
            name: name.to_owned(),
            section: section.clone(),
            headers: manifest.headers(&section.headers, &mut secrets)?,
            login: home.and_then(|home| Login::of(home, name, section)),
            launch: Launch {
                name: name.to_owned(),
                command: section.command.clone(),
                confinement: section.is_confined().then(confined).transpose()?,
                folder,
                project: manifest.folder.clone(),
                variables,
                secrets,
            },
            key,
        })
    }

    /// This address with the credentials of a user.
    pub(crate) fn for_user(&self, own: &UserValues) -> Self {
        let mut address = self.clone();
        address.key = own.key.clone().or(address.key);
        address.headers.extend(own.headers.clone());
        let secrets = &mut address.launch.secrets;
        secrets.extend_from_slice(&own.secrets);
        secrets.sort_by_key(|secret| std::cmp::Reverse(secret.reveal().len()));
        address
    }

    /// Removes all credentials from a message.
    pub(crate) fn cleaned(&self, message: &str) -> String {
        let tokens = self.login.as_ref().map(Login::secrets).unwrap_or_default();
        tokens
            .iter()
            .fold(self.launch.cleaned(message), |text, secret| {
                secret.removed_from(&text)
            })
    }
}
