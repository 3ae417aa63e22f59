//! Creates the models that a manifest defines.

use crate::breaker::Breaker;
use crate::endpoint::{Credentials, Endpoint, secret_header};
use crate::local::{self, LocalModel, LocalServers};
use crate::model::{Model, ModelSet, ModelSource};
use crate::provider::ModelCapability;
use crate::script::Script;
use crate::service::Service;
use manes_engine::interface::parse_wit;
use manes_engine::provider::renewable::Renewable;
use manes_engine::provider::{BoxFuture, ProviderFactory};
use manes_engine::scheduling::gate::Gate;
use manes_engine::shared::live_text::LiveText;
use manes_format::ids::{Digest, hash};
use manes_manifest::BuiltinCapabilities;
use manes_manifest::SCRIPT;
use manes_manifest::dotenv;
use manes_manifest::{
    CloudAuth, LOCAL_CONCURRENCY, Manifest, ModelPrice, ModelSection, SecretSection, SecretValue,
    VariableValue,
};
use manes_policy::classifier::{DEFAULT_MODEL, MODELS};
use manes_policy::function::unversioned;
use manes_policy::grants::{EffectClaims, Grants};
use parking_lot::Mutex;
use reqwest::header::HeaderName;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// The contract.
const WIT: &str = include_str!("../../../../wit/llm/llm.wit");
/// `uses` for the built-in script.
const BUILT_IN: &str = "script";

/// Creates the models of each manifest that a host applies.
#[derive(Debug, Default)]
pub struct ModelFactory {
    text: LiveText,
    /// The file with the model that was found on this machine.
    local: Option<PathBuf>,
    /// The last result. It stays in use as long as nothing changes, so that its state stays.
    last: Mutex<Option<CreatedModels>>,
}

#[derive(Debug)]
struct CreatedModels {
    /// Each section, its `extra_body` as text, because the order counts too, and its credentials.
    settings: Vec<(ModelSection, String, Arc<Credentials>)>,
    /// The places from which the credentials are read again.
    secrets: BTreeMap<String, SecretSection>,
    capability: Arc<ModelCapability>,
}

impl ModelFactory {
    /// Remembers the model server of this machine in the folder `home`. If no server answers later, its model is
    /// unavailable. Without this, a script would finish the work that the model began.
    #[must_use]
    pub fn with_home(home: &Path) -> Self {
        Self {
            local: Some(home.join("local-model.json")),
            ..Self::default()
        }
    }

    /// The models of agents with tools whose servers would drop the tools. Sections that may need a secret are left out,
    /// because reading one can run a command of the project.
    pub async fn dropping_tools(manifest: &Manifest) -> Vec<String> {
        let agents = manifest
            .agent
            .values()
            .filter(|agent| !agent.tools.is_empty());
        let rules: Vec<_> = agents.flat_map(|agent| &agent.models).collect();
        let mut names = Vec::new();
        for (name, section) in &manifest.model {
            if section.uses.starts_with("openai/")
                && section.url.is_some()
                && section.auth.is_none()
                && section.key.is_none()
                && section.proxy.is_none()
                && section.headers.is_empty()
                && rules.iter().any(|rule| rule.matches(name))
                && let Ok(credentials) = credentials(manifest, section)
                && let Ok(endpoint) = Endpoint::new(section, &manifest.folder, credentials).await
                && endpoint.drops_tools().await
            {
                names.push(name.clone());
            }
        }
        names
    }

