//! The credentials of AWS, and its Signature Version 4.

use crate::crypto::Ring;
use crate::endpoints::{BedrockSettings, Endpoints};
use crate::{CloudError, Credential, Kind, Machine};
use reqsign_aws_v4::{
    AssumeRoleWithWebIdentityCredentialProvider, Credential as Keys, DefaultCredentialProvider,
    ECSCredentialProvider, EnvCredentialProvider, IMDSv2CredentialProvider, PayloadChecksumMode,
    PayloadHash, PercentEncodingMode, ProcessCredentialProvider, Profile,
    ProfileCredentialProvider, RequestSigner, SSOCredentialProvider, SharedConfig,
};
use reqsign_core::hash::hex_sha256;
use reqsign_core::time::Timestamp;
use reqsign_core::{Context, Error, ProvideCredentialDyn, SignRequest as _};
use tokio::time::Instant;

/// The beginnings of host names, and the services whose endpoints can move these servers.
const SERVICES: [(&str, &str); 3] = [
    ("sts.", "sts"),
    ("portal.sso.", "sso"),
    ("oidc.", "sso_oidc"),
];
const VARIABLES: &str = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
const MISSING: &str =
    "they are missing or incomplete; `aws configure list` shows what is configured";

type Source = Box<dyn ProvideCredentialDyn<Credential = Keys>>;

/// What a section says about its account.
pub(crate) struct Account {
    profile: Option<String>,
    pub(crate) region: String,
}

impl Account {
    pub(crate) async fn new(
        machine: &Machine,
        profile: Option<String>,
        region: Option<String>,
    ) -> Result<Self, String> {
        let mut account = Self {
            profile,
            region: region.unwrap_or_default(),
        };
        if account.region.is_empty() {
            let profile = account
                .read_profile(machine)
                .await
                .map_err(|error| error.reason)?;
            let missing = || {
                format!(
                    "neither AWS_REGION nor the AWS profile {:?} names a region; add one, as in region = \"eu-central-1\"",
                    profile.name()
                )
            };
            profile
                .region()
                .ok_or_else(missing)?
                .clone_into(&mut account.region);
        }
        Ok(account)
    }

