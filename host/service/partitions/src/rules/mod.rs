//! The *rules* are what all partitions must agree on: the version, the tokens and the paused agents.
//!
//! Partition 0 decides them (`source`), and keeps their digest in a notice on the server. It empties the notice before each change.
//! So a partition whose own digest equals the notice has missed nothing, even if no host leads partition 0. Any other partition
//! has to fetch the rules (`follower`), or it stops taking work. If partition 0 returns to an earlier state, it learns from the others first (`recall`).

mod follower;
mod recall;
mod source;

use crate::seen::Seen;
pub(crate) use follower::{Follower, try_project};
pub use recall::Knowledge;
pub(crate) use source::Source;

use crate::call::api_error;
use bytes::Bytes;
use manes_api::{ApiError, ErrorCode};
use manes_format::ids::{Digest, LedgerId};
use manes_memory::PARTITIONS;
use manes_runtime::host::{Host, StoredToken, Token};
use manes_runtime::versions::Version;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, HashMap};
use std::fmt::Display;
use std::sync::Arc;

/// The principal of the records that follow another partition.
const PRINCIPAL: &str = "host";
/// The tokens are compared in groups, because a service can have one for each user.
const GROUPS: usize = 256;

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Summary {
    /// The ledger of partition 0.
    service: Option<LedgerId>,
    version: Option<Version>,
    paused: BTreeSet<String>,
    /// For each group, the XOR of the hashes of its secrets. These are random, and a token never changes.
    tokens: Vec<Digest>,
}

/// The rules according to one host.
#[derive(Debug)]
struct Rules {
    summary: Summary,
    tokens: HashMap<Digest, Arc<Token>>,
}

/// The rules, with all tokens of the groups in which a partition differs.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Update {
    summary: Summary,
    tokens: Vec<StoredToken>,
    #[serde(default)]
    seen: Option<Seen>,
}

const fn group(token: &Digest) -> usize {
    token.0[0] as usize
}

impl Summary {
    fn notice(&self) -> Bytes {
        Digest::of(serde_json::json!(self).to_string().as_bytes())
            .to_string()
            .into()
    }

    /// True if the group of this token is not as `other` describes it.
    fn differs(&self, other: &[Digest], token: &Digest) -> bool {
        self.tokens.get(group(token)) != other.get(group(token))
    }
}

impl Rules {
    async fn of(host: &Host, service: Option<LedgerId>) -> Result<Self, ApiError> {
        let version = host.active_version().await;
        let tokens = host.tokens().await.map_err(api_error)?;
        let mut sums = vec![Digest::default(); GROUPS];
        for token in tokens.keys() {
            if let Some(sum) = sums.get_mut(group(token)) {
                sum.0
                    .iter_mut()
                    .zip(token.0)
                    .for_each(|(sum, byte)| *sum ^= byte);
            }
        }
        let summary = Summary {
            service,
            version,
            paused: paused(host).await?,
            tokens: sums,
        };
        Ok(Self { summary, tokens })
    }
}

async fn paused(host: &Host) -> Result<BTreeSet<String>, ApiError> {
    let (agents, manifest) = (host.agents().await.map_err(api_error)?, host.manifest());
    let paused = agents
        .into_iter()
        .filter(|agent| agent.state == "paused" && manifest.agent.contains_key(&agent.name));
    Ok(paused.map(|agent| agent.name).collect())
}

/// The ledger that this host has first met as that partition.
async fn known_ledger(host: &Host, number: u32) -> Result<Option<LedgerId>, ApiError> {
    Ok(noted(host, number)
        .await?
        .and_then(|value| value.parse().ok()))
}

/// The entry of the memory with this key below [`PARTITIONS`].
async fn noted(host: &Host, key: impl Display) -> Result<Option<String>, ApiError> {
    let entries = host.memory().entries().await.map_err(api_error)?;
    let entry = entries
        .get(&format!("{PARTITIONS}{key}"))
        .map_err(api_error)?;
    Ok(entry.map(|entry| entry.value))
}

async fn note(host: &Host, key: impl Display, value: String) -> Result<(), ApiError> {
    let written = host.write_memory(format!("{PARTITIONS}{key}"), Some(value), None, PRINCIPAL);
    written.await.map_err(api_error)
}

/// Refuses a ledger that has taken the place of a lost one. Its users would have no history, and `once` would begin again.
async fn recognise(host: &Host, number: u32, ledger: LedgerId) -> Result<(), ApiError> {
    let key = format!("{PARTITIONS}{number}");
    match known_ledger(host, number).await? {
        None => note(host, number, ledger.to_string()).await,
        Some(known) if known == ledger => Ok(()),
        Some(known) => Err(ApiError::new(
            ErrorCode::Refused,
            format!(
                "partition {number} was the ledger {}, and is now {}. Restore it from a backup, or give up its records with \
             `manes memory remove {key} --partition {}`",
                known.short(),
                ledger.short(),
                host.manifest().partition.map_or(0, |own| own.number)
            ),
        )),
    }
}
