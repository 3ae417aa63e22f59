//! `[witness.NAME]`: a server that cosigns the checkpoints of the ledger.

use crate::{Invalid, Manifest, check_name, times};
use manes_format::witness::WitnessKey;
use reqwest::Url;
use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use std::collections::BTreeMap;
use std::time::Duration;

/// `[witness.NAME]`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WitnessSection {
    /// The address of the witness, without `/add-checkpoint`.
    #[serde(deserialize_with = "address")]
    #[schemars(extend("examples" = ["https://witness.example.org"]))]
    pub url: String,
    /// Its public key, in the form `NAME+ID+KEY` in which its operator publishes it.
    #[serde(deserialize_with = "key")]
    #[schemars(with = "String")]
    pub key: WitnessKey,
    /// The time between two checkpoints, while there are new records. The default is `"1m"`.
    #[serde(default, deserialize_with = "times::every")]
    #[schemars(with = "Option<String>")]
    every: Option<Duration>,
}

impl WitnessSection {
    /// The time between two checkpoints.
    #[must_use]
    pub fn every(&self) -> Duration {
        self.every.unwrap_or(Duration::from_secs(60))
    }
}

fn address<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    let text = String::deserialize(deserializer)?;
    let is_prefix = |url: Url| {
        matches!(url.scheme(), "http" | "https") && url.query().or(url.fragment()).is_none()
    };
    let prefix = text.trim_end_matches('/');
    match Url::parse(prefix).is_ok_and(is_prefix) && !prefix.ends_with("/add-checkpoint") {
        true => Ok(prefix.to_owned()),
        false => Err(D::Error::custom(format!(
            "{text:?} is not an address such as https://witness.example.org, to which the host adds /add-checkpoint"
        ))),
    }
}

fn key<'de, D: Deserializer<'de>>(deserializer: D) -> Result<WitnessKey, D::Error> {
    String::deserialize(deserializer)?
        .parse()
        .map_err(D::Error::custom)
}

impl Manifest {
    pub(super) fn check_witnesses(&self) -> Result<(), Invalid> {
        let mut names = BTreeMap::new();
        for (name, section) in &self.witness {
            check_name(name).map_err(|message| Invalid::at(&["witness", name], message))?;
            if let Some(other) = names.insert(section.key.key, name) {
                let message = format!("this is also the key of [witness.{other}]");
                return Err(Invalid::at(&["witness", name, "key"], message));
            }
        }
        Ok(())
    }
}