    /// `moved` is that of [`Machine::context`].
    fn context(&self, machine: &Machine, moved: Vec<(&'static str, String)>) -> Context {
        let mut variables = machine.variables();
        let profile = self.profile.as_ref().or_else(|| {
            let names = ["AWS_PROFILE", "AWS_DEFAULT_PROFILE"];
            names.into_iter().find_map(|name| variables.get(name))
        });
        let profile = profile.map(|name| ("AWS_PROFILE".to_owned(), name.clone()));
        variables.extend(profile);
        if !self.region.is_empty() {
            variables.insert("AWS_REGION".to_owned(), self.region.clone());
        }
        machine.context(variables, moved)
    }

    async fn read_profile(&self, machine: &Machine) -> Result<Profile, CloudError> {
        let profile = SharedConfig::new()
            .load(&self.context(machine, Vec::new()))
            .await;
        profile.map_err(|error| {
            CloudError::of("the files with the AWS profiles cannot be read", &error)
        })
    }

    pub(crate) async fn fetch(&self, machine: &Machine) -> Result<Credential, CloudError> {
        let profile = self.read_profile(machine).await?;
        let usual = self.context(machine, Vec::new());
        let endpoints = Endpoints::read(&usual, &profile).await?;
        let moved = |(host, service)| Some((host, endpoints.of(service)?));
        let context = self.context(machine, SERVICES.into_iter().filter_map(moved).collect());
        let (name, source) = self.source(&context, &profile);
        machine.check_source(&name)?;
        let keys = source.provide_credential_dyn(&context).await;
        let keys = keys.and_then(|keys| keys.ok_or_else(|| Error::config_invalid(MISSING)));
        let keys = keys
            .map_err(|error| CloudError::of(&format!("no AWS credentials from {name}"), &error))?;
        let is_in_file = name == VARIABLES
            || (keys.expires_in.is_none() && profile.get("aws_access_key_id").is_some());
        machine.keep_source(name);
        Ok(Credential(Kind::Aws {
            read_at: is_in_file.then(Instant::now),
            keys,
            region: self.region.clone(),
        }))
    }

    /// The first source that is configured, and its name for messages.
    fn source(&self, context: &Context, profile: &Profile) -> (String, Source) {
        let is_set = |name| self.profile.is_none() && context.env_var(name).is_some();
        let sign_on = profile
            .get("sso_role_name")
            .map_or("", |_| ", which needs a current `aws sso login`");
        let of_profile = format!("the profile `{}`{sign_on}", profile.name());
        let (name, source): (&str, Source) = match source_in(profile) {
            _ if is_set("AWS_ACCESS_KEY_ID") || is_set("AWS_SECRET_ACCESS_KEY") => {
                (VARIABLES, Box::new(EnvCredentialProvider))
            }
            _ if is_set("AWS_WEB_IDENTITY_TOKEN_FILE") && profile.get("role_arn").is_none() => (
                "AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN",
                Box::new(AssumeRoleWithWebIdentityCredentialProvider::default()),
            ),
            Some(source) => (&of_profile, source),
            None if self.profile.is_some() || profile.name() != "default" => {
                (&of_profile, Box::new(ProfileCredentialProvider::new()))
            }
            None if is_set("AWS_CONTAINER_CREDENTIALS_FULL_URI")
                || is_set("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") =>
            {
                (
                    "the role of the container",
                    Box::new(ECSCredentialProvider::default()),
                )
            }
            None => (
                "AWS_ACCESS_KEY_ID, a profile or the role of the machine",
                Box::new(IMDSv2CredentialProvider::default()),
            ),
        };
        (name.to_owned(), source)
    }
}

/// Reads the variables and the profile, but no credential.
///
/// # Errors
/// The profile or its section of services cannot be read.
pub async fn bedrock_settings(
    machine: &Machine,
    profile: Option<String>,
) -> Result<BedrockSettings, String> {
    let region = String::new();
    let account = Account { profile, region };
    let read = async {
        let profile = account.read_profile(machine).await?;
        let context = account.context(machine, Vec::new());
        Ok(Endpoints::read(&context, &profile).await?.of_bedrock())
    };
    read.await.map_err(|error: CloudError| error.reason)
}

fn source_in(profile: &Profile) -> Option<Source> {
    let sets = |key| profile.get(key).is_some();
    Some(if sets("role_arn") {
        // For a role, this provider follows the profile's sources, and tries no others.
        let chain = DefaultCredentialProvider::builder().with_profile(profile.name());
        Box::new(match profile.get("credential_source") {
            Some("Environment") => chain.build(),
            _ => chain.no_env().build(),
        })
    } else if sets("sso_session") || sets("sso_start_url") {
        Box::new(SSOCredentialProvider::default())
    } else if sets("aws_access_key_id") {
        Box::new(ProfileCredentialProvider::new())
    } else if sets("credential_process") {
        Box::new(ProcessCredentialProvider::default())
    } else {
        return None;
    })
}

/// Signs a request for Bedrock. The library's defaults are those of S3, which neither signs the body nor encodes the path twice.
pub(crate) async fn sign(
    request: &mut reqwest::Request,
    keys: &Keys,
    region: &str,
    time: Timestamp,
) -> Result<(), Error> {
    let body = request
        .body()
        .and_then(reqwest::Body::as_bytes)
        .unwrap_or_default();
    let head = http::Request::builder()
        .method(request.method())
        .uri(request.url().as_str())
        .extension(PayloadHash::new(hex_sha256(&Ring, body)?)?);
    let (mut parts, ()) = head.body(())?.into_parts();
    parts.headers = std::mem::take(request.headers_mut());
    let is_mantle = request
        .url()
        .host_str()
        .is_some_and(|host| host.contains("bedrock-mantle"));
    let signer = RequestSigner::new(
        if is_mantle {
            "bedrock-mantle"
        } else {
            "bedrock"
        },
        region,
    )
    .with_percent_encoding_mode(PercentEncodingMode::Double)
    .with_payload_checksum_mode(PayloadChecksumMode::NoHeader)
    .with_time(time);
    let sets_host = parts.headers.contains_key(http::header::HOST);
    signer
        .sign_request(
            &Context::new().with_crypto(Ring),
            &mut parts,
            Some(keys),
            None,
        )
        .await?;
    // The client names the host itself, in the form that the version of HTTP demands.
    if !sets_host {
        parts.headers.remove(http::header::HOST);
    }
    *request.headers_mut() = parts.headers;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_signature_is_the_one_that_botocore_computes() {
        let url = "https://bedrock-runtime.eu-central-1.amazonaws.com/model/profile%2Fclaude-v1%3A0/converse-stream";
        let mut request = reqwest::Request::new(http::Method::POST, url.parse().unwrap());
        *request.body_mut() = Some("{\"text\":\"é\"}".into());
        let keys = Keys {
            access_key_id: "id".into(),
            secret_access_key: "secret".into(),
            session_token: Some("token".into()),
            expires_in: None,
        };
        sign(
            &mut request,
            &keys,
            "eu-central-1",
            "2026-01-02T03:04:05Z".parse().unwrap(),
        )
        .await
        .unwrap();
        let header = request.headers()["authorization"].to_str().unwrap();
        assert!(
            header.ends_with(
                "Signature=983a1e96e690e2cae63165c44bb8e3ddc7702059ca4fe67cf849f3cab04ee7bf"
            ),
            "{header}"
        );
    }
}