    /// With `needed`, other models may lack their credentials, and are then left out.
    async fn models(
        &self,
        manifest: &Manifest,
        needed: Option<BTreeSet<&str>>,
    ) -> Result<Arc<ModelCapability>, String> {
        let mut sections = manifest.model.clone();
        if !sections.contains_key(DEFAULT_MODEL) {
            sections.insert(DEFAULT_MODEL.to_owned(), self.default_model().await);
        }
        let mut models = BTreeMap::new();
        let mut identity = Vec::new();
        let mut settings = Vec::new();
        for (name, section) in sections {
            // The version covers everything that can change an answer, except the credential.
            let section_json = manes_format::json::text(&section);
            let credential = match credentials(manifest, &section) {
                Err(_)
                    if needed
                        .as_ref()
                        .is_some_and(|needed| !needed.contains(&*name)) =>
                {
                    identity.push(format!("{name}\n{section_json}\n"));
                    continue;
                }
                read => read.map_err(|why| at(&name, &why))?,
            };
            let extra_body = serde_json::json!(section.extra_body).to_string();
            settings.push((section.clone(), extra_body, credential.get()));
            let price = price(&section, &credential.get());
            let (source, label, content) = source(manifest, &section, credential)
                .await
                .map_err(|why| at(&name, &why))?;
            identity.push(format!("{name}\n{section_json}\n{content}"));
            let deciding = ModelSection {
                key: None,
                auth: None,
                profile: None,
                price: None,
                timeout_s: None,
                stall_s: None,
                concurrency: None,
                proxy: None,
                ..section.clone()
            };
            let hashed = Digest::of(
                serde_json::json!([name, deciding, content])
                    .to_string()
                    .as_bytes(),
            );
            let is_found =
                !manifest.model.contains_key(&name) && matches!(source, ModelSource::Endpoint(_));
            let partitions = manifest.partition.map_or(1, |partition| partition.count);
            let most = match is_found {
                true => Some((LOCAL_CONCURRENCY / partitions).max(1)),
                false => section.fixed_concurrency(),
            };
            let patience = Duration::from_secs(section.timeout_s());
            let model = Model {
                settings: hashed,
                gate: Gate::new(&format!("model.{name}"), most.unwrap_or(u32::MAX), patience),
                name: name.clone(),
                // A server that was only found may be a gateway.
                price: price.filter(|_| !is_found),
                label,
                section,
                source,
                breaker: Breaker::default(),
                overflow: Breaker::default(),
            };
            models.insert(name, model);
        }
        let models = ModelSet(models);
        let version = Digest(hash("models", &[identity.join("\n").as_bytes()]));
        let mut last = self.last.lock();
        let is_same = |known: &&CreatedModels| {
            known.capability.version == version
                && known.settings == settings
                && known.secrets == manifest.secret
        };
        if let Some(known) = last.as_ref().filter(is_same) {
            return Ok(known.capability.clone());
        }
        let mut interfaces = parse_wit(WIT).map_err(|error| error.to_string())?;
        interfaces.retain(|name, _| unversioned(name) == MODELS);
        manes_engine::interface::offer_started(&mut interfaces);
        let capability = Arc::new(ModelCapability {
            interfaces: Arc::new(interfaces),
            effects: EffectClaims::default(),
            models: Arc::new(models),
            version,
            text: self.text.clone(),
        });
        *last = Some(CreatedModels {
            settings,
            secrets: manifest.secret.clone(),
            capability: capability.clone(),
        });
        Ok(capability)
    }

    /// The model of a manifest without `[model.default]`: a server on this machine, or the built-in script.
    async fn default_model(&self) -> ModelSection {
        let known = self
            .local
            .as_ref()
            .and_then(|file| manes_system::named_file::read(file).ok());
        let known = known.and_then(|bytes| serde_json::from_slice::<LocalModel>(&bytes).ok());
        let LocalServers { model, has_server } = local::find(known.as_ref()).await;
        match (&model, &known) {
            (Some(model), _) => {
                tracing::info!("using the model {} at {}", model.name, model.url);
                if let Some(file) = &self.local {
                    let bytes = manes_format::json::text(model);
                    if let Err(error) = std::fs::write(file, bytes) {
                        tracing::warn!("failed to write {}: {error}", file.display());
                    }
                }
            }
            (None, Some(known)) => tracing::warn!(
                "the model {} at {} is missing; start its server, or add [model.default] to the manifest, for example \
                 with uses = \"script\"",
                known.name,
                known.url
            ),
            (None, None) if has_server => tracing::warn!(
                "the model server on this machine has no model for conversations, so answers come from a script; \
                 install one, as in `ollama pull qwen3`, and run `manes apply`"
            ),
            (None, None) => tracing::warn!(
                "no model is configured, so answers come from a script; add [model.default] to the manifest, or \
                 start a model server on this machine and run `manes apply`"
            ),
        }
        let model = model.or(known);
        let uses = model.as_ref().map(LocalModel::uses);
        ModelSection {
            url: model.map(|model| model.url),
            ..ModelSection::new(uses.unwrap_or_else(|| BUILT_IN.to_owned()))
        }
    }
}

impl BuiltinCapabilities for ModelFactory {
    fn create_one<'a>(
        &'a self,
        manifest: &'a Manifest,
        name: &'a str,
        grants: &'a Grants,
    ) -> BoxFuture<'a, Result<Option<Arc<dyn ProviderFactory>>, String>> {
        Box::pin(async move {
            if name != crate::provider::NAME {
                return Ok(None);
            }
            let models: Arc<dyn ProviderFactory> = self
                .models(manifest, Some(manifest.models_for(grants)))
                .await?;
            Ok(Some(models))
        })
    }

    fn text(&self) -> Option<&LiveText> {
        Some(&self.text)
    }

    fn create<'a>(
        &'a self,
        manifest: &'a Manifest,
        _imports: &'a BTreeSet<String>,
    ) -> BoxFuture<'a, Result<Vec<Arc<dyn ProviderFactory>>, String>> {
        Box::pin(async move {
            if manifest.agent.values().all(|agent| agent.models.is_empty()) {
                return Ok(Vec::new());
            }
            let models: Arc<dyn ProviderFactory> = self.models(manifest, None).await?;
            Ok(vec![models])
        })
    }
}

