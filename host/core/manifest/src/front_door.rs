//! The sections for other machines: `[webhook.NAME]` and `[notify.GROUP]`.

use super::{Invalid, Manifest, SecretReference, VariableValue, check_name};
use manes_policy::topic::Topic;
use schemars::JsonSchema;
use serde::Deserialize;

/// `[webhook.NAME]`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WebhookSection {
    /// Topic of the events. The body of a delivery is their data.
    #[schemars(with = "String", extend("examples" = ["payment.failed"]))]
    pub topic: Topic,
    /// The way in which the sender signs. `standard` stands for Standard Webhooks.
    #[schemars(with = "String", extend("enum" = ["standard", "github", "stripe"]))]
    pub signature: SignatureScheme,
    /// The signing secret, as `secret:NAME`.
    #[schemars(extend("examples" = ["secret:stripe"]))]
    pub key: SecretReference,
    /// True if the text of a delivery counts for `from event`. A valid signature names the service, but strangers may have
    /// written the text.
    #[serde(default)]
    pub trusted: bool,
}

/// The way in which the sender of a webhook signs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SignatureScheme {
    Standard,
    Github,
    Stripe,
}

/// `[notify.GROUP]`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NotifySection {
    /// The address that gets a POST request for each question, as text or as `secret:NAME`.
    #[schemars(extend("examples" = ["secret:slack"]))]
    pub url: VariableValue,
    /// The secret with which the host signs as in Standard Webhooks, as `secret:NAME`. Slack needs none.
    #[serde(default)]
    pub key: Option<SecretReference>,
}

impl Manifest {
    /// Checks these sections, and `unstreamed`.
    pub(super) fn check_front_door(&self) -> Result<(), Invalid> {
        let wrong = |path: &[&str], message: String| Err(Invalid::at(path, message));
        let check_secret = |path: &[&str], SecretReference(name): &_| match self
            .secret
            .contains_key(name)
        {
            true => Ok(()),
            false => wrong(
                path,
                format!(
                    "the manifest has no section [secret.{name}]; add it with `env`, `file` or `command`"
                ),
            ),
        };
        for (name, webhook) in &self.webhook {
            check_name(name).or_else(|message| wrong(&["webhook", name], message))?;
            check_secret(&["webhook", name, "key"], &webhook.key)?;
            let mut subscriptions = self.agent.values().flat_map(|agent| &agent.subscribe);
            if !subscriptions.any(|pattern| pattern.matches(&webhook.topic)) {
                return wrong(
                    &["webhook", name, "topic"],
                    format!("no agent subscribes to {}", webhook.topic),
                );
            }
        }
        for (group, notify) in &self.notify {
            if !self.people.contains_key(group) {
                return wrong(
                    &["notify", group],
                    format!("the manifest has no section [people.{group}]; add it"),
                );
            }
            if let VariableValue::Secret(url) = &notify.url {
                check_secret(&["notify", group, "url"], url)?;
            }
            notify
                .key
                .iter()
                .try_for_each(|key| check_secret(&["notify", group, "key"], key))?;
        }
        for (path, names) in [
            (&["unstreamed"][..], &self.unstreamed),
            (&["chat", "answered_by"], &self.chat.answered_by),
        ] {
            if let Some(name) = names.iter().find(|name| !self.agent.contains_key(*name)) {
                return wrong(path, format!("no agent or role is named {name}"));
            }
        }
        Ok(())
    }
}
