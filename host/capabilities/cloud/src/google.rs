//! Google's Application Default Credentials.

use crate::{CloudError, Credential, Kind, Machine};
use http::header::{AUTHORIZATION, HeaderValue};
use reqsign_core::{Error, ProvideCredential as _, Result};
use reqsign_google::{
    ServiceAccountTokenCredentialProvider, StaticCredentialProvider, Token,
    VmMetadataCredentialProvider,
};
use serde_json::Value as Json;
use std::path::PathBuf;

const FILE_VARIABLE: &str = "GOOGLE_APPLICATION_CREDENTIALS";

/// The name and the content of the first key file that is configured.
fn key_file(machine: &Machine, key: Option<&str>) -> Option<(String, Result<Json>)> {
    let parsed = |bytes: &[u8]| {
        serde_json::from_slice(bytes)
            .map_err(|_| Error::config_invalid("it is not a key file in JSON"))
    };
    if let Some(key) = key {
        return Some(("the secret in `key`".to_owned(), parsed(key.as_bytes())));
    }
    let variables = machine.variables();
    let path_in = |name| variables.get(name).map(PathBuf::from);
    let (name, path) = match path_in(FILE_VARIABLE) {
        // The message leaves out the value, because people put the key itself there by mistake.
        Some(path) => (format!("the file in {FILE_VARIABLE}"), path),
        None => {
            let folder = path_in("CLOUDSDK_CONFIG")
                .or_else(|| Some(std::env::home_dir()?.join(".config/gcloud")))?;
            let path = Some(folder.join("application_default_credentials.json"))
                .filter(|path| path.exists())?;
            (path.display().to_string(), path)
        }
    };
    Some((
        name,
        machine
            .files
            .read(&path)
            .map_err(Error::from)
            .and_then(|bytes| parsed(&bytes)),
    ))
}

pub(crate) fn project(machine: &Machine, key: Option<&str>) -> Option<String> {
    let file = key_file(machine, key)?.1.ok()?;
    ["project_id", "quota_project_id"]
        .into_iter()
        .find_map(|name| file.get(name)?.as_str())
        .map(str::to_owned)
}

pub(crate) async fn fetch(
    machine: &Machine,
    key: Option<&str>,
) -> std::result::Result<Credential, CloudError> {
    let (name, fetched) = match key_file(machine, key) {
        Some((name, Ok(file))) => (name, of_file(machine, &file).await),
        Some((name, Err(error))) => (name, Err(error)),
        None => (
            format!(
                "{FILE_VARIABLE}, `gcloud auth application-default login` or the account of the machine"
            ),
            of_machine(machine).await,
        ),
    };
    machine.check_source(&name)?;
    let with_token = |found: reqsign_google::Credential| {
        Some(Credential(Kind::Google {
            token: found.token()?.clone(),
            quota_project: machine
                .variables()
                .remove("GOOGLE_CLOUD_QUOTA_PROJECT")
                .or_else(|| found.quota_project_id().map(str::to_owned)),
        }))
    };
    let fetched = fetched.and_then(|found| {
        found
            .and_then(with_token)
            .ok_or_else(|| Error::config_invalid("they are missing"))
    });
    fetched
        .map_err(|error| CloudError::of(&format!("no Google credentials from {name}"), &error))
        .inspect(|_| machine.keep_source(name))
}

async fn of_file(machine: &Machine, file: &Json) -> Result<Option<reqsign_google::Credential>> {
    let token_server = file.get("token_uri").and_then(Json::as_str);
    let moved =
        Vec::from_iter(token_server.map(|address| ("oauth2.googleapis.com", address.to_owned())));
    let (context, source) = (
        machine.context(machine.variables(), moved),
        StaticCredentialProvider::new(file.to_string()),
    );
    if file
        .get("type")
        .is_none_or(|kind| kind != "service_account")
    {
        return source.provide_credential(&context).await;
    }
    ServiceAccountTokenCredentialProvider::from_provider(source)
        .provide_credential(&context)
        .await
}

async fn of_machine(machine: &Machine) -> Result<Option<reqsign_google::Credential>> {
    let context = machine.context(machine.variables(), Vec::new());
    if context
        .env_var("NO_GCE_CHECK")
        .is_some_and(|value| value.eq_ignore_ascii_case("true"))
    {
        return Ok(None);
    }
    VmMetadataCredentialProvider::new()
        .provide_credential(&context)
        .await
}

pub(crate) fn authorize(
    request: &mut reqwest::Request,
    token: &Token,
    quota_project: Option<&str>,
) -> Result<()> {
    let mut value = HeaderValue::from_str(&format!("Bearer {}", token.access_token()))?;
    value.set_sensitive(true);
    request.headers_mut().insert(AUTHORIZATION, value);
    if let Some(project) = quota_project {
        request
            .headers_mut()
            .entry("x-goog-user-project")
            .or_insert(project.parse()?);
    }
    Ok(())
}
