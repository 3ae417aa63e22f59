//! The addresses of Bedrock and Vertex, and the identity that a section's `auth` asks for.

use super::Service;
use crate::dialect::Format;
use manes_cloud::{BedrockSettings, Identity, Machine, bedrock_settings};
use manes_manifest::{CloudAuth, ModelSection, SecretValue, dotenv};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::OnceLock;

/// The server of a section, and who calls it.
#[derive(Debug)]
pub(crate) struct Destination {
    pub(crate) address: String,
    pub(crate) identity: Option<Identity>,
}

impl Service {
    /// Reads variables and files, but asks no server. `folder` contains the manifest.
    #[expect(clippy::too_many_lines, reason = "split it before it grows")]
    pub(crate) async fn destination(
        &self,
        section: &ModelSection,
        key: Option<&SecretValue>,
        folder: &Path,
        http: &reqwest::Client,
    ) -> Result<Destination, String> {
        // Without its variables, the prompts would go to the default account or region.
        let has_cloud_address =
            section.url.is_none() && (self.format == Format::Converse || self.is_vertex());
        let written = match section.auth.is_some() || has_cloud_address {
            true => dotenv::variables(&dotenv::file(folder))?,
            false => BTreeMap::new(),
        };
        let garbled = OnceLock::new();
        let machine = || {
            let file = dotenv::file(folder);
            Machine::new(
                folder,
                move || dotenv::variables(&file).unwrap_or_default(),
                http.clone(),
            )
        };
        let identity = match section.auth {
            Some(CloudAuth::Aws) => Some(
                Identity::of_aws(machine(), section.profile.clone(), section.region.clone())
                    .await?,
            ),
            Some(CloudAuth::Google) => Some(Identity::of_google(machine())),
            None => None,
        };
        let variable = |name: &str| {
            let value = dotenv::credential(folder, name).inspect_err(|why| {
                if written.contains_key(name) {
                    garbled.get_or_init(|| why.clone());
                }
            });
            value.ok().filter(|value| !value.is_empty())
        };
        // The makers' SDKs disagree about which of these variables counts.
        let setting = |(key, given): (&str, &Option<String>), variables: &[&str]| {
            if given.is_some() {
                return Ok(given.clone());
            }
            let mut set = variables
                .iter()
                .filter_map(|name| Some((name, variable(name)?)));
            let Some((name, value)) = set.next() else {
                return Ok(None);
            };
            match set.find(|(_, other)| *other != value) {
                Some((other_name, other)) => Err(format!(
                    "{name} and {other_name} differ; add {key} = {value:?} or {key} = {other:?}"
                )),
                None => Ok(Some(value)),
            }
        };
        if section.auth == Some(CloudAuth::Aws) {
            setting(
                ("profile", &section.profile),
                &["AWS_PROFILE", "AWS_DEFAULT_PROFILE"],
            )?;
        }
        let address = if let Some(url) = &section.url {
            url.clone()
        } else if self.format == Format::Converse {
            let region = setting(
                ("region", &section.region),
                &["AWS_REGION", "AWS_DEFAULT_REGION"],
            )?;
            let of_sdk = bedrock_settings(&machine(), section.profile.clone()).await;
            match identity.as_ref().and_then(Identity::region) {
                Some(region) => of_bedrock(region, &of_sdk?)?,
                // With an API key, only these variables choose the address.
                None => {
                    let settings = BedrockSettings {
                        endpoint: variable("AWS_ENDPOINT_URL_BEDROCK_RUNTIME"),
                        uses_fips: variable("AWS_USE_FIPS_ENDPOINT")
                            .is_some_and(|fips| fips.eq_ignore_ascii_case("true")),
                        ..BedrockSettings::default()
                    };
                    let region = region.as_deref().unwrap_or("us-east-1");
                    let (address, of_sdk) =
                        (of_bedrock(region, &settings)?, of_sdk.unwrap_or_default());
                    let configured = section.region.as_ref().or(of_sdk.region.as_ref());
                    if let Ok(other) =
                        of_bedrock(configured.map_or(region, String::as_str), &of_sdk)
                        && other != address
                    {
                        return Err(garbled.get().cloned().unwrap_or_else(|| format!(
                            "an API key goes to {address}, but your settings for AWS name another endpoint; add url = {other:?} or url = {address:?}"
                        )));
                    }
                    address
                }
            }
        } else if self.is_vertex() {
            // Anthropic's SDK has variables of its own, which come last.
            let (is_claude, count) = match self.format {
                Format::Anthropic => (true, 3),
                _ => (false, 2),
            };
            let projects = [
                "VERTEX_PROJECT_ID",
                "GOOGLE_CLOUD_PROJECT",
                "ANTHROPIC_VERTEX_PROJECT_ID",
            ];
            let regions = [
                "VERTEX_LOCATION",
                "GOOGLE_CLOUD_LOCATION",
                "CLOUD_ML_REGION",
            ];
            let [projects, regions] =
                [&projects, &regions].map(|all| all.get(..count).unwrap_or_default());
            let moved = match is_claude {
                true => "ANTHROPIC_VERTEX_BASE_URL",
                false => "GOOGLE_VERTEX_BASE_URL",
            };
            if dotenv::credential(folder, moved).is_ok_and(|url| !url.is_empty()) {
                return Err(format!(
                    "the host does not follow {moved}; add url = \"ENDPOINT/v1/projects/PROJECT/locations/REGION\""
                ));
            }
            let project = setting(("project", &section.project), projects)?;
            let project =
                project.or_else(|| identity.as_ref()?.project(key.map(SecretValue::reveal)));
            let missing = "Vertex needs the id of your Google Cloud project; add project = \"ID\"";
            match (&project, &identity) {
                (None, Some(_)) => return Err(missing.to_owned()),
                (None, None) => {
                    tracing::warn!(target: "manes::manifest", "{}: {missing}", section.uses)
                }
                _ => {}
            }
            let region = setting(("region", &section.region), regions)?;
            of_vertex(
                &project.unwrap_or_default(),
                region.as_deref().unwrap_or("global"),
            )?
        } else {
            self.address()
        };
        match garbled.into_inner() {
            Some(why) => Err(why),
            None => Ok(Destination { address, identity }),
        }
    }
}