pub(crate) fn at(name: &str, why: &str) -> String {
    format!("[model.{name}]: {why}")
}

/// Scripts and servers without a credential cost nothing. A manifest with a budget in dollars has to say so for each server.
pub(crate) fn price(section: &ModelSection, credentials: &Credentials) -> Option<ModelPrice> {
    let is_free = credentials.key.is_none()
        && section.auth.is_none()
        && !section.headers.values().any(VariableValue::is_secret);
    section.price.or(is_free.then(ModelPrice::default))
}

/// The values of a section that may come from secrets.
pub(crate) fn credentials(
    manifest: &Manifest,
    section: &ModelSection,
) -> Result<Renewable<Credentials>, String> {
    let section = section.clone();
    manifest.renewable(move |manifest| read_credentials(manifest, &section))
}

fn read_credentials(manifest: &Manifest, section: &ModelSection) -> Result<Credentials, String> {
    let key = key(manifest, section)?;
    if section.auth.is_none()
        && section.cloud().is_some()
        && key
            .as_ref()
            .is_some_and(|key| key.reveal().starts_with('{'))
    {
        return Err("the credential is a key file, which must not be sent as a token; add auth = \"google\"".to_owned());
    }
    let mut secrets: Vec<SecretValue> = key.iter().cloned().collect();
    let mut read = |value: &VariableValue| manifest.variable(value, &mut secrets);
    let headers = section.headers.iter();
    let headers = headers.map(|(name, value)| {
        let header = HeaderName::try_from(name)
            .ok()
            .zip(secret_header(read(value)?.reveal()));
        header.ok_or_else(|| format!("headers: {name:?} is not a valid header"))
    });
    let headers = headers.collect::<Result<_, String>>()?;
    let proxy = section.proxy.as_ref().map(read).transpose()?;
    // A server repeats a token without the word before it, such as `Bearer`.
    let tokens = secrets
        .iter()
        .filter_map(|secret| secret.reveal().rsplit_once(' '));
    let tokens: Vec<SecretValue> = tokens
        .map(|(_, token)| SecretValue::new(token.to_owned()))
        .collect();
    secrets.extend(tokens);
    Ok(Credentials {
        key,
        headers,
        proxy,
        secrets,
    })
}

/// The credential of a model, if it needs one.
fn key(manifest: &Manifest, section: &ModelSection) -> Result<Option<SecretValue>, String> {
    if let Some(key) = &section.key {
        return manifest.secret(key).map(Some);
    }
    // A server at another address does not get the usual credential.
    let service = Service::parse(section)
        .ok()
        .filter(|_| section.url.is_none() && section.auth.is_none());
    let variables = service.map(|service| service.variables).unwrap_or_default();
    let Some(variable) = variables.first() else {
        return Ok(None);
    };
    let of_cloud = match section.cloud() {
        Some(CloudAuth::Aws) => "; for the usual credentials of AWS, add auth = \"aws\"",
        Some(CloudAuth::Google) => {
            "; for the usual credentials of Google Cloud, add auth = \"google\""
        }
        None => "",
    };
    let mut values = variables
        .iter()
        .filter_map(|name| dotenv::credential(&manifest.folder, name).ok());
    match values.find(|value| !value.trim().is_empty()) {
        Some(value) => {
            manes_engine::credentials::note_secret(variable, value.trim());
            Ok(Some(SecretValue::new(value.trim().to_owned())))
        }
        None if dotenv::file(&manifest.folder).is_file()
            && let Err(why) = dotenv::credential(&manifest.folder, variable) =>
        {
            Err(format!(
                "{} needs a credential: {why}{of_cloud}",
                section.uses
            ))
        }
        None => Err(format!(
            "{} needs a credential; set the variable {variable}, or write key = \"secret:NAME\" and add \
             [secret.NAME]{of_cloud}",
            section.uses
        )),
    }
}

/// The source of a model, its label, and its content if it is a script.
async fn source(
    manifest: &Manifest,
    section: &ModelSection,
    credentials: Renewable<Credentials>,
) -> Result<(ModelSource, String, String), String> {
    if section.uses == BUILT_IN {
        let label = "script/built-in".to_owned();
        return Ok((ModelSource::BuiltInScript, label, String::new()));
    }
    if let Some(file) = section.uses.strip_prefix(SCRIPT) {
        let script = Script::read(manifest, file.as_ref())?;
        let content = format!("{script:?}");
        return Ok((
            ModelSource::Script(script),
            format!("script/{file}"),
            content,
        ));
    }
    let endpoint = Endpoint::new(section, &manifest.folder, credentials).await?;
    let source = ModelSource::Endpoint(Box::new(endpoint));
    Ok((source, section.uses.clone(), String::new()))
}
