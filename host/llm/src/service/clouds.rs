//! The addresses of Bedrock and Vertex, and the identity that a section's `auth` asks for.

use super::Service;
use crate::dialect::Format;
use manes_cloud::{Identity, Machine};
use manes_manifest::{CloudAuth, ModelSection, SecretValue, dotenv};
use std::path::Path;

/// The server of a section, and who calls it.
#[derive(Debug)]
pub(crate) struct Destination {
    pub(crate) address: String,
    pub(crate) identity: Option<Identity>,
}

impl Service {
    /// Reads variables and files, but asks no server. `folder` contains the manifest.
    pub(crate) async fn destination(
        &self,
        section: &ModelSection,
        key: Option<&SecretValue>,
        folder: &Path,
        http: &reqwest::Client,
    ) -> Result<Destination, String> {
        let file = dotenv::file(folder);
        let machine = || {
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
        // In the forms of earlier releases, only the host's own variables count. A `.env` may name a region for another purpose.
        let is_earlier_form = identity.is_none()
            && (self.provider == "bedrock_api"
                || (self.is_vertex() && std::env::var_os("VERTEX_PROJECT_ID").is_some()));
        let variable = |name: &str| {
            let value = match is_earlier_form {
                true => std::env::var(name)
                    .ok()
                    .filter(|_| !name.starts_with("GOOGLE")),
                false => dotenv::credential(folder, name).ok(),
            };
            value.filter(|value| !value.is_empty())
        };
        let setting = |given: &Option<String>, variables: [&str; 2]| {
            given
                .clone()
                .or_else(|| variables.into_iter().find_map(variable))
        };
        let address = if let Some(url) = &section.url {
            url.clone()
        } else if self.format == Format::Converse {
            let region = setting(&section.region, ["AWS_REGION", "AWS_DEFAULT_REGION"]);
            let region = identity
                .as_ref()
                .and_then(Identity::region)
                .or(region.as_deref())
                .unwrap_or("us-east-1");
            let of_sdk = |name| variable(name).filter(|_| !is_earlier_form);
            match (
                of_sdk("AWS_ENDPOINT_URL_BEDROCK_RUNTIME"),
                of_sdk("AWS_USE_FIPS_ENDPOINT"),
            ) {
                (Some(address), _) => address,
                (_, Some(fips)) if fips.eq_ignore_ascii_case("true") => {
                    of_bedrock(region)?.replacen("runtime", "runtime-fips", 1)
                }
                _ => of_bedrock(region)?,
            }
        } else if self.is_vertex() {
            let project = setting(
                &section.project,
                ["VERTEX_PROJECT_ID", "GOOGLE_CLOUD_PROJECT"],
            );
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
            let region = setting(
                &section.region,
                ["VERTEX_LOCATION", "GOOGLE_CLOUD_LOCATION"],
            );
            of_vertex(
                &project.unwrap_or_default(),
                region.as_deref().unwrap_or("global"),
            )?
        } else {
            self.address()
        };
        Ok(Destination { address, identity })
    }
}

fn of_bedrock(region: &str) -> Result<String, String> {
    let domain = match checked(region, "region", "-")?.split('-').next() {
        Some("cn") => "amazonaws.com.cn",
        Some("eusc") => "amazonaws.eu",
        _ => "amazonaws.com",
    };
    Ok(format!("https://bedrock-runtime.{region}.{domain}"))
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
            of_bedrock("eu-central-1").unwrap(),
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
        assert!(of_bedrock("example.com/").is_err() && of_vertex("My shop", "eu").is_err());
    }
}