fn of_bedrock(region: &str, settings: &BedrockSettings) -> Result<String, String> {
    if let Some(endpoint) = &settings.endpoint {
        return Ok(endpoint.clone());
    }
    let partition = checked(region, "region", "-")?.split('-').next();
    let domain = match (partition, settings.uses_dual_stack) {
        (Some("cn"), false) => "amazonaws.com.cn",
        (Some("cn"), true) => "api.amazonwebservices.com.cn",
        (Some("eusc"), false) => "amazonaws.eu",
        (Some("eusc"), true) => "api.amazonwebservices.eu",
        (_, false) => "amazonaws.com",
        (_, true) => "api.aws",
    };
    let fips = if settings.uses_fips { "-fips" } else { "" };
    Ok(format!("https://bedrock-runtime{fips}.{region}.{domain}"))
}

fn of_vertex(project: &str, region: &str) -> Result<String, String> {
    let host = match checked(region, "region", "-")? {
        "global" => "aiplatform".to_owned(),
        "us" | "eu" => format!("aiplatform.{region}.rep"),
        _ => format!("{region}-aiplatform"),
    };
    let project = checked(project, "project", "-.:_")?;
    Ok(format!(
        "https://{host}.googleapis.com/v1/projects/{project}/locations/{region}"
    ))
}

/// A name becomes a part of the address that receives the credential, so it may contain only letters, digits and `signs`.
fn checked<'a>(name: &'a str, kind: &str, signs: &str) -> Result<&'a str, String> {
    match name
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || signs.contains(c))
    {
        true => Ok(name),
        false => Err(format!("{name:?} is not the id of a {kind}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn regions_select_the_addresses_that_the_clouds_own_clients_use() {
        assert_eq!(
            of_bedrock("eu-central-1", &BedrockSettings::default()).unwrap(),
            "https://bedrock-runtime.eu-central-1.amazonaws.com"
        );
        for (region, host) in [
            ("global", "aiplatform"),
            ("eu", "aiplatform.eu.rep"),
            ("us-east5", "us-east5-aiplatform"),
        ] {
            assert_eq!(
                of_vertex("shop", region).unwrap(),
                format!("https://{host}.googleapis.com/v1/projects/shop/locations/{region}")
            );
        }
        assert!(
            of_bedrock("example.com/", &BedrockSettings::default()).is_err()
                && of_vertex("My shop", "eu").is_err()
        );
    }
}
