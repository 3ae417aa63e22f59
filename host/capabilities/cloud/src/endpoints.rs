//! The endpoints that variables and profiles configure for the services of AWS, in the order in which botocore reads them.

use crate::CloudError;
use reqsign_aws_v4::{Profile, SharedConfig};
use reqsign_core::Context;

/// Where the SDKs of AWS would send a request to Bedrock.
#[derive(Debug, Default)]
pub struct BedrockSettings {
    pub region: Option<String>,
    /// It replaces the public address.
    pub endpoint: Option<String>,
    pub uses_fips: bool,
    pub uses_dual_stack: bool,
}

pub(crate) struct Endpoints<'a> {
    context: &'a Context,
    profile: &'a Profile,
    /// The section `[services NAME]` that the profile names.
    services: Option<Profile>,
}

impl<'a> Endpoints<'a> {
    pub(crate) async fn read(
        context: &'a Context,
        profile: &'a Profile,
    ) -> Result<Self, CloudError> {
        let services = match profile.get("services") {
            Some(name) => Some(services(context, name).await?),
            None => None,
        };
        Ok(Self {
            context,
            profile,
            services,
        })
    }

    fn is_set(&self, key: &str) -> bool {
        let variable = self.context.env_var(&format!("AWS_{}", key.to_uppercase()));
        let value = variable.as_deref().or(self.profile.get(key));
        value.is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// The address of a service such as `sts`.
    pub(crate) fn of(&self, service: &str) -> Option<String> {
        let in_section = || {
            let lines = self.services.as_ref()?.get(service)?.lines();
            let mut settings = lines.filter_map(|line| line.split_once('='));
            let (_, url) = settings.rfind(|(key, _)| key.trim() == "endpoint_url")?;
            Some(url.trim().to_owned())
        };
        let own = format!("AWS_ENDPOINT_URL_{}", service.to_uppercase());
        (self.context.env_var(&own))
            .or_else(|| self.context.env_var("AWS_ENDPOINT_URL"))
            .or_else(in_section)
            .or_else(|| self.profile.get("endpoint_url").map(str::to_owned))
            .filter(|url| !url.is_empty() && !self.is_set("ignore_configured_endpoint_urls"))
    }

    pub(crate) fn of_bedrock(&self) -> BedrockSettings {
        BedrockSettings {
            region: self.profile.region().map(str::to_owned),
            endpoint: self.of("bedrock_runtime"),
            uses_fips: self.is_set("use_fips_endpoint"),
            uses_dual_stack: self.is_set("use_dualstack_endpoint"),
        }
    }
}

async fn services(context: &Context, name: &str) -> Result<Profile, CloudError> {
    let file = context.env_var("AWS_CONFIG_FILE");
    let file = file.unwrap_or_else(|| "~/.aws/config".to_owned());
    let path = context.expand_home_dir(&file).unwrap_or_default();
    let text = context.file_read_as_string(&path).await.unwrap_or_default();
    let mut headers = text
        .lines()
        .filter_map(|line| line.strip_prefix('[')?.split(']').next());
    if !headers.any(|header| header.split_whitespace().eq(["services", name])) {
        return Err(CloudError {
            reason: format!(
                "the AWS profile takes its endpoints from [services {name}], which {file} lacks"
            ),
            may_pass: false,
        });
    }
    // The library finds any section of a file of credentials by its whole name.
    let section = SharedConfig::new()
        .with_profile(format!("services {name}"))
        .with_credentials_file(file);
    let loaded = section.load(context).await;
    loaded.map_err(|error| CloudError::of("the AWS profiles cannot be read", &error))
}
